// In a fan-out each shard runs the statement on its own rows. These checks refuse a statement that would need rows of several
// shards at once.
import type * as K from 'kysely'
import { withAggregateNodes } from './aggregates.ts'
import type { Shard } from './algorithms.ts'
import { is, type Node } from './ast.ts'
import type { Catalog } from './catalog.ts'
import type { Conditions } from './conditions.ts'
import { dalError } from './errors.ts'
import { joinAdviceFor } from './join-advice.ts'
import type { Layout } from './layout.ts'
import { type Analysis, namesOf, type Occurrence, type Scope } from './scopes.ts'
import { globalClauseOf, hasRightJoin, isAggregated, nonLocalPartOf } from './shard-local.ts'

/**
 * The table whose shard determines the shard of every other one, because conditions on their keys link them to it. The statement
 * runs on the shards of that table. `copied` is the table from which an INSERT selects.
 */
export function drivingOccurrence(
  analysis: Analysis,
  conditions: Conditions,
  catalog: Catalog,
  copied: Occurrence | undefined,
): Occurrence {
  const { root, scopes, occurrences, target } = analysis
  const rootScope = scopes[0]?.node === root ? scopes[0] : undefined
  const driver = copied ?? (rootScope && driverIn(rootScope, analysis, catalog))

  // The loop also visits the occurrences that it adds.
  const linked = new Set(driver && [driver])
  for (const from of linked) for (const link of conditions.links) if (link.from === from) linked.add(link.to)
  const unlinked = occurrences.find((occurrence) => !linked.has(occurrence))

  const blamed = unlinked ?? driver
  if (!blamed) throw crossShard(analysis, 'run one statement for each source')
  const { name, key } = blamed.table

  // Every shard would return the rows of the right table for which it has no match.
  if (hasRightJoin(root as K.SelectQueryNode))
    throw crossShard(analysis, `use a left join from ${name}, or filter by one value of ${key}`)

  // `withoutCtes` could not replace it, as it is recursive or used twice, for example.
  if (!driver && is(root, 'SelectQueryNode') && root.with)
    throw crossShard(
      analysis,
      `write the WITH as one derived table, or filter ${name} by one value of ${key}`,
    )

  // No join can help if the rows that the statement returns or writes belong to no shard.
  const hasShardedRows = is(root, 'SelectQueryNode') || target?.type === 'sharded'
  if (!driver || !hasShardedRows)
    throw crossShard(analysis, `filter ${name} by one value of ${key}, or run separate statements`)

  if (unlinked) throw crossShard(analysis, joinAdviceFor(unlinked, analysis, conditions, catalog))
  return driver
}

/** A sharded table of which each row of the result has a row: one of the scope, or else one in a derived table of it. */
function driverIn(scope: Scope, analysis: Analysis, catalog: Catalog): Occurrence | undefined {
  const own = scope.occurrences.find(({ isNullable }) => !isNullable)
  if (own || !is(scope.node, 'SelectQueryNode')) return own

  for (const [alias, { derived }] of scope.relations) {
    const driver = derived && driverIn(derived, analysis, catalog)
    if (!driver) continue

    // Engines pass the order of a derived table on to an outer query that has none, and the merge would lose that order.
    const inner = derived.node as K.SelectQueryNode
    const outer = withAggregateNodes(scope.node)
    const passesOrder = inner.orderBy && !outer.orderBy && !isAggregated(outer)

    const part = nonLocalPartOf(derived, catalog) ?? (passesOrder ? 'ORDER BY' : undefined)
    if (part) throw crossShard(analysis, `remove ${part} from ${alias}, or filter by one shard key`)
    checkHasNoPage(inner, analysis)
    return driver
  }
  return undefined
}

/** Refuses an INSERT … SELECT whose result depends on the order of rows across shards. */
export function checkCopy({ values, returning }: K.InsertQueryNode, analysis: Analysis): void {
  const select = values as K.SelectQueryNode
  checkHasNoPage(select, analysis)
  // One database returns the inserted rows in that order.
  if (returning && select.orderBy)
    throw crossShard(analysis, 'remove ORDER BY or RETURNING, or filter by one shard key')
}

/** Each shard would apply the LIMIT and OFFSET of a subquery to its own rows. */
function checkHasNoPage({ limit, offset }: K.SelectQueryNode, analysis: Analysis): void {
  if (limit ?? offset)
    throw crossShard(analysis, 'remove LIMIT and OFFSET from the subquery, or filter by one shard key')
}

/** Refuses a statement that needs an unsharded table in a source that does not have it. */
export function checkUnshardedTables(
  analysis: Analysis,
  shards: readonly Shard[],
  { sources }: Layout,
): void {
  for (const table of analysis.tables)
    if (table.type === 'unsharded' && shards.some(({ source }) => source !== table.source))
      throw dalError(
        'DAL_CROSS_SHARD_QUERY',
        `${table.name} exists only in ${sources[table.source]}, but the statement on ${namesOf(analysis)} needs other sources too; make it a broadcast table, or query it separately`,
      )
}

/** Refuses clauses that would apply to each shard instead of the whole result. */
export function checkFanOut(root: Node, tables: string): void {
  const clause = globalClauseOf(root)
  if (clause)
    throw dalError(
      'DAL_MERGE_UNSUPPORTED',
      `${clause} cannot be applied across the shards of ${tables}; filter by one shard key, or leave it out`,
    )
}

function crossShard(analysis: Analysis, advice: string): Error {
  const message = `the statement would combine rows of ${namesOf(analysis)} from different shards; ${advice}`
  return dalError('DAL_CROSS_SHARD_QUERY', message)
}
