import { type CustomTransportStrategy, Server, ServerRMQ, Transport } from '@nestjs/microservices'
import { distinctUntilChanged, type Observable, ReplaySubject } from 'rxjs'
import { connect, type MqClient } from '../../mq/index.ts'
import type { QueueHandle, RawQueue } from '../../mq/internal.ts'
import { optionError } from '../../platform/base/index.ts'
import { useDefaultLogger } from '../../platform/telemetry/index.ts'
import { NEST_LOGGER } from '../logger.ts'
import { Dispatcher, type EndHook, type StartHook } from './dispatcher.ts'
import { separateResults } from './event-handlers.ts'
import {
  type FenbuTransportOptions,
  type ResolvedTransportOptions,
  resolveTransportOptions,
  WHERE,
} from './options.ts'
import { warnOfTransport } from './settlement.ts'

const TIMEOUT_REMEDY = 'call context.getChannelRef().ack(context.getMessage()) before the long work'

/** The default serializer depends on Nest's version, and only subclasses of `ServerRMQ` get it. An instance would need amqplib. */
abstract class RmqDefaults extends ServerRMQ {
  static readonly initializeSerializer = RmqDefaults.prototype.initializeSerializer
}

/**
 * A replacement for `Transport.RMQ` in a NestJS server, with the same queue and wire format. A failed event is retried and then
 * dead-lettered, so handlers must be idempotent. Pass it as the `strategy` of `createMicroservice` or `connectMicroservice`.
 */
export class FenbuTransport extends Server implements CustomTransportStrategy {
  /** Makes Nest register the handlers that name `Transport.RMQ`, and none that name another transport. */
  override transportId: Transport | symbol = Transport.RMQ
  readonly #client: MqClient
  readonly #queue: RawQueue
  readonly #options: ResolvedTransportOptions
  readonly #dispatcher: Dispatcher
  readonly #status = new ReplaySubject<'connected' | 'disconnected'>(1)
  #started: Promise<void> | undefined
  #releaseLogger: (() => void) | undefined
  #closed: Promise<void> | undefined

  /** Does not connect. Throws `OPTION_…`, also for an option of `Transport.RMQ` that is not supported. */
  constructor(options: FenbuTransportOptions) {
    super()
    const resolved = resolveTransportOptions(options)
    this.#client = connect(options.url, options.mq)
    this.#queue = (
      this.#client.queue(options.queue, resolved.queueOptions) as QueueHandle<unknown, unknown>
    ).raw()
    this.#options = resolved

    RmqDefaults.initializeSerializer.call(this, options)
    this.initializeDeserializer(options as object)
    const { serializer, deserializer } = this
    this.#dispatcher = new Dispatcher(this, this.#queue, { ...resolved, serializer, deserializer })
  }

  /** Emits `connected` whenever the transport begins to consume, and `disconnected` whenever it stops. */
  override get status(): Observable<'connected' | 'disconnected'> {
    return this.#status.pipe(distinctUntilChanged())
  }

  /** Called by Nest. The start fails with the broker's refusal, or with `MQ_UNREACHABLE` after `timeoutMs`. */
  listen(callback: (error?: unknown) => void): Promise<void> {
    this.#started ??= this.#start()
    return this.#started.then(() => callback(), callback)
  }

  /** Takes no more messages, waits up to `mq.drainTimeoutMs` for running handlers and open streams, and disconnects. Idempotent. */
  close(): Promise<void> {
    this.#closed ??= this.#dispatcher
      .drain()
      .then(() => this.#client.close())
      .finally(() => this.#releaseLogger?.())
    return this.#closed
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  /** Returns the client of `fenbu/mq`, whose `status` has the consumer's counters and problem. */
  unwrap<Client = MqClient>(): Client {
    return this.#client as Client
  }

  /** Throws `OPTION_INVALID`, because the events of `Transport.RMQ` are those of its driver. Use `status`. */
  on(event: string, _listener: unknown): never {
    throw optionError('OPTION_INVALID', `${WHERE}: there is no event "${event}"; subscribe to status instead`)
  }

  /** Called by Nest's instrumentation. */
  override setOnProcessingStartHook(hook: StartHook): void {
    this.#dispatcher.startHook = hook
  }

  /** Called by Nest's instrumentation. */
  override setOnProcessingEndHook(hook: EndHook): void {
    this.#dispatcher.endHook = hook
  }

  async #start(): Promise<void> {
    // `Transport.RMQ` logs through Nest too, and a microservice need not import `FenbuModule`.
    if (!this.#closed) this.#releaseLogger = useDefaultLogger(NEST_LOGGER)
    for (const handler of this.getHandlers().values()) separateResults(handler)
    try {
      await this.#queue.consume(
        {
          handle: (delivery, limit) => this.#dispatcher.handle(delivery, limit),
          onDeadLetter: (delivery, { error }) => this.#dispatcher.deadLettered(delivery, error),
          onSubscribed: () => this.#status.next('connected'),
          onInterrupted: () => this.#status.next('disconnected'),
          timeoutRemedy: TIMEOUT_REMEDY,
        },
        this.#options.consumeOptions,
      )
    } catch (error) {
      // Nest closes nothing after a failed start, and the connection would keep the process alive.
      await this.close()
      throw error
    }

    if (this.#queue.hasDeadLetterExchange) {
      const { where, queue } = this.#options
      warnOfTransport(
        `${where}: events that fail or have no handler go to ${JSON.stringify(`${queue}.dead`)}, and not to the queue's own dead-letter exchange; monitor that queue too, or let a handler that fails call nack(message, false, false)`,
      )
    }
  }
}
