// The output of `fenbu schema sql`.

import { shown } from '../../../platform/base/index.ts'
import type { SqlDialect } from '../../../platform/engines/index.ts'
import {
  DDL,
  LOCK_WAIT_S,
  MYSQL_LOCK_SETTINGS,
  PRIVILEGES,
  type TableDefinition,
} from '../../../sql/index.ts'
import { cliError } from '../errors.ts'

/** The tables of each module, by its name in `--for`. */
export type Modules = ReadonlyMap<string, readonly TableDefinition[]>

/** Oldest first. */
const RELEASES = ['0.1.0', '0.1.1', '0.2.0', '0.3.0', '0.4.0', '0.5.0', '0.6.0', '0.7.0', '0.8.0']
/** The latest release in which a table without `since` may have been added. */
const UNDATED = '0.6.0'

// `reset` would discard a search_path that the migration tool has set for its connection.
const SAVE_SEARCH_PATH = `select set_config('fenbu.search_path', current_setting('search_path'), false)`
const RESTORE_SEARCH_PATH = `select set_config('search_path', current_setting('fenbu.search_path'), false)`

/** The statements before and after an `alter table`. A DO block would not pass a tool that splits scripts at each semicolon. */
const LOCK_TIMEOUT: Readonly<Record<SqlDialect, { set: readonly string[]; restore: readonly string[] }>> = {
  postgres: {
    set: [
      `select set_config('fenbu.lock_timeout', current_setting('lock_timeout'), false)`,
      `set lock_timeout = '${LOCK_WAIT_S}s'`,
    ],
    restore: [`select set_config('lock_timeout', current_setting('fenbu.lock_timeout'), false)`],
  },
  mysql: {
    set: MYSQL_LOCK_SETTINGS.map((name) => `set @fenbu_${name} = @@${name}, ${name} = ${LOCK_WAIT_S}`),
    restore: MYSQL_LOCK_SETTINGS.map((name) => `set ${name} = @fenbu_${name}`),
  },
  sqlite: { set: [], restore: [] },
}

/** Modules share some tables. Each is listed once. */
export function tablesOf(modules: Modules): readonly TableDefinition[] {
  return [...new Map([...modules.values()].flat().map((table) => [table.name, table])).values()]
}

export function creationScript(tables: readonly TableDefinition[], schema: string | undefined): string {
  const groups = tables.map(({ create }) => create)
  if (schema === undefined) return scriptOf(groups)
  const enter = [
    `create schema if not exists "${schema}"`,
    SAVE_SEARCH_PATH,
    `set search_path to "${schema}"`,
  ]
  return scriptOf([enter, ...groups, [RESTORE_SEARCH_PATH]])
}

/** The statements for a database of the release `from`. Grants are comments, because the name of the role is unknown. */
export function upgradeScript(
  dialect: SqlDialect,
  modules: Modules,
  schema: string | undefined,
  from: string,
): string {
  if (!RELEASES.includes(from))
    throw cliError('CLI_ARGUMENT_INVALID', `--from is ${shown(from)}; allowed: ${RELEASES.join(', ')}`)
  const isLater = (release: string): boolean => RELEASES.indexOf(release) > RELEASES.indexOf(from)
  const nameOf = ({ name }: TableDefinition): string => (schema === undefined ? name : `"${schema}".${name}`)

  const tables = tablesOf(modules)
  const added = tables.filter(({ since = UNDATED }) => isLater(since))
  const upgradesOf = (table: TableDefinition): NonNullable<TableDefinition['upgrades']> =>
    added.includes(table) ? [] : (table.upgrades ?? []).filter(({ release }) => isLater(release))
  const altered = tables.filter((table) => upgradesOf(table).length > 0)
  if (added.length + altered.length === 0)
    return `-- These tables have not changed since fenbu ${from}, and need no new grants.`

  // A module may now need a table that it could do without, so its unchanged tables are listed too.
  const moduleOf = (table: TableDefinition): readonly TableDefinition[] =>
    [...modules.values()].find((own) => own.some(({ name }) => name === table.name)) ?? []
  const used = new Set([...added, ...altered.flatMap(moduleOf)].map(nameOf))
  const grants = dialect === 'postgres' ? [[...used].join(', ')] : [...used]
  const comments = [
    `The changes to the tables of fenbu since ${from}. They remove no data, and running processes of ${UNDATED} keep working.`,
    ...(dialect === 'sqlite'
      ? ['SQLite needs no grants.']
      : [
          `ALTER TABLE waits ${LOCK_WAIT_S} s for its lock. If it fails for that reason, run it again.`,
          'New columns need no new grants. A role that lacks privileges on one of these tables needs:',
          ...grants.map((names) => `  grant ${PRIVILEGES.join(', ')} on ${names} to ROLE`),
        ]),
  ]

  const alters = altered.flatMap((table) =>
    DDL[dialect].addColumnsSql(nameOf(table), {
      columns: upgradesOf(table).flatMap(({ columns }) => columns),
      indexes: upgradesOf(table).flatMap(({ indexes = [] }) => indexes),
    }),
  )
  const { set, restore } = LOCK_TIMEOUT[dialect]
  return [
    comments.map((line) => `-- ${line}`).join('\n'),
    ...(altered.length > 0 ? [scriptOf([[...set, ...alters, ...restore]])] : []),
    ...(added.length > 0 ? [creationScript(added, schema)] : []),
  ].join('\n\n')
}

function scriptOf(groups: readonly (readonly string[])[]): string {
  return groups.map((statements) => statements.map((text) => `${text};`).join('\n')).join('\n\n')
}
