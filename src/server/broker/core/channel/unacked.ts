import { assert } from '../../../../platform/base/index.ts'
import type { Queue } from '../queue/queue.ts'
import type { ChannelConsumer } from './channel-consumer.ts'

const CAPACITY_MIN = 16
/** Shared empty arrays, because most channels never receive a delivery. */
const NO_LEVELS = new Uint8Array(0)
const NO_NUMBERS = new Float64Array(0)

/** The action that settles a delivery: ack, reject or requeue. */
export type SettleDelivery = (
  queue: Queue,
  level: number,
  sequence: number,
  consumer: ChannelConsumer | undefined,
) => void

/**
 * The unacknowledged deliveries of a channel, ordered by delivery tag. They are stored in a ring buffer of parallel
 * arrays, so a delivery allocates no object. Memory is proportional to the number of unacknowledged deliveries, not to
 * their tag range.
 */
export class Unacked {
  /** Called with each change in the number of slots. */
  readonly #held: (bySlots: number) => void
  #queues: (Queue | undefined)[] = []
  #consumers: (ChannelConsumer | undefined)[] = []
  #levels = NO_LEVELS
  #sequences = NO_NUMBERS
  #tags = NO_NUMBERS
  /** Ring positions of the oldest unacknowledged delivery and of the next one, before reduction modulo the capacity. */
  #head = 0
  #tail = 0
  #next = 1
  #size = 0

  constructor(held: (bySlots: number) => void) {
    this.#held = held
  }

  get size(): number {
    return this.#size
  }

  /** The oldest unacknowledged tag, or `nextTag` if there is none. */
  get oldestTag(): number {
    return this.#size === 0 ? this.#next : this.#tags[this.#slot(this.#head)]!
  }

  /** The tag that the next delivery gets. */
  get nextTag(): number {
    return this.#next
  }

  /** Consumes a tag for a no-ack delivery. */
  skip(): number {
    return this.#next++
  }

  add(queue: Queue, level: number, sequence: number, consumer: ChannelConsumer | undefined): number {
    if (this.#tail - this.#head === this.#queues.length) this.#resize(capacityFor(this.#size))
    const slot = this.#slot(this.#tail++)
    assert(this.#queues[slot] === undefined, 'a delivery has a slot of its own')
    this.#queues[slot] = queue
    this.#consumers[slot] = consumer
    this.#levels[slot] = level
    this.#sequences[slot] = sequence
    this.#tags[slot] = this.#next
    this.#size++
    return this.#next++
  }

  isUnacked(tag: number): boolean {
    return this.#slotOf(tag) >= 0
  }

  /** Settles one delivery. Returns false if the tag is unknown. */
  settle(tag: number, settled: SettleDelivery): boolean {
    const slot = this.#slotOf(tag)
    if (slot < 0) return false
    this.#settle(slot, settled)
    this.#forgetSettled()
    return true
  }

  /** Settles all deliveries up to `tag` (0 for all), oldest first. Returns false if the tag is out of range. */
  settleUpTo(tag: number, settled: SettleDelivery): boolean {
    if (tag === 0) {
      if (this.#size === 0) return true
    } else if (tag >= this.#next || tag < this.oldestTag) return false
    const last = tag === 0 ? this.#next : tag
    while (this.#head < this.#tail && this.#tags[this.#slot(this.#head)]! <= last) {
      const slot = this.#slot(this.#head++)
      if (this.#queues[slot] !== undefined) this.#settle(slot, settled)
    }
    this.#forgetSettled()
    return true
  }

  /** Returns the unacknowledged tags in [first, last]. */
  tagsBetween(first: number, last: number): number[] {
    const tags: number[] = []
    for (let position = this.#positionOf(first); position < this.#tail; position++) {
      const slot = this.#slot(position)
      if (this.#tags[slot]! > last) break
      if (this.#queues[slot] !== undefined) tags.push(this.#tags[slot]!)
    }
    return tags
  }

  /** Returns the queue of the oldest unacknowledged delivery in [first, last] whose queue passes the test. */
  findQueue(first: number, last: number, test: (queue: Queue) => boolean): Queue | undefined {
    for (let position = this.#positionOf(first); position < this.#tail; position++) {
      const slot = this.#slot(position)
      if (this.#tags[slot]! > last) break
      const queue = this.#queues[slot]
      if (queue !== undefined && test(queue)) return queue
    }
    return undefined
  }

  /** Frees the ring. All deliveries must be settled. */
  close(): void {
    assert(this.#size === 0, 'a channel closes only after its deliveries are settled')
    if (this.#queues.length > 0) this.#resize(0)
  }

  #slot(position: number): number {
    return position & (this.#queues.length - 1)
  }

  /** Slot of an unacknowledged delivery, or -1. */
  #slotOf(tag: number): number {
    const position = this.#positionOf(tag)
    const slot = this.#slot(position)
    return position === this.#tail || this.#tags[slot] !== tag || this.#queues[slot] === undefined ? -1 : slot
  }

  /** Returns the first position whose tag is at least `tag`, or the tail if there is none. */
  #positionOf(tag: number): number {
    let low = this.#head
    // Tags grow by at least one per position, which gives an upper bound. It is usually exact, so the search starts
    // there.
    let high = Math.min(low + tag - this.oldestTag, this.#tail - 1)
    for (let position = high; low <= high; position = Math.floor((low + high) / 2)) {
      const found = this.#tags[this.#slot(position)]!
      if (found === tag) return position
      if (found < tag) low = position + 1
      else high = position - 1
    }
    return low
  }

  #settle(slot: number, settled: SettleDelivery): void {
    const queue = this.#queues[slot]!
    const consumer = this.#consumers[slot]
    this.#queues[slot] = undefined
    this.#consumers[slot] = undefined
    this.#size--
    settled(queue, this.#levels[slot]!, this.#sequences[slot]!, consumer)
  }

  #forgetSettled(): void {
    while (this.#head < this.#tail && this.#queues[this.#slot(this.#head)] === undefined) this.#head++
    if (this.#queues.length > CAPACITY_MIN && this.#size < this.#queues.length / 4)
      this.#resize(capacityFor(this.#size))
  }

  /** Copies the unacknowledged deliveries into a new ring, without the gaps. */
  #resize(capacity: number): void {
    const queues = new Array<Queue | undefined>(capacity).fill(undefined)
    const consumers = new Array<ChannelConsumer | undefined>(capacity).fill(undefined)
    const levels = new Uint8Array(capacity)
    const sequences = new Float64Array(capacity)
    const tags = new Float64Array(capacity)
    let count = 0
    for (let position = this.#head; position < this.#tail; position++) {
      const slot = this.#slot(position)
      if (this.#queues[slot] === undefined) continue
      queues[count] = this.#queues[slot]
      consumers[count] = this.#consumers[slot]
      levels[count] = this.#levels[slot]!
      sequences[count] = this.#sequences[slot]!
      tags[count++] = this.#tags[slot]!
    }
    this.#held(capacity - this.#queues.length)
    this.#queues = queues
    this.#consumers = consumers
    this.#levels = levels
    this.#sequences = sequences
    this.#tags = tags
    this.#head = 0
    this.#tail = count
  }
}

/** Returns a power of two that is at least twice `size`. */
function capacityFor(size: number): number {
  let capacity = CAPACITY_MIN
  while (capacity < size * 2) capacity *= 2
  return capacity
}
