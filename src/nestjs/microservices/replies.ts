import type { WritePacket } from '@nestjs/microservices'
import { isObservable, type Observable } from 'rxjs'
import type { Delivery, RawQueue } from '../../mq/internal.ts'
import { isFenbuError, shownError } from '../../platform/base/index.ts'
import { propertiesOf } from './amqplib-format.ts'
import type { ResolvedTransportOptions } from './options.ts'
import { warnOfTransport } from './settlement.ts'

/** Nest's answer to an error that the caller must not see. */
export const INTERNAL_ERROR: WritePacket = {
  err: { status: 'error', message: 'Internal server error' },
  isDisposed: true,
}

/** The replies to one request, in Nest's format: one for each value, of which the last has `isDisposed` or `err`. */
export class Replies {
  readonly #queue: RawQueue
  readonly #options: ResolvedTransportOptions
  readonly #delivery: Delivery
  readonly #replyTo: string
  /** Resolves when every value before the last reply has been confirmed or has failed. */
  #earlier: Promise<unknown> | undefined
  #hasFailed = false

  constructor(queue: RawQueue, options: ResolvedTransportOptions, delivery: Delivery, replyTo: string) {
    this.#queue = queue
    this.#options = options
    this.#delivery = delivery
    this.#replyTo = replyTo
  }

  /** True if the broker delivers the request again, because its channel has closed or is about to. */
  get isInterrupted(): boolean {
    return this.#delivery.signal.aborted
  }

  /** Sends the replies for a handler's result except the last one, which it returns for `end`. */
  begin(result: unknown, signal: AbortSignal): WritePacket | Promise<WritePacket> {
    return isObservable(result) ? this.#stream(result, signal) : { response: result, isDisposed: true }
  }

  /** Sends the last reply. Never rejects, because the handler has done its work and must not run again. */
  end(packet: WritePacket & { readonly id?: unknown }): Promise<void> {
    // `close` has abandoned the handler, and another process answers the request.
    if (isFenbuError(this.#delivery.signal.reason, 'MQ_CLOSED')) return Promise.resolve()
    return this.#queue.waitForReply(this.#replyTo, this.#sendLast(packet))
  }

  /**
   * An abort takes effect only when a further value is due. An interceptor makes every result an Observable, and could not end its
   * transaction if it were unsubscribed while the handler runs.
   */
  #stream(values: Observable<unknown>, signal: AbortSignal): Promise<WritePacket> {
    return new Promise((resolve, reject) => {
      // As in Nest, a value shares its reply with a completion in the same tick. The client then omits an undefined one.
      let held: WritePacket | undefined
      let hasEnded = false
      const flush = (): void => {
        if (held === undefined) return
        if (signal.aborted) reject(signal.reason)
        else if (!this.#hasFailed) this.#sendValue(held)
        held = undefined
      }
      const end = (last: WritePacket | undefined): void => {
        held = undefined
        hasEnded = true
        resolve({ ...last, isDisposed: true })
      }
      const afterValue = (): void => {
        flush()
        if (hasEnded || !(signal.aborted || this.#hasFailed)) return
        end(INTERNAL_ERROR)
        subscription.unsubscribe()
      }

      const subscription = values.subscribe({
        next: (response) => {
          if (held === undefined) process.nextTick(afterValue)
          flush()
          held = { response }
        },
        error: (err) => {
          flush()
          end({ err })
        },
        complete: () => end(held),
      })
    })
  }

  #sendValue(packet: WritePacket): void {
    const sent = this.#send(packet)
    this.#earlier = this.#earlier?.then(() => sent) ?? sent
  }

  async #sendLast(packet: WritePacket): Promise<void> {
    // A stream that lacks a value must not end as a success.
    if (this.#earlier) await this.#earlier
    if (!this.#hasFailed) await this.#send(packet)
    if (this.#hasFailed) await this.#send(INTERNAL_ERROR)
  }

  async #send(packet: WritePacket): Promise<void> {
    const { serializer, where } = this.#options
    const { correlationId } = this.#delivery.message.properties
    try {
      const serialized = serializer ? serializer.serialize({ ...packet }) : packet
      // A serializer returns the properties of the message in `options`.
      const { options } = serialized
      const body = Buffer.from(JSON.stringify(options ? { ...serialized, options: undefined } : serialized))
      const properties = { ...(options && propertiesOf(options)), correlationId }
      await this.#queue.publishReply(this.#replyTo, body, properties)
    } catch (error) {
      if (!this.#hasFailed)
        warnOfTransport(`${where}: a request was handled, but its reply was not sent: ${shownError(error)}`)
      this.#hasFailed = true
    }
  }
}
