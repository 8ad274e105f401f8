import type { Delivery } from './delivery.ts'
import type { AttemptIdentity } from './recent-attempts.ts'
import { RecentSet } from './recent-set.ts'

/** Minimum number of messages, and again of flagged copies, that a consumer remembers. */
const REMEMBERED_MIN = 5_000

/**
 * The messages that one consumer has received, by which it flags a repeat that neither the sender nor the broker could flag:
 * an original that arrives after its resend, or a message that a restarted sender repeats. It never skips a message.
 */
export class SeenMessages {
  readonly #all = new RecentSet(REMEMBERED_MIN, () => new MessageSet())
  /** Copies are rare, so they are remembered for much longer. */
  readonly #copies = new RecentSet(REMEMBERED_MIN, () => new MessageSet())

  /** Records the delivery, and sets its `hasKnownCopy`. */
  add(delivery: Delivery): void {
    const { identity } = delivery
    if (identity === undefined) return
    const message = { identity, hash: hashOf(identity) }
    delivery.hasKnownCopy ||= this.#all.has(message) || this.#copies.has(message)
    if (delivery.isCopy) this.#copies.add(message)
    else this.#all.add(message)
  }
}

interface HashedMessage {
  readonly identity: AttemptIdentity
  readonly hash: number
}

/**
 * A hash set of messages with linear probing. Every delivery is looked up, and a `Set` would need a string of five
 * fields to be built, hashed and retained for each.
 */
class MessageSet {
  readonly #slots = new Map<number, AttemptIdentity>()

  get size(): number {
    return this.#slots.size
  }

  add(message: HashedMessage): void {
    this.#slots.set(this.#slotOf(message), message.identity)
  }

  has(message: HashedMessage): boolean {
    return this.#slots.has(this.#slotOf(message))
  }

  /** The slot that holds the message, or else the first free one. */
  #slotOf({ identity, hash }: HashedMessage): number {
    for (let slot = hash; ; slot++) {
      const other = this.#slots.get(slot)
      if (other === undefined || isSameMessage(other, identity)) return slot
    }
  }
}

/** Ignores the headers: those of a restarted sender, such as its trace, may differ. */
function isSameMessage(a: AttemptIdentity, b: AttemptIdentity): boolean {
  return (
    a.messageId === b.messageId &&
    a.bodyCrc === b.bodyCrc &&
    a.type === b.type &&
    a.routingKey === b.routingKey &&
    a.key === b.key
  )
}

/** Hash of the fields that `isSameMessage` compares. It has 30 bits, which V8 stores without an allocation. */
function hashOf({ messageId, bodyCrc, type, routingKey, key }: AttemptIdentity): number {
  return mix(mix(mix(mix(bodyCrc, messageId), type), routingKey), key) >>> 2
}

/** Continues an FNV-1a hash with the UTF-16 units of `text`. */
function mix(seed: number, text = ''): number {
  let hash = seed | 0
  for (let at = 0; at < text.length; at++) hash = Math.imul(hash ^ text.charCodeAt(at), 0x01000193)
  return hash
}
