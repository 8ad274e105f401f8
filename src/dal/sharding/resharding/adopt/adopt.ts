// Makes an existing database the only source of a layout of `sharded()`. docs/internals/dal.md lists the steps.
import { randomUUID } from 'node:crypto'
import { isDeepStrictEqual } from 'node:util'
import { isFenbuError, shownError } from '../../../../platform/base/index.ts'
import {
  actualName,
  type Flavor,
  type Layout,
  specOf,
  type Table,
  type TableSpec,
} from '../../../core/index.ts'
import { BASE_ENGINES } from '../../../engines/base-engines.ts'
import type { Session } from '../../../engines/session.ts'
import { checkUtc } from '../../../runtime/utc-check.ts'
import {
  type LayoutRecord,
  mismatch,
  otherPlacement,
  readRecord,
  VERSION,
} from '../../layout/layout-record.ts'
import { checkOwnTables } from '../../layout/own-tables.ts'
import { resolveShardedOptions, type ShardedOptions } from '../../options.ts'
import { type CommandOptions, clusterOf, isDriverError } from '../command.ts'
import { MoveSources } from '../move/sources.ts'
import { type RebalanceOptions, type RebalanceProgress, rebalance } from '../rebalance.ts'
import { AdoptionChecks, type Database, isSplit, SUFFIX } from './checks.ts'
import { type AdoptEngine, adoptFailed, type Rename } from './engine.ts'
import { mysqlAdoption } from './mysql.ts'
import { postgresAdoption } from './postgres.ts'

const ENGINES: Readonly<Partial<Record<Flavor, AdoptEngine>>> = {
  postgres: postgresAdoption,
  mysql: mysqlAdoption,
}

export interface AdoptProgress extends Omit<RebalanceProgress, 'phase'> {
  /** The phases of a rebalance follow if a table is split. */
  readonly phase: 'check' | RebalanceProgress['phase']
}

export interface AdoptOptions extends Omit<RebalanceOptions, 'onProgress' | 'writersStopped'> {
  readonly onProgress?: (progress: AdoptProgress) => void
}

export interface AdoptResult {
  /** False if the database already had this layout. */
  readonly hasChanged: boolean
  /** The tables that this run has added to the layout. */
  readonly tables: readonly {
    readonly name: string
    readonly actualTables: readonly string[]
    /** Its indexes and constraints. */
    readonly renamed: readonly Rename[]
  }[]
}

/**
 * Checks the configured tables, gives each sharded one the name of its first shard, and records the layout. A table with several
 * actual tables is then split by a rebalance. After a crash, the same call resumes.
 */
export async function adopt(options: CommandOptions, given: AdoptOptions = {}): Promise<AdoptResult> {
  const { result, needsSplit } = await adoptTables(options, given).catch((error) => {
    // The waits and the checks of privileges are those of a rebalance.
    if (isFenbuError(error, 'DAL_REBALANCE_FAILED')) throw adoptFailed(error.message, error)
    throw isDriverError(error) ? adoptFailed(shownError(error), error) : error
  })
  if (!needsSplit) return result

  // The old application knows only the names that the tables have just lost, so it cannot write to them.
  if (!given.dryRun)
    await rebalance(options, { ...given, writersStopped: true, onWarning: () => {} }).catch((error) => {
      if (!isFenbuError(error)) throw error
      throw adoptFailed(
        `the tables are adopted, but not yet split into their actual tables: ${error.message}. Run fenbu dal adopt again before you start the application`,
        error,
      )
    })
  return { ...result, hasChanged: true }
}

async function adoptTables(
  options: CommandOptions,
  given: AdoptOptions,
): Promise<{ result: AdoptResult; needsSplit: boolean }> {
  const { layout, createTables, engine } = resolve(options)
  const cluster = clusterOf(options)
  const sources = new MoveSources(cluster, given)
  const database = { sources, engine, layout }
  try {
    return await cluster.sources[0]!.pool.use(async (lockSession) => {
      await takeMigrationLock(database, lockSession)
      if (!createTables) await sources.use(0, checkOwnTables)

      const old = await sources.use(0, readRecord)
      if (old) checkRecord(old, layout)
      const configured = [...layout.tables.values()]
      const tables = configured.filter(({ name }) => !old || !Object.hasOwn(old.tables, name))
      const record = recordWith(tables, old, layout)

      const assumesUtc = cluster.engine.atOffset && (options as ShardedOptions).utcOffset === undefined
      if (assumesUtc) await sources.use(0, (session) => checkUtc('fenbu dal adopt', session))
      if (tables.length > 0) await check(database, tables, given)
      const result = await sources.use(0, (session) => resultOf(database, session, tables))
      if (!given.dryRun) {
        if (tables.length > 0)
          await sources.write(0, (session) => apply(database, session, tables, old, record))
        await sources.write(0, async (session) => engine.cleanUp?.(session))
      }

      const needsSplit = configured.some(
        (table) => !isDeepStrictEqual(record.tables[table.name], specOf(table)),
      )
      return { result, needsSplit }
    })
  } finally {
    await cluster.close()
  }
}

