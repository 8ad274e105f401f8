// Finds the tables whose placement a rebalance corrects: those that get another type, key or source, or lose their entry. The
// rebalance treats them like any other table, once it knows their actual tables: docs/internals/dal.md.
import { actualName, type Shard, specOf, type Table, type TableSpec } from '../../../core/index.ts'
import { describeLayout, type Target } from '../../layout/layout-record.ts'
import { tableExists } from '../../layout/own-tables.ts'
import { failed } from './engine.ts'
import type { MoveSources } from './sources.ts'
import type { Start } from './start.ts'
import { shardsIn } from './steps.ts'

/** In `sharded()`, the placement of a table that has no entry. */
const DEFAULT_SPEC: TableSpec = { type: 'unsharded', source: 0 }
const DEFAULT_SHARD: Shard = { source: 0, suffix: '' }

/** The layout to which the configuration leads. Fails if an interrupted rebalance leads to another. */
export async function targetOf(start: Start): Promise<Target> {
  const { layout, records } = start
  const [old] = records
  // An interrupted run has changed the tables from which the origins were derived.
  const origins = old.target ? old.target.origins : await findOrigins(start)

  // Any other table that is new in the configuration is recorded when the application starts.
  const tables = Object.entries(describeLayout(layout).tables).filter(
    ([name]) => Object.hasOwn(old.tables, name) || Object.hasOwn(origins ?? {}, name),
  )
  const placement = { sources: layout.sources, tables: Object.fromEntries(tables) }

  const interrupted = old.target && JSON.stringify({ sources: old.target.sources, tables: old.target.tables })
  if (interrupted && interrupted !== JSON.stringify(placement))
    throw failed(
      `an interrupted rebalance leads to ${interrupted}; finish it with that configuration${old.state === 'copying' ? ', or run the command with --abort' : ' first'}`,
    )
  return { ...placement, origins }
}

/** Those of the shards whose actual table exists. */
export async function existingShards(
  sources: MoveSources,
  table: string,
  shards: readonly Shard[],
): Promise<Shard[]> {
  const found = []
  for (const shard of shards)
    if (await sources.use(shard.source, (session) => tableExists(session, actualName(table, shard))))
      found.push(shard)
  return found
}

/** Those of the shards whose actual table exists and has rows. */
export async function filledShards(
  sources: MoveSources,
  table: string,
  shards: readonly Shard[],
): Promise<Shard[]> {
  const found = []
  for (const shard of await existingShards(sources, table, shards)) {
    const sql = `select 1 from ${sources.nameOf(table, shard)} limit 1`
    if (await sources.use(shard.source, (session) => session.scalar(sql))) found.push(shard)
  }
  return found
}

/** Undefined if no placement is corrected. */
async function findOrigins(start: Start): Promise<Target['origins']> {
  const { layout, records } = start
  const removed = Object.keys(records[0].tables).filter((name) => !layout.tables.has(name))
  for (const name of removed) await checkRemoval(start, name)

  const origins: [string, readonly Shard[]][] = []
  for (const table of layout.tables.values()) {
    const shards = await (layout.isPlain ? plainOriginOf(start, table) : originOf(start, table))
    if (shards) origins.push([table.name, shards])
  }
  return removed.length + origins.length > 0 ? Object.fromEntries(origins) : undefined
}

/** An entry may have been left out by mistake, so its removal never changes or hides a table. */
async function checkRemoval({ sources, layout, local, records: [old] }: Start, name: string): Promise<void> {
  const spec = old.tables[name]!
  if (local.has(name) || !needsCorrection(spec, DEFAULT_SPEC)) return

  const [shard] = await existingShards(sources, name, shardsIn(old, name))
  if (!shard) return
  const unsharded = layout.isPlain ? "'local'" : `{ source: '${sources.names[0]}' }`
  throw failed(
    `the configuration lacks ${name}, which is recorded as ${withoutAlgorithm(spec)}, and ${sources.labelOf(name, shard)} exists; configure it like that or as ${unsharded}, or drop the table first`,
  )
}

/** The actual tables of a table of `sharded()`. Undefined if it needs no correction. */
async function originOf(
  { sources, records: [old] }: Start,
  table: Table,
): Promise<readonly Shard[] | undefined> {
  const { name } = table
  const isRecorded = Object.hasOwn(old.tables, name)
  if (!needsCorrection(isRecorded ? old.tables[name]! : DEFAULT_SPEC, specOf(table))) return undefined
  if (isRecorded) return shardsIn(old, name)

  const existing = await existingShards(sources, name, [DEFAULT_SHARD])
  return existing.length > 0 ? existing : undefined
}

/** The same for `shards()`. Every source has the table there, so an empty copy of a broadcast table counts as a missing one. */
async function plainOriginOf(
  { sources, records: [old] }: Start,
  table: Table,
): Promise<readonly Shard[] | undefined> {
  const { name } = table
  const isRecorded = Object.hasOwn(old.tables, name)
  const all = old.sources.map((_, source) => ({ source, suffix: '' }))
  const filled = table.type === 'broadcast' ? await filledShards(sources, name, all) : []

  if (isRecorded && needsCorrection(old.tables[name]!, specOf(table))) return filled.length > 0 ? filled : all
  if (!isRecorded) return filled.length > 0 && filled.length < sources.names.length ? filled : undefined

  // The start of the application records a broadcast table without copying it.
  return filled[0]?.source === 0 && filled.length < all.length ? filled : undefined
}

/** Another algorithm alone is an ordinary rebalance. */
function needsCorrection(recorded: TableSpec, configured: TableSpec): boolean {
  return withoutAlgorithm(recorded) !== withoutAlgorithm(configured)
}

function withoutAlgorithm(spec: TableSpec): string {
  return JSON.stringify({ ...spec, algorithm: undefined })
}
