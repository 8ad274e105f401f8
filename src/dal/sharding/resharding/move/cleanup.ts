// The last phase of a rebalance. The copies are verified, and each step here can be repeated.
import { actualName, ast } from '../../../core/index.ts'
import type { Session } from '../../../engines/session.ts'
import { createSteps, type Entry, stepOf } from '../../ddl/ddl-journal.ts'
import { run } from '../../layout/own-tables.ts'
import type { TableMove } from '../table-move.ts'
import { dropCreatedIndexes, type Lookup, prepareLookup } from './indexes.ts'
import { ancestorsOf } from './relations.ts'
import type { MoveSources } from './sources.ts'
import { once } from './steps.ts'
import { forgetMoveSteps, onTables } from './undo.ts'

export interface Cleanup {
  /** Parents before the tables that refer to them. */
  readonly moves: readonly TableMove[]
  readonly parents: ReadonlyMap<TableMove, ReadonlySet<TableMove>>
  readonly entries: readonly Entry[]
}

/** Deletes the moved rows from the old shards, and removes the fence. `step` is called with each number of deleted rows. */
export async function cleanUp(
  sources: MoveSources,
  cleanup: Cleanup,
  step: (rows: number) => void,
): Promise<void> {
  const { moves, parents } = cleanup
  for (const source of sources.names.keys())
    for (const lookup of await lookupsIn(sources, source, moves))
      await sources.write(source, (session) => prepareLookup(sources, session, lookup))

  for (const [at, move] of [...moves.entries()].reverse()) {
    const referrers = moves.slice(0, at).filter((other) => ancestorsOf(other, parents).has(move))
    await move.clean(referrers, step)
  }

  for (const source of sources.names.keys()) {
    for (const move of moves) await move.checkDrops(source)
    await sources.write(source, (session) => finish(sources, session, source, cleanup))
  }
}

/** The lookups that the deletes in one source cause. */
async function lookupsIn(
  sources: MoveSources,
  source: number,
  moves: readonly TableMove[],
): Promise<Lookup[]> {
  const byKey = moves.flatMap((move) => {
    const { table } = move
    if (table.type !== 'sharded') return []
    const losing = move.old.filter((shard) => shard.source === source && move.loses(shard))
    return losing.map((shard) => ({ table: actualName(table.name, shard), columns: [table.key] }))
  })
  if (!sources.engine.alwaysChecksForeignKeys) return byKey

  // Foreign keys come first, because the index of one may serve the shard key as well.
  const foreignKeys = await sources.use(source, (session) => sources.engine.foreignKeys(session))
  return [...foreignKeys.filter(({ parent }) => byKey.some(({ table }) => table === parent)), ...byKey]
}

/** Drops the emptied tables, makes the journal of schema changes match the new layout, and removes the fence. */
async function finish(
  sources: MoveSources,
  session: Session,
  source: number,
  { moves, entries }: Cleanup,
): Promise<void> {
  await createSteps(session)
  const old: string[] = []
  const dropped: string[] = []
  for (const move of moves) {
    const { name } = move.table
    const changes = entries.filter(({ change }) => change.table === name)
    for (const shard of move.old.filter((each) => each.source === source)) old.push(actualName(name, shard))

    for (const shard of move.added.filter((each) => each.source === source))
      for (const { seq } of changes) await once(session, stepOf(seq, shard), async () => {})

    for (const shard of move.removed.filter((each) => each.source === source)) {
      dropped.push(actualName(name, shard))
      for (const { seq } of changes)
        await run(session, ast.raw`delete from fenbu_step where step = ${ast.value(stepOf(seq, shard))}`)
    }
  }

  await onTables(sources, session, 'drop table if exists', dropped)
  await dropCreatedIndexes(sources, session, old)
  await forgetMoveSteps(session)
  await sources.engine.unfence(session)
}
