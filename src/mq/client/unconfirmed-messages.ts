import { mqError } from '../core/index.ts'
import type { ReceivedMessage } from './content.ts'
import type { OutgoingMessage } from './outgoing-message.ts'

/** The messages that were published on a channel and await their confirm. It maps confirms and returns back to them. */
export class UnconfirmedMessages {
  /** By publish sequence number, in order. */
  readonly #messages = new Map<number, OutgoingMessage>()
  #lastTag = 0
  #bytes = 0

  get size(): number {
    return this.#messages.size
  }

  /** Total cost of the messages. */
  get bytes(): number {
    return this.#bytes
  }

  [Symbol.iterator](): Iterator<OutgoingMessage> {
    return this.#messages.values()
  }

  add(message: OutgoingMessage): void {
    this.#messages.set(++this.#lastTag, message)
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
    for (const sent of multiple ? this.#messages.keys() : [tag]) {
      if (sent > tag && tag > 0) break
      const message = this.#messages.get(sent)
      if (message === undefined) continue
      this.#messages.delete(sent)
      this.#bytes -= message.cost
      taken.push(message)
    }
    return taken
  }

  /** Finds the message of a `basic.return`, which has no sequence number. Returns arrive in publish order. */
  find({
    method: { fields },
    properties: { messageId },
  }: ReceivedMessage<'basic.return'>): OutgoingMessage | undefined {
    for (const message of this.#messages.values()) {
      const { destination, properties } = message.envelope
      if (message.returned || properties.messageId !== messageId) continue
      if (destination.routingKey === fields.routingKey && destination.exchange === fields.exchange)
        return message
    }
    return undefined
  }

  /** Removes and returns all messages after the channel has closed; the next channel counts from 1. */
  takeAll(): OutgoingMessage[] {
    const all = [...this.#messages.values()]
    this.#messages.clear()
    this.#lastTag = 0
    this.#bytes = 0
    return all
  }
}
