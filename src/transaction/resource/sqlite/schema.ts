import { randomUUID } from 'node:crypto'
import {
  type SqliteConnection,
  type SqliteResult,
  sqliteObstacles,
} from '../../../sql/connection/sqlite/index.ts'
import { NOW_MS } from '../../../sql/index.ts'
import { type ForeignKey, foreignKeysOf } from './foreign-keys.ts'
import { record } from './recording.ts'
import { type Shape, shapeOf, TRACKER_PREFIX, trackers, trackTables } from './shape.ts'
import { quoted } from './values.ts'

/**
 * The prepared branch of the file. There is at most one, because it counts as SQLite's single writer until it is
 * completed.
 */
export const PREPARED: string = `create table if not exists fenbu_prepared (
  slot integer primary key default 1 check (slot = 1),
  gid text not null, database text not null, redo text not null, since_ms integer not null default (${NOW_MS.sqlite})
)`

/**
 * Error text for writers outside of `run` while a branch is prepared. Guard triggers store it, so it must not change.
 */
const HELD = 'fenbu: a transaction over several databases is being committed; try again, or see fenbu tx list'

/** Whether a write was refused because a branch is prepared. */
export function isHeldError(error: unknown): boolean {
  return String((error as { readonly message?: unknown } | null)?.message).includes(HELD)
}

/** The same error that a guard trigger raises. */
export function heldError(): Error {
  return new Error(HELD)
}

/** Whether the file has no prepared branch. */
export function isFree(connection: SqliteConnection): boolean {
  return connection.query('select 1 from fenbu_prepared', [], true).rowCount === 0
}

/**
 * Statements that need no schema check: row changes, which the guard triggers see, and the creation of fenbu's tables.
 */
const HARMLESS = /^\s*(insert|update|delete|create (table|index) if not exists fenbu_)/i

/** Runs a statement in a transaction. Fails if it changes the schema while a branch is prepared. */
export function queryUnlessSchemaLocked<Row>(
  connection: SqliteConnection,
  text: string,
  values?: readonly unknown[],
): SqliteResult<Row> {
  if (HARMLESS.test(text) || isFree(connection)) return connection.query(text, values)
  const version = versionOf(connection)
  const result = connection.query<Row>(text, values)
  if (versionOf(connection) !== version) throw heldError()
  return result
}

/** The schema of a file, as the writing connection has cached it. */
export interface Schema {
  readonly version: number
  readonly shapes: readonly Shape[]
  /** SQLite's own writable tables, keyed by their first column, which is the name of a table. */
  readonly internal: readonly Shape[]
  /** The names of the tables that may have an AUTOINCREMENT counter. */
  readonly counted: ReadonlySet<string>
  readonly foreignKeys: readonly ForeignKey[]
  /** Objects whose effects cannot be recorded and redone. Usually empty. */
  readonly obstacles: readonly string[]
  /** Whether foreign keys may be checked only at the commit. */
  readonly defersKeys: boolean
  /** The names of the files that the application has attached to the connection. */
  attached: readonly string[]
}

const TABLES = `select name from pragma_table_list
where schema = 'main' and type = 'table' and name not in ('sqlite_schema', 'fenbu_prepared')`

const COUNTED = `select name from sqlite_schema where type = 'table' and sql like '%autoincrement%'`

const DEFERS = `select count(*) as n from sqlite_schema where sql like '%initially%deferred%'`

const GUARDED = `select tbl_name as name from sqlite_schema
where type = 'trigger' and name glob 'fenbu_guard_*' and name not glob '${TRACKER_PREFIX}*'`

/** Changes with every change of the schema. */
export function versionOf(connection: SqliteConnection): number {
  return connection.query<{ schema_version: number }>('pragma schema_version', [], true).rows[0]!
    .schema_version
}

/**
 * Creates the guard triggers that refuse writes while a branch is prepared. They are stored in the file, so that they
 * apply to every connection. Must be called in a transaction.
 */
export function guardTables(connection: SqliteConnection): void {
  const tables = namesOf(connection, TABLES).filter((name) => !/^(sqlite|fenbu)_/i.test(name))
  const guarded = new Set(namesOf(connection, GUARDED))
  trackTables(connection, tables)
  // A table may have had another name when it got its guards.
  for (const name of tables.filter((table) => !guarded.has(table)))
    for (const change of ['insert', 'update', 'delete'])
      connection.exec(`create trigger main."fenbu_guard_${randomUUID()}" before ${change} on ${quoted(name)}
when exists (select 1 from fenbu_prepared) begin select raise(abort, '${HELD}'); end`)
}

/** Starts recording the changes of a new connection. */
export function recordChanges(connection: SqliteConnection): Schema {
  const version = versionOf(connection)
  const obstacles = sqliteObstacles(connection)
  const trackerOf = new Map([...trackers(connection)].map(([name, { table }]) => [table, name]))
  const all = namesOf(connection, TABLES).map((name) => ({
    ...shapeOf(connection, name),
    tracker: trackerOf.get(name),
  }))
  const shapes = all.filter(({ name }) => !name.startsWith('sqlite_'))
  const internal = all
    .filter(({ name }) => name.startsWith('sqlite_'))
    .map((shape) => ({ ...shape, key: shape.columns.slice(0, 1), hasHiddenKey: false }))
  record(connection, shapes)
  // Needed to record the rows that `or replace` deletes. Off if the application has triggers, which would then recurse.
  connection.exec(`pragma recursive_triggers = ${obstacles.length === 0}`)
  const { n } = connection.query<{ n: number }>(DEFERS).rows[0]!
  const counted = new Set(namesOf(connection, COUNTED))
  const foreignKeys = shapes.flatMap(({ name }) => foreignKeysOf(connection, name))
  return {
    version,
    shapes,
    internal,
    counted,
    foreignKeys,
    obstacles,
    defersKeys: n > 0,
    attached: [],
  }
}

function namesOf(connection: SqliteConnection, text: string): readonly string[] {
  return connection.query<{ name: string }>(text).rows.map(({ name }) => name)
}
