import { isFenbuError } from '../../../base/index.ts'
import { MethodStatistics } from '../../core/index.ts'
import type { CallTrace } from './call-trace.ts'

/** What a client counts of one method. It lives longer than rules do. */
export class MethodCounters {
  /** How calls ended, as their callers saw it. */
  readonly calls: MethodStatistics = new MethodStatistics()
  /** Attempts after another one had failed. */
  retries = 0
  /** Attempts beside another one, hedges and forks. */
  parallel = 0
  /** Calls that had a rate limit or a bulkhead to pass. */
  checked = 0
  /** Of these, refused by a limit or by the bulkhead. */
  limited = 0
  bulkheadFull = 0
  /** Calls that got something else instead of a failure. */
  readonly degraded: Map<NonNullable<CallTrace['degraded']>, number> = new Map()

  /** A limit or the bulkhead did not let a call through. */
  refused(refusal: unknown): void {
    if (isFenbuError(refusal, 'GOVERNANCE_LIMITED')) this.limited++
    else this.bulkheadFull++
  }

  countDegraded(how: NonNullable<CallTrace['degraded']>): void {
    this.degraded.set(how, (this.degraded.get(how) ?? 0) + 1)
  }
}
