import { FenbuError, isFenbuError } from '../../../base/index.ts'
import {
  type FailedAttempt,
  mayRetry,
  type NextStep,
  type RetrySituation,
} from '../../../governance/internal.ts'
import type { Attempt } from '../call/attempt.ts'
import type { Attempts } from '../call/attempts.ts'
import { isIdempotentAt, type Request } from '../call/request.ts'
import type { Instance } from '../discovery/instance.ts'
import { CALL_MODE_STEPS } from './call-modes.ts'
import { RetrySafety } from './retry-safety.ts'

const UNTRIED = new RetrySafety()
const NO_PUSH_BACK: ReadonlyMap<Instance, number> = new Map()

/**
 * What is known of a call that failed: whether it may have run, who asked for patience, and with that where it may be
 * made again and what follows. Most calls never have one.
 */
export class RetryState {
  readonly #request: Request
  readonly #attempts: Attempts
  #mayHaveRun = false
  #safety = UNTRIED
  /** When those that refused the call may be asked again, monotonic ms. */
  #notBefore: ReadonlyMap<Instance, number> = NO_PUSH_BACK
  #lastError: FenbuError | undefined

  constructor(request: Request, attempts: Attempts) {
    this.#request = request
    this.#attempts = attempts
  }

  get mayHaveRun(): boolean {
    return this.#mayHaveRun
  }

  get lastError(): FenbuError | undefined {
    return this.#lastError
  }

  /** An attempt failed that nobody asks to be made again. */
  ran(): void {
    this.#mayHaveRun = true
  }

  failed(attempt: Attempt, error: FenbuError, surelyNotRun: boolean): void {
    if (!surelyNotRun) {
      this.#mayHaveRun = true
      this.#safety = this.#afterRun(attempt)
    }
    this.#lastError = error
  }

  /** How long until one of those that were asked may be asked again, ms; undefined if none said. */
  pushedBack(instance: Instance, pushBackMs: number | undefined, nowMs: number): number | undefined {
    if (pushBackMs !== undefined)
      this.#notBefore = new Map([...this.#notBefore, [instance, nowMs + pushBackMs]])
    // Who says never speaks for the others, too.
    if (pushBackMs === Number.POSITIVE_INFINITY) return pushBackMs
    if (this.#notBefore.size === 0) return undefined
    return Math.max(0, Math.min(...this.#notBefore.values()) - nowMs)
  }

  /** Who may be asked now: those that may take it, without whoever asked for patience. Undefined for everybody. */
  candidates(nowMs: number): ((member: Instance) => boolean) | undefined {
    const fits = this.#mayHaveRun ? (member: Instance) => this.#mayGoTo(member) : undefined
    if (this.#notBefore.size === 0) return fits
    const waits = (member: Instance): boolean => (this.#notBefore.get(member) ?? 0) > nowMs
    return (member) => (fits === undefined || fits(member)) && !waits(member)
  }

  /** When the first of those that asked for patience may be asked again; monotonic ms. */
  earliestRetryAtMs(nowMs: number): number {
    return Math.min(...[...this.#notBefore.values()].filter((atMs) => atMs > nowMs))
  }

  /** Somebody may take it who was not tried. */
  get untried(): boolean {
    const { members } = this.#request.policy.governance
    return members.some((member) => this.#mayGoTo(member) && !this.#attempts.tried.includes(member))
  }

  /** Somebody may take a further attempt. */
  get possible(): boolean {
    return this.#possibleAfter(this.#safety)
  }

  /** An attempt failed and none is under way beside it: its mode says what follows. */
  stepAfter(
    attempt: Attempt,
    surelyNotRun: boolean,
    again: boolean,
    pushBackMs: number | undefined,
    nowMs: number,
  ): NextStep {
    const failed = { attempt: this.#attempts.count, surelyNotRun, pushBackMs }
    return this.#step(failed, this.#isRetrySafe(attempt), again, nowMs)
  }

  /** It failed without an attempt that could say so. */
  stepAtEnd(nowMs: number): NextStep {
    const failed = { attempt: Math.max(1, this.#attempts.count), surelyNotRun: !this.#mayHaveRun }
    return this.#step(failed, this.#request.idempotent, false, nowMs)
  }

  /** Whether the call may go on elsewhere if this attempt, which is silent, is given up. */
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

  /** The last attempt surely did not run, and another one may have: then nobody knows. */
  withOverallOutcome(error: unknown): unknown {
    if (!this.#mayHaveRun || !isFenbuError(error) || error.outcome !== 'not-executed') return error
    return new FenbuError(error.code, 'unknown', `${error.message} (another attempt may have run)`, {
      cause: error,
    })
  }

  #step(failed: FailedAttempt, idempotent: boolean, again: boolean, nowMs: number): NextStep {
    const { target, policy, deadlineMs } = this.#request
    const { mode, retries } = policy.choices
    const situation: RetrySituation = { nowMs, deadlineMs, untried: this.untried, budget: policy.budget }
    const allowed = { retries: again ? retries : 0, idempotent }
    return CALL_MODE_STEPS[mode](failed, { policy: allowed, situation, waiting: target.failback.waiting })
  }

  #possibleAfter(after: RetrySafety): boolean {
    return this.#request.policy.governance.members.some((member) => this.#mayGoTo(member, after))
  }

  /** A call that may have run goes only to those who say themselves that making it twice does no harm. */
  #mayGoTo(instance: Instance, after: RetrySafety = this.#safety): boolean {
    const { only } = this.#request
    if (only !== undefined && instance !== only) return false
    return after.allows(isIdempotentAt(this.#request, instance), this.#recordsAt(instance))
  }

  #afterRun({ instance, idempotent }: Attempt): RetrySafety {
    return this.#safety.after(idempotent, this.#recordsAt(instance))
  }

  /** It is idempotent where it was made, or its key is known there; attempts in the background begin without memory. */
  #isRetrySafe({ instance, idempotent }: Attempt): boolean {
    const { mode } = this.#request.policy.choices
    return idempotent || (mode === 'failover' && this.#recordsAt(instance) !== undefined)
  }

  #recordsAt(instance: Instance): string | undefined {
    const { keyed, timeoutMs } = this.#request
    return keyed ? instance.recordsOfKeys(timeoutMs) : undefined
  }
}
