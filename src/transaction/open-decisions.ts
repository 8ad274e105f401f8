import { normalizeUrl } from '../base/index.ts'
import { type CoordinationClient, openPostgres, type PostgresClient } from '../engines/index.ts'
import type { Database } from './database.ts'
import type { Decisions, DecisionView } from './decisions.ts'
import type { TransactionsOptions } from './options.ts'
import { noLastAgent } from './postgres/postgres-agent.ts'
import { PostgresDecisions, PostgresView } from './postgres/postgres-decisions.ts'
import { IDENTITY } from './postgres/postgres-dialect.ts'
import { identityOfFile } from './sqlite/log-identity.ts'
import { SqliteDecisions } from './sqlite/sqlite-decisions.ts'
import { openSqlite, SqliteFile } from './sqlite/sqlite-file.ts'
import { LogTree } from './tree/log-tree.ts'
import { TreeDecisions } from './tree/tree-decisions.ts'

type GivenLog = TransactionsOptions['log']
type Log = Exclude<GivenLog, URL>

/** The log that `connect` was told of, for a process that can reach the databases of these names. */
export function openDecisions(
  given: GivenLog,
  databases: readonly string[],
  leaseMs: number,
  lastAgent?: Database,
): Promise<Decisions & Pick<DecisionView, 'holders'>> {
  const log = normalizeUrl<GivenLog>(given)
  const [tree, file] = [treeOf(log), fileOf(log)]
  if (lastAgent && (tree ?? file)) throw noLastAgent(lastAgent.name)
  if (tree !== undefined) return TreeDecisions.open(tree, databases, leaseMs)
  return file === undefined
    ? PostgresDecisions.open(log as string | PostgresClient, databases, leaseMs, lastAgent)
    : SqliteDecisions.open(file, databases, leaseMs)
}

/** The same, for those who only look. */
export async function viewDecisions(given: GivenLog): Promise<DecisionView> {
  const log = normalizeUrl<GivenLog>(given)
  const tree = treeOf(log)
  if (tree !== undefined) return TreeDecisions.view(tree)
  const file = fileOf(log)
  if (file !== undefined) return SqliteDecisions.open(file, [], 0)
  return new PostgresView(await openPostgres(log as string | PostgresClient))
}

/** Tells a log from its copies; undefined where nothing does. */
export async function identityOfLog(given: GivenLog): Promise<string | undefined> {
  const log = normalizeUrl<GivenLog>(given)
  const tree = treeOf(log)
  if (tree !== undefined) {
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
  const engine = await openPostgres(log as string | PostgresClient)
  const [row] = await engine.query<{ id: string }>(IDENTITY).finally(() => engine.close())
  return row!.id
}

/** Undefined if it is a database. */
function treeOf(log: Log): string | CoordinationClient | undefined {
  if (typeof log === 'string') return /^(fenbu|zookeeper|embedded):/.test(log) ? log : undefined
  return 'multi' in log ? log : undefined
}

/** Undefined if it is a PostgreSQL database. */
function fileOf(log: Log): string | SqliteFile | undefined {
  const isFile = typeof log === 'string' ? log.startsWith('sqlite:') : log instanceof SqliteFile
  return isFile ? (log as string | SqliteFile) : undefined
}
