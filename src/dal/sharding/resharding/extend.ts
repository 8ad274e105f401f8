// Adds periods to intervals while the application runs. docs/internals/dal.md lists the steps.
import { sleep } from '../../../platform/base/index.ts'
import { nodeTimers } from '../../../platform/host/index.ts'
import { intervalOf, isExtension, rulesOf, specOf, type Table } from '../../core/index.ts'
import { incomplete, stepOf } from '../ddl/ddl-journal.ts'
import { Findings } from '../layout/findings.ts'
import { lastPeriodWarnings } from '../layout/last-period.ts'
import {
  describeLayout,
  type LayoutRecord,
  mismatch,
  RECHECK_MS,
  readRecord,
  writeRecord,
} from '../layout/layout-record.ts'
import type { CommandOptions } from './command.ts'
import { failed } from './move/engine.ts'
import { discardExtension, EXTENSION_STEPS } from './move/extension-steps.ts'
import type { Waiting } from './move/sources.ts'
import { type Start, withLock } from './move/start.ts'
import { once } from './move/steps.ts'
import { newTableWarnings, TableMove } from './table-move.ts'

export interface ExtendOptions extends Partial<Waiting> {
  /** Only run the checks, and list the new tables. */
  readonly dryRun?: boolean
  /** Called with the number of tables that have been created. */
  readonly onProgress?: (progress: {
    readonly phase: 'create'
    readonly done: number
    readonly total: number
  }) => void
  /** Called before anything is changed. */
  readonly onWarning?: (warning: string) => void
}

export interface ExtendResult {
  /** False if the databases already had these periods. */
  readonly hasChanged: boolean
  readonly tables: readonly {
    readonly name: string
    readonly to: string
    readonly newShards: readonly string[]
  }[]
}

/** Creates the tables of the periods that the configuration adds, and records them. After a crash, the same call resumes. */
export function extend(
  options: CommandOptions,
  { dryRun = false, onProgress = () => {}, onWarning = () => {}, ...waiting }: ExtendOptions = {},
): Promise<ExtendResult> {
  const run = async (start: Start): Promise<ExtendResult> => {
    const { sources, layout, records } = start
    const tables = tablesToExtend(start)
    for (const warning of lastPeriodWarnings(layout, sources.flavor, Date.now())) onWarning(warning)
    if (!dryRun) await discardExtension(sources, records[0])
    if (tables.length === 0) return { hasChanged: false, tables: [] }

    const moves = tables.map((table) => new TableMove(sources, EXTENSION_STEPS, layout, table, records[0]))
    await plan(start, moves)
    for (const warning of newTableWarnings(moves)) onWarning(warning)

    if (!dryRun) {
      await createTables(start, moves, onProgress).catch(async (error) => {
        // If this fails too, the next run does it.
        await discardExtension(sources, records[0]).catch(() => {})
        throw error
      })
      await record(start)
      // All tables are recorded now, so this removes only their steps.
      await discardExtension(sources, describeLayout(layout))
    }

    const extended = moves.map(({ table, added }) => ({
      name: table.name,
      to: intervalOf(specOf(table))!.to,
      newShards: added.map((shard) => sources.labelOf(table.name, shard)),
    }))
    return { hasChanged: true, tables: extended }
  }

  // A schema change between the creation of a table and its record would miss that table.
  return withLock(options, waiting, run, ['migration', 'change'])
}

