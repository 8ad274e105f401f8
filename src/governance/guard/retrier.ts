import { backoffMs, isNotExecuted, isThenable } from '../../platform/base/index.ts'
import { UserHook } from '../../platform/telemetry/index.ts'
import {
  callerCauseOf,
  Fields,
  pushBackMs,
  RETRIES_DEFAULT,
  RETRIES_MAX,
  type ResolvedRetryBudgetOptions,
  type RetryBudget,
  type RetryBudgetOptions,
  resolveRetryBudgetOptions,
} from '../core/index.ts'
import type { GuardWorld } from './guard-world.ts'

const WHEN = new UserHook('retry.when')

/** Retry options of a guard. */
export interface RetryOptions {
  /** Attempts after the first. Default 2, at most 10. */
  readonly retries?: number
  /**
   * Selects the errors to retry. Default: those whose `outcome` is `not-executed`. For an idempotent function use `()
   * => true`. The guard's own rejections and those of a per-key limit are never retried.
   */
  readonly when?: (error: unknown) => boolean
  /**
   * Initial backoff, in ms. It doubles with each retry, and jitter reduces it by up to half. Default 50. A longer
   * `retryAfterMs` of the error takes precedence. Too small: all callers retry at once.
   */
  readonly delayMs?: number
  /** Retry budget shared by all calls of the guard. */
  readonly budget?: RetryBudgetOptions
}

export type ResolvedRetryOptions = Readonly<Required<Omit<RetryOptions, 'budget'>>> & {
  readonly budget: ResolvedRetryBudgetOptions
}

const DELAY_MS_DEFAULT = 50

export function resolveRetryOptions(path: string, input: RetryOptions): ResolvedRetryOptions {
  const fields = new Fields(path, input, ['retries', 'when', 'delayMs', 'budget'])
  checkPredicate(fields, 'when')
  return {
    retries: fields.wholeNumber('retries', RETRIES_DEFAULT, 0, RETRIES_MAX),
    when: input.when ?? isNotExecuted,
    delayMs: fields.durationMs('delayMs', DELAY_MS_DEFAULT),
    budget: resolveRetryBudgetOptions(`${path}.budget`, input.budget),
  }
}

/** Refuses an async function, whose answer would come too late. */
export function checkPredicate(fields: Fields, name: string): void {
  if (!fields.has(name)) return
  const predicate = fields.value(name)
  if (
    typeof predicate !== 'function' ||
    Object.prototype.toString.call(predicate) === '[object AsyncFunction]'
  )
    throw fields.invalid(name, 'a function that returns a boolean, and is not async')
}

/** Decides whether and when a guard retries a call. */
export class Retrier {
  readonly #options: ResolvedRetryOptions
  readonly #world: GuardWorld
  readonly #budget: RetryBudget

  constructor(options: ResolvedRetryOptions, budget: RetryBudget, world: GuardWorld) {
    this.#options = options
    this.#world = world
    this.#budget = budget
  }

  /** Returns the backoff after a failed attempt, in ms; undefined if there is no retry. */
  afterMs(attempt: number, error: unknown, nowMs: number, endMs: number): number | undefined {
    const { retries, delayMs } = this.#options
    if (attempt > retries || callerCauseOf(error) === 'key' || !this.#isRetried(error)) return undefined
    const delay = backoffMs(delayMs, Number.POSITIVE_INFINITY, attempt - 1, this.#world.random())
    const afterMs = Math.max(delay, pushBackMs(error) ?? 0)
    if (nowMs + afterMs >= endMs || afterMs === Number.POSITIVE_INFINITY) return undefined
    return this.#budget.takeRetry(nowMs) ? afterMs : undefined
  }

  #isRetried(error: unknown): boolean {
    const { when } = this.#options
    const answer = WHEN.valueOr(false, when, () => when(error))
    return answer && !isThenable(answer)
  }
}
