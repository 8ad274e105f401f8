import type { AttemptIdentity } from '../failures/recent-attempts.ts'
import { RecentSet } from '../recent-set.ts'
import type { Delivery } from './delivery.ts'

/** Minimum number of messages, and again of flagged copies, that a consumer remembers. */
const REMEMBERED_MIN = 5_000
/** A `MessageSet` has at least half as many slots again as messages, so that a lookup soon finds a free one. */
const SLOT_BITS = Math.ceil(Math.log2(1.5 * REMEMBERED_MIN))
const SLOTS = 1 << SLOT_BITS
/** The factor of Fibonacci hashing. It spreads similar hashes over the high bits, which choose the slot. */
const GOLDEN_RATIO = 0x9e3779b1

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
 * A hash set of at most `REMEMBERED_MIN` messages, with linear probing. Every delivery is looked up, and a `Set` would need a
 * string of five fields to be built, hashed and retained for each.
 */
class MessageSet {
  readonly #identities: AttemptIdentity[] = []
  /** By slot, the hash of its message; 0 if the slot is free. */
  readonly #hashes = new Int32Array(SLOTS)
  /** By slot, the index of its message in `#identities`. */
  readonly #indexes = new Uint16Array(SLOTS)

  get size(): number {
    return this.#identities.length
  }

  add(message: HashedMessage): void {
    const slot = this.#slotOf(message)
    if (this.#hashes[slot] !== 0) return
    this.#hashes[slot] = message.hash
    this.#indexes[slot] = this.#identities.push(message.identity) - 1
  }

  has(message: HashedMessage): boolean {
    return this.#hashes[this.#slotOf(message)] !== 0
  }

  /** The slot that holds the message, or else the first free one. */
  #slotOf({ identity, hash }: HashedMessage): number {
    for (let slot = hash >>> (32 - SLOT_BITS); ; slot = (slot + 1) & (SLOTS - 1)) {
      const other = this.#hashes[slot]
      if (other === 0) return slot
      if (other === hash && isSameMessage(this.#identities[this.#indexes[slot]!]!, identity)) return slot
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

/** Never 0. It omits the type, which cannot tell many messages with one id, body and routing key apart. */
function hashOf({ messageId, bodyCrc, routingKey, key }: AttemptIdentity): number {
  return Math.imul(mix(mix(mix(bodyCrc, messageId), routingKey), key), GOLDEN_RATIO) | 1
}

/** Continues an FNV-1a hash with the UTF-16 units of `text`. */
function mix(seed: number, text = ''): number {
  let hash = seed | 0
  for (let at = 0; at < text.length; at++) hash = Math.imul(hash ^ text.charCodeAt(at), 0x01000193)
  return hash
}
