import type { SqlDialect } from 'fenbu/lock'
import { isMySql } from '../run/engines.ts'

/** The SQL that differs between the engines. All other statements are shared. */
export interface Dialect {
  readonly name: SqlDialect
  /** An expression for the product name and version. */
  readonly version: string
  /** Builds an insert that skips a row whose primary key, the columns `key`, exists. `into` is the table and its values. */
  insertIfAbsent(into: string, key: string): string
  /** Builds the statements that create a table and an index on one of its columns, unless they exist. */
  createIndexedTable(table: string, columns: string, indexed: string): readonly string[]
  /** Converts a statement with the placeholders `$1`, `$2` and so on to the driver's form. */
  bind(text: string, values: readonly unknown[]): [text: string, values: unknown[]]
}

export function dialectOf(url: string): Dialect {
  if (url.startsWith('sqlite:')) return SQLITE
  return isMySql(url) ? MYSQL : POSTGRES
}

export const POSTGRES: Dialect = {
  name: 'postgres',
  version: `'PostgreSQL ' || current_setting('server_version')`,
  insertIfAbsent: (into, key) => `insert into ${into} on conflict (${key}) do nothing`,
  createIndexedTable: (table, columns, indexed) => [
    `create table if not exists ${table} (${columns})`,
    `create index if not exists ${table}_${indexed} on ${table} (${indexed})`,
  ],
  bind: (text, values) => [text, [...values]],
}

export const SQLITE: Dialect = { ...POSTGRES, name: 'sqlite', version: `'SQLite ' || sqlite_version()` }

/** MySQL and MariaDB. */
export const MYSQL: Dialect = {
  name: 'mysql',
  // MySQL reports only its number.
  version: `if(version() like '%MariaDB%', version(), concat('MySQL ', version()))`,
  insertIfAbsent: (into) => `insert ignore into ${into}`,
  // MySQL has no `create index if not exists`.
  createIndexedTable: (table, columns, indexed) => [
    `create table if not exists ${table} (${columns}, index (${indexed}))`,
  ],
  bind(text, values) {
    const placeholders = [...text.matchAll(/\$(\d+)/g)]
    // The statements of `SqlFence` already use `?`.
    if (placeholders.length === 0) return [text, [...values]]
    return [text.replace(/\$\d+/g, '?'), placeholders.map(([, position]) => values[Number(position) - 1])]
  },
}
