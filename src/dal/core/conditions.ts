import type * as K from 'kysely'
import type { Shard } from './algorithms.ts'
import { columnOf, is, type Node, operatorOf, unwrapRaw, withoutAlias } from './ast.ts'
import type { Catalog } from './catalog.ts'
import type { EngineRules } from './engine-rules.ts'
import { comparedKey, keyColumnOf } from './keys.ts'
import type { ShardedTable } from './layout.ts'
import { bindsLooserThanAnd } from './raw-sql.ts'
import type { Analysis, Filter, Occurrence, Scope } from './scopes.ts'

/** The shards that can contribute rows; undefined stands for all. */
export type Shards = readonly Shard[] | undefined

/** A row of `to` contributes only together with a row of `from` that has the same key, and so the same shard. */
export interface Link {
  readonly from: Occurrence
  readonly to: Occurrence
}

/** The operator that has the same meaning when the operands are swapped. */
const MIRRORED: Readonly<Record<string, string>> = { '<': '>', '<=': '>=', '>': '<', '>=': '<=', '=': '=' }

/**
 * Derives from the WHERE and ON conditions which shards each occurrence needs. It uses only comparisons that reject NULL, so
 * the result also holds on the nullable side of an outer join.
 */
export class Conditions {
  readonly links: Link[] = []
  readonly #shards = new Map<Occurrence, Shards>()
  readonly #analysis: Analysis
  readonly #catalog: Catalog
  readonly #rules: EngineRules

  constructor(analysis: Analysis, catalog: Catalog, rules: EngineRules) {
    this.#analysis = analysis
    this.#catalog = catalog
    this.#rules = rules

    for (const filter of analysis.filters) {
      for (const target of filter.targets)
        this.#restrict(target, this.#shardsFor(filter.condition, target, filter.scope))
      if (analysis.occurrences.length > 1)
        for (const conjunct of this.conjunctsOf(filter.condition)) this.#findLinks(conjunct, filter)
    }
    this.#propagate()
  }

  shardsOf(occurrence: Occurrence): Shards {
    return this.#shards.get(occurrence)
  }

  /** Adds a link that no condition states. */
  follow(from: Occurrence, to: Occurrence): void {
    this.links.push({ from, to })
    this.#propagate()
  }

