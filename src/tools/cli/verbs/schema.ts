import { Command } from 'commander'
import { shown } from '../../../platform/base/index.ts'
import type { SqlDialect } from '../../../platform/engines/index.ts'
import type { ModuleTables, TableDefinition } from '../../../sql/index.ts'
import { SCHEMA_NAME } from '../../../sql/index.ts'
import { withDatabaseTls } from '../clients/database-tls.ts'
import type { SchemaDatabase, TableStatus } from '../clients/schema-database.ts'
import { cliError } from '../errors.ts'
import { type TlsFlags, withTlsFlags } from '../input/tls.ts'
import { oneUrl } from '../input/url-flag.ts'
import { print, printJson, printMessage, printText } from '../output/output.ts'
import { creationScript, type Modules, tablesOf, upgradeScript } from '../output/schema-script.ts'
import { printTable } from '../output/table.ts'

interface Flags extends TlsFlags {
  readonly url?: string
  readonly for?: string
  readonly schema?: string
  readonly from?: string
  readonly json?: true
}

/** The modules that keep SQL tables, by their name in `--for`. */
const MODULES: Readonly<Record<string, () => Promise<ModuleTables>>> = {
  outbox: async () => (await import('../../../outbox/internal.ts')).OUTBOX_TABLES,
  inbox: async () => (await import('../../../inbox/internal.ts')).INBOX_TABLES,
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

const STORING_MODULES = ['transaction', 'outbox', 'inbox', 'workflow'] as const

const EXAMPLES = `
Examples:
  fenbu schema sql postgres --for outbox,inbox > migration.sql
  fenbu schema sql mysql --for outbox --from 0.6.0 > upgrade.sql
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
        .option('--from <release>', 'print only the changes since this release of fenbu, such as 0.6.0')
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
  const { schema, from } = flags
  const modules = await modulesOf(dialect, flags)
  printText(
    from === undefined
      ? creationScript(tablesOf(modules), schema)
      : upgradeScript(dialect, modules, schema, from),
  )
}

async function showStatus(url: string | undefined, flags: Flags): Promise<void> {
  const found = await withDatabase(url, flags, (database, modules) => database.statusOf(tablesOf(modules)))
  show(found, flags)

  const lacking = found.filter(({ state }) => state !== 'current').map(({ table }) => table)
  if (lacking.length > 0) throw cliError('CLI_SCHEMA_OUTDATED', `missing or outdated: ${lacking.join(', ')}`)
}

async function migrate(url: string | undefined, flags: Flags): Promise<void> {
  const found = await withDatabase(url, flags, async (database, modules) => {
    // A start no longer looks for these rows once the tables exist.
    const storing = STORING_MODULES.filter((name) => modules.has(name))
    const covered = modules.has('transaction') ? ['outbox', 'inbox'] : []
    for (const name of storing.filter((each) => !covered.includes(each))) {
      const left = await database.rowsLeftBehind(name)
      if (left === undefined) continue
      printMessage(
        `Warning: ${left.problem}. If they belong to this service, drop the new tables before it starts, and run: ${left.move}`,
      )
    }
    return database.migrate(tablesOf(modules), flags.for)
  })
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

async function withDatabase(
  argument: string | undefined,
  flags: Flags,
  action: (database: SchemaDatabase, modules: Modules) => Promise<readonly TableStatus[]>,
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
  const modules = await modulesOf(dialect, flags)
  const { SchemaDatabase } = await import('../clients/schema-database.ts')
  const database = await SchemaDatabase.open(dialect, withDatabaseTls(url, flags), flags.schema)
  try {
    return await action(database, modules)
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

async function modulesOf(dialect: SqlDialect, flags: Flags): Promise<Modules> {
  const modules = new Map<string, readonly TableDefinition[]>()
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
    if (own !== undefined) modules.set(name, own)
  }
  return modules
}
