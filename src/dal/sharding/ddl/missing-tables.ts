// Statements and schema changes on a table of which some actual tables are missing, as those of retired periods are.
import { errorMessage, isFenbuError } from '../../../platform/base/index.ts'
import { classifySqlError } from '../../../sql/connection/index.ts'
import { type Statement, statementOf } from '../../compile/template.ts'
import {
  type Analysis,
  actualName,
  changedTableIn,
  dalError,
  hasPeriods,
  retiredPeriods,
  type Shard,
  type Table,
} from '../../core/index.ts'
import type { Session } from '../../engines/session.ts'
import type { Cluster } from '../../runtime/cluster.ts'
import { tableExists } from '../layout/own-tables.ts'

/** Gives its code and its remedy to a driver's error about a retired period. Other errors stay as they are. */
export async function retiredPeriodError(
  error: unknown,
  cluster: Cluster,
  { occurrences }: Analysis,
): Promise<unknown> {
  if (isFenbuError(error) || classifySqlError(cluster.engine.name, error) !== 'missing-table') return error

  const words = errorMessage(error).split(/[^\p{L}\p{N}_]+/u)
  for (const { table } of occurrences) {
    // If a source cannot be asked, the driver's error still names the table.
    const retired = await findRetired(cluster, table).catch(() => [])
    const actual = retired.map((shard) => actualName(table.name, shard)).find((name) => words.includes(name))
    if (!actual) continue

    const message = `the statement on ${table.name} needs ${actual}, which does not exist; if that period is retired, give ${table.key} a lower bound and pass it as a Date, because a string or an SQL expression such as now() may exclude no period; otherwise restore the table`
    return dalError('DAL_TABLE_MISSING', message, { cause: error })
  }
  return error
}

/** Asks the sources for the retired periods of a table. */
export async function findRetired({ sources }: Cluster, table: Table | undefined): Promise<Shard[]> {
  if (table?.type !== 'sharded' || !hasPeriods(table)) return []

  const { shards } = table.algorithm
  for (const shard of shards) {
    const exists = await sources[shard.source]?.check((session) =>
      tableExists(session, actualName(table.name, shard)),
    )
    if (exists) return retiredPeriods(table, shards, shard)
  }
  return []
}

/** Refuses raw DDL whose table the source lacks. It could never finish, and would block all later changes. */
export async function checkChangedTable(session: Session, { sql }: Statement): Promise<void> {
  const table = changedTableIn(sql)
  if (table === undefined) return

  try {
    // The engine resolves the name, with its own rules for case, quotes and schemas.
    await session.query(statementOf(`select 1 from ${table} where 1 = 0`))
  } catch (cause) {
    if (isFenbuError(cause)) throw cause
    // A role may be allowed to change a table that it cannot read.
    if (classifySqlError(session.engine.name, cause) !== 'missing-table') return
    throw dalError(
      'DAL_TABLE_MISSING',
      `the schema change would run in ${session.label}, which has no table ${table}, so nothing was changed; name an unsharded table with sql.table(), so that the change runs only in its source, or create the missing table`,
      { cause },
    )
  }
}
