import { assert } from '../../../base/index.ts'
import type { Queue } from '../queue/queue.ts'
import type { ChannelConsumer } from './channel-consumer.ts'

const CAPACITY_MIN = 16
/** Most channels never need a ring, and each has one of these. */
const NO_LEVELS = new Uint8Array(0)
const NO_NUMBERS = new Float64Array(0)

/** What becomes of a message that was delivered. */
export type SettleDelivery = (
  queue: Queue,
  level: number,
  sequence: number,
  consumer: ChannelConsumer | undefined,
) => void

/**
 * Deliveries of a channel that wait for an acknowledgement, by their tags, which count up: a ring of slots, so that no object
 * is made for a message. It takes memory for those that wait, not for those between them that are settled.
 */
export class Unacked {
  /** Told how many slots more, or fewer, there are. */
  readonly #held: (bySlots: number) => void
  #queues: (Queue | undefined)[] = []
  #consumers: (ChannelConsumer | undefined)[] = []
  #levels = NO_LEVELS
  #sequences = NO_NUMBERS
  #tags = NO_NUMBERS
  /** Where the oldest delivery that waits is, and the next one will be; modulo the capacity. */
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

  /** The oldest delivery that waits, or the next one, if none does. */
  get oldestTag(): number {
    return this.#size === 0 ? this.#next : this.#tags[this.#slot(this.#head)]!
  }

  /** The tag that the next delivery gets. */
  get nextTag(): number {
    return this.#next
  }

  /** For deliveries that need no acknowledgement, which use up tags as well. */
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

  /** Settles one delivery; false if there is none with that tag. */
  settle(tag: number, settled: SettleDelivery): boolean {
    const slot = this.#slotOf(tag)
    if (slot < 0) return false
    this.#settle(slot, settled)
    this.#forgetSettled()
    return true
  }

  /** Settles all deliveries up to a tag, oldest first; those of 0 are all. False if there is none up to it. */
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

  /** Of the deliveries that wait, both ends included. */
  tagsBetween(first: number, last: number): number[] {
    const tags: number[] = []
    for (let place = this.#placeOf(first); place < this.#tail; place++) {
      const slot = this.#slot(place)
      if (this.#tags[slot]! > last) break
      if (this.#queues[slot] !== undefined) tags.push(this.#tags[slot]!)
    }
    return tags
  }

  /** There will be no more deliveries, and none waits. */
  close(): void {
    assert(this.#size === 0, 'a channel ends when its deliveries are settled')
    if (this.#queues.length > 0) this.#resize(0)
  }

  #slot(place: number): number {
    return place & (this.#queues.length - 1)
  }

  /** Slot of an unacknowledged delivery, or -1. */
  #slotOf(tag: number): number {
    const place = this.#placeOf(tag)
    const slot = this.#slot(place)
    return place === this.#tail || this.#tags[slot] !== tag || this.#queues[slot] === undefined ? -1 : slot
  }

  /** The first place with this tag or a higher one; the tail if there is none. */
  #placeOf(tag: number): number {
    let low = this.#head
    // From one place to the next tags grow by one, or by more: it cannot stand behind this one, and mostly stands there.
    let high = Math.min(low + tag - this.oldestTag, this.#tail - 1)
    for (let place = high; low <= high; place = Math.floor((low + high) / 2)) {
      const found = this.#tags[this.#slot(place)]!
      if (found === tag) return place
      if (found < tag) low = place + 1
      else high = place - 1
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

  /** Moves what waits into a ring of another size, without what is settled between. */
  #resize(capacity: number): void {
    const queues = new Array<Queue | undefined>(capacity).fill(undefined)
    const consumers = new Array<ChannelConsumer | undefined>(capacity).fill(undefined)
    const levels = new Uint8Array(capacity)
    const sequences = new Float64Array(capacity)
    const tags = new Float64Array(capacity)
    let count = 0
    for (let place = this.#head; place < this.#tail; place++) {
      const slot = this.#slot(place)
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

/** Room for twice as many as wait. */
function capacityFor(size: number): number {
  let capacity = CAPACITY_MIN
  while (capacity < size * 2) capacity *= 2
  return capacity
}
