import { idleLimitMs, postgresSetIdleLimit } from '../../../sql/connection/index.ts'
import { ENDED } from '../../../sql/internal.ts'
import type { BranchLimits } from '../resource-manager.ts'

/** SQL expression for the role with which `limitsSql` ran. Null once that transaction has ended. */
export const OWN_ROLE = `nullif(current_setting('fenbu.begun', true), '')`

/** SQL condition that is true while the transaction in which `limitsSql` ran is open. */
export const IS_BEGUN: string = `(${OWN_ROLE} is not null)`

/**
 * An expression that fails outside of that transaction. In the RETURNING clause of an insert, it keeps the row from
 * committing by itself, also where the statements of a commit are sent one by one.
 */
export const FAILS_IF_ENDED: string = `current_setting(case when ${IS_BEGUN} then 'fenbu.begun' else '${ENDED}' end)`

/**
 * The condition that sets a branch's timeouts after `begin`. It is never true, and one `select` with it costs the server
 * less than four `set local` statements. A `statement_timeout` that the connection already has is kept.
 */
export function limitsSql(limits: BranchLimits): string {
  const { lockTimeoutMs, timeoutMs } = limits
  return `set_config('fenbu.begun', current_user, true) is null or set_config('lock_timeout', '${lockTimeoutMs}', true) is null
  or ${postgresSetIdleLimit(idleLimitMs(timeoutMs))} is null
  or case when current_setting('statement_timeout') = '0' then set_config('statement_timeout', '${timeoutMs}', true) is null end`
}
