import type { BranchLimits } from '../resource-manager.ts'

/** The longest time that the server takes. */
const INT_MAX = 2 ** 31 - 1

/** True as long as nobody has ended the transaction in which `limiting` ran. */
export const IS_BEGUN = `coalesce(current_setting('fenbu.begun', true) = 'yes', false)`

const statements = new WeakMap<BranchLimits, string>()

/**
 * The statement that follows `begin`; it gives no row. One costs the server less than four times `set local`. A
 * `statement_timeout` that the connection has of its own stays.
 */
export function limitsSql(limits: BranchLimits): string {
  const known = statements.get(limits)
  if (known) return known
  const { lockTimeoutMs, timeoutMs } = limits
  // This process ends it in time; the server does, a while later, if the process is frozen.
  const idleMs = Math.min(2 * timeoutMs, INT_MAX)
  const text = `select where set_config('fenbu.begun', 'yes', true) is null or set_config('lock_timeout', '${lockTimeoutMs}', true) is null
  or set_config('idle_in_transaction_session_timeout', '${idleMs}', true) is null
  or case when current_setting('statement_timeout') = '0' then set_config('statement_timeout', '${timeoutMs}', true) is null end`
  statements.set(limits, text)
  return text
}
