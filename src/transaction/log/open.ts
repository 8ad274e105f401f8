import type { CoordinationClient } from '../../coordination/shared.ts'
import { normalizeUrl } from '../../platform/base/index.ts'
import { isMysql } from '../../platform/engines/index.ts'
import type { PostgresClient } from '../../sql/connection/index.ts'
import type { TransactionsOptions } from '../options.ts'
import type { MysqlClient } from '../resource/handle.ts'
import { IDENTITY } from '../resource/postgres/dialect.ts'
import { openSqlite, SqliteFile } from '../resource/sqlite/sqlite-file.ts'
import { checkLog, isMysqlClient } from './clients.ts'
import type { DecisionLog, DecisionLogView } from './decision-log.ts'
import type { PostgresLogSetup } from './postgres/decision-log.ts'
import { SqliteDecisionLog } from './sqlite/decision-log.ts'
import { identityOfFile } from './sqlite/identity.ts'

type GivenLog = TransactionsOptions['log']
type Log = Exclude<GivenLog, URL>

/** Opens the configured decision log for a process that has these databases. */
export async function openDecisionLog(
  given: GivenLog,
  databases: readonly string[],
  leaseMs: number,
  setup: PostgresLogSetup = {},
): Promise<DecisionLog & Pick<DecisionLogView, 'coordinators'>> {
  const log = normalizeUrl<GivenLog>(given)
  const tree = treeOf(log)
  const file = fileOf(log)
  const mysql = mysqlOf(log)

  if (tree !== undefined) {
    const { ZooKeeperDecisionLog } = await import('./zookeeper/decision-log.ts')
    return ZooKeeperDecisionLog.open(tree, databases, leaseMs)
  }
  if (file !== undefined) return SqliteDecisionLog.open(file, databases, leaseMs)
  if (mysql !== undefined) {
    const { MysqlDecisionLog } = await import('./mysql/decision-log.ts')
    return MysqlDecisionLog.open(mysql, databases, leaseMs, setup.createTables)
  }
  const { PostgresDecisionLog } = await import('./postgres/decision-log.ts')
  return PostgresDecisionLog.open(log as string | PostgresClient, databases, leaseMs, setup)
}

/** Opens the log without a lease, for operators' tools. With `databases`, it checks that their log is in no other schema. */
export async function viewDecisionLog(
  given: GivenLog,
  schema?: string,
  databases?: readonly string[],
): Promise<DecisionLogView> {
  const log = clientChecked(given)
  const tree = treeOf(log)
  if (tree !== undefined) {
    const { ZooKeeperDecisionLog } = await import('./zookeeper/decision-log.ts')
    return ZooKeeperDecisionLog.view(tree)
  }
  const file = fileOf(log)
  if (file !== undefined) return SqliteDecisionLog.open(file, [], 0)
  const mysql = mysqlOf(log)
  if (mysql !== undefined) return (await import('./mysql/log-view.ts')).MysqlLogView.open(mysql)
  const { PostgresLogView } = await import('./postgres/decision-log.ts')
  return PostgresLogView.open(log as string | PostgresClient, schema, databases)
}

export function isPostgresLog(given: GivenLog): boolean {
  const log = normalizeUrl<GivenLog>(given)
  return (treeOf(log) ?? fileOf(log) ?? mysqlOf(log)) === undefined
}

/** An id that distinguishes a log from its copies. Undefined if the store offers none. */
export async function identityOfLog(given: GivenLog): Promise<string | undefined> {
  const log = clientChecked(given)
  const tree = treeOf(log)
  if (tree !== undefined) {
    const { LogTree } = await import('./zookeeper/log-tree.ts')
    const opened = await LogTree.open(tree)
    await opened.close()
    return opened.identity
  }
  const file = fileOf(log)
  if (file instanceof SqliteFile) return identityOfFile(file)
  if (file !== undefined) {
    const opened = await openSqlite(file)
    return identityOfFile(opened).finally(() => opened.close())
  }
  const mysql = mysqlOf(log)
  if (mysql !== undefined) return (await import('./mysql/log-view.ts')).identityOfMysqlLog(mysql)
  const { openPostgres } = await import('../../sql/connection/postgres/index.ts')
  const engine = await openPostgres(log as string | PostgresClient)
  const [row] = await engine.query<{ id: string }>(IDENTITY).finally(() => engine.close())
  return row!.id
}

/** The operators' functions get their log without the checks of `connect`. */
function clientChecked(given: GivenLog): Log {
  const log = normalizeUrl<GivenLog>(given)
  if (typeof log !== 'string') checkLog('transaction', log)
  return log
}

/** The coordination URL or client. Undefined if the log is in an SQL database. */
function treeOf(log: Log): string | CoordinationClient | undefined {
  if (typeof log === 'string') return /^(fenbu|zookeeper|embedded):/.test(log) ? log : undefined
  return 'multi' in log ? log : undefined
}

/** The SQLite URL or file. Undefined if the log is elsewhere. */
function fileOf(log: Log): string | SqliteFile | undefined {
  const isFile = typeof log === 'string' ? log.startsWith('sqlite:') : log instanceof SqliteFile
  return isFile ? (log as string | SqliteFile) : undefined
}

/** The URL of MySQL or MariaDB, or a pool or a connection of `mysql2`. Undefined if the log is elsewhere. */
function mysqlOf(log: Log): string | MysqlClient | undefined {
  if (typeof log === 'string') return isMysql(log) ? log : undefined
  return isMysqlClient(log) ? log : undefined
}
