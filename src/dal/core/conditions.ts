import type * as K from 'kysely'
import type { Shard } from './algorithms.ts'
import { columnOf, is, type Node, operatorOf, unwrapRaw, withoutAlias } from './ast.ts'
import type { Catalog, Flavor } from './catalog.ts'
import { comparedKey, keyColumnOf } from './keys.ts'
import { bindsLooserThanAnd } from './raw-sql.ts'
import type { Analysis, Filter, Occurrence, Scope } from './scopes.ts'

/** The shards that can contribute rows; undefined stands for all. */
export type Shards = readonly Shard[] | undefined

/** A row of `to` contributes only together with a row of `from` that has the same key, and so the same shard. */
export interface Link {
  readonly from: Occurrence
  readonly to: Occurrence
}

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
  readonly #flavor: Flavor

  constructor(analysis: Analysis, catalog: Catalog, flavor: Flavor) {
    this.#analysis = analysis
    this.#catalog = catalog
    this.#flavor = flavor
    for (const filter of analysis.filters) {
      for (const target of filter.targets)
        this.#restrict(target, this.#shardsFor(filter.condition, target, filter))
      if (analysis.occurrences.length > 1)
        for (const conjunct of this.#conjunctsOf(filter.condition)) this.#findLinks(conjunct, filter)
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
    const { root, scopes } = this.#analysis
    if (!is(root, 'UpdateQueryNode') || root.joins || !root.where) return false
    const [target] = scopes[0]!.occurrences
    const column = keyColumnOf(target!.table, this.#catalog)
    const key = comparedKey(value, column, this.#flavor)
    const requiresKey = (node: Node): boolean => {
      if (!is(node, 'BinaryOperationNode') || operatorOf(node) !== '=') return false
      const operand = unwrapRaw(node.rightOperand)
      const isKey = keyOwner(node.leftOperand, scopes[0]!) === target && is(operand, 'ValueNode')
      return isKey && comparedKey(operand.value, column, this.#flavor) === key
    }
    return key !== undefined && this.#conjunctsOf(root.where.where).some(requiresKey)
  }

  /** Each pass carries a restriction across at least one more link. */
  #propagate(): void {
    for (let pass = 1; pass < this.#analysis.occurrences.length; pass++)
      for (const { from, to } of this.links) this.#restrict(to, this.shardsOf(from))
  }

  #restrict(occurrence: Occurrence, shards: Shards): void {
    if (shards) this.#shards.set(occurrence, intersection(this.#shards.get(occurrence), shards))
  }

  #conjunctsOf(node: Node): readonly Node[] {
    if (is(node, 'ParensNode')) return this.#conjunctsOf(node.node)
    if (bindsLooserThanAnd(node, this.#flavor === 'mysql')) return is(node, 'OrNode') ? [node] : []
    const flatten = (each: Node): readonly Node[] =>
      is(each, 'AndNode') ? [...flatten(each.left), ...flatten(each.right)] : this.#conjunctsOf(each)
    return is(node, 'AndNode') ? flatten(node) : [node]
  }

  #shardsFor(condition: Node, target: Occurrence, filter: Filter): Shards {
    let shards: Shards
    for (const node of this.#conjunctsOf(condition)) {
      if (is(node, 'BinaryOperationNode'))
        shards = intersection(shards, this.#comparison(node, target, filter))
      else if (is(node, 'OrNode')) {
        const [left, right] = [node.left, node.right].map((side) => this.#shardsFor(side, target, filter))
        shards = intersection(shards, left && right && [...new Set([...left, ...right])])
      }
    }
    return shards
  }

  #comparison(node: K.BinaryOperationNode, target: Occurrence, { scope }: Filter): Shards {
    let operator = operatorOf(node)
    let operand = unwrapRaw(node.rightOperand)
    if (keyOwner(node.leftOperand, scope) !== target) {
      if (keyOwner(operand, scope) !== target) return undefined
      operator = MIRRORED[operator ?? '']
      operand = unwrapRaw(node.leftOperand)
    }
    const { algorithm } = target.table
    const column = keyColumnOf(target.table, this.#catalog)
    const keyOf = (value: unknown): string | undefined => comparedKey(value, column, this.#flavor)
    if (operator === '=' || operator === 'in') {
      const values = valuesOf(operand, operator)
      if (!values) return undefined
      const shards: Shard[] = []
      for (const value of values) {
        if (value === null) continue
        const key = keyOf(value)
        if (key === undefined) return undefined
        const shard = algorithm.shardOf(key)
        if (shard && !shards.includes(shard)) shards.push(shard)
      }
      return shards
    }
    if (!algorithm.shardsBetween) return undefined
    const boundOf = (bound: Node): bigint | undefined => {
      const key = is(bound, 'ValueNode') ? keyOf(bound.value) : undefined
      return key === undefined ? undefined : BigInt(key)
    }
    if (operator === 'between' && is(operand, 'AndNode'))
      return algorithm.shardsBetween(boundOf(operand.left), boundOf(operand.right))
    const bound = boundOf(operand)
    if (bound === undefined) return undefined
    if (operator === '>' || operator === '>=') return algorithm.shardsBetween(bound, undefined)
    // SQLite compares times as text, where '2026-02-01' is less than '2026-02-01T00:00:00.000Z'.
    const isExclusive = operator === '<' && (column.kind === 'integer' || this.#flavor !== 'sqlite')
    if (operator === '<' || operator === '<=')
      return algorithm.shardsBetween(undefined, isExclusive ? bound - 1n : bound)
    return undefined
  }

  #findLinks(node: Node, { scope, targets }: Filter): void {
    if (!is(node, 'BinaryOperationNode')) return
    const left = keyOwner(node.leftOperand, scope)
    const operator = operatorOf(node)
    if (operator === 'in') this.#link(left, this.#selectedKeyOwner(node.rightOperand))
    if (operator !== '=') return
    const right = keyOwner(node.rightOperand, scope)
    if (right && targets.includes(right)) this.#link(left, right)
    if (left && targets.includes(left)) this.#link(right, left)
  }

  #link(from: Occurrence | undefined, to: Occurrence | undefined): void {
    if (!from || !to || from.table.algorithm !== to.table.algorithm) return
    const [fromKey, toKey] = [from, to].map(({ table }) => keyColumnOf(table, this.#catalog))
    const isSameType =
      fromKey!.kind === toKey!.kind && (fromKey!.kind !== 'time' || fromKey!.type === toKey!.type)
    if (isSameType) this.links.push({ from, to })
  }

  /** For `select key from table where …`, whose rows each come from one shard: that table. */
  #selectedKeyOwner(node: Node): Occurrence | undefined {
    if (!is(node, 'SelectQueryNode') || node.selections?.length !== 1) return undefined
    const { limit, offset, fetch, groupBy, having, distinctOn, setOperations, endModifiers } = node
    if (limit ?? offset ?? fetch ?? groupBy ?? having ?? distinctOn ?? setOperations ?? endModifiers)
      return undefined
    const scopes = this.#analysis.scopes.filter((scope) => scope.node === node)
    const owner =
      scopes.length === 1 ? keyOwner(withoutAlias(node.selections[0]!.selection), scopes[0]!) : undefined
    return owner && scopes[0]!.occurrences.includes(owner) ? owner : undefined
  }
}

/** The occurrence whose shard key an expression refers to, if it surely does. */
export function keyOwner(node: Node, scope: Scope): Occurrence | undefined {
  const reference = columnOf(node)
  if (!reference) return undefined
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
