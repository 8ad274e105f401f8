import { AsyncLocalStorage } from 'node:async_hooks'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { HEADER, type RawQueue } from '../../mq/internal.ts'
import { describeError, invalidOption, isFenbuError } from '../../platform/base/index.ts'
import { UserHook } from '../../platform/telemetry/index.ts'
import { type PublishOptions, propertiesOf } from './amqplib-format.ts'
import { RmqMessage } from './rmq-message.ts'
import { warnOfTransport } from './settlement.ts'

const ON_CONFIRM = new UserHook('the callback of sendToQueue or publish')
const OWN_HEADERS: ReadonlySet<string> = new Set(Object.values(HEADER))

/** The parameters that follow the destination in amqplib's confirm channel. */
type Publication = [
  content: Uint8Array,
  options?: PublishOptions | null,
  onConfirm?: (error: unknown) => void,
]

/** The failures of a publish for which a broker closes the channel. */
const CLOSING_CODES = ['MQ_NOT_FOUND', 'MQ_ACCESS_REFUSED']

/** The handlers of one event, as the sender of messages. */
export interface Sender {
  /** True with `noAck: false`. */
  readonly acksByHand: boolean
  /** The first failure of one of its messages. */
  failure: { readonly error: unknown } | undefined
}

/** The channel object is the same for all events, and an application may keep it, so it cannot tell who publishes. */
const senders = new AsyncLocalStorage<Sender>()

/** Runs the handlers of an event, and records in `sender` if a message that they publish fails. */
export function runAsSender<Result>(sender: Sender, handlers: () => Result): Result {
  return senders.run(sender, handlers)
}

/**
 * The channel that all handlers of a transport share. On a real channel, an acknowledgement cannot overtake an
 * earlier message, and hand-made retries rely on that. Here they use two connections, so the acknowledgement
 * of an event waits for `confirmed`.
 */
export class RmqChannel {
  /** The result of `RmqContext.getChannelRef`, with amqplib's parameters and defaults. */
  readonly methods: object = {
    ack: (message: unknown, allUpTo?: boolean): void => RmqMessage.settle(message, 'ack', allUpTo),
    nack: (message: unknown, allUpTo?: boolean, requeue = true): void =>
      RmqMessage.settle(message, requeue ? 'requeue' : 'reject', allUpTo),
    reject: (message: unknown, requeue = true): void =>
      RmqMessage.settle(message, requeue ? 'requeue' : 'reject'),
    sendToQueue: (queue: string, ...rest: Publication): boolean => this.#publish('', queue, ...rest),
    publish: (exchange = '', routingKey = '', ...rest: Publication): boolean =>
      this.#publish(exchange, routingKey, ...rest),
  }
  readonly #where: string
  readonly #queue: RawQueue
  #unconfirmed = 0
  /** Resolves when every message so far is confirmed or has failed. */
  #settled: Promise<void> = Promise.resolve()
  #lastFailure: { readonly error: unknown } | undefined

  constructor(where: string, queue: RawQueue) {
    this.#where = where
    this.#queue = queue
  }

  get isPublishing(): boolean {
    return this.#unconfirmed > 0
  }

  /** Waits for the messages that are unconfirmed now. Rejects if a message fails meanwhile. */
  async confirmed(): Promise<void> {
    const earlier = this.#lastFailure
    await this.#settled
    if (this.#lastFailure !== earlier) throw this.#lastFailure?.error
  }

  /** Throws `OPTION_INVALID`. Always returns true, because the channel has no `drain` event. */
  #publish(exchange: string, routingKey: string, ...[content, options, onConfirm]: Publication): boolean {
    const where = this.#where
    if (typeof exchange !== 'string') throw invalidOption(where, 'exchange', exchange, 'a string')
    if (typeof routingKey !== 'string')
      throw invalidOption(where, 'queue or routingKey', routingKey, 'a string')
    if (!ArrayBuffer.isView(content)) throw invalidOption(where, 'content', typeof content, 'a Buffer')

    // With the headers of the original's delivery, the consumer could skip the copy as a duplicate.
    const headers = Object.entries(options?.headers ?? {}).filter(([name]) => !OWN_HEADERS.has(name))
    const properties = propertiesOf({ ...options, headers: Object.fromEntries(headers) })

    const sent = this.#track(
      this.#queue.publish(exchange, routingKey, Buffer.from(content), properties),
      onConfirm,
    )
    this.#settled = this.#settled.then(() => sent)
    return true
  }

  async #track(sent: Promise<void>, onConfirm: Publication[2]): Promise<void> {
    const sender = senders.getStore()
    let failure: unknown = null
    this.#unconfirmed++
    try {
      await sent
    } catch (error) {
      // A full send buffer refuses at once, before the handler's acknowledgement has begun to wait.
      await nextTurn()
      failure = error
      this.#lastFailure = { error }
      // A callback lets the handler deal with a failure. Only a closed channel would void its acknowledgement.
      const isVoiding = sender?.acksByHand && CLOSING_CODES.some((code) => isFenbuError(error, code))
      if (sender && (!onConfirm || isVoiding)) sender.failure ??= this.#lastFailure
      warnOfTransport(`${this.#where}: sendToQueue or publish failed: ${describeError(error)}`)
    }

    this.#unconfirmed--
    if (onConfirm) ON_CONFIRM.call(() => onConfirm(failure))
  }
}
