import {
  type ErrorDetails,
  type ErrorTable,
  errorFactory,
  FenbuError,
  recogniseAcrossCopies,
} from '../../platform/base/index.ts'

export type GovernanceRefusalCode =
  | 'GOVERNANCE_LIMITED'
  | 'GOVERNANCE_BREAKER_OPEN'
  | 'GOVERNANCE_BULKHEAD_FULL'
  | 'GOVERNANCE_OVERLOADED'

export type GovernanceErrorCode =
  | GovernanceRefusalCode
  | 'GOVERNANCE_TIMEOUT'
  | 'GOVERNANCE_RULES_INVALID'
  | 'GOVERNANCE_RULES_REJECT_ALL'
  | 'GOVERNANCE_RULES_CHANGED'
  | 'GOVERNANCE_RULES_NOT_FOUND'
  | 'GOVERNANCE_RULES_UNREACHABLE'
  | 'GOVERNANCE_STORE_UNAVAILABLE'
  | 'GOVERNANCE_CLOSED'

/** Errors of admission control and of governance rules. */
export const GOVERNANCE_ERRORS: ErrorTable<GovernanceErrorCode> = {
  GOVERNANCE_LIMITED: {
    outcome: 'not-executed',
    meaning: 'A rate limit rejected the call.',
    remedy: 'Try again after retryAfterMs, call less often, or raise the limit.',
  },
  GOVERNANCE_BREAKER_OPEN: {
    outcome: 'not-executed',
    meaning: 'The circuit breaker is open, because too many recent calls failed or were slow.',
    remedy: 'Check the callee. After retryAfterMs, a few probe calls test whether it has recovered.',
  },
  GOVERNANCE_BULKHEAD_FULL: {
    outcome: 'not-executed',
    meaning: 'The bulkhead and its queue are full, or the wait for a permit timed out.',
    remedy: 'Try again later, make the calls faster, or raise maxConcurrent or maxQueued.',
  },
  GOVERNANCE_OVERLOADED: {
    outcome: 'not-executed',
    meaning: 'The process or its callee is overloaded. Calls of low priority are rejected first.',
    remedy: 'Try again later or elsewhere; add instances if it lasts.',
  },
  GOVERNANCE_TIMEOUT: {
    outcome: 'unknown',
    meaning:
      'A governed function did not end in time, and its signal was aborted; or the store of a limiter did not answer in time.',
    remedy:
      'If the outcome is not-executed, the call was still waiting for a rate limit or bulkhead. Otherwise find out why the function or the store is slow.',
  },
  GOVERNANCE_RULES_INVALID: {
    outcome: 'not-executed',
    meaning:
      'The rules contain an unknown, invalid or contradictory field. The previous rules stay in force.',
    remedy: 'Correct the fields; the message gives the path and the allowed values of each.',
  },
  GOVERNANCE_RULES_REJECT_ALL: {
    outcome: 'not-executed',
    meaning: 'A rule would reject every call that it selects. The previous rules stay in force.',
    remedy: 'If that is intended, pass --force on the command line, or set "force": true in the document.',
  },
  GOVERNANCE_RULES_CHANGED: {
    outcome: 'not-executed',
    meaning: 'Another client changed the rules concurrently.',
    remedy: 'Read the rules again, review the difference, and retry.',
  },
  GOVERNANCE_RULES_NOT_FOUND: {
    outcome: 'not-executed',
    meaning: 'There are no rules, or this version is no longer in the history.',
    remedy: 'Use one of the versions that the message lists.',
  },
  GOVERNANCE_RULES_UNREACHABLE: {
    outcome: 'unknown',
    meaning: 'The rule source did not answer, or cannot be read.',
    remedy:
      'Check that it is running, its path and its permissions; see the cause. The last good rules stay in force.',
  },
  GOVERNANCE_STORE_UNAVAILABLE: {
    outcome: 'not-executed',
    meaning: 'A limiter could not decide, because its store is down or has no room for another key.',
    remedy:
      'Refuse or admit the request, as your application requires, and check the store; see the cause. If the outcome is unknown, the call may have taken effect.',
  },
  GOVERNANCE_CLOSED: {
    outcome: 'not-executed',
    meaning: 'A source of rules or a limit store was used after close().',
    remedy: 'Open it again, or close it later.',
  },
}

export const governanceError: (
  code: GovernanceErrorCode,
  message: string,
  details?: ErrorDetails,
) => FenbuError<GovernanceErrorCode> = errorFactory(GOVERNANCE_ERRORS)

/** The error of a call that was rejected before it ran. */
export class GovernanceRefusal extends FenbuError<GovernanceRefusalCode> {
  static {
    recogniseAcrossCopies(GovernanceRefusal, 'GovernanceRefusal')
  }

  /** Suggested delay before a retry, in ms; undefined if unknown, infinite if no retry can succeed. */
  readonly retryAfterMs: number | undefined

  constructor(code: GovernanceRefusalCode, message: string, retryAfterMs?: number) {
    super(code, GOVERNANCE_ERRORS[code].outcome, message)
    this.retryAfterMs = retryAfterMs
  }
}
