import type { BreakerState, GovernanceRefusalCode } from '../core/index.ts'

/** An event for the option `on`. A call that simply succeeds or fails emits none. */
export type GuardEvent =
  | {
      readonly type: 'refused'
      readonly code: GovernanceRefusalCode
      readonly key: string
      readonly retryAfterMs: number | undefined
    }
  /** Attempt number `attempt` starts after `afterMs`. */
  | {
      readonly type: 'retry'
      readonly key: string
      readonly attempt: number
      readonly afterMs: number
      readonly error: unknown
    }
  /** A hedged attempt starts, because the previous one is slow. */
  | { readonly type: 'hedge'; readonly key: string; readonly attempt: number }
  | { readonly type: 'timed-out'; readonly key: string }
  | { readonly type: 'fallback'; readonly key: string; readonly error: unknown }
  | { readonly type: 'breaker'; readonly from: BreakerState; readonly to: BreakerState }

/** Counters since the guard was created, and its current state. */
export interface GuardStatus {
  readonly name: string
  readonly calls: number
  /** Attempts after the first. Each is also counted as succeeded, failed, timed out or refused. */
  readonly retries: number
  /** Hedged attempts. The loser of a hedged pair appears in no other counter. */
  readonly hedges: number
  readonly succeeded: number
  /** The function threw or rejected. */
  readonly failed: number
  readonly timedOut: number
  /** The caller aborted. */
  readonly aborted: number
  readonly refused: Readonly<Record<GovernanceRefusalCode, number>>
  /** Calls that the fallback answered, and those that the mock did. */
  readonly fallbacks: number
  readonly mocked: number
  /** Undefined where the feature is off. */
  readonly breaker: BreakerState | undefined
  readonly bulkhead: { readonly running: number; readonly queued: number } | undefined
  readonly adaptive: { readonly limit: number; readonly inFlight: number } | undefined
  /** Number of tracked keys, for each per-key limit. */
  readonly keys: readonly number[]
}

export interface GuardCounters {
  calls: number
  retries: number
  hedges: number
  succeeded: number
  failed: number
  timedOut: number
  aborted: number
  refused: Record<GovernanceRefusalCode, number>
  fallbacks: number
  mocked: number
}

export function newCounters(): GuardCounters {
  return {
    calls: 0,
    retries: 0,
    hedges: 0,
    succeeded: 0,
    failed: 0,
    timedOut: 0,
    aborted: 0,
    refused: {
      GOVERNANCE_LIMITED: 0,
      GOVERNANCE_BREAKER_OPEN: 0,
      GOVERNANCE_BULKHEAD_FULL: 0,
      GOVERNANCE_OVERLOADED: 0,
    },
    fallbacks: 0,
    mocked: 0,
  }
}
