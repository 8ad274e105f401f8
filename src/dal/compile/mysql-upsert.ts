import type * as K from 'kysely'
import { ast, codeOf, dalError, type Node } from '../core/index.ts'

const { is, raw } = ast

/** Session variables of a translated upsert. The caller resets them before the statement. */
export const RESET_UPSERT = 'set @fenbu_skipped = 0, @fenbu_apply = 0'
export const READ_SKIPPED = 'select @fenbu_skipped'

/** True for a list of values with a conflict target of plain columns, or none. Other upserts are refused when they run. */
export function isTranslatable({ onConflict, columns, values }: K.InsertQueryNode): boolean {
  const hasOtherTarget = onConflict?.constraint ?? onConflict?.indexExpression ?? onConflict?.indexWhere
  return !hasOtherTarget && Boolean(columns?.length) && is(values, 'ValuesNode')
}

/**
 * Translates ON CONFLICT into ON DUPLICATE KEY UPDATE. The two differ in three ways, which the translation removes: MySQL
 * reacts to every unique key, has no WHERE, and lets an assignment see the ones before it.
 */
export function withOnDuplicateKey({ onConflict, ...node }: K.InsertQueryNode): K.InsertQueryNode {
  const { columns = [], updates = [], updateWhere } = onConflict!
  const table = ast.tableName(node.into!)

  // The conflict is on the target if the new row has the same values there. One on another unique key must fail.
  const isTarget = ast.joined([raw`true`, ...columns.map((each) => raw`${each} = values(${each})`)], ' and ')
  const failure = raw`(select 1 union all select 2)`

  // The condition is evaluated once, before any column changes. The rows that it skips are counted for the result.
  const condition = updateWhere ? inserted(updateWhere.where) : raw`true`
  const applies = updates.length === 0 ? raw`false` : condition
  const decide = raw`if(@fenbu_apply := (${applies}) is true, 1, @fenbu_skipped := @fenbu_skipped + 1)`

  // The first assignment sets a column to itself, and exists only to evaluate those two.
  const first = columns[0] ?? node.columns![0]!
  const guard = raw`if(if(${isTarget}, ${decide}, ${failure}), ${first}, ${first})`
  const assignments = ordered(table, updates).map(({ column, value }) =>
    update(column, updateWhere ? raw`if(@fenbu_apply, ${inserted(value)}, ${column})` : inserted(value)),
  )
  return {
    ...node,
    onDuplicateKey: { kind: 'OnDuplicateKeyNode', updates: [update(first, guard), ...assignments] },
  }
}

/** Puts each assignment before those that overwrite a column which it reads. `table` is the target's name or alias. */
export function ordered(table: string, updates: readonly K.ColumnUpdateNode[]): K.ColumnUpdateNode[] {
  const reads = ({ value }: K.ColumnUpdateNode, name: string | undefined): boolean =>
    name !== undefined &&
    ast.nodesOf(value).some((node) => {
      const reference = ast.columnOf(node)
      if (reference) return reference.column === name && (reference.table ?? table) === table
      const words = is(node, 'RawNode') ? codeOf(node).split(/[^\p{L}\p{N}_]+/u) : []
      return words.includes(name)
    })

  const left = new Set(updates)
  const sorted: K.ColumnUpdateNode[] = []
  while (left.size > 0) {
    const isUnread = (each: K.ColumnUpdateNode): boolean =>
      ![...left].some((other) => other !== each && reads(other, ast.columnOf(each.column)?.column))
    const next = [...left].find(isUnread)
    if (!next)
      throw dalError(
        'DAL_UNSUPPORTED',
        `on MySQL, assignments to ${table} cannot read each other; select the row for update, then pass the values`,
      )
    left.delete(next)
    sorted.push(next)
  }
  return sorted
}

/** Replaces `excluded.x` by `values(x)`. */
function inserted(tree: Node): Node {
  return ast.transformed(tree, (node) =>
    is(node, 'ReferenceNode') && ast.columnOf(node)?.table === 'excluded'
      ? raw`values(${node.column})`
      : node,
  )
}

function update(column: Node, value: Node): K.ColumnUpdateNode {
  return { kind: 'ColumnUpdateNode', column, value }
}
