import type { Clock, ListNode } from '../../platform/base/index.ts'
import { crc32 } from '../../platform/bytes/index.ts'
import { loggable } from '../../platform/telemetry/index.ts'
import type { FieldTable, FieldValue } from '../../protocols/amqp/index.ts'
import type { Channel } from '../connection/channel.ts'
import type { ReceivedMessage } from '../connection/content.ts'
import type { Liveness } from '../connection/liveness.ts'
import { mqClientError } from '../errors.ts'
import { isExpired } from '../failures/expiry.ts'
import { type AttemptIdentity, headersCrcOf } from '../failures/recent-attempts.ts'
import {
  brokerDeathOf,
  HEADER,
  isDeadLetter,
  markReceivedRoutes,
  originalExchangeOf,
} from '../messages/message-headers.ts'
import type { Acknowledgements } from './acknowledgements.ts'

/** Metadata of a message, passed to its handler beside the body. */
export interface MessageContext {
  /**
   * Aborts when the handler should stop: its channel has closed and the broker redelivers the message, `handlerTimeoutMs`
   * has passed, or the client is closing and `drainTimeoutMs` has passed.
   */
  readonly signal: AbortSignal
  /** True if the message may have been handled before, partly or completely, by any consumer. */
  readonly redelivered: boolean
  /** Number of this attempt, starting at 1. */
  readonly attempt: number
  /** The same for every copy of a message. Other clients may send none. */
  readonly messageId: string | undefined
  /** Send time by the sender's clock, in whole seconds. */
  readonly sentAt: Date | undefined
  /** Name of the sending application (`app-id`); the broker does not verify it. */
  readonly application: string | undefined
  readonly type: string | undefined
  /** The routing key that the message was sent with: by default the name of the queue, partition or topic. */
  readonly routingKey: string
  /** The exchange that the message was published to. Undefined if it was sent directly to a queue, or through `amq.topic`. */
  readonly exchange?: string | undefined
  /** The ordering key, if the message was sent with one. */
  readonly key?: string | undefined
  /** The name of the consumed queue: for a topic, `<topic>:<subscriber>`. An inbox records it with the message id. */
  readonly subscription?: string | undefined
  readonly headers: Readonly<Record<string, FieldValue>>
}

/** The channel that a delivery arrived on. */
export interface DeliverySource {
  /** The consumer's queue, without the number of a partition. */
  readonly subscription: string
  readonly channel: Channel
  readonly acknowledgements: Acknowledgements
  readonly liveness: Liveness
  /** The clock of expiry times. */
  readonly clock: Clock
  /** The handlers' signal. */
  readonly signal: AbortSignal
  /** Aborts only when the channel closes, and so outlasts `signal` during a shutdown. */
  readonly channelClosed: AbortSignal
}

/** A message that the broker has delivered to a consumer, with the means to acknowledge or requeue it. */
export class Delivery {
  readonly message: ReceivedMessage<'basic.deliver'>
  readonly signal: AbortSignal
  /** Undefined if the message has no id. */
  readonly identity: AttemptIdentity | undefined
  readonly channelClosed: AbortSignal
  /** Monotonic time of arrival. */
  readonly receivedMs: number
  isAcknowledged = false
  /** True for a request that is acknowledged without a run, because its reply would be late. */
  isSkipped = false
  /** Set by a handler of a `RawQueue` before it ends, so that `settle` rejects the message. */
  rejection: { readonly requeue: boolean } | undefined
  /** True if the consumer knows of another copy of the message. */
  hasKnownCopy = false
  /** True if the message must not share a batch, because it may be the cause of an earlier failure. */
  runsAlone = false
  /** Number of failed attempts that only its crash marker records. */
  recordedAttempts = 0
  onAck: (() => void) | undefined
  readonly #source: DeliverySource
  readonly #tag: ListNode<number>
  /** Number of failed attempts that were retried in place. */
  #retries = 0
  #retryDelayMs: number | undefined
  #context: MessageContext | undefined

