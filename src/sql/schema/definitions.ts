import { invalidOption } from '../../platform/base/index.ts'
import { commandHint } from '../../platform/base/internal.ts'
import type { SqlDialect } from '../../platform/engines/index.ts'
import { engineError } from '../../platform/engines/index.ts'

/** One of fenbu's tables, as `fenbu schema` prints, checks and creates it. Each string is one statement. */
export interface TableDefinition {
  readonly name: string
  /** Creates the table with its indexes and initial rows. The statements can be repeated, and name no schema. */
  readonly create: readonly string[]
  /** PostgreSQL: the module finds the table in any schema, so a second one must not be created. */
  readonly isOnePerDatabase?: true
  /** The release that has added the table. Absent if that is 0.6.0 or earlier, and the table has no `upgrades`. */
  readonly since?: string
  /** Additions since the first version of the table, oldest first. `create` includes them; see `indexed`. */
  readonly upgrades?: readonly Upgrade[]
}

/** The columns and indexes that one release has added to a table. */
export interface Upgrade {
  readonly release: string
  /** Each as in `create table`: the name, a space and the type. It is nullable or has a constant default. */
  readonly columns: readonly string[]
  /** They are built together with the columns, which reads the whole table. */
  readonly indexes?: readonly AddedIndex[]
}

export interface AddedIndex {
  readonly name: string
  readonly columns: string
  /** The rows that it holds. MySQL has no partial index, and indexes all rows. */
  readonly where: string
  /** PostgreSQL: the unique constraint whose place it takes. It is then unique too. */
  readonly replaces?: string
}

/** The statement of PostgreSQL and SQLite. */
export function createIndexSql(table: string, { name, columns, where, replaces }: AddedIndex): string {
  return `create ${replaces ? 'unique ' : ''}index if not exists ${name} on ${table} (${columns}) where ${where}`
}

/** The tables of one module, for each dialect that it supports. */
export type ModuleTables = Partial<Readonly<Record<SqlDialect, readonly TableDefinition[]>>>

/** The error for a table that is missing while `createTables` is false. `module` is its name in `fenbu schema`. */
export function missingTable(table: string, module: string | undefined): Error {
  return engineError(
    'ENGINE_TABLE_MISSING',
    `the table ${table} is missing or outdated, and createTables is false: add the output of fenbu schema sql to your migrations, or run: ${migrateCommand(table, module)}`,
  )
}

/** The command that creates or upgrades `table`, whose name may be qualified. */
export function migrateCommand(table: string, module: string | undefined): string {
  const [, quoted, plain] = /^(?:"((?:[^"]|"")+)"|(\w+))\./.exec(table) ?? []
  const schema = quoted?.replaceAll('""', '"') ?? (plain === 'public' ? undefined : plain)
  return commandHint('fenbu schema migrate URL', [], { for: module, schema })
}

export function inEachDialect(tablesOf: (dialect: SqlDialect) => readonly TableDefinition[]): ModuleTables {
  return { postgres: tablesOf('postgres'), mysql: tablesOf('mysql'), sqlite: tablesOf('sqlite') }
}

/** A table with a secondary index on the columns `index`, and those of its `upgrades`. `keys` follow all columns, as SQLite requires. */
export function indexed(
  dialect: SqlDialect,
  name: string,
  columns: string,
  index: string,
  { upgrades = [], keys = [] }: { upgrades?: readonly Upgrade[]; keys?: readonly string[] } = {},
): TableDefinition {
  const parts = [columns, ...upgrades.flatMap((upgrade) => upgrade.columns), ...keys]
  const table = `create table if not exists ${name} (${parts.join(',\n  ')}`
  const added = upgrades.flatMap(({ indexes = [] }) => indexes)
  if (dialect === 'mysql') {
    const indexes = [`index (${index})`, ...added.map((each) => `index ${each.name} (${each.columns})`)]
    return {
      name,
      upgrades,
      create: [`${table}, ${indexes.join(', ')}) engine = InnoDB row_format = dynamic`],
    }
  }
  const indexName = dialect === 'postgres' ? `${name}_${index.replaceAll(', ', '_')}_idx` : `${name}_index`
  return {
    name,
    upgrades,
    create: [
      `${table})`,
      `create index if not exists ${indexName} on ${name} (${index})`,
      ...added.map((each) => createIndexSql(name, each)),
    ],
  }
}

/** The form of a schema name that the application may give. */
export const SCHEMA_NAME: RegExp = /^[\p{L}\p{N}_-]{1,63}$/u

export function checkSchemaName(where: string, schema: string | undefined): string | undefined {
  if (schema !== undefined && !(typeof schema === 'string' && SCHEMA_NAME.test(schema)))
    throw invalidOption(where, 'schema (fenbu_schema)', schema, 'up to 63 letters, digits, _ and -')
  return schema
}

export function schemaParameterOf(url: string): string | undefined {
  const query = /\?([^#]*)/.exec(url)?.[1]
  return new URLSearchParams(query).get('fenbu_schema') ?? undefined
}
