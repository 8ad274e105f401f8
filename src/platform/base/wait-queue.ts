import { MinHeap } from './min-heap.ts'

/** The time after which work gives up. `startMs` is on the monotonic clock. */
export interface TimeLimit {
  readonly startMs: number
  readonly timeoutMs: number
}

/** Work is late when at most this share of its time limit is left. */
const LATE_SHARE = 1 / 3

/**
 * The number of time limits for which one timeout changes the order. A fixed number of callers can keep a
 * queue from ever being empty, with long waits that all end in time. If the order did not return to FIFO,
 * some of their calls would be passed over, and time out, for ever.
 */
const PREFERENCE_LIMITS = 5

export function deadlineOf({ startMs, timeoutMs }: TimeLimit): number {
  return startMs + timeoutMs
}

export function isLate(limit: TimeLimit, nowMs: number): boolean {
  return Number.isFinite(limit.timeoutMs) && deadlineOf(limit) - nowMs <= LATE_SHARE * limit.timeoutMs
}

interface Entry<Waiter> {
  readonly waiter: Waiter
  readonly limit: TimeLimit | undefined
  readonly rank: number
  readonly arrival: number
  isPassedOver: boolean
}

/**
 * The queue of a limited resource, for work whose time limit covers both its wait and its execution.
 *
 * An overloaded FIFO queue admits each waiter just before its deadline, so that none finishes. After queued
 * work has timed out, and until it is next empty, this queue therefore admits a late waiter only if no other
 * waits. It refuses nothing, and a burst in which nothing times out keeps its order.
 *
 * Programs use a resource with a capacity of one to run work in order, so its queue is always FIFO.
 */
export class WaitQueue<Waiter> {
  readonly #entries = new Map<Waiter, Entry<Waiter>>()
  readonly #inTurn = new MinHeap<Entry<Waiter>>()
  readonly #passedOver = new MinHeap<Entry<Waiter>>()
  readonly #capacity: () => number
  readonly #keepsTurn: ((waiter: Waiter) => boolean) | undefined
  #arrivals = 0
  #timedOutAtMs: number | undefined

  /**
   * `capacity` returns the number of holders that the resource can have at once. `keepsTurn` exempts a late waiter
   * from being passed over.
   */
  constructor(capacity: () => number, keepsTurn?: (waiter: Waiter) => boolean) {
    this.#capacity = capacity
    this.#keepsTurn = keepsTurn
  }

  get size(): number {
    return this.#entries.size
  }

  /** Whether queued work has timed out since the queue was last empty. Always false with a capacity of one. */
  get hasTimedOut(): boolean {
    return this.#timedOutAtMs !== undefined && !this.#isSerial
  }

  /** The waiters in the order of their arrival. */
  [Symbol.iterator](): IterableIterator<Waiter> {
    return this.#entries.keys()
  }

  /** A lower `rank` goes first, and then an earlier arrival. A waiter without a limit is never passed over. */
  add(waiter: Waiter, limit: TimeLimit | undefined, rank = 0): void {
    const entry = { waiter, limit, rank, arrival: ++this.#arrivals, isPassedOver: false }
    this.#entries.set(waiter, entry)
    this.#inTurn.set(entry, rank, entry.arrival)
  }

  /** Returns false if the waiter was not in the queue. */
  delete(waiter: Waiter): boolean {
    const entry = this.#entries.get(waiter)
    if (entry === undefined) return false

    this.#entries.delete(waiter)
    this.#inTurn.delete(entry)
    this.#passedOver.delete(entry)
    if (this.size === 0) this.#timedOutAtMs = undefined
    return true
  }

  /** Reports that work has timed out, after it had waited here, or as a `waiter` that is not yet deleted. */
  noteTimeout(nowMs: number, waiter?: Waiter): void {
    // The preference itself may have caused that timeout.
    if (waiter !== undefined && this.#entries.get(waiter)?.isPassedOver) return
    if (this.size > 0) this.#timedOutAtMs = nowMs
  }

  /** The waiter to admit next. It stays in the queue until it is deleted. */
  next(nowMs: number): Waiter | undefined {
    if (this.#isSerial) return this.#entries.keys().next().value

    for (let entry = this.#inTurn.first; entry; entry = this.#inTurn.first) {
      if (!this.#passesOver(entry, nowMs)) return entry.waiter

      entry.isPassedOver = true
      this.#inTurn.delete(entry)
      this.#passedOver.set(entry, entry.rank, entry.arrival)
    }
    return this.#passedOver.first?.waiter
  }

  /** With a capacity of one: removes the late waiters at the head, except the last waiter. Their time limits then end them. */
  dropLate(nowMs: number): void {
    for (const entry of this.#entries.values()) {
      if (this.size === 1 || !this.#passesOver(entry, nowMs)) return
      this.delete(entry.waiter)
    }
  }

  get #isSerial(): boolean {
    return this.#capacity() <= 1
  }

  #passesOver({ waiter, limit }: Entry<Waiter>, nowMs: number): boolean {
    if (this.#timedOutAtMs === undefined || limit === undefined) return false
    const isRecent = nowMs - this.#timedOutAtMs < PREFERENCE_LIMITS * limit.timeoutMs
    return isRecent && isLate(limit, nowMs) && !this.#keepsTurn?.(waiter)
  }
}
