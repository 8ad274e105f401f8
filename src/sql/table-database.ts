import { abortable, isFenbuError, shownError } from '../platform/base/index.ts'
import { isReadOnlyError } from './clients/internal.ts'
import type { TableSql } from './dialects/table-sql.ts'
import { txError } from './errors.ts'
import type { ApplicationPool } from './pool/application-pool.ts'
import type { Session } from './session.ts'

/** A database that holds fenbu's tables. */
export interface TableDatabase {
  readonly name: string
  readonly dialect: SessionDialect
  /** Path of the file, if a transaction locks the whole database (SQLite). */
  readonly file?: string
  /** Absent if the database has no pool, or if each statement takes a connection of its own. */
  readonly pool?: ApplicationPool | undefined
  /** False if a missing table is an error. Default true. */
  readonly createsTables?: boolean
  /** Time within which this process recovers the prepared branch of a dead coordinator, in ms. A migration waits that much longer. */
  readonly recoveryMs?: number
  /** PostgreSQL: the schema of the tables, if the application has chosen one. */
  readonly schema?: string | undefined
  /** `signal` is for a session that takes a connection for each statement, so that `release` cannot destroy it. */
  open(signal?: AbortSignal): Promise<Session>
}

/** The parts of a dialect that statements on fenbu's tables need. */
export interface SessionDialect {
  /** SQL for fenbu's own tables. Undefined for saga steps. */
  readonly tables: TableSql | undefined
  /** SQL condition that is false once the application has ended the branch. Absent if later statements are rejected. */
  readonly isBegunSql?: string
  /** The statement that ends a local transaction, if a plain `rollback` does not. */
  readonly rollbackSql?: string
  /** Whether the server reported that the statement failed, so that it certainly had no effect. */
  isRefusal(error: unknown): boolean
}

/**
 * Runs `action` on a connection borrowed from the pool, outside of any transaction. When `signal` aborts, it rejects at
 * once, destroys the connection, and refuses the action's further statements.
 */
export async function withSession<Result>(
  database: TableDatabase,
  action: (session: Session) => Promise<Result>,
  signal?: AbortSignal,
): Promise<Result> {
  const session = await opened(database, signal)
  try {
    const result = await abortable(action(signal ? untilAborted(session, signal) : session), signal)
    session.release(false)
    return result
  } catch (error) {
    const isRefused = database.dialect.isRefusal(error)
    if (isRefused && !signal?.aborted)
      await abortable(session.query(database.dialect.rollbackSql ?? 'rollback'), signal).catch(() => {})
    // After a failover, such a connection still leads to the demoted primary.
    const isDemoted = database.dialect.tables?.dialect === 'mysql' && isReadOnlyError('mysql', error)
    session.release(!isRefused || isDemoted || signal?.aborted === true)
    throw error
  }
}

function untilAborted(session: Session, signal: AbortSignal): Session {
  return {
    ...session,
    query: (text, values) => (signal.aborted ? Promise.reject(signal.reason) : session.query(text, values)),
  }
}

async function opened(database: TableDatabase, signal: AbortSignal | undefined): Promise<Session> {
  signal?.throwIfAborted()
  const opening = database.open(signal)
  try {
    return await abortable(opening, signal)
  } catch (cause) {
    // Pools cannot cancel a checkout, so a connection that arrives after the abort is returned unused.
    opening.then(
      (late) => late.release(false),
      () => {},
    )
    if (isFenbuError(cause, 'OPTION_INVALID')) throw cause
    throw txError('TX_UNAVAILABLE', `${database.name} cannot be reached: ${shownError(cause)}`, { cause })
  }
}

export type DefaultsSession = Pick<Session, 'query' | 'origin'>

/**
 * Returns a check of a default setting, which is true if the query `text` has a row. It asks once for each
 * `origin`, because a check before each statement would cost a round trip.
 */
export function connectionDefault(text: string): (session: DefaultsSession) => Promise<boolean> {
  const answers = new WeakMap<object, boolean>()
  return async (session) => {
    const origin = session.origin ?? session
    const answer = answers.get(origin) ?? (await session.query(text)).length > 0
    answers.set(origin, answer)
    return answer
  }
}
