import { isFenbuError } from '../../../platform/base/index.ts'
import { MethodStatistics } from '../../core/index.ts'
import type { CallTrace } from './call-trace.ts'

/** The client's counters for one method. They survive rule changes. */
export class MethodCounters {
  /** Results and durations as seen by callers. */
  readonly calls: MethodStatistics = new MethodStatistics()
  /** Attempts made after a failed attempt. */
  retries = 0
  /** Hedged attempts. */
  parallel = 0
  /** Calls checked against a rate limit or a bulkhead. */
  checked = 0
  /** Calls rejected by a rate limit. */
  limited = 0
  bulkheadFull = 0
  /** Calls that returned a substitute instead of an error. */
  readonly degraded: Map<NonNullable<CallTrace['degraded']>, number> = new Map()

  /** Counts a rejection by a rate limit or the bulkhead. */
  refused(refusal: unknown): void {
    if (isFenbuError(refusal, 'GOVERNANCE_LIMITED')) this.limited++
    else this.bulkheadFull++
  }

  countDegraded(how: NonNullable<CallTrace['degraded']>): void {
    this.degraded.set(how, (this.degraded.get(how) ?? 0) + 1)
  }
}
