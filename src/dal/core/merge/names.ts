// GROUP BY, ORDER BY and HAVING can refer to the select list, by an alias or by a position. The planner copies their
// expressions into the select list as hidden columns, where such a reference has no meaning or another one. So it replaces each
// reference by the selected expression, and refuses those that it cannot replace with certainty.
import type * as K from 'kysely'
import { aliasOf, column, columnOf, is, type Node, nodesOf, unwrapRaw, withoutAlias } from '../ast.ts'
import { codeOf, topLevelCodeOf } from '../raw-sql.ts'
import { type MergedSelect, outputName } from './merged-select.ts'

export type Clause = 'GROUP BY' | 'ORDER BY' | 'HAVING'

const EMPTY_LIST = /^\s*\(\s*\)\s*$/
/** A position, a list, a direction or WITH ROLLUP. */
const MORE_THAN_AN_EXPRESSION = /^\s*\d+\s*$|,|\b(?:asc|desc|nulls|rollup)\b/i
/** A whole word that is not the name of a called function. */
const NAME = /[\p{L}\p{N}_]+(?![\p{L}\p{N}_]|\s*\()/gu

/** An expression that means in the select list what `node` means in its clause. */
export function resolveNames(select: MergedSelect, node: Node, clause: Clause): Node {
  const reference = columnOf(node)
  if (reference && reference.table === undefined) {
    const selected = selectedByName(select, reference.column, clause)
    if (selected) return selected
  }
  if (reference && !select.selections.some(aliasOf)) return node

  checkIsOneExpression(select, node, clause)
  // The planner has checked the other clauses before.
  if (clause === 'GROUP BY') select.checkExpression(node)
  checkUsesNoAlias(select, node, clause)
  return node
}

/** The selected expression that a bare name surely refers to. */
function selectedByName(select: MergedSelect, name: string, clause: Clause): Node | undefined {
  const selected = select.selections.find((each) => outputName(each) === name)
  const expression = selected && withoutAlias(selected)

  // Every engine looks up a name of ORDER BY in the select list first.
  if (clause === 'ORDER BY') return expression ?? starredColumn(select, name)

  // In the other clauses a column of a table may take precedence, as in `select a + 1 as a from t group by a`.
  if (!expression) return undefined
  const isThatColumn = columnOf(expression)?.column === name
  return isThatColumn || !mayBeColumn(select, name) ? expression : undefined
}

/** In `select a.* from a, b order by id`, the name means `a.id`. In the select list it would be ambiguous. */
function starredColumn(select: MergedSelect, name: string): K.ReferenceNode | undefined {
  for (const each of select.selections) {
    if (!is(each, 'ReferenceNode') || each.column.kind !== 'SelectAllNode' || !each.table) continue
    const reference: K.ReferenceNode = { kind: 'ReferenceNode', table: each.table, column: column(name) }
    if (select.declaredColumnOf(reference)) return reference
  }
  return undefined
}

/** A table whose columns are not in the catalog, such as a derived one, may have any column. */
function mayBeColumn({ scope, catalog }: MergedSelect, name: string): boolean {
  return [...scope.relations.values()].some((relation) => catalog.get(relation.name ?? '')?.has(name) ?? true)
}

function checkIsOneExpression(select: MergedSelect, node: Node, clause: Clause): void {
  const inner = unwrapRaw(node)
  if (is(inner, 'RawNode') && EMPTY_LIST.test(inner.sqlFragments.join('?')))
    select.refuse(`the empty list in ${clause}`, 'leave it out')

  if (mayBeMoreThanAnExpression(inner))
    select.refuse(`a position, list or direction in raw SQL in ${clause}`, 'give each expression separately')
}

function mayBeMoreThanAnExpression(node: Node): boolean {
  // An engine may take a value for a position.
  if (!is(node, 'RawNode')) return is(node, 'ValueNode')
  const code = topLevelCodeOf(node)
  return code === undefined || MORE_THAN_AN_EXPRESSION.test(code)
}

/** Engines differ in whether a name within an expression, as in `order by total + 1`, means an alias or a column. */
function checkUsesNoAlias(select: MergedSelect, node: Node, clause: Clause): void {
  const names = nodesOf(node)
    .flatMap(bareNamesOf)
    .map((name) => name.toLowerCase())

  for (const selected of select.selections) {
    const alias = aliasOf(selected)
    if (alias === undefined || !names.includes(alias.toLowerCase())) continue
    // With `a as a`, both meanings are the same.
    if (columnOf(withoutAlias(selected))?.column === alias) continue
    // In `select sum(a) as a … order by sum(a)`, all engines take the column as the argument.
    const declared = select.findColumn({ table: undefined, column: alias })
    if (declared && is(node, 'AggregateFunctionNode')) continue

    const forColumn = declared ? `write ${declared.alias}.${alias} if you mean the column, or else ` : ''
    select.refuse(`the alias ${alias} in ${clause}`, `${forColumn}repeat the expression of the alias`)
  }
}

/** The names in a node itself that may be aliases. */
function bareNamesOf(node: Node): readonly string[] {
  if (is(node, 'RawNode')) return codeOf(node).match(NAME) ?? []
  if (is(node, 'IdentifierNode')) return [node.name]
  const reference = columnOf(node)
  return reference && reference.table === undefined ? [reference.column] : []
}
