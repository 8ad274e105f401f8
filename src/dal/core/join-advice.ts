// A statement is refused if no condition links one of its sharded tables to the others. Often its author has written such a
// condition, but in a form that the planner does not use. "Join it on its key" would then be useless advice, so this file looks
// for the attempt. It only chooses the text of the refusal.
import { aliasOf, columnOf, is, itemsOf, type Node, nodesOf, operatorOf, withoutAlias } from './ast.ts'
import type { Catalog } from './catalog.ts'
import { type Conditions, haveSameKeyType, keyOwner } from './conditions.ts'
import { keyColumnOf } from './keys.ts'
import { namesIn } from './raw-sql.ts'
import type { Analysis, Occurrence, Scope } from './scopes.ts'

/** A table whose shard key an operand may mean. */
interface Key {
  readonly occurrence: Occurrence
  /** The name that the operand needs, such as `orders.user_id`. Undefined if the planner recognises it as it is. */
  readonly qualifiedName?: string
}

/** Tells how to change a statement so that `unlinked` needs only the shard of the other tables. */
export function joinAdviceFor(
  unlinked: Occurrence,
  analysis: Analysis,
  conditions: Conditions,
  catalog: Catalog,
): string {
  const { name, key } = unlinked.table

  for (const { condition, scope } of analysis.filters)
    for (const conjunct of conditions.conjunctsOf(condition)) {
      const advice =
        adviceForKeys(conjunct, scope, unlinked, conditions, catalog) ??
        adviceForDerivedColumn(conjunct, scope, unlinked) ??
        adviceForRawSql(conjunct, unlinked)
      if (advice) return advice
    }

  const alias = derivedTableAround(unlinked, analysis)
  if (alias !== undefined) return derivedTableAdvice(alias)

  return `filter ${name} by one value of ${key}, join it on that key to a table that it is bound to, or run separate statements`
}

/** For `a = b` and `a in (select b …)` on the key of `unlinked` and that of another table. */
function adviceForKeys(
  node: Node,
  scope: Scope,
  unlinked: Occurrence,
  conditions: Conditions,
  catalog: Catalog,
): string | undefined {
  if (!is(node, 'BinaryOperationNode')) return undefined
  const leftKeys = keysMeantBy(node.leftOperand, scope, catalog)
  const rightKeys = operatorOf(node) === '=' ? keysMeantBy(node.rightOperand, scope, catalog) : []
  const selected = operatorOf(node) === 'in' && conditions.selectedKeyOwner(node.rightOperand)
  if (selected) rightKeys.push({ occurrence: selected })

  for (const left of leftKeys)
    for (const right of rightKeys) {
      const isAttempt = (left.occurrence === unlinked) !== (right.occurrence === unlinked)
      if (isAttempt) return adviceForPair(left, right, catalog)
    }
  return undefined
}

/** The causes that a table name would not remove come first. */
function adviceForPair(left: Key, right: Key, catalog: Catalog): string | undefined {
  const first = left.occurrence.table
  const second = right.occurrence.table

  if (first.algorithm !== second.algorithm)
    return `${first.name} and ${second.name} are not bound, so equal keys may be in different shards; bind them with boundTo, or run separate statements`

  if (!haveSameKeyType(first, second, catalog)) {
    const keys = [first, second].map(
      (table) => `${table.name}.${table.key} (${keyColumnOf(table, catalog).type})`,
    )
    return `the keys ${keys.join(' and ')} have different types; give them the same type, or run separate statements`
  }

  const names = [left, right].flatMap(({ qualifiedName }) => qualifiedName ?? [])
  if (names.length === 0) return undefined
  return `a shard key in the condition needs the name of its table; write ${names.join(' and ')}`
}

/** The planner recognises a bare name as a key only if exactly one table of its own scope has that key. SQL also looks outside. */
function keysMeantBy(operand: Node, scope: Scope, catalog: Catalog): Key[] {
  const occurrence = keyOwner(operand, scope)
  if (occurrence) return [{ occurrence }]
  const reference = columnOf(operand)
  if (!reference || reference.table !== undefined) return []

  // The name belongs to the innermost scope in which a table has such a column.
  for (let outer: Scope | undefined = scope; outer; outer = outer.parent) {
    const owners = [...outer.relations].filter(([, { name = '' }]) =>
      catalog.get(name)?.has(reference.column),
    )
    if (owners.length === 0) continue
    return owners.flatMap(([alias, { occurrence }]) =>
      occurrence?.table.key === reference.column
        ? { occurrence, qualifiedName: `${alias}.${reference.column}` }
        : [],
    )
  }
  return []
}

/** For an equality of the key of `unlinked` and a column of a derived table that reads a sharded one. */
function adviceForDerivedColumn(node: Node, scope: Scope, unlinked: Occurrence): string | undefined {
  if (!is(node, 'BinaryOperationNode') || operatorOf(node) !== '=') return undefined
  const operands = [node.leftOperand, node.rightOperand]
  if (!operands.some((operand) => keyOwner(operand, scope) === unlinked)) return undefined

  const aliases = operands.flatMap((operand) => columnOf(operand)?.table ?? [])
  const alias = aliases.find((each) => scope.relations.get(each)?.derived?.occurrences.length)
  return alias === undefined ? undefined : derivedTableAdvice(alias)
}

/** The alias of the derived table whose own FROM or JOIN has this occurrence. */
function derivedTableAround(occurrence: Occurrence, { root, scopes }: Analysis): string | undefined {
  const select = scopes.find(({ occurrences }) => occurrences.includes(occurrence))?.node
  const items = nodesOf(root).flatMap(itemsOf)
  const item = items.find((each) => withoutAlias(each) === select)
  return item && aliasOf(item)
}

function derivedTableAdvice(alias: string): string {
  return `a join on a column of the derived table ${alias} is not used for routing; join the sharded tables themselves on their keys, or run separate statements`
}

/** For a condition in raw SQL that names the key of `unlinked`. */
function adviceForRawSql(node: Node, { table }: Occurrence): string | undefined {
  if (!is(node, 'RawNode')) return undefined
  const columns = nodesOf(node).flatMap((each) =>
    is(each, 'RawNode') ? namesIn(each) : (columnOf(each) ?? []),
  )
  if (!columns.some(({ column }) => column === table.key)) return undefined
  return `a condition in raw SQL is not used for routing; compare ${table.name}.${table.key} with where(), whereRef() or onRef(), or run separate statements`
}