  constructor(message: ReceivedMessage<'basic.deliver'>, source: DeliverySource, receivedMs: number) {
    this.message = message
    this.#source = source
    this.#tag = source.acknowledgements.delivered(message.method.fields.deliveryTag)
    this.signal = source.signal
    this.channelClosed = source.channelClosed
    this.receivedMs = receivedMs
    const { messageId, attempt, routingKey, type, key } = this
    const { replyTo, correlationId, headers } = message.properties
    this.identity =
      messageId === undefined
        ? undefined
        : {
            messageId,
            attempt,
            routingKey,
            type,
            key,
            replyTo,
            correlationId,
            bodyCrc: crc32(message.body),
            headersCrc: headersCrcOf(headers),
            replays: this.#replays,
          }
  }

  /** False once the channel has closed and the broker has requeued the message. */
  get canSettle(): boolean {
    return this.#source.channel.isOpen
  }

  get redelivered(): boolean {
    return (
      this.hasKnownCopy ||
      this.runsAlone ||
      this.mayBeRepeated ||
      this.attempt > 1 ||
      this.#replays > 0 ||
      isDeadLetter(this.message.properties)
    )
  }

  /** True if the sender has flagged it as a repeat. Its original has no flag, and may still be on its way. */
  get isCopy(): boolean {
    return this.#hasFlag(HEADER.RESENT) || this.#replays > 0
  }

