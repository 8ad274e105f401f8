import { columnOf, is, type Node, nodesOf } from '../ast.ts'
import { keyOwner } from '../conditions.ts'
import { codeOf } from '../raw-sql.ts'
import type { MergedSelect } from './merged-select.ts'

/** The expressions by which rows are grouped: those of GROUP BY, or with DISTINCT the selected ones. */
export class GroupKeys {
  readonly expressions: readonly Node[]
  readonly #select: MergedSelect

  constructor(select: MergedSelect, expressions: readonly Node[]) {
    this.#select = select
    this.expressions = expressions
  }

  has(node: Node): boolean {
    return this.expressions.some((key) => isSame(node, key))
  }

  /** True if all rows of a group are in one shard. The key of a left-joined table is NULL in rows of any shard. */
  includesShardKey(): boolean {
    return this.expressions.some((key) => keyOwner(key, this.#select.scope)?.isNullable === false)
  }

  /**
   * Refuses an expression whose value may differ between the rows of a group. MySQL and SQLite would take the value of any
   * row, and the merge would not pick the same one.
   */
  checkGrouped(expression: Node, label: string): void {
    const isGrouped = (node: Node): boolean => this.has(node) || this.#followsFromPrimaryKey(node)
    const outsideKeys = nodesOf(expression, (node) => !isGrouped(node))

    if (outsideKeys.some((node) => !isGrouped(node) && mayReadRow(node)))
      this.#select.refuse(
        `${label}, which is neither grouped nor aggregated,`,
        'add it to GROUP BY or to the DISTINCT columns',
      )
  }

  /** True for a column of a table whose whole primary key is in GROUP BY, so that a group has only one row of that table. */
  #followsFromPrimaryKey(node: Node): boolean {
    const select = this.#select
    const declared = select.root.groupBy && select.declaredColumnOf(node)
    if (!declared) return false

    const columns = select.catalog.get(declared.table)?.values() ?? []
    const primaryKey = [...columns].filter((column) => column.isInPrimaryKey)
    if (primaryKey.length === 0) return false

    // Without the shard key, a primary key is unique only within each shard.
    const shardKey = select.scope.relations.get(declared.alias)?.occurrence?.table.key
    if (shardKey !== undefined && !primaryKey.some(({ name }) => name === shardKey)) return false

    const grouped = this.expressions.map((key) => select.declaredColumnOf(key))
    return primaryKey.every((column) =>
      grouped.some((key) => key?.alias === declared.alias && key.column === column),
    )
  }
}

/** Any word in raw SQL may be a column. */
function mayReadRow(node: Node): boolean {
  if (is(node, 'RawNode')) return /[\p{L}_]/u.test(codeOf(node))
  return is(node, 'SelectQueryNode') || columnOf(node) !== undefined
}

/** Structural equality. A column without a table equals one with a table: the database rejects it if that is ambiguous. */
function isSame(a: Node, b: Node): boolean {
  if (a === b) return true

  const first = columnOf(a)
  const second = columnOf(b)
  if (first && second) {
    const isSameTable =
      first.table === undefined || second.table === undefined || first.table === second.table
    return isSameTable && first.column === second.column
  }

  return a.kind === b.kind && serialized(a) === serialized(b)
}

function serialized(node: Node): string {
  return JSON.stringify(node, (_, member) => (typeof member === 'bigint' ? `${member}n` : member))
}
