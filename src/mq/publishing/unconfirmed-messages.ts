import { mqError } from '../../protocols/amqp/index.ts'
import type { ReceivedMessage } from '../connection/content.ts'
import { HEADER } from '../messages/message-headers.ts'
import type { OutgoingMessage } from './outgoing-message.ts'

interface Sent {
  /** Publish sequence number. */
  readonly tag: number
  /** Undefined once it is confirmed. */
  message: OutgoingMessage | undefined
}

/** Number of confirmed entries that may stay in the array, in addition to one for each unconfirmed message. */
const GAPS_MAX = 64

/** The messages that were published on a channel and await their confirm. It maps confirms and returns back to them. */
export class UnconfirmedMessages {
  /** In the order of their tags. Those before `#head` are confirmed. */
  #sent: Sent[] = []
  #head = 0
  #size = 0
  #lastTag = 0
  #bytes = 0

  get size(): number {
    return this.#size
  }

  /** Total cost of the messages. */
  get bytes(): number {
    return this.#bytes
  }

  *[Symbol.iterator](): Iterator<OutgoingMessage> {
    for (const { message } of this.#sent) if (message) yield message
  }

  add(message: OutgoingMessage): void {
    this.#sent.push({ tag: ++this.#lastTag, message })
    this.#size++
    this.#bytes += message.cost
  }

  /** Removes and returns the confirmed message, or with `multiple` all up to it. Throws `MQ_UNEXPECTED_FRAME`. */
  take(tag: number, multiple: boolean): readonly OutgoingMessage[] {
    if (tag > this.#lastTag)
      throw mqError(
        'MQ_UNEXPECTED_FRAME',
        `received a confirm of message ${tag}, but only ${this.#lastTag} were sent`,
      )
    const taken: OutgoingMessage[] = []
    const last = multiple && tag === 0 ? this.#lastTag : tag
    let at = multiple ? this.#head : this.#positionOf(tag)
    for (; at < this.#sent.length && this.#sent[at]!.tag <= last; at++) {
      const sent = this.#sent[at]!
      if (sent.message === undefined) continue
      taken.push(sent.message)
      this.#bytes -= sent.message.cost
      sent.message = undefined
    }
    if (multiple) this.#head = at
    this.#size -= taken.length
    if (this.#sent.length > 2 * this.#size + GAPS_MAX) {
      this.#sent = this.#sent.filter(({ message }) => message)
      this.#head = 0
    }
    return taken
  }

  /** Finds the message of a `basic.return`, which has no sequence number. Returns arrive in publish order. */
  find({
    method: { fields },
    properties: { messageId, headers },
    body,
  }: ReceivedMessage<'basic.return'>): OutgoingMessage | undefined {
    for (const message of this) {
      const { destination, properties } = message.envelope
      if (message.returned || properties.messageId !== messageId) continue
      if (destination.routingKey !== fields.routingKey || destination.exchange !== fields.exchange) continue
      const hasSameSlot = properties.headers?.get(HEADER.SLOT) === headers?.get(HEADER.SLOT)
      if (hasSameSlot && Buffer.compare(message.envelope.body, body) === 0) return message
    }
    return undefined
  }

  /** Removes and returns all messages after the channel has closed; the next channel counts from 1. */
  takeAll(): OutgoingMessage[] {
    const all = [...this]
    this.#sent = []
    this.#head = 0
    this.#size = 0
    this.#lastTag = 0
    this.#bytes = 0
    return all
  }

  /** The first position whose tag is at least `tag`. */
  #positionOf(tag: number): number {
    let [low, high] = [this.#head, this.#sent.length]
    while (low < high) {
      const middle = (low + high) >>> 1
      if (this.#sent[middle]!.tag < tag) low = middle + 1
      else high = middle
    }
    return low
  }
}
