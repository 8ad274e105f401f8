import { Command } from 'commander'
import { shown } from '../../../platform/base/index.ts'
import type { SqlDialect } from '../../../platform/engines/index.ts'
import type { ModuleTables, TableDefinition } from '../../../platform/sql/index.ts'
import { SCHEMA_NAME } from '../../../platform/sql/index.ts'
import { withDatabaseTls } from '../clients/database-tls.ts'
import type { SchemaDatabase, TableStatus } from '../clients/schema-database.ts'
import { cliError } from '../errors.ts'
import { type TlsFlags, withTlsFlags } from '../input/tls.ts'
import { oneUrl } from '../input/url-flag.ts'
import { print, printJson, printTable, printText } from '../output/output.ts'

interface Flags extends TlsFlags {
  readonly url?: string
  readonly for?: string
  readonly schema?: string
  readonly json?: true
}

/** The modules that keep SQL tables, by their name in `--for`. */
const MODULES: Readonly<Record<string, () => Promise<ModuleTables>>> = {
  outbox: async () => (await import('../../../transaction/internal.ts')).OUTBOX_TABLES,
  inbox: async () => (await import('../../../transaction/internal.ts')).INBOX_TABLES,
  transaction: async () => (await import('../../../transaction/internal.ts')).TRANSACTION_TABLES,
  log: async () => (await import('../../../transaction/internal.ts')).LOG_TABLES,
  lock: async () => (await import('../../../lock/internal.ts')).LOCK_TABLES,
  fence: async () => (await import('../../../lock/internal.ts')).FENCE_TABLES,
  id: async () => (await import('../../../id/internal.ts')).ID_TABLES,
  session: async () => (await import('../../../session/internal.ts')).SESSION_TABLES,
  registry: async () => (await import('../../../registry/internal.ts')).REGISTRY_TABLES,
  dal: async () => (await import('../../../dal/core/index.ts')).DAL_TABLES,
  workflow: async () => (await import('../../../workflow/internal.ts')).WORKFLOW_TABLES,
}

const DIALECTS: Readonly<Record<string, SqlDialect>> = {
  postgres: 'postgres',
  postgresql: 'postgres',
  mysql: 'mysql',
  mariadb: 'mysql',
  sqlite: 'sqlite',
}

// `reset` would discard a search_path that the migration tool has set for its connection.
const SAVE_SEARCH_PATH = `select set_config('fenbu.search_path', current_setting('search_path'), false)`
const RESTORE_SEARCH_PATH = `select set_config('search_path', current_setting('fenbu.search_path'), false)`

const EXAMPLES = `
Examples:
  fenbu schema sql postgres --for outbox,inbox > migration.sql
  fenbu schema migrate postgres://owner@localhost/shop --for transaction,log
  fenbu schema status mysql://localhost/shop --for outbox     the exit code is 1 if a table is missing or outdated

Without --for, the commands cover the tables of all modules.
After migrate, start the application with createTables: false.`

export function schemaCommand(): Command {
  const subcommand = (name: string, description: string): Command =>
    new Command(name)
      .description(description)
      .option('--for <modules>', `comma-separated, of ${Object.keys(MODULES).join(', ')}; default: all`)
      .option('--schema <name>', 'PostgreSQL: the schema of the tables; default: that of the search_path')
      .addHelpText('after', EXAMPLES)
  const connecting = (name: string, description: string): Command =>
    withTlsFlags(subcommand(name, description), 'verifies the database and enables TLS')
      .argument('[url]', 'URL of a PostgreSQL, MySQL, MariaDB or SQLite database')
      .option('--url <url>', 'the same as the argument')
      .option('--json', 'print JSON')
  return new Command('schema')
    .description("Print, check and create fenbu's SQL tables.")
    .addHelpText('after', EXAMPLES)
    .addCommand(
      subcommand('sql', 'Print the statements that create the tables, without connecting.')
        .argument('<dialect>', 'postgres, mysql, mariadb or sqlite, or a URL of one of them')
        .action(printSql),
    )
    .addCommand(
      connecting('status', 'Show which tables are current, missing or outdated.').action(showStatus),
    )
    .addCommand(
      connecting('migrate', 'Create the missing tables and upgrade the outdated ones.').action(migrate),
    )
}

