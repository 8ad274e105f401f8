// The settings that commonly make two databases answer the same statement differently.
import { isSqlRefusal } from '../../../sql/connection/index.ts'
import { statementOf } from '../../compile/template.ts'
import type { Flavor, Layout } from '../../core/index.ts'
import { quoted, type Session } from '../../engines/session.ts'
import type { MoveSources } from '../resharding/move/sources.ts'
import { type Findings, withSql } from './findings.ts'

/** The values of a source by the name of the setting, and under `database` the name of its database. */
export type Settings = Readonly<Record<string, string>>

/** `server`: the values that a new session gets. `orm`: the same, and those that the sessions of `sharded()` always set. */
type Scope = 'session' | 'server' | 'orm'

interface SettingsEngine {
  /** Selects one row with the `Settings`. */
  sqlFor(scope: Scope): string
  /** The advice and the SQL that give a database the `wanted` value of a setting. */
  remedyOf(name: string, wanted: string, database: string): readonly [advice: string, sql: string]
}

const POSTGRES_PARAMETERS = ['TimeZone', 'DateStyle', 'IntervalStyle', 'default_text_search_config']
/** The locale has the form of the options of `create database`. `to_jsonb` covers the columns that only some versions have. */
const POSTGRES_LOCALE = `format('encoding %L lc_collate %L lc_ctype %L', pg_encoding_to_char(encoding), datcollate, datctype) || case j ->> 'datlocprovider'
    when 'i' then format(' locale_provider icu icu_locale %L', coalesce(j ->> 'datlocale', j ->> 'daticulocale'))
    when 'b' then format(' locale_provider builtin builtin_locale %L', j ->> 'datlocale') else '' end`

const MYSQL_VARIABLES = [
  'sql_mode',
  'div_precision_increment',
  'group_concat_max_len',
  'default_week_format',
  'lc_time_names',
]
/** The abbreviation of the system's zone, such as CST, is no value for `time_zone`, so this selects its offset. */
const MYSQL_TIME_ZONE = `if(@@global.time_zone <> 'SYSTEM', @@global.time_zone, replace(concat('+',
  time_format(timediff(convert_tz(utc_timestamp(), '+00:00', 'SYSTEM'), utc_timestamp()), '%H:%i')), '+-', '-')) as time_zone`

/** A SQLite file has no such settings. */
const ENGINES: Readonly<Partial<Record<Flavor, SettingsEngine>>> = {
  postgres: {
    sqlFor(scope) {
      const columns = POSTGRES_PARAMETERS.map((name) =>
        scope === 'session'
          ? `current_setting('${name}') as "${name}"`
          : `(select reset_val from pg_settings where name = '${name}') as "${name}"`,
      )
      return `select datname as database, ${columns}, ${POSTGRES_LOCALE} as locale
from pg_database d, to_jsonb(d) j where datname = current_database()`
    },
    remedyOf: (name, wanted, database) =>
      name === 'locale'
        ? [
            'replace its database by one with the same locale',
            `create database ${database} template template0 ${wanted}`,
          ]
        : [
            'change it there, and in a role or URL that overrides it',
            `alter database ${database} set ${name} = ${literalOf(wanted)}`,
          ],
  },
  mysql: {
    sqlFor(scope) {
      const prefix = scope === 'session' ? '@@session' : '@@global'
      const columns = MYSQL_VARIABLES.map((name) => `${prefix}.${name} as ${name}`)
      if (scope === 'orm') columns.push(MYSQL_TIME_ZONE)
      return `select database() as \`database\`, @@collation_database as collation_database, ${columns}`
    },
    remedyOf: (name, wanted, database) =>
      name === 'collation_database'
        ? ['change it there before a table inherits it', `alter database ${database} collate ${wanted}`]
        : ["change it there, and in the server's configuration", `set global ${name} = ${literalOf(wanted)}`],
  },
}

export function hasSettings(flavor: Flavor): boolean {
  return ENGINES[flavor] !== undefined
}

/** False for a property of the database, which no session can change. */
export function isSessionSetting(name: string): boolean {
  return !['database', 'locale', 'collation_database'].includes(name)
}

export async function readSettings(session: Session, scope: Scope): Promise<Settings> {
  const sql = ENGINES[session.engine.name as Flavor]!.sqlFor(scope)
  const { columns, rows } = await session.query(statementOf(sql))
  const values = columns.map(({ name }, at) => [name, String(rows[0]![at])] as const)
  // This mode concerns only GRANT. MariaDB has it by default, and MySQL 8 refuses it.
  return Object.fromEntries(values.map(([name, value]) => [name, value.replace(/,?NO_AUTO_CREATE_USER/, '')]))
}

