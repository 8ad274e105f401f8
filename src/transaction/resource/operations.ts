// Operations on a resource manager that run outside of any transaction.

import { abortable, isFenbuError, shownError } from '../../platform/base/index.ts'
import { missingTable } from '../../platform/engines/index.ts'
import { txError } from '../../platform/sql/errors.ts'
import type { Session } from '../../platform/sql/session.ts'
import type { PreparedBranch, ResourceManager, TableDatabase } from './resource-manager.ts'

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
    session.release(!isRefused || signal?.aborted === true)
    throw error
  }
}

function untilAborted(session: Session, signal: AbortSignal): Session {
  return {
    ...session,
    query: (text, values) => (signal.aborted ? Promise.reject(signal.reason) : session.query(text, values)),
  }
}

/** Creates one of fenbu's tables if absent. Fails with `ENGINE_TABLE_MISSING` instead if `createTables` is false. */
export async function ensureTable(
  database: TableDatabase,
  session: Session,
  { name, columns, index, module }: Readonly<Record<'name' | 'columns' | 'index' | 'module', string>>,
): Promise<void> {
  const { createTable, exists } = database.dialect.tables!
  if (database.createsTables !== false) await createTable(session, name, columns, index)
  else if (!(await exists(session, name))) throw missingTable(name, module)
}

/** Lists the prepared branches of a database. */
export function preparedIn(
  database: ResourceManager,
  named?: string,
  signal?: AbortSignal,
): Promise<readonly PreparedBranch[]> {
  return withSession(database, (session) => database.dialect.recover(session, database.name, named), signal)
}

/** Fails with `TX_PREPARE_DISABLED` if the server cannot prepare transactions. */
export async function checkCanPrepare(database: ResourceManager): Promise<void> {
  const why = await withSession(database, (session) => database.dialect.whyCannotPrepare(session))
  if (why === undefined) return
  throw txError('TX_PREPARE_DISABLED', `${database.name} cannot take part in two-phase commit: ${why}`)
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

/**
 * Opens the marker tables. Fails with `TX_PREPARE_DISABLED` if one of several databases refuses to create its table.
 */
export async function openMarkers(databases: readonly ResourceManager[]): Promise<void> {
  for (const database of databases) {
    try {
      await withSession(database, async (session) => database.markers?.open(session, database.createsTables))
    } catch (cause) {
      if (isFenbuError(cause) || !database.dialect.isRefusal(cause)) throw cause
      // A single database may never need to prepare. If it does, the prepare fails because the table is missing.
      if (databases.length === 1) return
      const text = `${database.name} has no table fenbu_receipt: connect once with a role that may create it, and grant this one select, insert and delete on it (${shownError(cause)})`
      throw txError('TX_PREPARE_DISABLED', text, { cause })
    }
  }
}