function resolve(options: CommandOptions): { layout: Layout; createTables: boolean; engine: AdoptEngine } {
  if ('client' in options)
    throw adoptFailed(
      'the configuration is that of shards(), which needs no adoption; start the application once with the existing database as its only source',
    )

  const { layout, createTables, engine } = resolveShardedOptions(options as ShardedOptions, BASE_ENGINES)
  const own = ENGINES[engine.name as Flavor]
  if (!own)
    throw adoptFailed(
      `a database of ${engine.name} cannot be adopted, only one of PostgreSQL, MySQL or MariaDB; create the tables through sharded() in a new database, and copy the rows`,
    )
  if (layout.sources.length > 1)
    throw adoptFailed(
      `the configuration has the sources ${layout.sources.join(', ')}; list only the existing database, and add the others afterwards with fenbu dal rebalance`,
    )
  return { layout, createTables, engine: own }
}

/** `setMigrationLock` waits without a limit, so this first waits until the lock is free. Closing the pool releases it. */
async function takeMigrationLock({ sources, engine }: Database, session: Session): Promise<void> {
  const obstacle = `a migration or another fenbu dal command is running in ${session.label}`
  await sources.until(obstacle, 'let it finish', async () =>
    (await session.scalar(engine.migrationLockSql)) ? undefined : true,
  )
  await session.setMigrationLock!(true)
}

/** A database that has a layout can adopt further tables while it is the only source. */
function checkRecord(old: LayoutRecord, layout: Layout): void {
  const [name = ''] = layout.sources
  if (old.version !== VERSION) throw otherPlacement(name, old)

  const recorded = old.target?.sources ?? old.sources
  if (recorded.join() !== name)
    throw mismatch(
      `${name} belongs to a layout with the sources ${recorded.join(', ')}; only a single database can be adopted, under its recorded name`,
    )

  for (const [table, spec] of Object.entries(old.tables)) {
    const own = layout.tables.get(table)
    if (!own || ![specOf(own), adoptedSpecOf(own)].some((each) => isDeepStrictEqual(each, spec)))
      throw mismatch(`${name} has recorded ${table} as ${JSON.stringify(spec)}; configure it like that`)
  }

  if (old.state !== 'ready' && Object.keys(old.tables).length < layout.tables.size)
    throw mismatch(
      `the layout of ${name} is in the state ${old.state}; finish that with the recorded tables before you adopt others`,
    )
}

/** The placement of a table that has been renamed: all its rows are in one actual table. */
function adoptedSpecOf(table: Table): TableSpec {
  if (table.type !== 'sharded' || !isSplit(table)) return specOf(table)
  return { type: 'sharded', key: table.key, algorithm: { type: 'hash', tablesPerSource: 1 } }
}

function recordWith(
  tables: readonly Table[],
  old: LayoutRecord | undefined,
  { sources }: Layout,
): LayoutRecord {
  const added = Object.fromEntries(tables.map((table) => [table.name, adoptedSpecOf(table)]))
  if (old) return { ...old, tables: { ...old.tables, ...added } }
  return { version: VERSION, id: randomUUID(), source: sources[0]!, state: 'ready', sources, tables: added }
}

async function check(database: Database, tables: readonly Table[], given: AdoptOptions): Promise<void> {
  const { sources } = database
  const { problems, warnings } = await sources.write(0, async (session) => {
    const checks = new AdoptionChecks(database, session)
    await checks.checkCatalog(tables)
    await checks.checkKeys((done, total) => given.onProgress?.({ phase: 'check', done, total }))
    return checks
  })

  const spread = tables.flatMap(({ type, name }) => (type === 'unsharded' ? [] : [name]))
  await problems.collect(() => sources.use(0, (session) => sources.engine.checkPrivileges(session, spread)))

  const { lines } = problems
  for (const warning of warnings.lines) given.onWarning?.(warning)
  for (const problem of lines) given.onProblem?.(problem)
  if (lines.length > 0)
    throw adoptFailed(
      `${sources.names[0]} cannot be adopted, and nothing was changed; solve ${lines.length === 1 ? 'the problem' : `the ${lines.length} problems`} above, and run the command again`,
    )
}

async function resultOf(
  { engine, layout }: Database,
  session: Session,
  tables: readonly Table[],
): Promise<AdoptResult> {
  const described = []
  for (const table of tables)
    described.push({
      name: table.name,
      actualTables: layout.shardsOf(table).map((shard) => actualName(table.name, shard)),
      renamed: table.type === 'sharded' ? await engine.namesOf(session, table.name, SUFFIX) : [],
    })
  return { hasChanged: tables.length > 0, tables: described }
}

/** Each step before `commit` can be repeated, and leaves the tables usable under their old names. */
async function apply(
  { engine }: Database,
  session: Session,
  tables: readonly Table[],
  old: LayoutRecord | undefined,
  record: LayoutRecord,
): Promise<void> {
  const sharded = tables.flatMap(({ type, name }) => (type === 'sharded' ? [name] : []))
  if (sharded.length > 0) await engine.lock(session, sharded)

  for (const name of sharded)
    await engine.renameParts(session, name, await engine.namesOf(session, name, SUFFIX))

  const renamed = sharded.map((name) => ({ from: name, to: actualName(name, { source: 0, suffix: SUFFIX }) }))
  await engine.commit(session, renamed, old, record)
}
