import type { AttemptOutcome } from '../../../governance/index.ts'
import { attemptTimeoutMs, hedgeDelayMs, mayHedge } from '../../../governance/internal.ts'
import type { Instance, InstanceMethod } from '../discovery/instance.ts'
import type { CallTraceRecorder } from '../monitoring/call-trace-recorder.ts'
import { Attempt, type AttemptedCall, type WithdrawReason } from './attempt.ts'
import { isIdempotentAt, shortenedToMs } from './request.ts'
import type { SlotWait } from './slot-wait.ts'
import { VersionSearch } from './version-search.ts'

const NOTHING_TRIED: readonly Instance[] = []
const NONE: readonly Attempt[] = []

/**
 * The attempts of one call. Picks an instance for each, tracks those in flight and the instances that failed, and
 * reports to governance.
 */
export class Attempts {
  readonly #call: AttemptedCall
  readonly #recorder: CallTraceRecorder | undefined
  #count = 0
  #newest: Attempt | undefined
  #older: Attempt | undefined
  #tried: readonly Instance[] = NOTHING_TRIED
  #endedMayHaveRun = false
  #slotWait: SlotWait | undefined

  constructor(call: AttemptedCall, recorder: CallTraceRecorder | undefined) {
    this.#call = call
    this.#recorder = recorder
  }

  /** Number of attempts started. */
  get count(): number {
    return this.#count
  }

  /** The newest attempt in flight. */
  get newest(): Attempt | undefined {
    return this.#newest
  }

  /** The other attempt in flight. A call is hedged only once, so there are never more than two. */
  get older(): Attempt | undefined {
    return this.#older
  }