async function printSql(target: string, flags: Flags): Promise<void> {
  const dialect = dialectOf(target, flags)
  const { schema } = flags
  const groups = (await tablesOf(dialect, flags)).map(({ create }) => create)
  const all =
    schema === undefined
      ? groups
      : [
          [`create schema if not exists "${schema}"`, SAVE_SEARCH_PATH, `set search_path to "${schema}"`],
          ...groups,
          [RESTORE_SEARCH_PATH],
        ]
  printText(all.map((statements) => statements.map((text) => `${text};`).join('\n')).join('\n\n'))
}

async function showStatus(url: string | undefined, flags: Flags): Promise<void> {
  const found = await forEachTable(url, flags, (database, table) => database.statusOf(table))
  show(found, flags)

  const lacking = found.filter(({ state }) => state !== 'current').map(({ table }) => table)
  if (lacking.length > 0) throw cliError('CLI_SCHEMA_OUTDATED', `missing or outdated: ${lacking.join(', ')}`)
}

async function migrate(url: string | undefined, flags: Flags): Promise<void> {
  const found = await forEachTable(url, flags, (database, table) => database.migrate(table))
  show(found, flags)
  if (!flags.json && found.every(({ state }) => state === 'current')) print('Nothing was changed.')
}

function show(found: readonly TableStatus[], { json }: Flags): void {
  if (json) printJson(found)
  else
    printTable(
      ['TABLE', 'STATE'],
      found.map(({ table, state }) => [table, state]),
    )
}

async function forEachTable(
  argument: string | undefined,
  flags: Flags,
  action: (database: SchemaDatabase, table: TableDefinition) => Promise<TableStatus>,
): Promise<readonly TableStatus[]> {
  const url = oneUrl(flags.url, 'the argument', argument)
  if (url === undefined)
    throw cliError(
      'CLI_ARGUMENT_INVALID',
      'no database was given; pass a URL such as postgres://localhost/shop',
    )
  const dialect = dialectOf(url, flags)
  if (!url.includes(':'))
    throw cliError(
      'CLI_ARGUMENT_INVALID',
      `${shown(url)} is no URL; write for example postgres://localhost/shop`,
    )
  const tables = await tablesOf(dialect, flags)
  const { SchemaDatabase } = await import('../clients/schema-database.ts')
  const database = await SchemaDatabase.open(dialect, withDatabaseTls(url, flags), flags.schema)
  try {
    const found: TableStatus[] = []
    for (const table of tables) found.push(await action(database, table))
    return found
  } finally {
    await database.close()
  }
}

function dialectOf(target: string, { schema }: Flags): SqlDialect {
  const name = /^[a-z]*/.exec(target.trim().toLowerCase())![0]
  if (!Object.hasOwn(DIALECTS, name))
    throw cliError(
      'CLI_ARGUMENT_INVALID',
      `${shown(name)} is not a database with fenbu's tables; use postgres, mysql, mariadb or sqlite`,
    )
  const dialect = DIALECTS[name]!
  if (schema !== undefined && (dialect !== 'postgres' || !SCHEMA_NAME.test(schema)))
    throw cliError(
      'CLI_ARGUMENT_INVALID',
      `--schema is ${shown(schema)}; allowed: up to 63 letters, digits, _ and -, on PostgreSQL only`,
    )
  return dialect
}

/** Modules share some tables. Each is listed once. */
async function tablesOf(dialect: SqlDialect, flags: Flags): Promise<readonly TableDefinition[]> {
  const tables = new Map<string, TableDefinition>()
  for (const name of flags.for?.split(',').map((each) => each.trim()) ?? Object.keys(MODULES)) {
    if (!Object.hasOwn(MODULES, name))
      throw cliError(
        'CLI_ARGUMENT_INVALID',
        `--for names ${shown(name)}; allowed: ${Object.keys(MODULES).join(', ')}`,
      )
    const own = (await MODULES[name]!())[dialect]
    if (own === undefined && flags.for !== undefined)
      throw cliError(
        'CLI_ARGUMENT_INVALID',
        `--for names ${name}, which does not run on ${dialect}; leave it out`,
      )
    for (const table of own ?? []) tables.set(table.name, table)
  }
  return [...tables.values()]
}
