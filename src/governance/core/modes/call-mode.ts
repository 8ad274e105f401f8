/** The fault-tolerance modes. `failfast` never retries. Hedging adds a parallel attempt for idempotent methods. */
export const CALL_MODES = ['failover', 'failfast', 'broadcast'] as const
export type CallMode = (typeof CALL_MODES)[number]

export const CALL_MODE_DEFAULT: CallMode = 'failover'

/** An attempt that ended without a result from the method. */
export interface FailedAttempt {
  /** 1 for the first. */
  readonly attempt: number
  /**
   * True if the request was not sent, was rejected before the handler, or is beyond the last call that a draining
   * server accepted.
   */
  readonly surelyNotRun: boolean
  /** The server's retry-after, in ms; infinite for never. */
  readonly pushBackMs?: number | undefined
}

/** The caller's retry settings. */
export interface RetryPolicy {
  readonly retries: number
  /** Running the method twice does no harm. */
  readonly idempotent: boolean
}

/** Inputs of a retry decision besides the failure. */
export interface RetrySituation {
  readonly nowMs: number
  readonly deadlineMs: number
  /** There are instances that this call has not tried. */
  readonly untried: boolean
  /** Checked last, so that it is charged only for retries that happen. Undefined: unlimited. */
  readonly budget: RetryAllowance | undefined
}

/** The part of `RetryBudget` that a mode uses. */
export interface RetryAllowance {
  takeRetry(nowMs: number): boolean
}

/** The action after a failed attempt: try again after `afterMs`, or fail the call. */
export type NextStep = { readonly type: 'retry'; readonly afterMs: number } | { readonly type: 'fail' }

export const FAIL: NextStep = { type: 'fail' }
