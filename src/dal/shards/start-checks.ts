// The checks with which `shards()` starts. They run before anything is recorded, so that a mistake can be corrected.
import { isDeepStrictEqual } from 'node:util'
import { invalidOption, shown } from '../../platform/base/index.ts'
import { engineError } from '../../platform/engines/index.ts'
import type { OwnedClient } from '../../sql/clients/internal.ts'
import { statementOf } from '../compile/template.ts'
import {
  type ColumnInfo,
  dalError,
  keyColumnIn,
  type Layout,
  rulesOf,
  shardOfStored,
  type Table,
} from '../core/index.ts'
import type { BaseEngine } from '../engines/engine.ts'
import { quoted, type Session } from '../engines/session.ts'
import type { Cluster } from '../runtime/cluster.ts'
import { isOutage } from '../runtime/server-health.ts'
import { mismatch } from '../sharding/layout/layout-record.ts'
import { tableExists } from '../sharding/layout/own-tables.ts'

/** Keys of each source that are checked before a table is recorded. */
const SAMPLE_KEYS = 1_000

/** Runs `action` in each source that is up. Fails if none is. */
export async function inReachable<Result>(
  cluster: Cluster<BaseEngine>,
  action: (session: Session) => Promise<Result>,
): Promise<Result[]> {
  const settled = await cluster.askAll((source) => source.check(action))

  const errors = settled.flatMap((each) => (each.status === 'rejected' ? [each.reason] : []))
  const serious = errors.filter((error) => !isOutage(error))
  if (serious.length > 0 || errors.length === settled.length) throw serious[0] ?? errors[0]

  return settled.flatMap((each) => (each.status === 'fulfilled' ? [each.value] : []))
}

/** A query cache that two sources share would answer a statement of one with the rows of the other. */
export function checkCaches(
  names: readonly string[],
  clients: readonly (OwnedClient<unknown> | undefined)[],
): void {
  for (const [at, client] of clients.entries()) {
    const cacheStore = client?.cacheStore
    const first = clients.findIndex((other) => isDeepStrictEqual(other?.cacheStore, cacheStore))
    if (cacheStore && first < at)
      throw invalidOption(
        'shards',
        `the query cache of ${names[at]}`,
        `that of ${names[first]}`,
        'a Redis database or key prefix of its own for each source',
      )
  }
}

/** A model that names another schema than that of the source would keep its rows where `verify` and `rebalance` do not look. */
export async function checkModels(
  session: Session,
  layout: Layout,
  { qualifiedTables }: OwnedClient<unknown>,
): Promise<void> {
  const models = qualifiedTables.filter(({ name }) => layout.tables.has(name))
  if (models.length === 0) return

  const { hasSearchPath } = rulesOf(session.engine.name)
  const own = await session.scalar(hasSearchPath ? 'select current_schema()' : 'select database()')
  // A table of another schema may have the same name.
  const stray = models.find(({ name }) => !models.some((each) => each.name === name && each.schema === own))
  if (!stray) return

  const advice = hasSearchPath
    ? `give the client that schema, with Prisma as new PrismaPg(…, { schema: '${own}' })`
    : 'remove the database from the model'
  throw mismatch(
    `the client of ${session.label} uses ${stray.schema}.${stray.name}, but its URL selects ${own}; ${advice}`,
  )
}

/** Checks fenbu's tables as the application's migrations have created them. */
export async function checkDeclaredTables(
  engine: BaseEngine,
  session: Session,
  areRequired: boolean,
): Promise<void> {
  for (const table of areRequired ? ['fenbu_layout', 'fenbu_step'] : [])
    if (!(await tableExists(session, table)))
      throw engineError(
        'ENGINE_TABLE_MISSING',
        `${session.label} has no table ${table}: with Prisma, add the models fenbu_layout and fenbu_step of docs/guide/dal-orm.md and migrate every source; with Drizzle or TypeORM, pass createTables: true${schemaAdvice(session)}`,
      )

  // Prisma's default on MySQL is varchar(191), to which a rebalance would cut the record.
  const column = (await engine.sharding!.columnsOf(session, 'fenbu_layout')).find(
    ({ name }) => name === 'layout',
  )
  if (column && !/^(?:medium|long)?text$/i.test(column.type))
    throw engineError(
      'ENGINE_TABLE_MISSING',
      `${session.label}.fenbu_layout.layout is of the type ${column.type}; declare it as text, with Prisma on MySQL as @db.LongText`,
    )
}

