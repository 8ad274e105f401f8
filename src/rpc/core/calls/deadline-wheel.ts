import { assert } from '../../../platform/base/index.ts'

/**
 * An entry of at most one wheel. The list links are intrusive and belong to the wheel; initialize `slot` to -1 and the
 * links to undefined. It is not a base class, because constructing a derived class takes twice as long.
 */
export interface Deadline {
  dueMs: number
  slot: number
  previous: Deadline | undefined
  next: Deadline | undefined
}

/** Resolution of deadlines, in ms. They fire up to this much late, and never early. */
export const TICK_MS = 8
const SLOTS = 256

/**
 * A hashed timing wheel that serves many call deadlines with one timer. Adding and removing are O(1), which matters
 * because almost no deadline fires. Entries more than one revolution away stay in their slot until due.
 */
export class DeadlineWheel<Entry extends Deadline> {
  readonly #slots: (Deadline | undefined)[] = new Array(SLOTS).fill(undefined)
  #tick: number
  #size = 0

  constructor(nowMs: number) {
    this.#tick = Math.floor(nowMs / TICK_MS)
  }

  get size(): number {
    return this.#size
  }

  add(entry: Entry, dueMs: number): void {
    assert(entry.slot === -1, 'a deadline is in one wheel at a time')
    entry.dueMs = dueMs
    // A time in the past fires on the next tick, because `advance` never revisits a tick.
    const tick = Math.max(Math.ceil(dueMs / TICK_MS), this.#tick + 1)
    const slot = tick % SLOTS
    const head = this.#slots[slot]
    entry.slot = slot
    entry.previous = undefined
    entry.next = head
    if (head) head.previous = entry
    this.#slots[slot] = entry
    this.#size++
  }

  /** Removes the entry if it is in the wheel. */
  remove(entry: Entry): void {
    if (entry.slot === -1) return
    const { previous, next } = entry
    if (previous) previous.next = next
    else this.#slots[entry.slot] = next
    if (next) next.previous = previous
    entry.slot = -1
    entry.previous = undefined
    entry.next = undefined
    this.#size--
  }

  /** False if no entry is due by `untilMs`. An entry of a later revolution may make it true. */
  mayBeDue(untilMs: number): boolean {
    const steps = Math.min(Math.ceil(untilMs / TICK_MS) - this.#tick, SLOTS)
    for (let step = 1; step <= steps; step++) if (this.#slots[(this.#tick + step) % SLOTS]) return true
    return false
  }

  /** Removes and returns the entries that are due at `nowMs`, in no particular order. */
  advance(nowMs: number): Entry[] {
    const target = Math.floor(nowMs / TICK_MS)
    const steps = Math.min(target - this.#tick, SLOTS)
    const due: Entry[] = []
    for (let step = 1; step <= steps; step++) this.#collect((this.#tick + step) % SLOTS, nowMs, due)
    if (target > this.#tick) this.#tick = target
    return due
  }

  #collect(slot: number, nowMs: number, due: Entry[]): void {
    let entry = this.#slots[slot] as Entry | undefined
    while (entry) {
      const next = entry.next as Entry | undefined
      if (entry.dueMs <= nowMs) {
        this.remove(entry)
        due.push(entry)
      }
      entry = next
    }
  }
}