  /** True if the statement is an UPDATE of one table whose WHERE requires the key to equal this value. */
  keepsKey(value: unknown): boolean {
    const { root } = this.#analysis
    if (!is(root, 'UpdateQueryNode') || root.joins || !root.where) return false

    const { rootScope, targetOccurrence } = this.#analysis
    const column = keyColumnOf(targetOccurrence.table, this.#catalog)
    const key = comparedKey(value, column, this.#rules)
    if (key === undefined) return false

    return this.conjunctsOf(root.where.where).some((node) => {
      if (!is(node, 'BinaryOperationNode') || operatorOf(node) !== '=') return false
      if (keyOwner(node.leftOperand, rootScope) !== targetOccurrence) return false
      const operand = unwrapRaw(node.rightOperand)
      return is(operand, 'ValueNode') && comparedKey(operand.value, column, this.#rules) === key
    })
  }

  /** The parts of a condition that every matching row satisfies. */
  conjunctsOf(node: Node): readonly Node[] {
    if (is(node, 'ParensNode')) return this.conjunctsOf(node.node)

    // With an OR in raw SQL, the tree does not show how the engine groups the condition, so no part is certain.
    if (bindsLooserThanAnd(node, this.#rules.readsPipesAsOr)) return is(node, 'OrNode') ? [node] : []

    const flatten = (each: Node): readonly Node[] =>
      is(each, 'AndNode') ? [...flatten(each.left), ...flatten(each.right)] : this.conjunctsOf(each)
    return is(node, 'AndNode') ? flatten(node) : [node]
  }

  /** For `select key from table where …`, whose rows each come from one shard: that table. */
  selectedKeyOwner(node: Node): Occurrence | undefined {
    if (!is(node, 'SelectQueryNode')) return undefined
    const [selected, ...otherColumns] = node.selections ?? []
    if (!selected || otherColumns.length > 0) return undefined

    // With these clauses, whether a row is selected may depend on rows of other shards.
    const { limit, offset, fetch, groupBy, having, distinctOn, setOperations, endModifiers } = node
    if (limit ?? offset ?? fetch ?? groupBy ?? having ?? distinctOn ?? setOperations ?? endModifiers)
      return undefined

    // A subquery that the statement uses twice has two scopes, and this use cannot be told from the other.
    const [scope, ...otherScopes] = this.#analysis.scopes.filter((each) => each.node === node)
    if (!scope || otherScopes.length > 0) return undefined

    const owner = keyOwner(withoutAlias(selected.selection), scope)
    return owner && scope.occurrences.includes(owner) ? owner : undefined
  }

  /** Each pass carries a restriction across at least one more link. */
  #propagate(): void {
    for (let pass = 1; pass < this.#analysis.occurrences.length; pass++)
      for (const { from, to } of this.links) this.#restrict(to, this.shardsOf(from))
  }

  #restrict(occurrence: Occurrence, shards: Shards): void {
    if (shards) this.#shards.set(occurrence, intersection(this.#shards.get(occurrence), shards))
  }

  /** The shards in which rows of `target` can satisfy a condition. */
  #shardsFor(condition: Node, target: Occurrence, scope: Scope): Shards {
    let shards: Shards
    for (const node of this.conjunctsOf(condition)) {
      if (is(node, 'BinaryOperationNode')) {
        shards = intersection(shards, this.#shardsForComparison(node, target, scope))
      } else if (is(node, 'OrNode')) {
        const left = this.#shardsFor(node.left, target, scope)
        const right = this.#shardsFor(node.right, target, scope)
        shards = intersection(shards, union(left, right))
      }
    }
    return shards
  }

  #shardsForComparison(node: K.BinaryOperationNode, target: Occurrence, scope: Scope): Shards {
    // Bring the comparison into the form `key operator operand`.
    let operator = operatorOf(node)
    let operand = unwrapRaw(node.rightOperand)
    if (keyOwner(node.leftOperand, scope) !== target) {
      if (keyOwner(operand, scope) !== target) return undefined
      operator = MIRRORED[operator ?? '']
      operand = unwrapRaw(node.leftOperand)
    }

    if (operator === '=' || operator === 'in')
      return this.#shardsOfValues(target.table, valuesOf(operand, operator))
    return this.#shardsOfRange(target.table, operator, operand)
  }

  #shardsOfValues(table: ShardedTable, values: readonly unknown[] | undefined): Shards {
    const column = keyColumnOf(table, this.#catalog)
    if (!values) return undefined

    const shards: Shard[] = []
    for (const value of values) {
      // NULL equals no key.
      if (value === null) continue
      const key = comparedKey(value, column, this.#rules)
      if (key === undefined) return undefined
      const shard = table.algorithm.shardOf(key)
      if (shard && !shards.includes(shard)) shards.push(shard)
    }
    return shards
  }

  /** Only ranges and intervals keep neighbouring keys together. Their canonical keys are integers. */
  #shardsOfRange(table: ShardedTable, operator: string | undefined, operand: Node): Shards {
    const { algorithm } = table
    const column = keyColumnOf(table, this.#catalog)
    if (!algorithm.shardsBetween) return undefined

    const boundOf = (node: Node): bigint | undefined => {
      const key = is(node, 'ValueNode') ? comparedKey(node.value, column, this.#rules) : undefined
      return key === undefined ? undefined : BigInt(key)
    }
    if (operator === 'between' && is(operand, 'AndNode'))
      return algorithm.shardsBetween(boundOf(operand.left), boundOf(operand.right))

    const bound = boundOf(operand)
    if (bound === undefined) return undefined
    if (operator === '>' || operator === '>=') return algorithm.shardsBetween(bound, undefined)
    if (operator !== '<' && operator !== '<=') return undefined

    // As text, a time can be less than another spelling of the same time, so `<` may find rows at the bound itself.
    const mayFindBound = operator === '<=' || (column.kind !== 'integer' && this.#rules.comparesTimesAsText)
    return algorithm.shardsBetween(undefined, mayFindBound ? bound : bound - 1n)
  }

  /** Finds the links of `key = key` and `key in (select key …)`. A link leads only to a table whose rows the filter removes. */
  #findLinks(node: Node, { scope, targets }: Filter): void {
    if (!is(node, 'BinaryOperationNode')) return
    const operator = operatorOf(node)
    const left = keyOwner(node.leftOperand, scope)

    if (operator === 'in') this.#link(left, this.selectedKeyOwner(node.rightOperand))
    if (operator !== '=') return

    const right = keyOwner(node.rightOperand, scope)
    if (right && targets.includes(right)) this.#link(left, right)
    if (left && targets.includes(left)) this.#link(right, left)
  }

  /** Equal keys are in one shard only if the tables are bound, which gives them the same algorithm object. */
  #link(from: Occurrence | undefined, to: Occurrence | undefined): void {
    if (!from || !to || from.table.algorithm !== to.table.algorithm) return
    if (haveSameKeyType(from.table, to.table, this.#catalog)) this.links.push({ from, to })
  }
}

/** True if keys that the engine finds equal have the same canonical key. The integer 4 may equal the text '04'. */
export function haveSameKeyType(a: ShardedTable, b: ShardedTable, catalog: Catalog): boolean {
  const keyA = keyColumnOf(a, catalog)
  const keyB = keyColumnOf(b, catalog)
  // The kind `time` has both dates and timestamps.
  return keyA.kind === keyB.kind && (keyA.kind !== 'time' || keyA.type === keyB.type)
}

/** The occurrence whose shard key an expression refers to, if it surely does. */
export function keyOwner(node: Node, scope: Scope): Occurrence | undefined {
  const reference = columnOf(node)
  if (!reference) return undefined

  // A bare name is not looked up in outer scopes: a table of this one, whose columns may be unknown, could have it too.
  if (reference.table === undefined) {
    const owners = scope.occurrences.filter(({ table }) => table.key === reference.column)
    return owners.length === 1 ? owners[0] : undefined
  }

  for (let outer: Scope | undefined = scope; outer; outer = outer.parent) {
    const relation = outer.relations.get(reference.table)
    if (relation) return relation.occurrence?.table.key === reference.column ? relation.occurrence : undefined
  }
  return undefined
}

/** The values of `= value`, `= any(array)` and `in (values)`. Undefined if one of them is an expression. */
function valuesOf(operand: Node, operator: '=' | 'in'): readonly unknown[] | undefined {
  if (operator === '=') {
    if (is(operand, 'ValueNode')) return [operand.value]
    const list = is(operand, 'FunctionNode') && operand.func === 'any' ? operand.arguments[0] : undefined
    return is(list, 'ValueNode') && Array.isArray(list.value) ? list.value : undefined
  }

  if (is(operand, 'PrimitiveValueListNode')) return operand.values
  if (!is(operand, 'ValueListNode')) return undefined
  const nodes = operand.values.map(unwrapRaw)
  return nodes.every((node) => is(node, 'ValueNode')) ? nodes.map((node) => node.value) : undefined
}

function intersection(a: Shards, b: Shards): Shards {
  return a && b ? a.filter((shard) => b.includes(shard)) : (a ?? b)
}

function union(a: Shards, b: Shards): Shards {
  return a && b && [...new Set([...a, ...b])]
}
