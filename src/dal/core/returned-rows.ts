// An insert returns its rows in the order of its batch, but does not say which ones it has skipped. To combine the rows of several
// shards in that order, each also returns the columns that tell its rows apart.
import type * as K from 'kysely'
import { column, columnOf, constantOf, type Node, selection } from './ast.ts'
import type { Catalog, ColumnInfo } from './catalog.ts'
import { entriesOf, withRows } from './insert.ts'
import type { ShardedTable } from './layout.ts'
import { hiddenName } from './merge/merge-plan.ts'
import type { RawRow } from './merge/raw-values.ts'
import { matcherOf } from './stored-values.ts'

/** A statement for one shard. In a split insert, `positions` has the index of each row in the batch. */
interface Part {
  readonly node: Node
  readonly positions?: readonly number[]
}

/** The columns in which a returned row can be compared with the values that it was given. Empty unless the insert may skip a row. */
export function identifyingColumnsOf(
  { returning, onConflict, orAction }: K.InsertQueryNode,
  table: ShardedTable,
  catalog: Catalog,
): ColumnInfo[] {
  if (!returning || !(onConflict?.doNothing ?? onConflict?.updateWhere ?? orAction)) return []

  // A row that is updated instead agrees with the given one only in the conflict target.
  const assigned = onConflict?.updates?.map((update) => columnOf(update.column)?.column)
  const target = onConflict?.columns?.map((each) => each.column.name) ?? []
  return [...(catalog.get(table.name)?.values() ?? [])].filter((each) => {
    const { name, isInPrimaryKey } = each
    const isUnique = target.includes(name) || (isInPrimaryKey && !assigned)
    const isComparable = matcherOf(each) !== undefined
    return isComparable && (name === table.key || (isUnique && !assigned?.includes(name)))
  })
}

/** The insert with these columns at the end of its RETURNING. */
export function alsoReturning(node: K.InsertQueryNode, columns: readonly ColumnInfo[]): K.InsertQueryNode {
  if (columns.length === 0) return node
  const hidden = columns.map(({ name }, at) => selection(column(name), hiddenName(at)))
  return {
    ...node,
    returning: { ...node.returning!, selections: [...node.returning!.selections, ...hidden] },
  }
}

/** The index in the batch of each row that a unit has returned, as far as their order needs it. Undefined if that is open. */
export function positionsOfReturned(
  { node, positions }: Part,
  rows: readonly RawRow[],
  columns: readonly ColumnInfo[],
): readonly number[] | undefined {
  if (!positions) return rows.map(() => 0)
  const isOneRun = positions.at(-1)! - positions[0]! === positions.length - 1
  if (isOneRun || rows.length === 0 || rows.length === positions.length) return positions

  // The value of an expression or a default is not known, so it matches any.
  const given = columns.map(({ name }) =>
    entriesOf(node as K.InsertQueryNode, name).map((entry) => constantOf(entry)),
  )
  const matchers = columns.map((each) => matcherOf(each)!)
  const matches = (row: number, index: number): boolean =>
    matchers.every((mayBeStoredAs, at) =>
      mayBeStoredAs(given[at]![index], rows[row]!.at(at - columns.length)),
    )

  // The answer is certain if the earliest match of each row is also the latest.
  const indexes = [...positions.keys()]
  const earliest = firstMatches([...rows.keys()], indexes, matches)
  const latest = firstMatches([...rows.keys()].reverse(), indexes.toReversed(), matches).reverse()
  const isCertain = earliest.length === rows.length && earliest.every((index, at) => index === latest[at])
  return isCertain ? earliest.map((index) => positions[index]!) : undefined
}

/** For each of `rows` in turn, the next of `indexes` that matches it. Shorter than `rows` if one has none. */
function firstMatches(
  rows: readonly number[],
  indexes: readonly number[],
  matches: (row: number, index: number) => boolean,
): number[] {
  const found: number[] = []
  for (const index of indexes)
    if (found.length < rows.length && matches(rows[found.length]!, index)) found.push(index)
  return found
}

/** Divides the insert of a unit wherever a row of another unit comes between two of its own. */
export function runsOf<Unit extends Part>(unit: Unit): Unit[] {
  const node = unit.node as K.InsertQueryNode
  const runs: { rows: K.ValuesItemNode[]; positions: number[] }[] = []
  for (const [at, position] of unit.positions!.entries()) {
    if (runs.at(-1)?.positions.at(-1) !== position - 1) runs.push({ rows: [], positions: [] })
    const run = runs.at(-1)!
    run.rows.push((node.values as K.ValuesNode).values[at]!)
    run.positions.push(position)
  }
  return runs.map(({ rows, positions }) => ({ ...unit, node: withRows(node, rows), positions }))
}
