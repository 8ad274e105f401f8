import { shownError } from '../../../platform/base/index.ts'
import { statementOf } from '../../compile/template.ts'
import {
  type ColumnInfo,
  dalError,
  keyColumnIn,
  retiredPeriods,
  type Shard,
  type ShardedTable,
  shardOfStored,
} from '../../core/index.ts'
import { lastPeriodWarnings } from '../layout/last-period.ts'
import { LayoutGuard } from '../layout/layout-guard.ts'
import { mismatch, readRecord } from '../layout/layout-record.ts'
import { settingDifferences } from '../layout/source-settings.ts'
import { type CommandOptions, clusterOf, configuredBy, isDriverError, noLayoutIn } from './command.ts'
import { differencesIn } from './differences.ts'
import { leftGuardNotes } from './guard/insert-guards.ts'
import { MoveSources } from './move/sources.ts'
import { isSameShard } from './move/steps.ts'

/** Keys that are held in memory at a time. */
const BATCH_ROWS = 2_000
/** Misplaced keys that the result names for each table. */
const EXAMPLES_MAX = 20

export interface MisplacedKey {
  /** Null for a row without a key. */
  readonly key: string | null
  /** The actual table that has the row, as `source.table`. */
  readonly foundIn: string
  /** Null if the layout has no place for the key. */
  readonly belongsIn: string | null
}

export interface VerifiedTable {
  readonly name: string
  readonly rows: number
  readonly misplacedRows: number
  readonly examples: readonly MisplacedKey[]
}

interface Scan {
  readonly shard: Shard
  readonly key: ColumnInfo
}

/**
 * Reads the key of every row of the sharded tables, and reports the rows that are not in the shard of their key. It changes
 * nothing and takes no lock that a write needs. A table that exists in no source is left out. `onDifference` is called for
 * each difference between the schemas of actual tables, and between the copies of a broadcast table, and for each setting that
 * sessions cannot align. `onWarning` is called for any other setting that differs, for each interval that ends soon or is still
 * being extended, and for each source that still has insert guards.
 */
export async function verify(
  options: CommandOptions,
  onProgress: (done: number, total: number) => void = () => {},
  onDifference: (difference: string) => void = () => {},
  onWarning: (warning: string) => void = () => {},
): Promise<VerifiedTable[]> {
  const cluster = clusterOf(options)
  const sources = new MoveSources(cluster, { timeoutMs: 0 })
  try {
    const first = await sources.use(0, readRecord)
    if (!first) throw mismatch(noLayoutIn(sources.names[0]!))

    const { layout } = configuredBy(options, first)
    const guard = new LayoutGuard(cluster, layout)
    await guard.checkAll()
    if (guard.unconfigured.size > 0)
      throw mismatch(
        `the configuration lacks the recorded tables ${[...guard.unconfigured].join(', ')}; add them`,
      )

    for (const warning of lastPeriodWarnings(layout, sources.flavor, Date.now())) onWarning(warning)
    for (const note of await leftGuardNotes(sources)) onWarning(note)
    for (const warning of await closedPeriodWarnings(sources)) onWarning(warning)
    for (const { message, isAligned } of await settingDifferences(sources, layout)) {
      if (isAligned) onWarning(message)
      else onDifference(message)
    }
    for (const difference of await differencesIn(sources, layout)) onDifference(difference)

    const planned = new Map<ShardedTable, Scan[]>()
    let [done, total] = [0, 0]
    for (const table of layout.tables.values()) {
      if (table.type !== 'sharded') continue
      const scans = await scansOf(sources, table)
      if (scans.length > 0) planned.set(table, scans)
      for (const { shard } of scans) {
        const sql = `select count(*) from ${sources.nameOf(table.name, shard)}`
        total += Number(await sources.use(shard.source, (session) => session.scalar(sql)))
      }
    }

    onProgress(done, total)
    const step = (rows: number): void => {
      done += rows
      onProgress(done, total)
    }

    const tables = []
    for (const [table, scans] of planned) tables.push(await verifyTable(sources, table, scans, step))
    // The copies of a rebalance that has begun meanwhile would count as misplaced.
    await guard.checkAll()
    return tables
  } catch (cause) {
    if (!isDriverError(cause)) throw cause
    throw dalError('DAL_VERIFY_FAILED', `the shards could not be verified: ${shownError(cause)}`, { cause })
  } finally {
    await cluster.close()
  }
}

async function closedPeriodWarnings(sources: MoveSources): Promise<string[]> {
  const closed = new Map<string, string>()
  for (const source of sources.names.keys()) {
    const record = await sources.use(source, readRecord)
    for (const [table, from] of Object.entries(record?.closedFrom ?? {})) closed.set(table, from)
  }
  return [...closed].map(
    ([table, from]) =>
      `${table} refuses inserts from ${from} on, because fenbu dal extend has not finished; let that command finish, or run it again`,
  )
}

async function scansOf(sources: MoveSources, table: ShardedTable): Promise<Scan[]> {
  const found = []
  for (const shard of table.algorithm.shards)
    found.push({ shard, columns: await sources.columnsOf(table.name, shard) })
  const oldest = found.find(({ columns }) => columns.length > 0)
  if (!oldest) return []

  const retired = retiredPeriods(table, table.algorithm.shards, oldest.shard)
  return found.slice(retired.length).map(({ shard, columns }) => {
    if (columns.length > 0) return { shard, key: keyColumnIn(table, columns) }
    throw dalError(
      'DAL_TABLE_MISSING',
      `${sources.labelOf(table.name, shard)} does not exist, but other shards of ${table.name} do; run the migrations, restore it, or create it with the same columns`,
    )
  })
}

async function verifyTable(
  sources: MoveSources,
  table: ShardedTable,
  scans: readonly Scan[],
  step: (rows: number) => void,
): Promise<VerifiedTable> {
  const { engine } = sources
  const examples = new Map<string, MisplacedKey>()
  let [rows, misplacedRows] = [0, 0]
  for (const { shard, key } of scans)
    await sources.use(shard.source, async (session) => {
      const sql = `select ${engine.selectedKey(key)} as fenbu_key from ${sources.nameOf(table.name, shard)}`
      for await (const batch of session.stream(statementOf(sql), BATCH_ROWS)) {
        for (const [selected = null] of batch.rows) {
          const stored = engine.keyOf(engine.canonical?.(selected) ?? selected)
          const home = shardOfStored(table, stored, key)
          if (home && isSameShard(home, shard)) continue
          misplacedRows++
          if (examples.size === EXAMPLES_MAX) continue
          const example = {
            key: stored === null ? null : String(stored),
            foundIn: sources.labelOf(table.name, shard),
            belongsIn: home ? sources.labelOf(table.name, home) : null,
          }
          examples.set(JSON.stringify(example), example)
        }
        rows += batch.rows.length
        step(batch.rows.length)
      }
    })
  return { name: table.name, rows, misplacedRows, examples: [...examples.values()] }
}
