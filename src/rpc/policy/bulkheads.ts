import { Bulkhead, type ResolvedBulkheadOptions } from '../../governance/internal.ts'
import type { Admission, Permits } from './admission.ts'

/** For the remaining calls of a method whose bulkhead was removed. */
const UNLIMITED: ResolvedBulkheadOptions = {
  maxConcurrent: Number.POSITIVE_INFINITY,
  maxQueued: 0,
  maxWaitMs: 0,
}

/**
 * The bulkheads of a set of methods. Methods with the same options object share one. Permits are counted by method, so
 * that running and queued calls follow their method when rules change, split or merge bulkheads.
 *
 * The methods with streams share a second bulkhead, because their streams would use up the permits of the other methods.
 */
export class Bulkheads<Method> {
  readonly #permits = new Map<Method, Permits>()
  readonly #bulkheads = new Map<ResolvedBulkheadOptions, Bulkhead<Admission>>()
  readonly #streamBulkheads = new Map<ResolvedBulkheadOptions, Bulkhead<Admission>>()

  /** `options` applies to a new method only; `reconfigure` changes those of a known one. */
  permitsOf(method: Method, options: ResolvedBulkheadOptions): Permits {
    const known = this.#permits.get(method)
    if (known !== undefined) return known

    const permits: Permits = {
      options,
      bulkhead: this.#bulkheadOf(options, false),
      held: 0,
      streams: false,
      separate: () => {
        permits.streams = true
        this.#rebuild()
      },
    }
    this.#permits.set(method, permits)
    return permits
  }

  reconfigure(optionsOf: (method: Method) => ResolvedBulkheadOptions | undefined): void {
    for (const [method, permits] of this.#permits) permits.options = optionsOf(method) ?? UNLIMITED
    this.#rebuild()
  }

  /** Forgets the methods that are not in use and have no running calls. */
  prune(isInUse: (method: Method) => boolean): void {
    for (const [method, { held }] of this.#permits)
      if (held === 0 && !isInUse(method)) this.#permits.delete(method)
  }

  /** Replaces all bulkheads. Running calls count in the new ones, and queued calls keep their order. */
  #rebuild(): void {
    const all = [...this.#permits.values()]
    const waiters = all.flatMap(({ bulkhead }) => bulkhead.takeWaiters())
    this.#bulkheads.clear()
    this.#streamBulkheads.clear()
    for (const permits of all) {
      permits.bulkhead = this.#bulkheadOf(permits.options, permits.streams)
      permits.bulkhead.adoptRunning(permits.held)
    }
    for (const waiter of waiters.sort((one, other) => one.queuedMs - other.queuedMs)) waiter.requeue()
  }

  #bulkheadOf(options: ResolvedBulkheadOptions, streams: boolean): Bulkhead<Admission> {
    const bulkheads = streams ? this.#streamBulkheads : this.#bulkheads
    const bulkhead = bulkheads.get(options) ?? new Bulkhead(options)
    bulkheads.set(options, bulkhead)
    return bulkhead
  }
}
