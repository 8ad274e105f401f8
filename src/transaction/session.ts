import { shownError } from '../base/index.ts'
import type { Database, Prepared, Session } from './database.ts'
import { txError } from './errors.ts'

/** Does something on a connection of its own, which goes back to where it came from. */
export async function withSession<Result>(
  database: Database,
  action: (session: Session) => Promise<Result>,
): Promise<Result> {
  const session = await opened(database)
  try {
    const result = await action(session)
    session.release(false)
    return result
  } catch (error) {
    const isLost = !database.dialect.isRefusal(error)
    if (!isLost) await session.query(database.dialect.rollbackSql ?? 'rollback').catch(() => {})
    session.release(isLost)
    throw error
  }
}

/** What a database has promised to end either way, and has not ended. */
export function preparedIn(database: Database, named?: string): Promise<readonly Prepared[]> {
  return withSession(database, (session) => database.dialect.prepared(session, database.name, named))
}

export async function checkThatItPrepares(database: Database): Promise<void> {
  const why = await withSession(database, (session) => database.dialect.whyNot(session))
  if (why === undefined) return
  throw txError('TX_PREPARE_DISABLED', `${database.name} cannot take part with others: ${why}`)
}

async function opened(database: Database): Promise<Session> {
  try {
    return await database.open()
  } catch (cause) {
    throw txError('TX_UNAVAILABLE', `${database.name} cannot be reached: ${shownError(cause)}`, { cause })
  }
}
