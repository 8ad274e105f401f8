import { GovernanceRefusal, type LimitStore } from '../../governance/index.ts'
import {
  type Bulkhead,
  causedByCaller,
  inCheckOrder,
  isShared,
  type KeyedLimiter,
  type Limiter,
  makeKeyedLimiter,
  makeLimiter,
  type ResolvedBulkheadOptions,
  type ResolvedLimitOptions,
  retryAfterMsOf,
  SharedLimiter,
  whoseLimit,
} from '../../governance/internal.ts'
import type { TimeLimit } from '../../platform/base/index.ts'

/** A call that waits for the store of a shared limit. */
interface PendingLimit {
  /** Index of that limit. */
  readonly at: number
  /** Delay that the limits before it require, in ms. */
  readonly waitMs: number
  readonly decision: Promise<number>
}

/** A call as the rate limits see it. */
interface LimitedCall {
  /** `service.method`, for messages. */
  readonly name: string
  readonly key: string
  /** True if all calls of the client have this key, so that its retries cost no other key anything. */
  readonly isClientKey: boolean
  /** In monotonic ms. */
  readonly deadlineMs: number
  /** Notes a pacing slot, which the call must release unless it starts. */
  reserved(limiter: Limiter, startMs: number): void
}

/** The rate limits of one policy. A call must pass all of them. */
export class RateLimits {
  readonly #limits: readonly ResolvedLimitOptions[]
  readonly #limiters: readonly (Limiter | KeyedLimiter | SharedLimiter)[]

  constructor(limits: readonly ResolvedLimitOptions[], store?: LimitStore) {
    this.#limits = inCheckOrder(limits)
    this.#limiters = this.#limits.map((limit) => {
      if (isShared(limit)) return new SharedLimiter(limit, store)
      return limit.keysMax === undefined ? makeLimiter(limit) : makeKeyedLimiter(limit, limit.keysMax)
    })
  }

  /**
   * Takes a token from each limiter and returns the delay before the call may start, in ms, or the shared limit that it
   * must wait for. Throws `GOVERNANCE_LIMITED`.
   */
  take(nowMs: number, call: LimitedCall, from = 0, waitMsSoFar = 0): number | PendingLimit {
    const { key } = call
    const leftMs = call.deadlineMs - nowMs
    let waitMs = waitMsSoFar
    for (let i = from; i < this.#limiters.length; i++) {
      const limiter = this.#limiters[i]!
      const admission =
        limiter instanceof SharedLimiter
          ? limiter.take(nowMs, key)
          : 'keys' in limiter
            ? limiter.take(nowMs, key, 1, leftMs)
            : limiter.take(nowMs, 1, leftMs)
      if (admission === 0) continue
      if (typeof admission !== 'number') return { at: i, waitMs, decision: admission }
      if (admission < 0) throw this.#refusal(i, call, leftMs, retryAfterMsOf(admission))
      if (!(limiter instanceof SharedLimiter))
        call.reserved('keys' in limiter ? limiter.limiterOf(key) : limiter, nowMs + admission)
      if (admission > waitMs) waitMs = admission
    }
    return waitMs
  }

  /** Continues `take` with the decision of a shared limit. */
  resume(nowMs: number, call: LimitedCall, pending: PendingLimit, decision: number): number | PendingLimit {
    if (decision < 0) throw this.#refusal(pending.at, call, call.deadlineMs - nowMs, retryAfterMsOf(decision))
    return this.take(nowMs, call, pending.at + 1, pending.waitMs)
  }

  #refusal(at: number, { name, key, isClientKey }: LimitedCall, leftMs: number, afterMs: number): Error {
    const options = this.#limits[at]!
    const limiter = this.#limiters[at]
    const { type, keysMax } = options
    const forKey = whoseLimit(options, key)
    const limit = `${limiter instanceof SharedLimiter ? limiter.describe(key) : `${type} limit`}${forKey}`
    // `afterMs` is rounded up.
    const lacksTime = 'maxWaitMs' in options && leftMs + afterMs - 1 < options.maxWaitMs
    const state = lacksTime ? "has no slot before the call's deadline" : 'is reached'
    const reason =
      afterMs === Number.POSITIVE_INFINITY
        ? `the ${limit} admits no calls at all`
        : `the ${limit} ${state}; try again in ${afterMs} ms`
    const refusal = new GovernanceRefusal('GOVERNANCE_LIMITED', `${name}: ${reason}`, afterMs)
    if (keysMax !== undefined && !isClientKey) return causedByCaller(refusal, 'key')
    return lacksTime ? causedByCaller(refusal) : refusal
  }
}

/** One method's use of a bulkhead. `Bulkheads` replaces the bulkhead and its options when the rules change. */
export interface Permits {
  options: ResolvedBulkheadOptions
  bulkhead: Bulkhead<Admission>
  /** Permits that calls of this method hold. */
  held: number
  /** True once the method is known to have a stream or an upload. */
  streams: boolean
  /** Sets `streams`, which moves the method to the bulkhead of the methods with streams. */
  separate(): void
}

/** A call that may have to wait for admission. */
export interface AdmissionWaiter {
  /** Called when the call is admitted after waiting. */
  admitted(): void
  /** Called when the store of a shared limit has answered. `Admission.due` must be called soon. */
  due(): void
}

/**
 * One call's passage through the rate limits and the bulkhead, and the permit that it holds until it ends. It has no
 * timer: the owner calls `due` at `dueMs`.
 */
