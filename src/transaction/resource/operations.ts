// Operations on a resource manager that run outside of any transaction.

import { isFenbuError, shownError } from '../../platform/base/index.ts'
import { lacksPrivilege } from '../../sql/index.ts'
import { type Session, txError, withSession } from '../../sql/internal.ts'
import type { PreparedBranch, ResourceManager } from './resource-manager.ts'

/** Lists the prepared branches of a database. */
export function preparedIn(
  database: ResourceManager,
  named?: string,
  signal?: AbortSignal,
): Promise<readonly PreparedBranch[]> {
  return withSession(database, (session) => database.dialect.recover(session, database.name, named), signal)
}

/** Fails with `TX_PREPARE_DISABLED` if the server cannot prepare transactions. `held`: a connection that the caller has. */
export async function checkCanPrepare(database: ResourceManager, held?: Session): Promise<void> {
  const ask = (session: Session): Promise<string | undefined> => database.dialect.whyCannotPrepare(session)
  const why = await (held ? ask(held) : withSession(database, ask))
  if (why === undefined) return
  throw txError('TX_PREPARE_DISABLED', `${database.name} cannot take part in two-phase commit: ${why}`)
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
      const problem = lacksPrivilege(cause)
        ? 'has no table fenbu_receipt: connect once with a role that may create it, and grant this one select, insert and delete on it'
        : 'has refused to find or create the table fenbu_receipt'
      throw txError('TX_PREPARE_DISABLED', `${database.name} ${problem} (${shownError(cause)})`, { cause })
    }
  }
}
