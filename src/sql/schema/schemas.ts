// The option `schema`: the schema of fenbu's tables in a PostgreSQL database.

import { invalidOption } from '../../platform/base/index.ts'
import { engineError } from '../../platform/engines/index.ts'
import { classifySqlError } from '../connection/index.ts'
import { selectJson } from '../dialects/postgres-queries.ts'
import type { Session } from '../session.ts'
import { migrateCommand, SCHEMA_NAME } from './definitions.ts'

/** PostgreSQL truncates a longer name. */
const NAME_BYTES_MAX = 63

/** Conditions on a row of `pg_class`: this role can read the table; its schema has only fenbu's tables. */
export const IS_READABLE = `relkind in ('r', 'p') and has_schema_privilege(relnamespace, 'usage') and has_table_privilege(oid, 'select')`
export const IS_DEDICATED = `not exists (select from pg_class as sibling
  where sibling.relnamespace = pg_class.relnamespace and sibling.relkind in ('r', 'p') and sibling.relname !~ '^fenbu_')`

/** Condition for a table in a schema that `connect` has used. */
const HAS_RECEIPTS = `relnamespace in (select relnamespace from pg_class where relname = 'fenbu_receipt')`

/** The modules whose tables hold work or deduplication rows. */
export type StoringModule = 'outbox' | 'inbox' | 'workflow' | 'transaction'

interface StoringTables {
  /** The module has been started in a schema that has one of these. */
  readonly marks: readonly string[]
  /** The tables whose rows must not be left behind. */
  readonly filled: readonly string[]
  /** The other tables that move with them. */
  readonly others: readonly string[]
}

/** A table in another schema than the module's. Both schemas are quoted where SQL needs it. */
interface OtherTable {
  readonly home: string
  readonly name: string
  readonly readable: boolean
  readonly target: string
}

const EVENTS = ['fenbu_event', 'fenbu_outbox']
const STORING: Readonly<Record<StoringModule, StoringTables>> = {
  outbox: { marks: EVENTS, filled: EVENTS, others: ['fenbu_event_key', 'fenbu_outbox_failure'] },
  inbox: { marks: ['fenbu_barrier'], filled: ['fenbu_barrier', 'fenbu_request'], others: [] },
  workflow: { marks: ['fenbu_workflow'], filled: ['fenbu_workflow'], others: [] },
  transaction: {
    marks: ['fenbu_receipt'],
    filled: [...EVENTS, 'fenbu_barrier', 'fenbu_request', 'fenbu_key', 'fenbu_part'],
    others: ['event_key', 'outbox_failure', 'receipt', 'coordinator', 'decision', 'saga'].map(
      (name) => `fenbu_${name}`,
    ),
  },
}

/** Validates the option. `isPostgres`: whether any of the tables are in PostgreSQL. */
export function checkSchemaOption(where: string, schema: unknown, isPostgres: boolean): void {
  if (schema === undefined) return
  const isName = typeof schema === 'string' && SCHEMA_NAME.test(schema)
  if (!isPostgres || !isName || Buffer.byteLength(schema) > NAME_BYTES_MAX)
    throw invalidOption(
      where,
      'schema',
      schema,
      'up to 63 bytes of letters, digits, _ and -, on PostgreSQL only',
    )
}

/**
 * Fails with `ENGINE_TABLE_MISSING` if the module has no tables in its schema yet, and another schema has rows that were probably stored
 * before the option `schema` was set or removed. Tables that are in place are never refused: the rows may be another service's.
 */
export async function checkNoRowsLeftBehind(
  session: Pick<Session, 'query'>,
  schema: string | undefined,
  module: StoringModule,
): Promise<void> {
  const left = await rowsLeftBehind(session, schema, module)
  if (left === undefined) return

  const command = migrateCommand(schema === undefined ? '' : `"${schema}".`, module)
  const text = `${left.problem}. If this service has stored them, give the option schema its earlier value, or stop its processes and move the tables: ${left.move}. Only if they belong to another service, run once: ${command}`
  throw engineError('ENGINE_TABLE_MISSING', text)
}

/**
 * Describes the rows that new tables of the module would hide, with the statements that move their tables. With `schema`, they are
 * on the `search_path`; any other schema is taken for another service's. Without it, they are in a schema that, unlike a tenant's, has
 * no tables of the application.
 */
export async function rowsLeftBehind(
  session: Pick<Session, 'query'>,
  schema: string | undefined,
  module: StoringModule,
): Promise<{ readonly problem: string; readonly move: string } | undefined> {
  const { marks, filled, others } = STORING[module]
  const isOwn =
    schema === undefined
      ? 'pg_table_is_visible(oid)'
      : `relnamespace is not distinct from to_regnamespace('"${schema}"')::oid`
  const isEarlier =
    schema === undefined
      ? `${IS_DEDICATED} and ${module === 'transaction' ? HAS_RECEIPTS : 'true'}`
      : 'pg_table_is_visible(oid)'
  const isInPlace = (names: string): string =>
    `exists (select from pg_class where relname in (${names}) and ${isOwn})`
  // Without the option, `connect` uses the receipts of any schema, so their absence shows nothing.
  const started = schema === undefined ? [...marks, ...filled] : marks
  const tables = await selectJson<OtherTable>(
    session,
    `select relnamespace::regnamespace::text as home, relname::text as name, ${IS_READABLE} as readable,
  quote_ident(${schema === undefined ? 'current_schema()' : `'${schema}'`}) as target
from (select oid, relname, relnamespace, relkind, relname as other from pg_class) as pg_class
where relname in (${listOf([...filled, ...others])}) and relkind in ('r', 'p') and not (${isOwn}) and ${isEarlier}
  and not ${isInPlace(`other, ${listOf(started)}`)} order by 1, 2`,
  )

  const found: OtherTable[] = []
  for (const table of tables) {
    const mayHaveRows = table.readable && filled.includes(table.name)
    if (mayHaveRows && (await hasRows(session, `${table.home}.${table.name}`))) found.push(table)
  }
  if (found.length === 0) return undefined

  // Empty tables move too, so that a process with the earlier value fails instead of filling them.
  const { home, target } = found[0]!
  const moves = tables
    .filter((table) => table.home === home)
    .map(({ name }) => `alter table ${home}.${name} set schema ${target}`)
  return {
    problem: `the schema ${target} has no tables of ${module} yet, and new ones would hide the rows in ${found.map((table) => `${table.home}.${table.name}`).join(', ')}`,
    move: [...(schema === undefined ? [] : [`create schema if not exists ${target}`]), ...moves].join('; '),
  }
}

function listOf(names: readonly string[]): string {
  return names.map((name) => `'${name}'`).join(', ')
}

async function hasRows(session: Pick<Session, 'query'>, table: string): Promise<boolean> {
  try {
    return (await session.query(`select 'yes' as found from ${table} limit 1`)).length > 0
  } catch (error) {
    // The table was dropped meanwhile.
    if (classifySqlError('postgres', error) === 'missing-table') return false
    throw error
  }
}
