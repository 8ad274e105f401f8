import {
  FAIL,
  failoverStep,
  mayRetry,
  type NextStep,
  type RetrySituation,
} from '../../../governance/internal.ts'
import type { FenbuError } from '../../../platform/base/index.ts'
import type { Attempt } from '../call/attempt.ts'
import type { Attempts } from '../call/attempts.ts'
import { isIdempotentAt, type Request } from '../call/request.ts'
import type { Instance } from '../discovery/instance.ts'
import { RetrySafety } from './retry-safety.ts'

/** Time for a DNS lookup or a load balancer to replace an instance that has stopped, in ms. */
const REPLACEMENT_DELAY_MS = 200

const UNTRIED = new RetrySafety()
const NO_PUSH_BACK: ReadonlyMap<Instance, number> = new Map()

/**
 * The retry state of a failed call: where it may run again, and which instances sent a retry-after period. From that
 * it derives the eligible instances and the next step. Successful calls never allocate one.
 */
export class RetryState {
  readonly #request: Request
  readonly #attempts: Attempts
  /** True if the response is a stream, which providers do not deduplicate. */
  readonly #isStream: () => boolean
  #safety = UNTRIED
  /** End of the retry-after period of each instance that rejected the call, in monotonic ms. */
  #notBefore: ReadonlyMap<Instance, number> = NO_PUSH_BACK
  #lastError: FenbuError | undefined

  constructor(request: Request, attempts: Attempts, isStream: () => boolean) {
    this.#request = request
    this.#attempts = attempts
    this.#isStream = isStream
  }

  get lastError(): FenbuError | undefined {
    return this.#lastError
  }

  failed(attempt: Attempt, error: FenbuError): void {
    if (attempt.mayHaveRun) this.#safety = this.#afterRun(attempt)
    this.#lastError = error
  }

  /**
   * Records a push-back. Returns the time until the first retry-after period ends, in ms, or undefined if there is
   * none.
   */
  pushedBack(instance: Instance, pushBackMs: number | undefined, nowMs: number): number | undefined {
    if (pushBackMs !== undefined)
      this.#notBefore = new Map([...this.#notBefore, [instance, nowMs + pushBackMs]])
    // "Never retry" from one instance applies to all.
    if (pushBackMs === Number.POSITIVE_INFINITY) return pushBackMs
    if (this.#notBefore.size === 0) return undefined
    return Math.max(0, Math.min(...this.#notBefore.values()) - nowMs)
  }

  /**
   * Returns a filter for the instances on which a retry is safe and no retry-after period is running. Undefined if all
   * qualify.
   */
  candidates(nowMs: number): ((member: Instance) => boolean) | undefined {
    const fits = this.#attempts.mayHaveRun ? (member: Instance) => this.#mayGoTo(member) : undefined
    if (this.#notBefore.size === 0) return fits
    const waits = (member: Instance): boolean => (this.#notBefore.get(member) ?? 0) > nowMs
    return (member) => (fits === undefined || fits(member)) && !waits(member)
  }

  /** Returns the end of the earliest running retry-after period, in monotonic ms. */
  earliestRetryAtMs(nowMs: number): number {
    return Math.min(...[...this.#notBefore.values()].filter((atMs) => atMs > nowMs))
  }

  /** The delay before a retry that needs a replacement for a stopped instance, in ms. It leaves time for the retry itself. */
  replacementDelayMs(nowMs: number): number {
    return Math.min(REPLACEMENT_DELAY_MS, Math.max(0, this.#request.deadlineMs - nowMs) / 3)
  }

  /** True if an eligible instance has not been tried yet. */
  get untried(): boolean {
    const { members } = this.#request.policy.governance
    return members.some((member) => this.#mayGoTo(member) && !this.#attempts.tried.includes(member))
  }

  /** True if any instance is eligible for a retry. */
  get possible(): boolean {
    return this.#possibleAfter(this.#safety)
  }

  /** Returns the mode's next step after a failed attempt, when no parallel attempt is in flight. */
  stepAfter(attempt: Attempt, again: boolean, pushBackMs: number | undefined, nowMs: number): NextStep {
    const { policy, deadlineMs } = this.#request
    const { mode, retries } = policy.choices
    if (!again || mode === 'failfast') return FAIL

    const failed = { attempt: this.#attempts.count, surelyNotRun: !attempt.mayHaveRun, pushBackMs }
    const situation: RetrySituation = { nowMs, deadlineMs, untried: this.untried, budget: policy.budget }
    return failoverStep(failed, { retries, idempotent: this.#isRetrySafe(attempt) }, situation)
  }

  /** True if the call could fail over if this unresponsive attempt were abandoned. */
  mayAbandon(attempt: Attempt, nowMs: number): boolean {
    const { budget, choices } = this.#request.policy
    const { written } = attempt
    const idempotent = this.#isRetrySafe(attempt)
    const failed = { attempt: this.#attempts.count, surelyNotRun: !written }
    if (choices.mode !== 'failover' || !mayRetry(failed, { retries: choices.retries, idempotent }))
      return false
    const after = written ? this.#afterRun(attempt) : this.#safety
    return this.#possibleAfter(after) && (budget === undefined || budget.balance(nowMs) > 0)
  }

  #possibleAfter(after: RetrySafety): boolean {
    return this.#request.policy.governance.members.some((member) => this.#mayGoTo(member, after))
  }

  /** A call that may have run goes only to instances on which running it again is safe. */
  #mayGoTo(instance: Instance, after: RetrySafety = this.#safety): boolean {
    const { only } = this.#request
    if (only !== undefined && instance !== only) return false
    return after.allows(isIdempotentAt(this.#request, instance), this.#recordsAt(instance))
  }

  #afterRun({ instance, idempotent }: Attempt): RetrySafety {
    return this.#safety.after(idempotent, this.#recordsAt(instance))
  }

  /** True if the method is idempotent on that instance, or the instance stores the key. */
  #isRetrySafe({ instance, idempotent }: Attempt): boolean {
    return idempotent || this.#recordsAt(instance) !== undefined
  }

  #recordsAt(instance: Instance): string | undefined {
    const { keyed, timeoutMs } = this.#request
    return keyed && !this.#isStream() ? instance.recordsOfKeys(timeoutMs) : undefined
  }
}
