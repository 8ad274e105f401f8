import { assert, type TimeLimit, WaitQueue } from '../../../platform/base/index.ts'
import type { ResolvedBulkheadOptions } from './bulkhead-options.ts'

/** A single timeout among successful calls is a call that hangs, and another order would not have saved it. */
const OVERLOAD_TIMEOUTS = 2
/** The same with a single permit. Its late waiters never run, so a few calls that hang must not be taken for overload. */
const SERIAL_OVERLOAD_TIMEOUTS = 8

/**
 * A concurrency limit with a bounded queue. The caller supplies an object for each waiter, runs its timer, and
 * calls `giveUp` when that fires.
 *
 * The queue is first in, first out until consecutive calls time out while they hold a permit. It then prefers
 * waiters with time left. A timeout in the queue wastes no permit, and so does not change the order. With
 * a single permit, the order never changes: it skips late waiters, which then wait for their timeout.
 */
export class Bulkhead<Waiter extends object> {
  readonly #options: ResolvedBulkheadOptions
  readonly #waiting = new WaitQueue<Waiter>(() => this.#options.maxConcurrent)
  #consecutiveTimeouts = 0
  #running = 0

  constructor(options: ResolvedBulkheadOptions) {
    this.#options = options
  }

  /** Counts calls that another bulkhead admitted, even above the limit. Each must `leave` this one. */
  adoptRunning(calls: number): void {
    this.#running += calls
  }

  /** Queues a waiter of another bulkhead, even if the queue is full. */
  adoptWaiter(waiter: Waiter, limit?: TimeLimit): void {
    this.#waiting.add(waiter, limit)
  }

  /** Empties the queue, and returns its waiters. */
  takeWaiters(): Waiter[] {
    const waiters = [...this.#waiting]
    for (const waiter of waiters) this.#waiting.delete(waiter)
    return waiters
  }

  get running(): number {
    return this.#running
  }

  get queued(): number {
    return this.#waiting.size
  }

  /** Acquires a permit if one is free. Never overtakes a waiter. */
  enter(): boolean {
    if (this.#running >= this.#options.maxConcurrent) return false
    assert(this.#waiting.size === 0, 'no call waits while a permit is free')
    this.#running++
    return true
  }

  /** Queues a waiter; false if the queue is full. */
  queue(waiter: Waiter, limit?: TimeLimit): boolean {
    if (this.#waiting.size >= this.#options.maxQueued) return false
    this.#waiting.add(waiter, limit)
    return true
  }

  /** Reports how a call that got a permit has ended for its caller. */
  noteEnd(nowMs: number, hasTimedOut: boolean): void {
    this.#consecutiveTimeouts = hasTimedOut ? this.#consecutiveTimeouts + 1 : 0
    const overloadTimeouts = this.#options.maxConcurrent === 1 ? SERIAL_OVERLOAD_TIMEOUTS : OVERLOAD_TIMEOUTS
    if (this.#consecutiveTimeouts >= overloadTimeouts) this.#waiting.noteTimeout(nowMs)
  }

  /**
   * Releases a permit. Returns the waiter that now holds it, which the caller must start. `nowMs` matters only
   * if waiters have time limits.
   */
  leave(nowMs = 0): Waiter | undefined {
    if (this.#options.maxConcurrent === 1) this.#waiting.dropLate(nowMs)

    const next = this.#running <= this.#options.maxConcurrent ? this.#waiting.next(nowMs) : undefined
    if (next !== undefined) {
      this.#waiting.delete(next)
      return next
    }

    assert(this.#running > 0, 'only a call that entered leaves')
    this.#running--
    return undefined
  }

  /** Removes a waiter. False if it was skipped, or if it already holds a permit, which it must then release. */
  giveUp(waiter: Waiter): boolean {
    return this.#waiting.delete(waiter)
  }
}
