import { actualName, type Shard } from '../../core/index.ts'
import type { TableMove } from '../table-move.ts'
import { type ForeignKey, failed, type Trigger } from './engine.ts'
import type { MoveSources } from './sources.ts'

/** An actual table of a configured one. */
interface Place {
  readonly move: TableMove
  readonly shard: Shard
}

/**
 * Refuses foreign keys, triggers and views that would make a move fail or change other rows. The schema builder refuses most
 * of them, so they come from raw SQL. Returns the tables to which each table refers.
 */
export async function checkRelations(
  sources: MoveSources,
  moves: readonly TableMove[],
): Promise<Map<TableMove, Set<TableMove>>> {
  const parents = new Map(moves.map((move) => [move, new Set<TableMove>()]))
  const { engine } = sources
  for (const [source, name] of sources.names.entries()) {
    const places = new Map<string, Place>()
    for (const move of moves)
      for (const shard of [...move.old, ...move.added])
        if (shard.source === source) places.set(actualName(move.table.name, shard), { move, shard })
    await sources.use(source, async (session) => {
      for (const key of await engine.foreignKeys(session)) {
        const [child, parent] = [places.get(key.table), places.get(key.parent)]
        if (child && parent) parents.get(child.move)!.add(parent.move)
        if (!canMove(key, child, parent))
          throw failed(
            `the foreign key from ${name}.${key.table} to ${key.parent} would cross shards after the move; drop it`,
          )
      }
      for (const trigger of await engine.triggers(session))
        if (wouldFire(trigger, places.get(trigger.table)))
          throw failed(
            `moving the rows would fire the ${trigger.event} trigger ${trigger.name} on ${name}.${trigger.table}; drop it, and create it again after the rebalance`,
          )
      for (const [table, { move, shard }] of places) {
        const [dependent] = move.removed.includes(shard) ? await engine.dependentsOf(session, table) : []
        if (dependent)
          throw failed(`${dependent} needs ${name}.${table}, which the new layout lacks; drop it`)
        if (move.loses(shard)) await engine.checkDelete?.(session, table)
      }
    })
  }
  // Only a table that the rebalance creates gets its foreign keys after its rows.
  for (const move of sources.flavor === 'postgres' ? moves : [])
    if (move.prepared.length > 0 && ancestorsOf(move, parents).has(move))
      throw failed(
        `${sources.labelOf(move.table.name, move.prepared[0]!)} exists already, and its foreign keys form a cycle; drop it, so that the rebalance creates it`,
      )
  return parents
}

/** The tables to which a table refers, directly or through others. */
export function ancestorsOf(
  move: TableMove,
  parents: ReadonlyMap<TableMove, ReadonlySet<TableMove>>,
): Set<TableMove> {
  const found = new Set(parents.get(move))
  for (const each of found) for (const parent of parents.get(each)!) found.add(parent)
  return found
}

/** True if the rows at both ends of the key stay together. */
function canMove(
  { columns, targets }: ForeignKey,
  child: Place | undefined,
  parent: Place | undefined,
): boolean {
  const [from, to] = [child?.move.table, parent?.move.table]
  if (to?.type === 'broadcast') return true
  if (from?.type === 'sharded' && to?.type === 'sharded' && from.algorithm === to.algorithm)
    if (child!.shard.suffix === parent!.shard.suffix && targets[columns.indexOf(from.key)] === to.key)
      return true
  const staysInSource = !child || child.move.added.every(({ source }) => source === child.shard.source)
  return (
    staysInSource &&
    !(parent && (parent.move.loses(parent.shard) || parent.move.removed.includes(parent.shard)))
  )
}

function wouldFire({ event }: Trigger, place: Place | undefined): boolean {
  if (event === 'insert') return place?.move.prepared.includes(place.shard) ?? false
  return event === 'delete' && (place?.move.loses(place.shard) ?? false)
}
