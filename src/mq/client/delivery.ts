import { crc32 } from '../../bytes/index.ts'
import type { FieldValue } from '../core/index.ts'
import type { Channel } from './channel.ts'
import type { ReceivedMessage } from './content.ts'
import { HEADER } from './message-headers.ts'

/** What a handler is told of a message beside its body. */
export interface MessageContext {
  /**
   * Aborts when the message is no longer this handler's: its connection is gone and the broker gives it to somebody
   * again, or the client is closed and has waited long enough.
   */
  readonly signal: AbortSignal
  /** It may have been handled before, here or elsewhere, in part or as a whole. */
  readonly redelivered: boolean
  /** 1 for the first one; one more each time that a handler failed. */
  readonly attempt: number
  /** The same for every copy of a message. Other senders may give none. */
  readonly messageId: string | undefined
  /** When it was sent, to the second, by the clock of the sender. */
  readonly sentAt: Date | undefined
  /** The application that sent it, by its own word. */
  readonly application: string | undefined
  readonly type: string | undefined
  /** What it was published with: the name of the queue, or of the topic. */
  readonly routingKey: string
  readonly headers: Readonly<Record<string, FieldValue>>
}

/** The channel that a delivery arrived on. */
export interface DeliverySource {
  readonly channel: Channel
  /** The handlers' signal. */
  readonly signal: AbortSignal
  /** Aborts only when the channel closes, and so outlasts `signal` during a shutdown. */
  readonly channelClosed: AbortSignal
}

/** A message that the broker gave to this client, until it is settled. */
export class Delivery implements MessageContext {
  readonly message: ReceivedMessage<'basic.deliver'>
  readonly signal: AbortSignal
  /** The same for every copy of this attempt; undefined where the sender gave no message id. */
  readonly attemptId: string | undefined
  readonly channelClosed: AbortSignal
  /** Monotonic time of arrival. */
  readonly receivedMs: number
  readonly #channel: Channel

  constructor(message: ReceivedMessage<'basic.deliver'>, source: DeliverySource, receivedMs: number) {
    this.message = message
    this.#channel = source.channel
    this.signal = source.signal
    this.channelClosed = source.channelClosed
    this.receivedMs = receivedMs
    // Not by the id alone: senders give one id to several messages, such as all events of an order.
    const { messageId, attempt, routingKey, type } = this
    this.attemptId =
      messageId === undefined
        ? undefined
        : JSON.stringify([messageId, attempt, routingKey, type, crc32(message.body)])
  }

  /** False once the broker gives it to somebody else: it cannot be settled any more. */
  get isOurs(): boolean {
    return this.#channel.isOpen
  }

  get redelivered(): boolean {
    return this.mayBeRepeated || this.attempt > 1
  }

  /** This very attempt may have come before. */
  get mayBeRepeated(): boolean {
    return this.wasDelivered || this.#hasFlag(HEADER.RESENT)
  }

  /** True if a consumer may have received this attempt before without settling it. */
  get wasDelivered(): boolean {
    return this.message.method.fields.redelivered || this.#hasFlag(HEADER.REQUEUED)
  }

  /** True if the previous attempt crashed its consumer. */
  get hasCrashed(): boolean {
    return this.#hasFlag(HEADER.CRASHED)
  }

  /** True if a consumer, and not the original sender, published this message. */
  get isCopy(): boolean {
    return this.attempt > 1 || this.#hasFlag(HEADER.REQUEUED)
  }

  get attempt(): number {
    const attempt = this.message.properties.headers?.get(HEADER.ATTEMPT)
    return typeof attempt === 'number' && attempt > 1 ? Math.floor(attempt) : 1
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

  get headers(): Readonly<Record<string, FieldValue>> {
    return Object.fromEntries(this.message.properties.headers ?? [])
  }

  /** It is done with. */
  accept(): void {
    if (this.isOurs) this.#channel.send('basic.ack', { deliveryTag: this.#tag })
  }

  /** Somebody else is to handle it, or this client again. */
  giveBack(): void {
    if (this.isOurs) this.#channel.send('basic.nack', { deliveryTag: this.#tag, requeue: true })
  }

  #hasFlag(header: string): boolean {
    return this.message.properties.headers?.get(header) === true
  }

  get #tag(): number {
    return this.message.method.fields.deliveryTag
  }
}
