import type * as K from 'kysely'
import { withAggregateNodes } from '../aggregates.ts'
import {
  aliasOf,
  type ColumnRef,
  columnOf,
  is,
  type Node,
  tableName,
  unwrapRaw,
  withoutAlias,
} from '../ast.ts'
import type { Catalog } from '../catalog.ts'
import type { EngineRules } from '../engine-rules.ts'
import { dalError } from '../errors.ts'
import type { Scope } from '../scopes.ts'
import { isAggregated, obstacleIn } from '../shard-local.ts'
import type { TableColumn } from './merge-plan.ts'

/** A column of the catalog, and the alias under which the statement reads its table. */
export interface DeclaredColumn extends TableColumn {
  readonly alias: string
}

/** The SELECT for which a merge is planned. All parts of the planner read it, and refuse it through it. It never changes. */
export class MergedSelect {
  /** The statement, in which aggregates in raw SQL have become nodes. */
  readonly root: K.SelectQueryNode
  /** The entries of the select list, with their aliases. */
  readonly selections: readonly Node[]
  /** The statement has GROUP BY, HAVING or an aggregate. */
  readonly isAggregated: boolean
  readonly scope: Scope
  readonly catalog: Catalog
  readonly rules: EngineRules

  constructor(scope: Scope, catalog: Catalog, rules: EngineRules) {
    this.root = withAggregateNodes(scope.node as K.SelectQueryNode)
    this.selections = selectionsOf(this.root)
    this.isAggregated = isAggregated(this.root)
    this.scope = scope
    this.catalog = catalog
    this.rules = rules
  }

  /** The column that an expression refers to. Undefined for any other expression, and for a column of a derived table. */
  declaredColumnOf(node: Node): DeclaredColumn | undefined {
    const reference = columnOf(node)
    return reference && this.findColumn(reference)
  }

  /** The column of that name in the given table, or else in the first table that has one. */
  findColumn(reference: ColumnRef): DeclaredColumn | undefined {
    for (const [alias, { name: table = '' }] of this.scope.relations) {
      if (reference.table !== undefined && reference.table !== alias) continue
      const column = this.catalog.get(table)?.get(reference.column)
      if (column) return { alias, table, column }
    }
    return undefined
  }

  /** Refuses an expression that reads rows of several shards other than through an aggregate. */
  checkExpression(expression: Node): void {
    const obstacle = obstacleIn(expression, this.scope, this.catalog)
    if (obstacle) this.refuse(obstacle.what, obstacle.advice)
  }

  /** Names an expression in error messages, as in "ORDER BY total on orders". */
  label(clause: string, node: Node): string {
    return `${clause} ${outputName(node) ?? 'expression'} on ${this.#tableNames()}`
  }

  refuse(what: string, advice: string): never {
    const message = `${what} cannot be merged across the shards of ${this.#tableNames()}; ${advice}, or filter by one shard key`
    throw dalError('DAL_MERGE_UNSUPPORTED', message)
  }

  #tableNames(): string {
    return [...new Set(shardedTablesOf(this.scope))].join(', ')
  }
}

/** The entries of a select list, with their aliases. */
export function selectionsOf({ selections = [] }: K.SelectQueryNode): Node[] {
  return selections.map((each) => each.selection)
}

/** The name of a selected column in the result. Undefined if the engine would derive it from the expression. */
export function outputName(node: Node): string | undefined {
  return aliasOf(node) ?? columnOf(node)?.column
}

/** True if an entry of a select list may be several columns: `*`, `table.*`, or raw SQL without an alias. */
export function isStar(node: Node): boolean {
  const inner = unwrapRaw(withoutAlias(node))
  if (is(inner, 'RawNode')) return !aliasOf(node)
  if (is(inner, 'ReferenceNode')) return inner.column.kind === 'SelectAllNode'
  return inner.kind === 'SelectAllNode'
}

/** The sharded tables of which `*` selects all columns, also through derived tables. */
export function starredTablesOf({ node, relations }: Scope): string[] {
  const selections = selectionsOf(node as K.SelectQueryNode)
  const stars = selections.filter((each) => isStar(each) && !is(each, 'RawNode')) as K.ReferenceNode[]

  const tables: string[] = []
  for (const [alias, { occurrence, derived }] of relations) {
    const isStarred = stars.some(({ table }) => !table || tableName(table) === alias)
    if (!isStarred) continue
    if (derived) tables.push(...starredTablesOf(derived))
    else if (occurrence) tables.push(occurrence.table.name)
  }
  return tables
}

function shardedTablesOf({ occurrences, relations }: Scope): string[] {
  const own = occurrences.map(({ table }) => table.name)
  const inDerived = [...relations.values()].flatMap(({ derived }) =>
    derived ? shardedTablesOf(derived) : [],
  )
  return [...own, ...inDerived]
}
