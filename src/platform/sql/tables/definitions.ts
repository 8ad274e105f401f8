import { commandHint } from '../../base/internal.ts'
import { engineError } from '../../engines/errors.ts'

/** `mysql` includes MariaDB. */
export type SqlDialect = 'postgres' | 'mysql' | 'sqlite'

/** One of fenbu's tables, as `fenbu schema` prints, checks and creates it. Each string is one statement. */
export interface TableDefinition {
  readonly name: string
  /** Creates the table with its indexes and initial rows. The statements can be repeated, and name no schema. */
  readonly create: readonly string[]
  /** PostgreSQL: the module finds the table in any schema, so a second one must not be created. */
  readonly isOnePerDatabase?: true
  /** Most applications do not need the table, so `fenbu schema status` requires it only if `--for` names its module. */
  readonly isOptional?: true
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