/** The names of the settings whose values differ. */
export function differingSettings(own: Settings, wanted: Settings): string[] {
  return Object.keys(own).filter(
    (name) => name !== 'database' && canonical(own[name]!) !== canonical(wanted[name]!),
  )
}

export interface SourceSettings {
  readonly source: string
  readonly values: Settings
}

/** Describes the difference in one setting, with the advice and the SQL that remove it. */
export function differenceIn(
  flavor: Flavor,
  name: string,
  first: SourceSettings,
  other: SourceSettings,
): { readonly difference: string; readonly advice: string; readonly sql: string } {
  const wanted = first.values[name]!
  const [advice, sql] = ENGINES[flavor]!.remedyOf(name, wanted, quoted(flavor, other.values['database']!))
  const difference = `the setting ${name} is "${wanted}" in ${first.source}, but "${other.values[name]}" in ${other.source}`
  return { difference, advice, sql }
}

/**
 * Adds a problem for each setting in which a new source of a rebalance differs from the first, unless the sessions of `sharded()`
 * can take the first source's value. The sessions of an ORM are not fenbu's.
 */
export async function checkNewSources(
  sources: MoveSources,
  { isPlain }: Layout,
  oldCount: number,
  problems: Findings,
): Promise<void> {
  const { flavor, names } = sources
  if (!hasSettings(flavor) || names.length <= oldCount) return

  const first = await settingsIn(sources, 0, isPlain)
  for (let source = oldCount; source < names.length; source++) {
    const own = await settingsIn(sources, source, isPlain)
    for (const name of differingSettings(own.values, first.values)) {
      const canSet = !isPlain && isSessionSetting(name)
      if (canSet && (await accepts(sources, source, name, first.values))) continue

      const { difference, advice, sql } = differenceIn(flavor, name, first, own)
      problems.add(`${difference}, so a result would depend on the source of a row; ${advice}`, sql)
    }
  }
}

/** Describes each setting in which a source differs from the first. `isAligned` is true if the sessions of `sharded()` set it. */
export async function settingDifferences(
  sources: MoveSources,
  { isPlain }: Layout,
): Promise<{ readonly message: string; readonly isAligned: boolean }[]> {
  const { flavor, names } = sources
  if (!hasSettings(flavor)) return []

  const first = await settingsIn(sources, 0, isPlain)
  const differences = []
  for (let source = 1; source < names.length; source++) {
    const own = await settingsIn(sources, source, isPlain)
    for (const name of differingSettings(own.values, first.values)) {
      const isAligned =
        !isPlain && isSessionSetting(name) && (await accepts(sources, source, name, first.values))
      const { difference, advice, sql } = differenceIn(flavor, name, first, own)
      differences.push({ message: withSql(`${difference}; ${advice}`, sql), isAligned })
    }
  }
  return differences
}

async function settingsIn(sources: MoveSources, source: number, isPlain: boolean): Promise<SourceSettings> {
  const values = await sources.use(source, (session) => readSettings(session, isPlain ? 'orm' : 'server'))
  return { source: sources.names[source]!, values }
}

/** Tries a value. The next use of the connection gets the settings of the command again. */
function accepts(sources: MoveSources, source: number, name: string, wanted: Settings): Promise<boolean> {
  return sources.use(source, async (session) => {
    const isAccepted = await trySetting(session, name, wanted)
    if (!isAccepted) await session.rollback()
    return isAccepted
  })
}

/** False if the server refuses the value, such as a time zone that it does not know. */
export async function trySetting(session: Session, name: string, wanted: Settings): Promise<boolean> {
  try {
    await session.set!(name, literalOf(wanted[name]!))
    return true
  } catch (error) {
    if (isSqlRefusal(session.engine.name as Flavor, error)) return false
    throw error
  }
}

/** Servers spell UTC and UTF-8 in several ways. */
function canonical(value: string): string {
  return /^(?:(?:etc\/)?(?:utc|gmt)|\+00:00)$/i.test(value)
    ? 'utc'
    : value.toLowerCase().replaceAll('utf-8', 'utf8')
}

export function literalOf(value: string): string {
  return /^\d+$/.test(value) ? value : `'${value.replaceAll("'", "''")}'`
}