  /** The reason why its handler must not start; undefined if it may. */
  get startError(): unknown {
    if (this.signal.aborted) return this.signal.reason
    if (!this.canSettle)
      return mqClientError('MQ_CONNECTION_LOST', 'the channel closed, and the broker redelivers the message')
    if (!isExpired(this, this.#source.clock)) return undefined
    const what = `the message for ${JSON.stringify(this.routingKey)} expired before attempt ${this.attempt}`
    return mqClientError('MQ_MESSAGE_EXPIRED', what)
  }

  /** True if this same attempt may have been delivered before. */
  get mayBeRepeated(): boolean {
    return this.wasDelivered || this.#hasFlag(HEADER.RESENT)
  }

  /** True if a consumer may have received this attempt before without settling it. */
  get wasDelivered(): boolean {
    return this.message.method.fields.redelivered || this.#hasFlag(HEADER.REQUEUED)
  }

  /** True for a copy or a delayed message. Its expiry is only in a header, so the consumer must check it. A dead letter has none. */
  get hasOwnExpiry(): boolean {
    if (brokerDeathOf(this.message.properties)) return false
    const isDelayed = this.message.properties.headers?.has(HEADER.DUE_AT) === true
    return isDelayed || this.isRepublished
  }

  /** True if a consumer has published the message again, for a retry or to reset its delivery count. */
  get isRepublished(): boolean {
    return this.attempt > 1 || this.#hasFlag(HEADER.REQUEUED)
  }

  get attempt(): number {
    return this.sentAttempt + this.#retries + this.recordedAttempts
  }

  /** The number of the attempt that the message itself carries, which is the same in each redelivery. */
  get sentAttempt(): number {
    const attempt = this.message.properties.headers?.get(HEADER.ATTEMPT)
    return typeof attempt === 'number' && attempt > 1 ? Math.floor(attempt) : 1
  }

  get key(): string | undefined {
    const key = this.message.properties.headers?.get(HEADER.KEY)
    return typeof key === 'string' ? key : undefined
  }

  get messageId(): string | undefined {
    return this.message.properties.messageId
  }

  get sentAt(): Date | undefined {
    const { timestamp } = this.message.properties
    return timestamp === undefined ? undefined : new Date(timestamp * 1_000)
  }

  get application(): string | undefined {
    return this.message.properties.appId
  }

  get type(): string | undefined {
    return this.message.properties.type
  }

  get routingKey(): string {
    const first = this.message.properties.headers?.get(HEADER.ROUTING_KEY)
    return typeof first === 'string' ? first : this.message.method.fields.routingKey
  }

  get subscription(): string {
    return this.#source.subscription
  }

  get exchange(): string | undefined {
    return originalExchangeOf(this.message)
  }

  /**
   * The context for the application, which may copy or log it. It has the values of one attempt,
   * because a delivery that is retried in place changes while an earlier handler may still be running.
   */
  get context(): MessageContext {
    const { attempt, redelivered } = this
    if (this.#context?.attempt === attempt && this.#context.redelivered === redelivered) return this.#context

    const context = new DeliveryContext(this)
    this.#context = this.message.properties.headers ? loggable(context, context.headers) : context
    return context
  }

  /** See `Liveness.probe`. Start the handler in the same microtask in which this returns undefined, unless there is a `startError`. */
  probe(): Promise<unknown> | undefined {
    const { liveness, channel } = this.#source
    return channel.isOpen ? liveness.probe(channel) : undefined
  }

  /** See `Liveness.wasBlockedSince`. */
  wasBlockedSince(sinceMs: number): boolean {
    return this.#source.liveness.wasBlockedSince(sinceMs)
  }

  /** Acknowledges the message, if its channel is still open. */
  ack(): void {
    if (this.canSettle) this.#source.acknowledgements.ack(this.#tag)
    this.isAcknowledged = true
    this.onAck?.()
  }

  /** Counts a failed attempt, and requests the next one from the consumer, which keeps the message unacknowledged. */
  retryInPlace(delayMs: number): void {
    this.#retries++
    this.#retryDelayMs = delayMs
  }

  /** Returns the delay of a requested retry, once. */
  takeRetryDelayMs(): number | undefined {
    const delayMs = this.#retryDelayMs
    this.#retryDelayMs = undefined
    return delayMs
  }

  /** Returns the message to its queue, if its channel is still open. */
  requeue(): void {
    if (this.canSettle) this.#source.acknowledgements.nack(this.#tag, true)
  }

  /** Acknowledges the message or applies its `rejection`, if its channel is still open. */
  settle(): void {
    if (this.rejection === undefined) this.ack()
    else if (this.canSettle) this.#source.acknowledgements.nack(this.#tag, this.rejection.requeue)
  }

  #hasFlag(header: string): boolean {
    return this.message.properties.headers?.get(header) === true
  }

  get #replays(): number {
    const replays = this.message.properties.headers?.get(HEADER.REPLAYS)
    return typeof replays === 'number' ? replays : 0
  }
}

/** The documented part of a delivery, in own properties. */
class DeliveryContext implements MessageContext {
  readonly signal: AbortSignal
  readonly redelivered: boolean
  readonly attempt: number
  readonly messageId: string | undefined
  readonly sentAt: Date | undefined
  readonly application: string | undefined
  readonly type: string | undefined
  readonly routingKey: string
  readonly exchange: string | undefined
  readonly key: string | undefined
  readonly subscription: string
  readonly headers: MessageContext['headers']
  readonly #message: ReceivedMessage

  constructor(delivery: Delivery) {
    const { headers } = delivery.message.properties
    this.signal = delivery.signal
    this.redelivered = delivery.redelivered
    this.attempt = delivery.attempt
    this.messageId = delivery.messageId
    this.sentAt = delivery.sentAt
    this.application = delivery.application
    this.type = delivery.type
    this.routingKey = delivery.routingKey
    this.exchange = delivery.exchange
    this.key = delivery.key
    this.subscription = delivery.subscription
    this.headers = headers ? headersOf(headers) : {}
    this.#message = delivery.message
  }

  /** Undocumented, but programs in JavaScript can read other AMQP properties only here. A copy leaves it out. */
  get message(): ReceivedMessage {
    return this.#message
  }
}

export function headersOf(table: FieldTable): MessageContext['headers'] {
  markReceivedRoutes(table)
  // `fromEntries` is several times slower, but an assignment to this name would replace the prototype.
  if (table.has('__proto__')) return Object.fromEntries(table)

  const headers: Record<string, FieldValue> = {}
  for (const [name, value] of table) headers[name] = value
  return headers
}
