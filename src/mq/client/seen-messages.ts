import type { Delivery } from './delivery.ts'
import { RecentSet } from './recent-set.ts'

/** Minimum number of messages, and again of flagged copies, that a consumer remembers. */
const REMEMBERED_MIN = 5_000

/**
 * The messages that one consumer has received, by which it flags a repeat that neither the sender nor the broker could flag:
 * an original that arrives after its resend, or a message that a restarted sender repeats. It never skips a message.
 */
export class SeenMessages {
  readonly #all = new RecentSet(REMEMBERED_MIN)
  /** Copies are rare, so they are remembered for much longer. */
  readonly #copies = new RecentSet(REMEMBERED_MIN)

  /** Records the delivery, and sets its `hasKnownCopy`. */
  add(delivery: Delivery): void {
    if (delivery.identity === undefined) return
    // Without the headers: those of a restarted sender, such as its trace, may differ.
    const { messageId, routingKey, type, key, bodyCrc } = delivery.identity
    const name = `${bodyCrc} ${messageId} ${type} ${routingKey} ${key}`
    delivery.hasKnownCopy ||= this.#all.has(name) || this.#copies.has(name)
    if (delivery.isCopy) this.#copies.add(name)
    else this.#all.add(name)
  }
}
