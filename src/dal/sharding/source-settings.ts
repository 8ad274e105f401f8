// Compares the settings that commonly make two databases answer the same statement differently. An application may not
// depend on them, so a difference is a warning.
import { describeError } from '../../platform/base/index.ts'
import { warnAtStart } from '../../platform/telemetry/index.ts'
import { statementOf } from '../compile/template.ts'
import type { Flavor, Layout } from '../core/index.ts'
import type { BaseEngine } from '../engines/engine.ts'
import { quoted, type Session } from '../engines/session.ts'
import type { Cluster } from '../runtime/cluster.ts'
import { isOutage } from '../runtime/server-health.ts'
import { withSql } from './findings.ts'

/** The values of a source by the name of the setting, and under `database` the name of its database. */
type Values = Readonly<Record<string, string>>

export interface SourceSettings {
  readonly source: string
  readonly values: Values
}

interface SettingsEngine {
  /** Selects one row with the `Values`. They must not depend on the settings that a command makes for its own session. */
  sqlFor(layout: Layout): string
  /** The advice and the SQL that give a database the `wanted` value of a setting. */
  remedyOf(name: string, wanted: Values, database: string): readonly [advice: string, sql: string]
}

const POSTGRES_PARAMETERS = ['TimeZone', 'DateStyle', 'IntervalStyle', 'default_text_search_config']
/** The locale has the form of the options of `create database`. `to_jsonb` covers the columns that only some versions have. */
const POSTGRES = `select datname as database,
  ${POSTGRES_PARAMETERS.map((name) => `(select reset_val from pg_settings where name = '${name}') as "${name}"`)},
  format('encoding %L lc_collate %L lc_ctype %L', pg_encoding_to_char(encoding), datcollate, datctype) || case j ->> 'datlocprovider'
    when 'i' then format(' locale_provider icu icu_locale %L', coalesce(j ->> 'datlocale', j ->> 'daticulocale'))
    when 'b' then format(' locale_provider builtin builtin_locale %L', j ->> 'datlocale') else '' end as locale
from pg_database d, to_jsonb(d) j where datname = current_database()`

const MYSQL_VARIABLES = [
  'sql_mode',
  'div_precision_increment',
  'group_concat_max_len',
  'default_week_format',
  'lc_time_names',
]
const MYSQL = `select database() as \`database\`, @@collation_database as collation_database,
  ${MYSQL_VARIABLES.map((name) => `@@global.${name} as ${name}`)}`
/** The abbreviation of the system's zone, such as CST, is no value for `time_zone`, so this selects its offset. */
const MYSQL_TIME_ZONE = `if(@@global.time_zone <> 'SYSTEM', @@global.time_zone, replace(concat('+',
  time_format(timediff(convert_tz(utc_timestamp(), '+00:00', 'SYSTEM'), utc_timestamp()), '%H:%i')), '+-', '-')) as time_zone`

/** A SQLite file has no such settings. */
const ENGINES: Readonly<Partial<Record<Flavor, SettingsEngine>>> = {
  postgres: {
    sqlFor: () => POSTGRES,
    remedyOf: (name, wanted, database) =>
      name === 'locale'
        ? [
            'replace its database by one with the same locale',
            `create database ${database} template template0 ${wanted[name]}`,
          ]
        : [
            'change it there, and in a role or URL that overrides it',
            `alter database ${database} set ${name} = ${literalOf(wanted[name]!)}`,
          ],
  },
  mysql: {
    // The sessions of `sharded()` use `utcOffset`. Those of an ORM use the zone of the server.
    sqlFor: ({ isPlain }) => (isPlain ? `${MYSQL}, ${MYSQL_TIME_ZONE}` : MYSQL),
    remedyOf: (name, wanted, database) =>
      name === 'collation_database'
        ? ['change it there before a table inherits it', `alter database ${database} collate ${wanted[name]}`]
        : [
            "change it there, and in the server's configuration",
            `set global ${name} = ${literalOf(wanted[name]!)}`,
          ],
  },
}

/** Warns about the sources that answer now. It never fails, and does not wait for a source that is known to be silent. */
export async function warnOfSettings(
  { engine, sources }: Cluster<BaseEngine>,
  layout: Layout,
): Promise<void> {
  const flavor = engine.name as Flavor
  if (sources.length === 1 || !ENGINES[flavor]) return
  const warn = (problem: string): void => warnAtStart(problem, 'FenbuShardSettings')

  const reads = sources
    .filter(({ health }) => !health.isOverdue)
    .map((source) =>
      source.health.unlessOverdue(source.check((session) => readSettings(session, layout))).catch((error) => {
        if (!isOutage(error))
          warn(`the settings of ${source.name} could not be compared: ${describeError(error)}`)
        return []
      }),
    )
  for (const difference of settingDifferences(flavor, (await Promise.all(reads)).flat())) warn(difference)
}

export async function readSettings(session: Session, layout: Layout): Promise<SourceSettings> {
  const sql = ENGINES[session.engine.name as Flavor]?.sqlFor(layout)
  if (!sql) return { source: session.label, values: {} }

  const { columns, rows } = await session.query(statementOf(sql))
  const values = Object.fromEntries(columns.map(({ name }, at) => [name, String(rows[0]![at])]))
  return { source: session.label, values }
}

/** A message for each setting in which a source differs from the first. */
export function settingDifferences(flavor: Flavor, [first, ...others]: readonly SourceSettings[]): string[] {
  const engine = ENGINES[flavor]
  if (!engine || !first) return []

  return others.flatMap(({ source, values: { database = '', ...values } }) =>
    Object.entries(values).flatMap(([name, value]) => {
      const wanted = first.values[name]!
      if (canonical(value) === canonical(wanted)) return []

      const [advice, sql] = engine.remedyOf(name, first.values, quoted(flavor, database))
      return withSql(
        `the setting ${name} is "${wanted}" in ${first.source}, but "${value}" in ${source}, so a result can depend on the source of a row; ${advice}`,
        sql,
      )
    }),
  )
}

/** Servers spell UTC and UTF-8 in several ways. */
function canonical(value: string): string {
  return /^(?:(?:etc\/)?(?:utc|gmt)|\+00:00)$/i.test(value)
    ? 'utc'
    : value.toLowerCase().replaceAll('utf-8', 'utf8')
}

function literalOf(value: string): string {
  return /^\d+$/.test(value) ? value : `'${value.replaceAll("'", "''")}'`
}
