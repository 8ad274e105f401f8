import { shown } from '../../../../platform/base/index.ts'
import { actualName, type Shard, type ShardedTable } from '../../../core/index.ts'
import { quoted, type Session } from '../../../engines/session.ts'
import type { Findings } from '../../layout/findings.ts'
import type { TableMove } from '../table-move.ts'
import { type ForeignKey, failed, type Trigger, textRows } from './engine.ts'
import type { MoveSources } from './sources.ts'

/** An actual table of a configured one. */
interface Place {
  readonly move: TableMove
  readonly shard: Shard
}

/**
 * Finds foreign keys, triggers and views that would make a move fail or change other rows. The schema builder refuses most
 * of them, so they come from raw SQL. Returns the tables to which each table refers.
 */
export async function checkRelations(
  sources: MoveSources,
  moves: readonly TableMove[],
  isPlain: boolean,
  problems: Findings,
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
        const [from, to] = [child?.move.table, parent?.move.table]
        if (isPlain && source > 0 && to?.type === 'broadcast' && child?.move.loses(child.shard))
          await problems.collect(() => checkSameParents(sources, session, key))

        // `checkCorrections` may have reported the key already.
        const isReported =
          !isPlain && (child?.move.isCorrected || parent?.move.isCorrected) && problems.hasSql(key.dropSql)
        if (isReported || canMove(key, child, parent)) continue
        if (isPlain && from?.type === 'sharded' && to?.type === 'sharded')
          await problems.collect(() => checkSameKeys(sources, session, key, from, to))
        else
          problems.add(
            `the foreign key from ${name}.${key.table} to ${key.parent} would cross shards after the move; ${isPlain ? "give both tables a key, make the parent 'broadcast', or " : ''}drop it`,
            key.dropSql,
          )
      }

      for (const trigger of await engine.triggers(session))
        if (wouldFire(trigger, places.get(trigger.table)))
          problems.add(
            `moving the rows would fire the ${trigger.event} trigger ${trigger.name} on ${name}.${trigger.table}; drop it, and create it again after the rebalance`,
            trigger.dropSql,
          )

      for (const [table, { move, shard }] of places) {
        const dependents = move.removed.includes(shard) ? await engine.dependentsOf(session, table) : []
        for (const { description, dropSql } of dependents)
          problems.add(`${description} needs ${name}.${table}, which the new layout lacks; drop it`, dropSql)
        if (move.loses(shard)) await problems.collect(async () => engine.checkDelete?.(session, table))
      }
    })
  }

  // Only a table that the rebalance creates gets its foreign keys after its rows. Those of a plain layout are deferred.
  for (const move of engine.alwaysChecksForeignKeys && !isPlain ? moves : [])
    if (move.prepared.length > 0 && ancestorsOf(move, parents).has(move))
      problems.add(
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
  // The cleanup drops this copy of a former broadcast table, and its foreign keys with it.
  if (from?.type === 'unsharded' && child!.move.added.length === 0 && from.source !== child!.shard.source)
    return true
  if (from?.type === 'sharded' && to?.type === 'sharded' && from.algorithm === to.algorithm)
    if (child!.shard.suffix === parent!.shard.suffix && targets[columns.indexOf(from.key)] === to.key)
      return true

  const staysInSource = !child || child.move.added.every(({ source }) => source === child.shard.source)
  return (
    staysInSource &&
    !(parent && (parent.move.loses(parent.shard) || parent.move.removed.includes(parent.shard)))
  )
}

/** A new source gets the broadcast rows of the first. The application writes each copy, and may have given them other ids. */
async function checkSameParents(sources: MoveSources, session: Session, key: ForeignKey): Promise<void> {
  const [child, parent] = [key.table, key.parent].map((name) => quoted(sources.flavor, name))
  const all = `select ${key.targets.map((target) => textOf(sources, 'p', target)).join(', ')} from ${parent} p`
  const copied = await sources.use(0, (first) => textRows(first, all))
  const known = new Set(copied.map((row) => JSON.stringify(row)))

  const used = await textRows(
    session,
    `${all} where exists (select 1 from ${child} c where ${joinOf(session, key)})`,
  )
  const missing = used.find((row) => !known.has(JSON.stringify(row)))
  if (missing)
    throw failed(
      `${session.label}.${key.table} refers to the row ${shown(missing.join(', '))} of the broadcast table ${key.parent}, which ${sources.names[0]} lacks; give all copies the same rows, with the same ids`,
    )
}

function textOf({ engine, flavor }: MoveSources, alias: string, column: string): string {
  return `cast(${alias}.${quoted(flavor, column)} as ${engine.exactTextType})`
}

/** The condition that joins the child `c` with the parent `p`. */
function joinOf({ engine: { name } }: Session, { columns, targets }: ForeignKey): string {
  return columns
    .map((column, at) => `c.${quoted(name, column)} = p.${quoted(name, targets[at]!)}`)
    .join(' and ')
}

/** The foreign keys of an ORM seldom include the shard key, so the rows themselves must show that they stay together. */
async function checkSameKeys(
  sources: MoveSources,
  session: Session,
  key: ForeignKey,
  child: ShardedTable,
  parent: ShardedTable,
): Promise<void> {
  const quote = (name: string): string => quoted(session.engine.name, name)
  const own = textOf(sources, 'c', child.key)
  const other = textOf(sources, 'p', parent.key)
  const sql = `select ${own} as own, ${other} as other from ${quote(child.name)} c join ${quote(parent.name)} p on ${joinOf(session, key)} where ${own} <> ${other} limit 1`
  const [row] = await textRows(session, sql)
  if (row)
    throw failed(
      `a row of ${session.label}.${child.name} with the key ${shown(row[0])} refers to a row of ${parent.name} with the key ${shown(row[1])}, so their foreign key could cross shards after the move; change the row, or drop the foreign key`,
    )
}

function wouldFire({ event }: Trigger, place: Place | undefined): boolean {
  if (event === 'insert') return place?.move.prepared.includes(place.shard) ?? false
  return event === 'delete' && (place?.move.loses(place.shard) ?? false)
}
