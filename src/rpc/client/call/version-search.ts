import type { Instance } from '../discovery/instance.ts'
import { type Request, shortenedToMs } from './request.ts'

/**
 * Finds the instance for one attempt among addresses with an `AssumedVersion`. It passes over those that lack
 * the version, and returns to the balancer's pick if it finds no other. Their refusals are not failures, so
 * they use neither a retry nor the retry budget.
 */
export class VersionSearch {
  readonly isParallel: boolean
  /** True once the search has returned to the balancer's pick, which is then asked for the consumer's range. */
  isExhausted = false
  readonly #request: Request
  readonly #picked: Instance
  readonly #fits: ((member: Instance) => boolean) | undefined
  readonly #passed: Instance[] = []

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
    const leftMs = shortenedToMs(this.#request, nowMs)
    const isCandidate = (member: Instance): boolean =>
      !passed.includes(member) &&
      !used.includes(member) &&
      !member.health.suspected &&
      (hasFallback || !member.assumed?.isRefused(nowMs)) &&
      member.retryAfterMs(method, nowMs, leftMs) === 0 &&
      this.#fits?.(member) !== false

    while (only === undefined && passed.length <= othersMax) {
      const other = target.choose(policy, method, nowMs, random, passed, isCandidate, routed)
      if (other === undefined) break
      if (!other.assumed?.isRefused(nowMs)) return other
      passed.push(other)
    }

    this.isExhausted = true
    return this.#picked
  }
}
