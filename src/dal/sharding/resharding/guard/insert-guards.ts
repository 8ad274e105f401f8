// The fence of a rebalance ends with it, and a process checks the layout only before it sends a statement. An insert guard is a
// trigger that stays, and refuses the keys of other shards, so that a delayed insert cannot reach an old one.
import { createHash } from 'node:crypto'
import {
  actualName,
  type Flavor,
  type KeySet,
  keyColumnIn,
  keySetOf,
  type Layout,
  type Shard,
  type ShardedTable,
  specOf,
} from '../../../core/index.ts'
import type { CommandOptions } from '../command.ts'
import { GUARD, runAll, textRows } from '../move/engine.ts'
import type { MoveSources, Waiting } from '../move/sources.ts'
import { withLock } from '../move/start.ts'
import type { Guard, GuardEngine } from './engine.ts'
import { mysqlGuards } from './mysql.ts'
import { postgresGuards } from './postgres.ts'

const ENGINES: Readonly<Partial<Record<Flavor, GuardEngine>>> = {
  postgres: postgresGuards,
  mysql: mysqlGuards,
}

/** Removes all insert guards while the application runs. Returns the actual tables that had one. */
export function unguard(options: CommandOptions, waiting: Partial<Waiting> = {}): Promise<string[]> {
  return withLock(options, waiting, async ({ sources }) => {
    for (const source of sources.names.keys())
      await sources.use(source, async (session) => sources.engine.checkSeesTriggers?.(session))
    return replaceGuards(sources, undefined, [...sources.names.keys()])
  })
}

/**
 * Gives each hashed or ranged actual table of `layout` its guard, and then removes all other guards. It can be repeated after a
 * crash. It changes only the sources `within`, and returns the tables from which it has removed a guard.
 */
export async function replaceGuards(
  sources: MoveSources,
  layout: Layout | undefined,
  within: readonly number[],
): Promise<string[]> {
  const engine = ENGINES[sources.flavor]
  if (!engine) return []

  const unguarded = new Set<string>()
  for (const source of within) {
    const run = (statements: string[]): Promise<void> =>
      sources.write(source, (session) => runAll(session, statements))
    const existing = await sources.use(source, (session) => textRows(session, engine.listSql))
    const wanted = layout ? await guardsIn(sources, source, layout) : new Map<string, Guard>()

    for (const [name, guard] of wanted) {
      const [, table, dropSql] = existing.find(([each, itsTable]) => each === name && itsTable) ?? []
      // A trigger stays with a table that was renamed.
      if (table !== guard.table) await run([...(dropSql ? [dropSql] : []), ...engine.createSql(name, guard)])
    }

    for (const [name, table, dropSql] of existing) {
      if (wanted.has(name!)) continue
      await run([dropSql!])
      if (table) unguarded.add(`${sources.names[source]}.${table}`)
    }
  }
  return [...unguarded].sort()
}

/** The actual tables of a source that get a guard if they exist. */
export function guardedTablesIn(layout: Layout, source: number): string[] {
  return guardedShardsIn(layout, source).map(({ table, shard }) => actualName(table.name, shard))
}

/** Names the guards that a rebalance will leave in these sources, and the account on which they depend. */
export async function plannedGuardNotes(
  sources: MoveSources,
  layout: Layout,
  within: readonly number[],
): Promise<string[]> {
  const engine = ENGINES[sources.flavor]
  if (!engine) return []

  const notes = []
  for (const source of within) {
    if (guardedTablesIn(layout, source).length === 0) continue
    const definers = engine.hasDefiners ? [await accountIn(sources, source)] : []
    notes.push(guardNote(`${sources.names[source]} gets`, definers))
  }
  return notes
}

/** Names the sources that still have guards. */
export async function leftGuardNotes(sources: MoveSources): Promise<string[]> {
  const engine = ENGINES[sources.flavor]
  if (!engine) return []

  const notes = []
  for (const [source, name] of sources.names.entries()) {
    const objects = await sources.use(source, (session) => textRows(session, engine.listSql))
    const triggers = objects.filter(([, table]) => table)
    const definers = engine.hasDefiners ? triggers.map(([, , , definer]) => definer!) : []
    if (triggers.length > 0) notes.push(guardNote(`${name} still has`, [...new Set(definers)]))
  }
  return notes
}

function guardNote(subject: string, definers: readonly string[]): string {
  const dependence =
    definers.length > 0
      ? ` with the definer ${definers.join(', ')}, and every insert fails if that account is dropped or loses TRIGGER or SELECT`
      : ''
  return `${subject} insert guards${dependence}; run fenbu dal unguard once the old processes are gone`
}

function guardedShardsIn(
  layout: Layout,
  source: number,
): { table: ShardedTable; shard: Shard; keys: KeySet }[] {
  return [...layout.tables.values()].flatMap((table) => {
    if (table.type !== 'sharded') return []
    return table.algorithm.shards.flatMap((shard) => {
      const keys = shard.source === source && keySetOf(table.algorithm, shard)
      return keys ? [{ table, shard, keys }] : []
    })
  })
}

/** By name. A name stands for one definition and its creator, so a new guard can be in place before the old one is dropped. */
async function guardsIn(sources: MoveSources, source: number, layout: Layout): Promise<Map<string, Guard>> {
  const account = await accountIn(sources, source)
  const memberOf = (name: string, value: unknown): string => JSON.stringify({ [name]: value }).slice(1, -1)

  const guards = new Map<string, Guard>()
  for (const { table, shard, keys } of guardedShardsIn(layout, source)) {
    const columns = await sources.columnsOf(table.name, shard)
    if (columns.length === 0) continue

    const recorded = [
      memberOf('source', layout.sources[source]),
      memberOf('sources', layout.sources),
      memberOf(table.name, specOf(table)),
    ]
    const guard = { table: actualName(table.name, shard), key: keyColumnIn(table, columns), keys, recorded }
    const hash = createHash('sha256')
      .update(JSON.stringify([account, guard]))
      .digest('hex')
    guards.set(GUARD + hash.slice(0, 16), guard)
  }
  return guards
}

async function accountIn(sources: MoveSources, source: number): Promise<string> {
  return String(await sources.use(source, (session) => session.scalar('select current_user')))
}