export class Admission implements LimitedCall {
  /** Time at which the owner must call `due`, in monotonic ms. */
  dueMs: number = Number.POSITIVE_INFINITY
  readonly name: string
  key = ''
  isClientKey = false
  deadlineMs: number = Number.POSITIVE_INFINITY
  /** Time at which it joined the bulkhead's queue, in monotonic ms. */
  queuedMs = 0
  readonly #limits: RateLimits | undefined
  readonly #permits: Permits | undefined
  readonly #waiter: AdmissionWaiter
  #state: 'before' | 'pending' | 'paced' | 'queued' | 'placed' | 'over' = 'before'
  #slots: { readonly limiter: Limiter; readonly startMs: number }[] | undefined
  /** Continues with the rate limits, once the store of a shared limit has answered. */
  #resume: ((nowMs: number) => boolean) | undefined

  constructor(
    limits: RateLimits | undefined,
    permits: Permits | undefined,
    waiter: AdmissionWaiter,
    name: string,
  ) {
    this.#limits = limits
    this.#permits = permits
    this.#waiter = waiter
    this.name = name
  }

  /** Returns true if the call may start at once. Throws a `GovernanceRefusal`. */
  take(nowMs: number, key: string, deadlineMs: number, isClientKey = false): boolean {
    this.key = key
    this.isClientKey = isClientKey
    this.deadlineMs = deadlineMs
    try {
      return this.#afterLimits(nowMs, this.#limits?.take(nowMs, this) ?? 0)
    } catch (refusal) {
      this.end(nowMs, false)
      throw refusal
    }
  }

  reserved(limiter: Limiter, startMs: number): void {
    this.#slots ??= []
    this.#slots.push({ limiter, startMs })
  }

  #afterLimits(nowMs: number, taken: number | PendingLimit): boolean {
    if (taken === 0) return this.#enter(nowMs)
    if (typeof taken === 'number') {
      this.#state = 'paced'
      this.dueMs = nowMs + taken
      return false
    }
    this.#state = 'pending'
    void taken.decision.then((decision) => {
      if (this.#state !== 'pending') return
      this.#resume = (atMs) => this.#afterLimits(atMs, this.#limits!.resume(atMs, this, taken, decision))
      this.dueMs = nowMs
      this.#waiter.due()
    })
    return false
  }

  /** Checks again at or after `dueMs`. Returns true if the call may start now. Throws a `GovernanceRefusal`. */
  due(nowMs: number): boolean {
    if (nowMs < this.dueMs) return false
    const { dueMs } = this
    this.dueMs = Number.POSITIVE_INFINITY
    if (this.#state === 'pending') return this.#resume!(nowMs)
    if (this.#state === 'paced') return this.#enter(nowMs)
    if (this.#state !== 'queued') return false
    this.end(nowMs, false)
    throw this.#bulkheadFull(`no bulkhead permit became free within ${Math.round(dueMs - this.queuedMs)} ms`)
  }

  /** Releases the permit, the place in the queue or the pacing slots. Idempotent. */
  end(nowMs: number, hasTimedOut: boolean): void {
    const state = this.#state
    this.#state = 'over'
    if (this.#slots !== undefined)
      for (const { limiter, startMs } of this.#slots) limiter.release?.(startMs, 1)
    this.#slots = undefined
    if (state === 'queued') this.#permits!.bulkhead.giveUp(this)
    else if (state === 'placed') this.#leave(this.#permits!, nowMs, hasTimedOut)
  }

  /** The call has opened a stream or an upload, and may now hold its permit for a long time. */
  streamOpened(): void {
    if (this.#permits?.streams === false) this.#permits.separate()
  }

  /** Moves a queued call to the new bulkhead of its method. Its wait ends no later than before. */
  requeue(): void {
    const { bulkhead } = this.#permits!
    if (bulkhead.enter()) this.#permitGranted()
    else bulkhead.adoptWaiter(this, this.#timeLimit())
  }

  #timeLimit(): TimeLimit {
    return { startMs: this.queuedMs, timeoutMs: this.deadlineMs - this.queuedMs }
  }

  #bulkheadFull(reason: string): GovernanceRefusal {
    return new GovernanceRefusal('GOVERNANCE_BULKHEAD_FULL', `${this.name}: ${reason}`)
  }

  #leave(permits: Permits, nowMs: number, hasTimedOut: boolean): void {
    permits.held--
    permits.bulkhead.noteEnd(nowMs, hasTimedOut)
    const next = permits.bulkhead.leave(nowMs)
    if (next !== undefined) next.#permitGranted()
  }

  #enter(nowMs: number): boolean {
    this.#slots = undefined
    const permits = this.#permits
    if (permits === undefined || permits.bulkhead.enter()) {
      this.#state = permits === undefined ? 'over' : 'placed'
      if (permits !== undefined) permits.held++
      return true
    }
    const { bulkhead, options } = permits
    this.queuedMs = nowMs
    if (!bulkhead.queue(this, this.#timeLimit()))
      throw this.#bulkheadFull(
        `the bulkhead is full: ${bulkhead.running} calls are in flight and ${bulkhead.queued} waiting`,
      )
    this.#state = 'queued'
    this.dueMs = nowMs + options.maxWaitMs
    return false
  }

  /** Notifies the waiter in a microtask, so that a chain of calls that end synchronously does not grow the stack. */
  #permitGranted(): void {
    this.#state = 'placed'
    this.#permits!.held++
    this.dueMs = Number.POSITIVE_INFINITY
    queueMicrotask(() => {
      if (this.#state === 'placed') this.#waiter.admitted()
    })
  }
}
