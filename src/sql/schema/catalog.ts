// Reads the state of fenbu's tables from the database's catalog. No table records a version.

import type { SqlDialect } from '../../platform/engines/index.ts'
import type { Session } from '../session.ts'
import type { TableDefinition } from './definitions.ts'

export type Privilege = 'select' | 'insert' | 'update' | 'delete'

/** A table and its place. */
export interface PlacedTable extends TableDefinition {
  /** Quoted where SQL needs it. Absent for the schema in which the connection finds or would create the table. */
  readonly schema?: string | undefined
}

export interface FoundTable {
  /** Empty if the table is missing. MySQL also hides a table on which the account has no privilege. */
  readonly columns: readonly string[]
  /** The privileges that the role lacks for certain. */
  readonly denied: readonly Privilege[]
  /** False if the role is known to lack the right to create the missing table, or to alter the existing one. */
  readonly mayChange: boolean
  /** The names of the indexes, where they are not created in one transaction with their table. */
  readonly indexes?: readonly string[]
}

type Reader = (session: Pick<Session, 'query'>, tables: readonly PlacedTable[]) => Promise<FoundTable[]>

export const PRIVILEGES: readonly Privilege[] = ['select', 'insert', 'update', 'delete']

/** Each returns an entry for each table, in one statement that needs no privilege and locks no table. */
export const CATALOG_READERS: Readonly<Record<SqlDialect, Reader>> = { postgres, mysql, sqlite }

export function qualifiedName({ schema, name }: PlacedTable): string {
  return schema === undefined ? name : `${schema}.${name}`
}

/** All columns are text, which the application's type parsers leave alone. */
async function postgres(...[session, tables]: Parameters<Reader>): ReturnType<Reader> {
  const values: string[] = []
  const parameter = (value: string): string => `$${values.push(value)}`
  const wanted = tables.map((table, at) => {
    const { name, schema, isOnePerDatabase } = table
    const id =
      isOnePerDatabase && schema === undefined
        ? `(select min(oid) from pg_class where relname = '${name}' and relpersistence <> 't')`
        : `to_regclass(${parameter(qualifiedName(table))})::oid`
    const home = schema === undefined ? 'quote_ident(current_schema())' : parameter(schema)
    return `(${at}, ${id}, to_regnamespace(${home})::oid)`
  })
  const denied = PRIVILEGES.map(
    (each) => `case when not has_table_privilege(id, '${each}') then '${each}' end`,
  )
  const rows = await session.query<{ names: string | null; denied: string; allowed: string | null }>(
    `select (select string_agg(attname::text, ',') from pg_attribute where attrelid = id and attnum > 0 and not attisdropped) as names,
  concat_ws(',', ${denied.join(', ')}) as denied,
  coalesce((select pg_has_role(relowner, 'usage') from pg_class where oid = id), has_schema_privilege(home, 'create'))::text as allowed
from (values ${wanted.join(', ')}) as wanted (place, id, home) order by place`,
    values,
  )
  return rows.map((row) => ({
    columns: row.names?.split(',') ?? [],
    denied: PRIVILEGES.filter((each) => row.denied.includes(each)),
    mayChange: row.allowed !== 'false',
  }))
}

/** The catalog lists the privileges of columns, also those that come from a role. DELETE is not one of them. */
async function mysql(...[session, tables]: Parameters<Reader>): ReturnType<Reader> {
  // With a constant for both names, MariaDB opens only that table. The limit overrides `sql_select_limit`.
  const selects = tables.map(({ name, schema }) => {
    const unquoted = schema?.slice(1, -1).replaceAll('``', '`')
    const home =
      unquoted === undefined ? 'database()' : `_utf8mb4 x'${Buffer.from(unquoted).toString('hex')}'`
    return `select '${name}' as owner, concat(column_name) as name, concat(privileges) as granted
from information_schema.columns where table_schema = ${home} and table_name = '${name}'`
  })
  const rows = await session.query<{ owner: string; name: string; granted: string }>(
    `${selects.join(' union all ')} limit 100000`,
  )
  return tables.map((table) => {
    const own = rows.filter(({ owner }) => String(owner) === table.name)
    const isDenied = (privilege: Privilege): boolean =>
      privilege !== 'delete' && own.some(({ granted }) => !String(granted).includes(privilege))
    return {
      columns: own.map(({ name }) => String(name)),
      denied: PRIVILEGES.filter(isDenied),
      mayChange: true,
    }
  })
}

async function sqlite(...[session, tables]: Parameters<Reader>): ReturnType<Reader> {
  const selects = tables.flatMap(({ name }) => [
    `select '${name}' as owner, 'column' as kind, name from pragma_table_info('${name}')`,
    `select '${name}', 'index', name from pragma_index_list('${name}')`,
  ])
  const rows = await session.query<{ owner: string; kind: string; name: string }>(selects.join(' union all '))
  return tables.map((table) => {
    const namesOf = (wanted: string): readonly string[] =>
      rows.filter(({ owner, kind }) => owner === table.name && kind === wanted).map(({ name }) => name)
    return { columns: namesOf('column'), indexes: namesOf('index'), denied: [], mayChange: true }
  })
}
