import { mqError } from '../core/index.ts'
import type { ReceivedMessage } from './content.ts'
import type { Outgoing } from './outgoing.ts'

/** Messages that were sent on a channel and are not confirmed, in their order. */
export class Unconfirmed {
  /** By their number on the channel. */
  readonly #messages = new Map<number, Outgoing>()
  #lastTag = 0
  #bytes = 0

  get size(): number {
    return this.#messages.size
  }

  /** What they count for. */
  get bytes(): number {
    return this.#bytes
  }

  [Symbol.iterator](): Iterator<Outgoing> {
    return this.#messages.values()
  }

  add(message: Outgoing): void {
    this.#messages.set(++this.#lastTag, message)
    this.#bytes += message.cost
  }

  /** Takes out those that a confirm means; with `multiple` all up to this one. Throws `MQ_UNEXPECTED_FRAME`. */
  take(tag: number, multiple: boolean): readonly Outgoing[] {
    if (tag > this.#lastTag)
      throw mqError('MQ_UNEXPECTED_FRAME', `a confirm of message ${tag}; only ${this.#lastTag} were sent`)
    const taken: Outgoing[] = []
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

  /** The one that the broker gave back: they come back in the order in which they were sent. */
  find({
    method: { fields },
    properties: { messageId },
  }: ReceivedMessage<'basic.return'>): Outgoing | undefined {
    for (const message of this.#messages.values()) {
      const { destination, properties } = message.letter
      if (message.returned || properties.messageId !== messageId) continue
      if (destination.routingKey === fields.routingKey && destination.exchange === fields.exchange)
        return message
    }
    return undefined
  }

  /** The channel is over, and the next one counts from 1. */
  takeAll(): Outgoing[] {
    const all = [...this.#messages.values()]
    this.#messages.clear()
    this.#lastTag = 0
    this.#bytes = 0
    return all
  }
}