  get running(): readonly Attempt[] {
    if (this.#newest === undefined) return NONE
    return this.#older === undefined ? [this.#newest] : [this.#newest, this.#older]
  }

  /** True if any attempt, ended or in flight, may have had an effect. The outcome of the call derives from this alone. */
  get mayHaveRun(): boolean {
    return this.#endedMayHaveRun || this.running.some(({ mayHaveRun }) => mayHaveRun)
  }

  /** The time for which all ended attempts have waited for a slot, with the connection of the last one. */
  get slotWait(): SlotWait | undefined {
    return this.#slotWait
  }

  get tried(): readonly Instance[] {
    return this.#tried
  }

  /** The instances that have failed this call, or have an attempt of it in flight. */
  get #used(): readonly Instance[] {
    return [...this.#tried, ...this.running.map(({ instance }) => instance)]
  }

  /** Time of the earliest responsiveness check of any attempt in flight, in monotonic ms. */
  get checkAtMs(): number {
    if (this.#newest === undefined) return Number.POSITIVE_INFINITY
    return Math.min(this.#newest.checkAtMs, this.#older?.checkAtMs ?? Number.POSITIVE_INFINITY)
  }

  /**
   * Creates the next attempt without sending it. Returns undefined if no instance is eligible or all breakers are open.
   */
  begin(
    nowMs: number,
    random: () => number,
    fits: ((member: Instance) => boolean) | undefined,
  ): Attempt | undefined {
    // The first attempt of a sticky call goes to the instance that answered the previous call, if that is still eligible.
    const stickyId = this.#call.request.sticky?.instanceId
    if (stickyId !== undefined && this.#count === 0) {
      const attempt = this.#beginAtLast(stickyId, nowMs, random)
      if (attempt !== undefined) return attempt
    }

    return this.#begin(nowMs, random, this.#tried, fits, false)
  }

  /** Creates a parallel attempt on an instance that has no attempt of this call in flight. */
  beginParallel(nowMs: number, random: () => number): Attempt | undefined {
    const { request } = this.#call
    const busy = this.running.map(({ instance }) => instance)
    const fits = (member: Instance): boolean => isIdempotentAt(request, member) && !busy.includes(member)
    return this.#begin(nowMs, random, this.#used, fits, true)
  }

  /**
   * Ends an attempt whose instance lacks the version, and creates its replacement, which has the same number.
   * Returns undefined if a parallel attempt continues instead.
   */
  redirect(
    attempt: Attempt,
    search: VersionSearch,
    nowMs: number,
    random: () => number,
  ): Attempt | undefined {
    this.#passOver(attempt, nowMs)
    return this.#beginAfter(attempt.instance, search, nowMs, random, attempt)
  }

  /**
   * Like `redirect`, for an instance that has no version within the consumer's range. If no other instance is left to
   * ask, it returns undefined and does not end the attempt.
   */
  redirectInRange(
    attempt: Attempt,
    search: VersionSearch,
    nowMs: number,
    random: () => number,
  ): Attempt | undefined {
    const { method, policy } = this.#call.request
    const used = this.#used
    const instance = search.afterRange(attempt.instance, used, nowMs, random)
    if (instance === undefined) return undefined

    this.#passOver(attempt, nowMs)
    const instanceMethod = instance.methodNamed(method, policy.choices.breaker)
    return this.#beginAt(instance, instanceMethod, used, search.isParallel, nowMs, search, attempt)
  }

  /** Delay before a hedged attempt starts, in ms. Infinite if hedging is not allowed. */
  get hedgeDelayMs(): number {
    const first = this.#newest
    const { choices, latencies } = this.#call.request.policy
    if (first === undefined || choices.hedge === undefined || latencies === undefined)
      return Number.POSITIVE_INFINITY
    const { idempotent } = first
    return hedgeDelayMs({ delay: choices.hedge, idempotent }, latencies) ?? Number.POSITIVE_INFINITY
  }

  /** True if a hedged attempt may start now. */
  mayHedge(nowMs: number, deadlineMs: number): boolean {
    const busy = this.running
    if (busy.length === 0) return false
    const { request } = this.#call
    const { governance, budget } = request.policy
    const untried = governance.members.some(
      (member) => isIdempotentAt(request, member) && !busy.some(({ instance }) => instance === member),
    )
    return mayHedge(busy.length, untried, nowMs, deadlineMs, budget)
  }

  /** Records the end of an attempt and returns the instance's latency, in ms. */
  ended(
    attempt: Attempt,
    result: string,
    outcome: AttemptOutcome,
    handlerMicros: number | undefined,
    nowMs: number,
  ): number | undefined {
    this.#endedMayHaveRun ||= attempt.mayHaveRun
    const wait = attempt.slotWait(nowMs)
    if (wait !== undefined)
      this.#slotWait = { ...wait, waitedMs: wait.waitedMs + (this.#slotWait?.waitedMs ?? 0) }

    const { policy, sticky } = this.#call.request

    // Sticky calls stay with an instance for as long as it answers, even with errors.
    if (sticky !== undefined && outcome !== 'withdrawn') {
      const hasAnswered = outcome === 'ok' || outcome === 'error' || handlerMicros !== undefined
      sticky.instanceId = hasAnswered ? attempt.instance.id : undefined
    }

    const durationMs = attempt.end(result, outcome, handlerMicros, nowMs)
    policy.governance.onEnd(attempt.instance, nowMs, durationMs, outcome)
    if (outcome === 'ok' && durationMs !== undefined) policy.latencies?.record(nowMs, durationMs)
    if (outcome === 'ok' && attempt.search?.isExhausted === false) attempt.instance.assumed?.forgetRefusal()

    // While any attempt is in flight, one of them is `newest`.
    if (attempt === this.#newest) {
      this.#newest = this.#older
      this.#older = undefined
    } else if (attempt === this.#older) this.#older = undefined

    if (result !== 'ok') this.#tried = [...this.#tried, attempt.instance]
    return durationMs
  }

  /** Cancels the attempts that lost the race. Pass `winner` if it is still in flight. */
  withdrawOthers(winner: Attempt | undefined, nowMs: number): void {
    if (this.#newest === undefined || (this.#newest === winner && this.#older === undefined)) return
    for (const attempt of this.running) {
      if (attempt === winner) continue
      attempt.withdraw('aborted')
      const tookMs = this.ended(attempt, 'withdrawn', 'withdrawn', undefined, nowMs)
      // Record the latency of an overtaken attempt too. Otherwise every hedge would lower the percentile.
      if (attempt.attempt < this.#count && tookMs !== undefined)
        this.#call.request.policy.latencies?.record(nowMs, tookMs)
    }
  }

  /** Cancels all attempts in flight. */
  withdrawAll(reason: WithdrawReason, result: string, outcome: AttemptOutcome, nowMs: number): void {
    for (const attempt of this.running) {
      attempt.withdraw(reason)
      this.ended(attempt, result, outcome, undefined, nowMs)
    }
  }

  /** Ends an attempt of a version search. Its instance does not count as tried, because a retry may ask it again. */
  #passOver(attempt: Attempt, nowMs: number): void {
    const tried = this.#tried
    this.ended(attempt, 'RPC_NO_SUCH_SERVICE', 'withdrawn', undefined, nowMs)
    this.#tried = tried
  }

  #beginAtLast(last: string, nowMs: number, random: () => number): Attempt | undefined {
    return this.#begin(nowMs, random, NOTHING_TRIED, ({ id }) => id === last, false)
  }

  #begin(
    nowMs: number,
    random: () => number,
    tried: readonly Instance[],
    fits: ((member: Instance) => boolean) | undefined,
    parallel: boolean,
  ): Attempt | undefined {
    const { target, method, policy, routed, only, keyed } = this.#call.request
    const { breaker } = policy.choices
    let instance = only ?? target.choose(policy, method, nowMs, random, tried, fits, routed)
    let instanceMethod = instance?.methodNamed(method, breaker)

    // Governance may pick an instance that does not accept calls of this method now, for example because the method's breaker
    // is open. Then it picks again, among the instances that do. A short timeout does not move an idempotency key, because
    // the call that has just timed out there may be the one that this call repeats.
    const leftMs = keyed && !instance?.ignoresKeys ? undefined : shortenedToMs(this.#call.request, nowMs)
    if (
      only === undefined &&
      instanceMethod !== undefined &&
      instanceMethod.retryAfterMs(nowMs, leftMs) > 0
    ) {
      const permitted = (member: Instance): boolean =>
        member.retryAfterMs(method, nowMs, leftMs) === 0 && (fits === undefined || fits(member))
      const other = target.choose(policy, method, nowMs, random, tried, permitted, routed)
      // If there is none, only a breaker may reject the call. Without one, the first pick stands.
      if (other !== undefined || breaker !== undefined) instance = other
      instanceMethod = instance?.methodNamed(method, breaker)
    }

    if (instance === undefined || instanceMethod === undefined) return undefined
    if (instance.assumed === undefined) return this.#beginAt(instance, instanceMethod, tried, parallel, nowMs)

    // The filter of a first attempt is that of a sticky call, which may move to another instance.
    const search = new VersionSearch(
      this.#call.request,
      instance,
      this.#count === 0 ? undefined : fits,
      parallel,
    )
    if (instance.assumed.isRefused(nowMs)) return this.#beginAfter(instance, search, nowMs, random)
    return this.#beginAt(instance, instanceMethod, tried, parallel, nowMs, search)
  }

  #beginAfter(
    lacking: Instance,
    search: VersionSearch,
    nowMs: number,
    random: () => number,
    replaced?: Attempt,
  ): Attempt | undefined {
    const { method, policy } = this.#call.request
    const { running } = this
    const used = this.#used
    const instance = search.after(lacking, used, nowMs, random)

    // Another version must not win a race against 1.0.0.
    if (search.isExhausted && running.some((other) => !other.instance.assumed?.wasRefused)) return undefined

    const instanceMethod = instance.methodNamed(method, policy.choices.breaker)
    return this.#beginAt(instance, instanceMethod, used, search.isParallel, nowMs, search, replaced)
  }

  #beginAt(
    instance: Instance,
    instanceMethod: InstanceMethod,
    tried: readonly Instance[],
    parallel: boolean,
    nowMs: number,
    search?: VersionSearch,
    replaced?: Attempt,
  ): Attempt {
    const { request } = this.#call
    const { target, method, policy, deadlineMs, shortened } = request
    const leftMs = deadlineMs - nowMs

    if (replaced === undefined) {
      if (parallel) policy.counters.parallel++
      else if (this.#count > 0) policy.counters.retries++
    }
    if (shortened) instanceMethod.shortTimeouts.onStart(nowMs, leftMs)

    const number = replaced?.attempt ?? ++this.#count
    const range = search?.isExhausted ? instance.assumed?.fallback : undefined
    const names = range === undefined ? instanceMethod : instanceMethod.inRange(range)
    const isIdempotent = isIdempotentAt(request, instance)
    const breakerTicket = instanceMethod.breaker?.acquire(nowMs, shortened) ?? 0
    const timeoutMs = attemptTimeoutMs(leftMs, number, policy.choices.retries)
    const record = this.#recorder?.attempt(
      number,
      instance,
      names.version,
      parallel,
      target.skippedInstances(policy, method, instance, tried, nowMs),
      nowMs,
    )
    const attempt = new Attempt(
      this.#call,
      number,
      instance,
      instanceMethod,
      isIdempotent,
      breakerTicket,
      nowMs,
      timeoutMs,
      record,
    )
    attempt.search = search
    attempt.names = names

    this.#older = this.#newest
    this.#newest = attempt
    policy.governance.onStart(instance)
    return attempt
  }
}
