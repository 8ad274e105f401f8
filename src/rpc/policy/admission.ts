import { GovernanceRefusal } from '../../governance/index.ts'
import {
  Bulkhead,
  inCheckOrder,
  type KeyedLimiter,
  type Limiter,
  makeKeyedLimiter,
  makeLimiter,
  type ResolvedBulkheadOptions,
  type ResolvedLimitOptions,
  retryAfterMsOf,
} from '../../governance/internal.ts'

/** The rate limits of one policy. A call must pass all of them. */
export class RateLimits {
  readonly #limits: readonly ResolvedLimitOptions[]
  readonly #limiters: readonly (Limiter | KeyedLimiter)[]

  constructor(limits: readonly ResolvedLimitOptions[]) {
    this.#limits = inCheckOrder(limits)
    this.#limiters = this.#limits.map((limit) =>
      limit.keysMax === undefined ? makeLimiter(limit) : makeKeyedLimiter(limit, limit.keysMax),
    )
  }

  /**
   * Takes a token from each limiter and returns the delay before the call may start, in ms. Throws
   * `GOVERNANCE_LIMITED`.
   */
  take(nowMs: number, key: string, name: string): number {
    let waitMs = 0
    for (let i = 0; i < this.#limiters.length; i++) {
      const limiter = this.#limiters[i]!
      const admission = 'keys' in limiter ? limiter.take(nowMs, key) : limiter.take(nowMs)
      if (admission < 0) throw this.#refusal(this.#limits[i]!, key, name, retryAfterMsOf(admission))
      if (admission > waitMs) waitMs = admission
    }
    return waitMs
  }

  #refusal({ type, keysMax }: ResolvedLimitOptions, key: string, name: string, afterMs: number): Error {
    const forKey = keysMax === undefined ? '' : ` of ${JSON.stringify(key)}`
    const reason =
      afterMs === Number.POSITIVE_INFINITY
        ? `the ${type} limit${forKey} admits no calls at all`
        : `the ${type} limit${forKey} is reached; try again in ${afterMs} ms`
    return new GovernanceRefusal('GOVERNANCE_LIMITED', `${name}: ${reason}`, afterMs)
  }
}

/** A bulkhead together with its options, which the error messages quote. */
export class Permits {
  readonly options: ResolvedBulkheadOptions
  readonly bulkhead: Bulkhead<Admission>

  constructor(options: ResolvedBulkheadOptions) {
    this.options = options
    this.bulkhead = new Bulkhead(options)
  }

  refusal(name: string, reason: string): GovernanceRefusal {
    return new GovernanceRefusal('GOVERNANCE_BULKHEAD_FULL', `${name}: ${reason}`)
  }
}

/** A call that may have to wait for admission. */
export interface AdmissionWaiter {
  /** Called when the call is admitted after waiting. */
  admitted(): void
}

/**
 * One call's passage through the rate limits and the bulkhead, and the permit that it holds until it ends. It has no
 * timer: the owner calls `due` at `dueMs`.
 */
export class Admission {
  /** Time at which the owner must call `due`, in monotonic ms. */
  dueMs: number = Number.POSITIVE_INFINITY
  readonly #limits: RateLimits | undefined
  readonly #permits: Permits | undefined
  readonly #waiter: AdmissionWaiter
  readonly #name: string
  #state: 'before' | 'paced' | 'queued' | 'placed' | 'over' = 'before'

  constructor(
    limits: RateLimits | undefined,
    permits: Permits | undefined,
    waiter: AdmissionWaiter,
    name: string,
  ) {
    this.#limits = limits
    this.#permits = permits
    this.#waiter = waiter
    this.#name = name
  }

  /** Returns true if the call may start at once. Throws a `GovernanceRefusal`. */
  take(nowMs: number, key: string): boolean {
    const waitMs = this.#limits?.take(nowMs, key, this.#name) ?? 0
    if (waitMs === 0) return this.#enter(nowMs)
    this.#state = 'paced'
    this.dueMs = nowMs + waitMs
    return false
  }

  /** Checks again at or after `dueMs`. Returns true if the call may start now. Throws a `GovernanceRefusal`. */
  due(nowMs: number): boolean {
    if (nowMs < this.dueMs) return false
    this.dueMs = Number.POSITIVE_INFINITY
    if (this.#state === 'paced') return this.#enter(nowMs)
    if (this.#state !== 'queued') return false
    this.end()
    const { options } = this.#permits!
    throw this.#permits!.refusal(this.#name, `no bulkhead permit became free within ${options.maxWaitMs} ms`)
  }

  /** Releases the permit or leaves the queue. Idempotent. */
  end(): void {
    const state = this.#state
    this.#state = 'over'
    if (state === 'queued') this.#permits!.bulkhead.giveUp(this)
    else if (state === 'placed') this.#leave(this.#permits!)
  }

  #leave({ bulkhead }: Permits): void {
    const next = bulkhead.leave()
    if (next !== undefined) next.#permitGranted()
  }

  #enter(nowMs: number): boolean {
    const permits = this.#permits
    if (permits === undefined || permits.bulkhead.enter()) {
      this.#state = permits === undefined ? 'over' : 'placed'
      return true
    }
    const { maxConcurrent, maxQueued, maxWaitMs } = permits.options
    if (!permits.bulkhead.queue(this))
      throw permits.refusal(
        this.#name,
        `the bulkhead is full: ${maxConcurrent} calls are in flight and ${maxQueued} waiting`,
      )
    this.#state = 'queued'
    this.dueMs = nowMs + maxWaitMs
    return false
  }

  /** Notifies the waiter in a microtask, so that a chain of calls that end synchronously does not grow the stack. */
  #permitGranted(): void {
    this.#state = 'placed'
    this.dueMs = Number.POSITIVE_INFINITY
    queueMicrotask(() => {
      if (this.#state === 'placed') this.#waiter.admitted()
    })
  }
}
