import { invalidOption } from '../../base/index.ts'
import { commandHint } from '../../base/internal.ts'
import type { PostgresClient, SqlDialect } from '../../engines/index.ts'
import { engineError } from '../../engines/index.ts'

/** One of fenbu's tables, as `fenbu schema` prints, checks and creates it. Each string is one statement. */
export interface TableDefinition {
  readonly name: string
  /** Creates the table with its indexes and initial rows. The statements can be repeated, and name no schema. */
  readonly create: readonly string[]
  /** PostgreSQL: the module finds the table in any schema, so a second one must not be created. */
  readonly isOnePerDatabase?: true
  /** Columns that an earlier version of the table lacks, each with the statements that add it. */
  readonly upgrades?: readonly { readonly column: string; readonly statements: readonly string[] }[]
}

/** The tables of one module, for each dialect that it supports. */
export type ModuleTables = Partial<Readonly<Record<SqlDialect, readonly TableDefinition[]>>>

/** The error for a table that is missing while `createTables` is false. `module` is its name in `fenbu schema`. */
export function missingTable(table: string, module: string): Error {
  const schema = /^"((?:[^"]|"")+)"\./.exec(table)?.[1]?.replaceAll('""', '"')
  const command = commandHint('fenbu schema migrate URL', [], { for: module, schema })
  return engineError(
    'ENGINE_TABLE_MISSING',
    `the table ${table} is missing or outdated, and createTables is false: add the output of fenbu schema sql to your migrations, or run: ${command}`,
  )
}

export function inEachDialect(tablesOf: (dialect: SqlDialect) => readonly TableDefinition[]): ModuleTables {
  return { postgres: tablesOf('postgres'), mysql: tablesOf('mysql'), sqlite: tablesOf('sqlite') }
}

/** The same table and index names as `TableSql.createTable` produces. */
export function indexed(dialect: SqlDialect, name: string, columns: string, column: string): TableDefinition {
  const table = `create table if not exists ${name} (${columns}`
  if (dialect === 'mysql')
    return { name, create: [`${table}, index (${column})) engine = InnoDB row_format = dynamic`] }
  const index = dialect === 'postgres' ? `${name}_${column.replaceAll(', ', '_')}_idx` : `${name}_index`
  return { name, create: [`${table})`, `create index if not exists ${index} on ${name} (${column})`] }
}

/** The form of a schema name that the application may give. */
export const SCHEMA_NAME: RegExp = /^[\p{L}\p{N}_-]{1,63}$/u

export function checkSchemaName(where: string, schema: string | undefined): string | undefined {
  if (schema !== undefined && !(typeof schema === 'string' && SCHEMA_NAME.test(schema)))
    throw invalidOption(where, 'schema (fenbu_schema)', schema, 'up to 63 letters, digits, _ and -')
  return schema
}

export function schemaParameterOf(to: string | PostgresClient): string | undefined {
  const query = typeof to === 'string' ? /\?([^#]*)/.exec(to)?.[1] : undefined
  return new URLSearchParams(query).get('fenbu_schema') ?? undefined
}
