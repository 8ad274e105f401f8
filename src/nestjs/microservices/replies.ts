import type { WritePacket } from '@nestjs/microservices'
import type { Observable } from 'rxjs'
import type { Delivery, RawQueue } from '../../mq/internal.ts'
import { describeError } from '../../platform/base/index.ts'
import { UserHook } from '../../platform/telemetry/index.ts'
import { propertiesOf } from './amqplib-format.ts'
import type { DispatchOptions } from './options.ts'
import { warnOfTransport } from './settlement.ts'

const SERIALIZE = new UserHook('serializer.serialize')

/** Nest's answer to an error that the caller must not see. */
export const INTERNAL_ERROR: WritePacket = {
  err: { status: 'error', message: 'Internal server error' },
  isDisposed: true,
}

interface StreamListener {
  /** Called before each reply that is not the last. */
  readonly beforeReply: () => void
  /** Called if a reply could not be sent, after which further values are dropped. */
  readonly failed: () => void
}

/** The replies to one request, in Nest's format: one for each value, of which the last has `isDisposed` or `err`. */
export class Replies {
  readonly #queue: RawQueue
  readonly #options: DispatchOptions
  readonly #delivery: Delivery
  readonly #replyTo: string
  /** Resolves when every value before the last reply has been confirmed or has failed. */
  #earlier: Promise<unknown> | undefined
  #hasFailed = false
  #hasEnded = false

  constructor(queue: RawQueue, options: DispatchOptions, delivery: Delivery, replyTo: string) {
    this.#queue = queue
    this.#options = options
    this.#delivery = delivery
    this.#replyTo = replyTo
  }

  /** Sends the replies for an Observable except the last one, with which it resolves. */
  stream(values: Observable<unknown>, listener: StreamListener): Promise<WritePacket> {
    return new Promise((resolve) => {
      // As in Nest, a value shares its reply with a completion in the same tick. The client then omits an undefined one.
      let held: WritePacket | undefined
      const flush = (): void => {
        if (held) this.#sendValue(held, listener)
        held = undefined
      }

      values.subscribe({
        next: (response) => {
          if (held === undefined) process.nextTick(flush)
          flush()
          held = { response }
        },
        error: (err) => {
          flush()
          resolve({ err, isDisposed: true })
        },
        complete: () => {
          resolve({ ...held, isDisposed: true })
          held = undefined
        },
      })
    })
  }

  /** Sends the last reply. Never rejects, because the handler has done its work and must not run again. */
  end(packet: WritePacket & { readonly id?: unknown }): Promise<void> {
    return this.#queue.waitForReply(this.#replyTo, this.#sendLast(packet))
  }

  /** Sends `error`, if given, without waiting for earlier replies, and nothing after it. */
  abort(error: WritePacket | undefined): void {
    if (error && !this.#hasEnded) void this.#send(error)
    this.#hasEnded = true
  }

  #sendValue(packet: WritePacket, { beforeReply, failed }: StreamListener): void {
    beforeReply()
    if (this.#hasEnded || this.#hasFailed) return
    const sent = this.#send(packet).then(() => this.#hasFailed && failed())
    this.#earlier = this.#earlier?.then(() => sent) ?? sent
  }

  async #sendLast(packet: WritePacket): Promise<void> {
    // A stream that lacks a value must not end as a success.
    if (this.#earlier) await this.#earlier
    if (this.#hasEnded) return
    this.#hasEnded = true

    if (!this.#hasFailed) await this.#send(packet)
    if (this.#hasFailed) await this.#send(INTERNAL_ERROR)
  }

  async #send(packet: WritePacket): Promise<void> {
    const { serializer, where } = this.#options
    const { correlationId } = this.#delivery.message.properties
    try {
      const serialized = SERIALIZE.value(serializer, serializer.serialize({ ...packet }))
      // A serializer returns the properties of the message in `options`.
      const { options } = serialized
      if (options !== undefined) delete serialized.options
      // Unchecked, as in `Transport.RMQ`: the handler has done its work, and Nest's clients expect forms such as that of a Buffer.
      const body = Buffer.from(JSON.stringify(serialized))
      const properties = {
        ...(options && propertiesOf(options)),
        correlationId: correlationId ?? options?.correlationId,
      }
      await this.#queue.publishReply(this.#replyTo, body, properties)
    } catch (error) {
      if (!this.#hasFailed)
        warnOfTransport(
          `${where}: a request was handled, but its reply was not sent: ${describeError(error)}`,
        )
      this.#hasFailed = true
    }
  }
}