/** The tables for which some source has recorded fewer periods, or closed ones. Fails if the configuration changes anything else. */
function tablesToExtend({ sources, layout, records }: Start): Table[] {
  const [first] = records
  if (rulesOf(sources.flavor).isFile)
    throw failed('SQLite files cannot be extended while they are in use; run fenbu dal rebalance')
  if (first.state !== 'ready') throw failed('a rebalance is interrupted; finish or abort it first')
  if (first.sources.length !== sources.names.length)
    throw mismatch(
      `the recorded sources are ${first.sources.join(', ')}; add a source with fenbu dal rebalance`,
    )

  for (const each of records) layout.adoptPeriods(each!.tables)
  const { tables } = describeLayout(layout)
  for (const [name, spec] of Object.entries(first.tables)) {
    if (!layout.tables.has(name)) throw mismatch(`the configuration lacks the recorded table ${name}; add it`)
    if (JSON.stringify(spec) !== JSON.stringify(tables[name]) && !isExtension(spec, tables[name]))
      throw mismatch(
        `${name} is configured as ${JSON.stringify(tables[name])}, but recorded as ${JSON.stringify(spec)}; change only the to of an interval, or run fenbu dal rebalance`,
      )
  }

  return [...layout.tables.values()].filter(({ name }) =>
    records.some((each) => isExtension(each!.tables[name], tables[name]) || each!.closedFrom?.[name]),
  )
}

async function plan({ sources, entries }: Start, moves: readonly TableMove[]): Promise<void> {
  const unfinished = entries.find(({ state }) => state === 'started')
  if (unfinished) throw incomplete(unfinished, '')
  for (const source of sources.names.keys())
    await sources.use(source, async (session) => sources.engine.checkSeesTriggers?.(session))

  const problems = new Findings()
  for (const move of moves)
    await problems.collect(async () => {
      await move.readColumns(false)
      await move.planTables(() => false, problems)
    })

  const incompleteTables = moves.flatMap(({ newTables }) => newTables.filter((each) => each.needsCompletion))
  for (const source of new Set(incompleteTables.map(({ shard }) => shard.source)))
    await problems.collect(() =>
      sources.use(source, async (session) =>
        sources.engine.checkCreatesTriggers?.(session, 'of the new tables'),
      ),
    )
  if (problems.lines.length > 0) throw failed(problems.lines.join('\n'))
}

async function createTables(
  { sources, entries }: Start,
  moves: readonly TableMove[],
  onProgress: NonNullable<ExtendOptions['onProgress']>,
): Promise<void> {
  const tables = moves.flatMap(({ newTables }) => newTables)
  for (const [at, table] of tables.entries()) {
    await table.create()
    onProgress({ phase: 'create', done: at + 1, total: tables.length })
  }
  for (const table of tables) await table.finish('complete')
  for (const table of tables) await table.finish('foreignKeys')

  // The rerun of a failed migration must not repeat the changes that the new tables have from their model.
  for (const { seq, change } of entries.filter(({ state }) => state === 'applied'))
    for (const shard of moves.find(({ table }) => table.name === change.table)?.added ?? [])
      await sources.write(shard.source, (session) => once(session, stepOf(seq, shard), async () => {}))
}

/**
 * Records the periods as closed, and opens them once every process reads them. The first source comes first, because its record
 * tells a later run and each schema change that the tables are in use.
 */
async function record({ sources, layout, records }: Start): Promise<void> {
  const { tables } = describeLayout(layout)
  const closed = records.map((old): LayoutRecord => {
    const names = Object.keys(old!.tables).filter((name) => isExtension(old!.tables[name], tables[name]))
    const ends = Object.fromEntries(names.map((name) => [name, intervalOf(old!.tables[name])!.to]))
    return {
      ...old!,
      tables: { ...old!.tables, ...Object.fromEntries(names.map((name) => [name, tables[name]!])) },
      closedFrom: { ...ends, ...old!.closedFrom },
    }
  })

  for (const [source, each] of closed.entries()) await replace(sources, source, records[source]!, each)
  await sleep(nodeTimers, RECHECK_MS)
  for (const [source, each] of closed.entries())
    await replace(sources, source, each, { ...each, closedFrom: undefined })
}

async function replace(
  sources: Start['sources'],
  source: number,
  old: LayoutRecord,
  extended: LayoutRecord,
): Promise<void> {
  await sources.write(source, async (session) => {
    await writeRecord(session, old, extended)
    if (JSON.stringify(await readRecord(session)) !== JSON.stringify(extended))
      throw failed(`a process has recorded a new table in ${session.label} meanwhile; run the command again`)
  })
}