/** The key columns of the tables that exist. A table that was dropped stays in the layout. */
export async function keyColumnsOf(
  engine: BaseEngine,
  session: Session,
  layout: Layout,
): Promise<ColumnInfo[]> {
  const found: ColumnInfo[] = []
  const missing: string[] = []
  for (const table of layout.tables.values()) {
    if (table.type !== 'sharded') continue
    const columns = await engine.sharding!.columnsOf(session, table.name)
    if (columns.length > 0) found.push(keyColumnIn(table, columns))
    else missing.push(table.name)
  }

  if (found.length === 0) throw missingIn(session, missing.join(', '))
  return found
}

/** Refuses a table that is missing, or whose rows were placed for other sources, as are those of a single database. */
export async function checkNewTable({ engine, sources }: Cluster<BaseEngine>, table: Table): Promise<void> {
  for (const [source, { control }] of sources.entries())
    await control.use(async (session) => {
      const columns = await engine.sharding!.columnsOf(session, table.name)
      if (columns.length === 0) throw missingIn(session, table.name)
      if (table.type !== 'sharded') return

      const { hasRowSecurity, textCastType } = rulesOf(engine.name)
      const column = keyColumnIn(table, columns)
      const key = quoted(engine.name, table.key)
      const name = quoted(engine.name, table.name)
      // A policy hides the rows from this session, or fails without the settings that the application makes.
      const hidden = 'select 1 where row_security_active(to_regclass($1))'
      if (hasRowSecurity && (await session.scalar(hidden, name))) return

      const sql = `select cast(${key} as ${textCastType}) as sampled
        from (select distinct ${key} from ${name} limit ${SAMPLE_KEYS}) sample`
      for (const [stored = null] of (await session.query(statementOf(sql))).rows) {
        const home = shardOfStored(table, stored, column)
        const found = `${session.label}.${table.name} has a row with the key ${shown(stored)}`
        if (!home) throw dalError('DAL_KEY_INVALID', `${found}, which has no source; ${keyAdvice([column])}`)
        if (home.source !== source)
          throw mismatch(
            `${found}, which belongs in ${sources[home.source]!.name}; start with the sources for which the rows were placed, such as the one existing database, and add others with fenbu dal rebalance`,
          )
      }
    })
}

/** Says which keys these columns take. */
export function keyAdvice(columns: readonly ColumnInfo[]): string {
  const advice: Partial<Record<ColumnInfo['kind'], string>> = {
    integer: 'a safe integer, a bigint or their decimal text',
    uuid: 'a UUID with hyphens',
    text: 'a string',
    'folded-text':
      "a UUID or ASCII text without capitals, because the column's collation ignores case (a binary one allows any text)",
  }
  return `a key must be ${[...new Set(columns.map(({ kind }) => advice[kind]))].join(', or ')}`
}

/** Prisma's `?schema=` does not change the search path. */
function schemaAdvice({ engine }: Session): string {
  return rulesOf(engine.name).hasSearchPath
    ? '. For a schema other than public, add options=-csearch_path%3DNAME to each URL'
    : ''
}

function missingIn(session: Session, table: string): Error {
  return dalError(
    'DAL_TABLE_MISSING',
    `${session.label} has no table ${table}; run the migrations in every source, and write the name as the database has it${schemaAdvice(session)}`,
  )
}
