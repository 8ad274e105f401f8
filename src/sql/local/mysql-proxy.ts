// The checks at the start that find out which statements reach a MySQL server, also behind a proxy.
import { assert, optionError } from '../../platform/base/index.ts'
import { warn } from '../../platform/telemetry/index.ts'
import { type Orm, type Query, unsupported, usesBinaryProtocol } from '../clients/internal.ts'

const READS_UNCOMMITTED = `show variables where variable_name in ('transaction_isolation', 'tx_isolation') and value = 'READ-UNCOMMITTED'`

/** ProxySQL answers exactly this text itself (`SELECT_VERSION_COMMENT` in its `lib/MySQL_Session.cpp`). */
const VERSION_COMMENT = 'select @@version_comment limit 1'

/**
 * True behind ProxySQL, which answers SET TRANSACTION itself. It sends that statement only before the next one, and closes the
 * server's connection if it fails, so `isOpen` would lose the application's transaction. Trying that in an empty transaction
 * would put a failed statement into the ORM's log at each start.
 */
export function defersSetTransaction(orm: Orm): Promise<boolean> {
  return inEmptyTransaction(orm, async (query) => {
    const [row = {}] = await query(VERSION_COMMENT, [])
    return String(Object.values(row)).includes('ProxySQL')
  })
}

export function warnOfProxy(where: string): void {
  warn(
    `${where}: ProxySQL answers SET TRANSACTION itself. fenbu's session settings bind connections to one host group there, so that your own reads can fail with error 9006: pass sessionSettings: false, or true to keep them without this warning`,
    { type: 'FenbuProxy' },
  )
}

/** Fails with `OPTION_INVALID` if an insert in flight could commit after its transaction has rolled back. */
export async function checkUsesTextProtocol(where: string, orm: Orm): Promise<void> {
  // fenbu itself chooses the protocol on a connection of `mysql2`, also beneath an ORM.
  if (orm.name === 'mysql2') return
  if (!(await inEmptyTransaction(orm, (query) => usesBinaryProtocol((text) => query(text, []))))) return

  throw unsupported(
    `${where}: the client`,
    `${orm.name} with the binary protocol of MySQL`,
    'a statement in flight could commit despite a rollback; create its adapter with new PrismaMariaDb(config, { useTextProtocol: true })',
  )
}

/** Fails with `OPTION_INVALID` if fenbu's statements would be wrong with `sessionSettings: false`. */
export async function checkWorksWithoutSettings(where: string, orm: Orm): Promise<void> {
  if ((await inEmptyTransaction(orm, (query) => query(READS_UNCOMMITTED, []))).length === 0) return

  const text = `${where}: sessionSettings is false, and the isolation level of the pool is READ UNCOMMITTED, which shows rows that may roll back: use READ COMMITTED or REPEATABLE READ`
  throw optionError('OPTION_INVALID', text)
}

/** It locks nothing, and so needs no idle limit. */
function inEmptyTransaction<Result>(orm: Orm, work: (query: Query) => Promise<Result>): Promise<Result> {
  return orm.transaction(async (transaction) => {
    const query = await orm.queryIn(transaction)
    assert(query !== undefined, 'a new transaction is open')
    return work(query)
  })
}
