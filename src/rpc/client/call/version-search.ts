import type { Instance } from '../discovery/instance.ts'
import { isIdempotentAt, type Request, shortenedToMs } from './request.ts'

/**
 * Finds the instance for one attempt among addresses with an `AssumedVersion`. It passes over those that lack
 * the version, and returns to the balancer's pick if it finds no other. A consumer that has sought 1.0.0 so far
 * then asks for its range: first that pick, and then every other instance. The refusals are not failures, so
 * they use neither a retry nor the retry budget.
 */
export class VersionSearch {
  readonly isParallel: boolean
  /** True once the search has returned to the balancer's pick. From then on, it asks for the consumer's range. */
  isExhausted = false
  readonly #request: Request
  readonly #picked: Instance
  readonly #fits: ((member: Instance) => boolean) | undefined
  readonly #passed: Instance[] = []
  /** The instances that have no version within the consumer's range. */
  readonly #outOfRange: Instance[] = []

  constructor(
    request: Request,
    picked: Instance,
    fits: ((member: Instance) => boolean) | undefined,
    isParallel: boolean,
  ) {
    this.#request = request
    this.#picked = picked
    this.#fits = fits
    this.isParallel = isParallel
  }

  /** Returns the instance to ask instead of `lacking`. `used` are the instances of the call's other attempts. */
  after(lacking: Instance, used: readonly Instance[], nowMs: number, random: () => number): Instance {
    const { target, policy, method, routed, only } = this.#request
    const passed = this.#passed
    passed.push(lacking)

    // 1.0.0 is sought on as many instances as retries would reach. Without that limit, the last old replica of
    // a rolling deploy would get all calls.
    const hasFallback = this.#picked.assumed?.fallback !== undefined
    const othersMax = hasFallback ? policy.choices.retries : Number.POSITIVE_INFINITY
    const isCandidate = (member: Instance): boolean =>
      !passed.includes(member) &&
      (hasFallback || !member.assumed?.isRefused(nowMs)) &&
      this.#fits?.(member) !== false &&
      this.#isAvailable(member, used, nowMs)

    while (only === undefined && passed.length <= othersMax) {
      const other = target.choose(policy, method, nowMs, random, passed, isCandidate, routed)
      if (other === undefined) break
      if (!other.assumed?.isRefused(nowMs)) return other
      passed.push(other)
    }

    this.isExhausted = true
    return this.#picked
  }

  /** Returns the instance to ask for the consumer's range after `lacking` has refused it, if one is left. */
  afterRange(
    lacking: Instance,
    used: readonly Instance[],
    nowMs: number,
    random: () => number,
  ): Instance | undefined {
    const { target, policy, method, routed, only } = this.#request
    if (only !== undefined) return undefined

    // The filter of a parallel attempt also excludes the instances that other attempts were using when it began. Those
    // attempts may have left without asking for the range, so only `used` excludes instances here.
    const fits = this.isParallel ? (member: Instance) => isIdempotentAt(this.#request, member) : this.#fits

    const outOfRange = this.#outOfRange
    outOfRange.push(lacking)
    const isCandidate = (member: Instance): boolean =>
      !outOfRange.includes(member) &&
      !member.assumed?.isFallbackRefused(nowMs) &&
      fits?.(member) !== false &&
      this.#isAvailable(member, used, nowMs)
    return target.choose(policy, method, nowMs, random, outOfRange, isCandidate, routed)
  }

  #isAvailable(member: Instance, used: readonly Instance[], nowMs: number): boolean {
    return (
      !used.includes(member) &&
      !member.health.suspected &&
      member.retryAfterMs(this.#request.method, nowMs, shortenedToMs(this.#request, nowMs)) === 0
    )
  }
}
