import { assert } from '../../../platform/base/index.ts'
import type { ResolvedBulkheadOptions } from './bulkhead-options.ts'

/**
 * A concurrency limit with a bounded FIFO queue. The caller supplies an object for each waiter, runs its timer, and
 * calls `giveUp` when that fires.
 */
export class Bulkhead<Waiter extends object> {
  readonly #options: ResolvedBulkheadOptions
  readonly #waiting = new Set<Waiter>()
  #running = 0

  constructor(options: ResolvedBulkheadOptions) {
    this.#options = options
  }

  /** Counts calls that another bulkhead admitted, even above the limit. Each must `leave` this one. */
  adoptRunning(calls: number): void {
    this.#running += calls
  }

  /** Queues a waiter of another bulkhead, even if the queue is full. */
  adoptWaiter(waiter: Waiter): void {
    this.#waiting.add(waiter)
  }

  /** Empties the queue, and returns its waiters. */
  takeWaiters(): Waiter[] {
    const waiters = [...this.#waiting]
    this.#waiting.clear()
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
  queue(waiter: Waiter): boolean {
    if (this.#waiting.size >= this.#options.maxQueued) return false
    this.#waiting.add(waiter)
    return true
  }

  /** Releases a permit. Returns the waiter that now holds it, which the caller must start. */
  leave(): Waiter | undefined {
    if (this.#running <= this.#options.maxConcurrent)
      for (const next of this.#waiting) {
        this.#waiting.delete(next)
        return next
      }
    assert(this.#running > 0, 'only a call that entered leaves')
    this.#running--
    return undefined
  }

  /** Removes a waiter. False if it already holds a permit, which it must then release. */
  giveUp(waiter: Waiter): boolean {
    return this.#waiting.delete(waiter)
  }
}
