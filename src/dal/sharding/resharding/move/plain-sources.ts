import { quoted, type Session } from '../../../engines/session.ts'
import type { Findings } from '../../layout/findings.ts'
import type { Placement } from '../../layout/layout-record.ts'
import type { Configured } from '../command.ts'
import { textRows } from './engine.ts'
import { PLAIN_ENGINES, type PlainEngine } from './plain-engines.ts'
import { listOf, type MoveSources } from './sources.ts'

/** The tables in which Prisma, Drizzle and TypeORM record migrations, with a query for the applied ones. They are never copied. */
const HISTORIES: ReadonlyMap<string, string> = new Map([
  [
    '_prisma_migrations',
    'select migration_name from _prisma_migrations where finished_at is not null and rolled_back_at is null',
  ],
  ['__drizzle_migrations', 'select created_at from __drizzle_migrations'],
  ['drizzle.__drizzle_migrations', 'select created_at from drizzle.__drizzle_migrations'],
  ['migrations', 'select name from migrations'],
])

/** A source or an actual table, with the parts of its schema as texts for a message. */
interface Described {
  readonly label: string
  readonly parts: ReadonlySet<string>
}

/** Its parts are the tables, their own parts and the applied migrations. */
interface Schema extends Described {
  readonly tables: readonly string[]
}

/** Checks that all sources of a plain layout have the same schema and migrations, and each table with rows has a placement. */
export async function checkPlainSources(
  sources: MoveSources,
  old: Placement,
  configured: Configured,
  problems: Findings,
): Promise<void> {
  const { names } = sources
  const first = await schemaOf(sources, 0, configured)
  for (const source of [...names.keys()].slice(1)) {
    const difference = differenceOf(first, await schemaOf(sources, source, configured))
    if (difference)
      problems.add(
        `${difference}. Run the same migrations in every source, or configure a table that may differ as 'local'`,
      )
  }

  for (const table of first.tables.filter((each) => !Object.hasOwn(old.tables, each)))
    for (const [source, name] of old.sources.entries()) {
      const sql = `select 1 from ${quoted(sources.flavor, table)} limit 1`
      if (!(await sources.use(source, (session) => session.scalar(sql)))) continue
      const advice = configured.layout.tables.has(table)
        ? 'start the application once with it and the old sources'
        : "configure it as 'local', or start the application once with { key } or 'broadcast' for it and the old sources"
      problems.add(
        `${name}.${table} has rows but no recorded placement, so they would stay behind; ${advice}`,
      )
    }

  const { otherTablesSql } = PLAIN_ENGINES[sources.flavor]
  if (!otherTablesSql) return
  for (const source of old.sources.keys())
    await sources.use(source, (session) => checkOtherSchemas(session, otherTablesSql, configured, problems))
}

/** Undefined if both have the same parts. */
export function differenceOf(first: Described, second: Described): string | undefined {
  const only = (holder: Described, other: Described): string[] => {
    const parts = [...holder.parts].filter((part) => !other.parts.has(part))
    return parts.length > 0 ? [`only ${holder.label} has ${listOf(parts)}`] : []
  }

  const differences = [...only(first, second), ...only(second, first)]
  if (differences.length === 0) return undefined
  return `the schemas of ${first.label} and ${second.label} differ: ${differences.join(', and ')}`
}

async function checkOtherSchemas(
  session: Session,
  sql: string,
  { local }: Configured,
  problems: Findings,
): Promise<void> {
  for (const [schema, table] of await textRows(session, sql))
    if (!local.has(`${schema}.*`) && (await session.scalar(`select 1 from ${table} limit 1`)))
      problems.add(
        `${table} in ${session.label} has rows, which would stay behind, because only the first schema of the search_path is sharded; move the table there, or configure '${schema}.*' as 'local'`,
      )
}

function schemaOf(sources: MoveSources, source: number, { layout, local }: Configured): Promise<Schema> {
  const engine = PLAIN_ENGINES[sources.flavor]
  return sources.use(source, async (session) => {
    const tables: string[] = []
    const migrations: string[] = []
    const parts: string[] = []
    for (const table of await tablesOf(engine, session)) {
      if (local.has(table) || table.startsWith('fenbu_') || table === 'typeorm_metadata') continue
      const own = await engine.partsOf(session, table)
      const history = layout.tables.has(table) ? undefined : historyQueryOf(table, own)
      if (history)
        migrations.push(
          ...(await textRows(session, history)).map(([name]) => `the migration ${name} in ${table}`),
        )
      else {
        tables.push(table)
        parts.push(...own.map((part) => `${table}: ${part}`))
      }
    }
    return {
      label: session.label,
      tables,
      parts: new Set([...migrations, ...tables.map((table) => `the table ${table}`), ...parts]),
    }
  })
}

/** The sorted names of the tables of a source, with the tables of migrations that are in another schema. */
export async function tablesOf(engine: PlainEngine, session: Session): Promise<string[]> {
  const own = await textRows(session, engine.tablesSql)
  const others = engine.otherHistoriesSql ? await textRows(session, engine.otherHistoriesSql) : []
  return [...own, ...others].flat().sort()
}

/** The query for the applied migrations, if an ORM records them in this table. `parts` are those of `PlainEngine.partsOf`. */
export function historyQueryOf(table: string, parts: readonly string[]): string | undefined {
  // An application may also have a table named `migrations`.
  const hasTimestamp = parts.some((part) => /^(?:column )?\W?timestamp\W? bigint/.test(part))
  return table === 'migrations' && !hasTimestamp ? undefined : HISTORIES.get(table)
}
