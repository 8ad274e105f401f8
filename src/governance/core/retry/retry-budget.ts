import { Fields } from '../fields.ts'
import { TimeWindow } from '../windows/time-window.ts'

/** Options of a retry budget, which limits the extra load from retries and hedges. */
export interface RetryBudgetOptions {
  /** Retries allowed per first attempt. Default 0.2. Too large: retries flood a struggling service. */
  readonly ratio?: number
  /** Retries a second that are always allowed, for callers with little traffic. Default 10. */
  readonly minPerSecond?: number
  /** Length of the sliding window, in ms. Default 10,000. */
  readonly windowMs?: number
}

export type ResolvedRetryBudgetOptions = Readonly<Required<RetryBudgetOptions>>

export const RETRY_BUDGET_DEFAULTS: ResolvedRetryBudgetOptions = {
  ratio: 0.2,
  minPerSecond: 10,
  windowMs: 10_000,
}

export function resolveRetryBudgetOptions(path: string, input: unknown = {}): ResolvedRetryBudgetOptions {
  const d = RETRY_BUDGET_DEFAULTS
  const fields = new Fields(path, input, Object.keys(d))
  return {
    ratio: fields.number('ratio', d.ratio, 0, 10),
    minPerSecond: fields.number('minPerSecond', d.minPerSecond, 0),
    windowMs: fields.durationMs('windowMs', d.windowMs, 100),
  }
}

const BUCKETS = 10
const CALLS = 0
const RETRIES = 1

/**
 * Prevents retry storms: in the `windowMs` before any retry, retries number at most `ratio` × calls plus `minPerSecond`
 * per second. All calls of one client to one service share a budget.
 */
export class RetryBudget {
  readonly #options: ResolvedRetryBudgetOptions
  readonly #window: TimeWindow
  readonly #always: number

  constructor(options: ResolvedRetryBudgetOptions) {
    this.#options = options
    this.#window = new TimeWindow(options.windowMs, BUCKETS, 2)
    this.#always = (options.minPerSecond * options.windowMs) / 1_000
  }

  /** A first attempt was made. */
  onCall(nowMs: number): void {
    this.#window.add(nowMs, CALLS, 1)
  }

  /** Retries that may be made now. */
  balance(nowMs: number): number {
    // The oldest bucket counts for retries but not for calls, so the bound holds exactly.
    const earned = this.#always + this.#options.ratio * this.#window.recent(nowMs, CALLS)
    return Math.max(0, Math.floor(earned + EPSILON) - this.#window.total(nowMs, RETRIES))
  }

  /** Takes one retry from the budget; false if it is exhausted. */
  takeRetry(nowMs: number): boolean {
    if (this.balance(nowMs) < 1) return false
    this.#window.add(nowMs, RETRIES, 1)
    return true
  }
}

/** Tolerance for rounding, so that 0.2 × 5 calls is a whole retry. */
const EPSILON = 1e-9
