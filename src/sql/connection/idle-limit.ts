// A process that vanishes without closing its connections keeps the locks of its open transactions. With
// these statements the server closes a connection whose transaction has been idle for too long.

/** Idle limit of a transaction that has only fenbu's statements, in ms. */
export const OWN_IDLE_MS = 30_000

const POSTGRES_IDLE_SETTING = 'idle_in_transaction_session_timeout'
/** Largest limit that PostgreSQL accepts, in ms. */
const IDLE_MS_MAX = 2 ** 31 - 1
/** The units in which PostgreSQL shows a time. */
const UNIT_MS: Readonly<Record<string, number>> = {
  ms: 1,
  s: 1_000,
  min: 60_000,
  h: 3_600_000,
  d: 86_400_000,
}

/**
 * The idle limit of a transaction that this process rolls back after `rollbackMs`. It is longer, so that it
 * applies only if the process is frozen.
 */
export function idleLimitMs(rollbackMs: number): number {
  return Math.min(Math.ceil(2 * rollbackMs), IDLE_MS_MAX)
}

/** An expression that sets the limit until the transaction ends, which is also safe behind a pooler. */
export function postgresSetIdleLimit(idleMs: number): string {
  return `set_config('${POSTGRES_IDLE_SETTING}', '${idleMs}', true)`
}

/** Like `postgresSetIdleLimit`, as an item of a select list that keeps a stricter limit. 0 means no limit. */
export function postgresIdleLimit(idleMs: number): string {
  const current = `current_setting('${POSTGRES_IDLE_SETTING}')::interval`
  return `case when ${current} not between '1ms' and '${idleMs}ms' then ${postgresSetIdleLimit(idleMs)} end as idle_limit`
}

/**
 * Like `postgresIdleLimit`, with SHOW and SET LOCAL. They take one more round trip, but need no privilege, and
 * allow a later `set transaction isolation level`, which fails after any SELECT. `scalar` returns the first value of a statement.
 */
export async function showAndSetIdleLimit(
  scalar: (text: string) => Promise<unknown>,
  idleMs: number,
): Promise<void> {
  const shown = String(await scalar(`show ${POSTGRES_IDLE_SETTING}`))
  const currentMs = Number.parseInt(shown, 10) * (UNIT_MS[shown.replace(/^\d+/, '')] ?? 1)

  const isStricter = currentMs > 0 && currentMs <= idleMs
  if (!isStricter) await scalar(`set local ${POSTGRES_IDLE_SETTING} = ${idleMs}`)
}

/** The value of `wait_timeout` for a limit. */
export function mysqlIdleSeconds(idleMs: number): number {
  return Math.ceil(idleMs / 1_000)
}

/**
 * MySQL has no setting for one transaction, so `MYSQL_RESTORE_IDLE_LIMIT` must follow its end. A stricter
 * limit is kept. The user variable saves the round trip that would read the session's value.
 */
export function mysqlIdleLimit(idleMs: number): string {
  return `set @fenbu_wait_timeout = @@wait_timeout, session wait_timeout = cast(least(@@wait_timeout, ${mysqlIdleSeconds(idleMs)}) as unsigned)`
}

/** Has no effect if no limit was set. A user variable that is null counts as unset. */
export const MYSQL_RESTORE_IDLE_LIMIT =
  'set session wait_timeout = cast(coalesce(@fenbu_wait_timeout, @@wait_timeout) as unsigned), @fenbu_wait_timeout = null'

/** Runs a transaction between those two statements, on a connection that the caller cannot destroy. */
export async function withMysqlIdleLimit<Result>(
  send: (text: string) => Promise<unknown>,
  idleMs: number,
  transact: () => Promise<Result>,
): Promise<Result> {
  try {
    await send(mysqlIdleLimit(idleMs))
    return await transact()
  } finally {
    // A failure means that the connection is gone, and must not hide the outcome of the transaction.
    await send(MYSQL_RESTORE_IDLE_LIMIT).catch(() => {})
  }
}
