// Parts of statements that several modules send to PostgreSQL.

/** An expression for a RETURNING clause that makes the commit durable even if `synchronous_commit` is off. */
export const POSTGRES_ON_DISK = `case current_setting('synchronous_commit') when 'off'
  then set_config('synchronous_commit', 'local', true) end as on_disk`

/**
 * A condition that is true on a primary. During recovery, `txid_current()` fails with the error of a refused write, so the client
 * reconnects to find the primary. The subquery runs once, also if no row matches. It is part of each read, because a pooler may
 * send each to another server.
 */
export const POSTGRES_NOT_ON_STANDBY =
  '(select case when pg_is_in_recovery() then txid_current() > 0 else true end)'

const OFF_BY_INDEX = ['enable_seqscan', 'enable_bitmapscan', 'enable_sort', 'jit']

/**
 * Leaves the planner only the index that has the order of a query's `order by`. The settings end with the transaction, so they
 * are safe behind a pooler. A disabled step that a plan still needs inflates its cost, which would start the JIT compiler.
 */
export const POSTGRES_BY_INDEX: string = `select ${OFF_BY_INDEX.map((name) => `set_config('${name}', 'off', true) as ${name}`)}`

/** `POSTGRES_BY_INDEX` for an account that may not call `set_config`. */
export const POSTGRES_SET_BY_INDEX: readonly string[] = OFF_BY_INDEX.map((name) => `set local ${name} = off`)

/**
 * A condition that is true if the account may call `set_config`. Operators revoke that to protect the settings
 * of row-level security. A statement that names the function then fails, even if it would not call it.
 */
export const POSTGRES_MAY_SET_CONFIG = `has_function_privilege('pg_catalog.set_config(text, text, boolean)', 'execute')`
