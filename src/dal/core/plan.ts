import type * as K from 'kysely'
import { withAggregateNodes } from './aggregates.ts'
import type { Shard } from './algorithms.ts'
import { is, type Node } from './ast.ts'
import type { Catalog, Flavor } from './catalog.ts'
import { Conditions, type Shards } from './conditions.ts'
import { dalError } from './errors.ts'
import { hasOnlyKey, shardOfValue, splitInsert } from './insert.ts'
import { sourceOfInsert } from './insert-select.ts'
import { keyColumnOf, storedUuid } from './keys.ts'
import type { Layout, ShardedTable, Table } from './layout.ts'
import { type MergePlan, planMerge } from './merge-plan.ts'
import { Analysis, type Occurrence, type Scope } from './scopes.ts'
import { globalClauseOf, hasRightJoin, isAggregated, nonLocalPartOf, withoutCtes } from './shard-local.ts'
import { checkBroadcastWrite, checkShardedWrite } from './write-checks.ts'

/** One statement for one source. */
export interface Unit {
  readonly source: number
  /** The suffix of the actual table for each sharded table. */
  suffixOf(table: string): string
  readonly node: Node
  /** In a split insert, the index of each row in the batch. */
  readonly positions?: readonly number[]
}

export type Plan =
  /** The database answers the whole statement. `isPortable`: any source would give the same answer. */
  | { readonly type: 'single'; readonly unit: Unit; readonly isPortable?: boolean }
  /** The units run atomically. With `broadcast` each has the whole result, with `split` a part of it. */
  | { readonly type: 'split' | 'broadcast'; readonly units: readonly Unit[] }
  | { readonly type: 'merge'; readonly shards: readonly Shard[]; readonly merge: MergePlan }

export interface PlanContext {
  readonly layout: Layout
  readonly catalog: Catalog
  readonly flavor: Flavor
}

/** The caller's statement that only the shard of this key, or only this source, is meant. */
export interface RouteHint {
  readonly key?: unknown
  readonly source?: number | undefined
}

/** Decides where a query runs and how its results are combined, or refuses it with a `DAL_*` error. */
export function planQuery(analysis: Analysis, context: PlanContext, hint: RouteHint = {}): Plan {
  const { root, target } = analysis
  checkRawSql(analysis, hint)
  if (target?.type === 'broadcast' && hint.source === undefined)
    return planBroadcast(analysis, target, context)
  const isInsert = target?.type === 'sharded' && is(root, 'InsertQueryNode')
  if (isInsert && (!root.values || is(root.values, 'ValuesNode')))
    return planInsert(analysis, root, target, context)
  const conditions = new Conditions(analysis, context.catalog, context.flavor)
  if (target?.type === 'sharded') checkShardedWrite(root, target, (value) => conditions.keepsKey(value))
  const copied = isInsert ? sourceOfInsert(analysis, target, context.catalog) : undefined
  if (copied) conditions.follow(copied, analysis.scopes[0]!.occurrences[0]!)
  const shardsOf = (occurrence: Occurrence): readonly Shard[] => {
    const { table } = occurrence
    let shards: Shards = conditions.shardsOf(occurrence) ?? table.algorithm.shards
    if (hint.key !== undefined) {
      const key = keyColumnOf(table, context.catalog)
      shards = [shardOfValue(storedUuid(hint.key, key), table, key)]
    }
    return hint.source === undefined ? shards : shards.filter(({ source }) => source === hint.source)
  }
  const single = planSingle(analysis, shardsOf, hint)
  if (single) return single
  if (analysis.tableInRaw) throw rawSql(analysis.tableInRaw)
  const inlined = is(root, 'SelectQueryNode') && withoutCtes(root)
  if (inlined) return planQuery(new Analysis(inlined, context.layout), context, hint)
  const shards = shardsOf(drivingOccurrence(analysis, conditions, context.catalog, copied))
  if (shards.length === 0)
    throw dalError(
      'DAL_CROSS_SHARD_QUERY',
      `no source has all of ${namesOf(analysis)}; run one statement for each source`,
    )
  checkUnshardedTables(analysis, shards, context.layout)
  checkFanOut(root, namesOf(analysis))
  if (copied) checkCopy(root as K.InsertQueryNode, analysis)
  if (is(root, 'SelectQueryNode')) return { type: 'merge', shards, merge: planMerge(analysis, context) }
  return { type: 'split', units: shards.map((shard) => unitOf(shard, root)) }
}

function checkRawSql({ tableInText, tableInRaw }: Analysis, hint: RouteHint): void {
  if (hint.source !== undefined) return
  if (tableInText) throw rawSql(tableInText)
  if (tableInRaw && (hint.key === undefined || tableInRaw.type === 'broadcast')) throw rawSql(tableInRaw)
}

function rawSql({ name, type }: Table): Error {
  const advice =
    type === 'sharded'
      ? `write its columns as sql.ref('${name}.…'), and the table as sql.table('${name}') with the hint route({ key })`
      : 'choose one database with the hint route({ source })'
  return dalError(
    'DAL_RAW_SQL',
    `raw SQL names the ${type} table ${name}; use the query builder, or ${advice}`,
  )
}

/** Succeeds if each table needs at most one shard, and all of those are in one source. */
function planSingle(
  { root, tables, occurrences }: Analysis,
  shardsOf: (occurrence: Occurrence) => readonly Shard[],
  hint: RouteHint,
): Plan | undefined {
  let source = hint.source
  const isInSource = (index: number): boolean => {
    source ??= index
    return source === index
  }
  const chosen = new Map<string, Shard>()
  for (const occurrence of occurrences) {
    const shards = shardsOf(occurrence)
    const [shard] = shards
    if (!shard) continue
    const { name } = occurrence.table
    if (shards.length > 1 || !isInSource(shard.source) || (chosen.get(name) ?? shard) !== shard)
      return undefined
    chosen.set(name, shard)
  }
  // With a hint, a table that is not configured is looked up in that source.
  if (hint.source === undefined)
    for (const table of tables) if (table.type === 'unsharded' && !isInSource(table.source)) return undefined
  for (const { table } of occurrences) {
    if (chosen.has(table.name)) continue
    // No row satisfies the conditions, so any shard gives the right answer.
    const shard = table.algorithm.shards.find((each) => isInSource(each.source))
    if (!shard) return undefined
    chosen.set(table.name, shard)
  }
  const unit: Unit = { source: source ?? 0, node: root, suffixOf: (table) => chosen.get(table)!.suffix }
  const isPortable =
    source === undefined && tables.length > 0 && is(root, 'SelectQueryNode') && !root.endModifiers
  return { type: 'single', unit, isPortable }
}

/** The table whose shard determines the shard of every other occurrence. `copied` is the one that an insert selects from. */
function drivingOccurrence(
  analysis: Analysis,
  { links }: Conditions,
  catalog: Catalog,
  copied?: Occurrence,
): Occurrence {
  const [scope] = analysis.scopes
  const driver = copied ?? (scope?.node === analysis.root ? driverIn(scope, analysis, catalog) : undefined)
  const reached = new Set(driver && [driver])
  for (const from of reached) for (const link of links) if (link.from === from) reached.add(link.to)
  const isWritable = is(analysis.root, 'SelectQueryNode') || analysis.target?.type === 'sharded'
  const isRightJoined = hasRightJoin(analysis.root as K.SelectQueryNode)
  const stray = analysis.occurrences.find((occurrence) => !reached.has(occurrence))
  if (driver && !stray && isWritable && !isRightJoined) return driver
  const { table } = stray ?? driver ?? {}
  const advice = !table
    ? 'run one statement for each source'
    : isRightJoined
      ? `use a left join from ${table.name}, or filter by one value of ${table.key}`
      : `filter ${table.name} by one value of ${table.key}, join it on that key to a table that it is bound to, or run separate statements`
  throw crossShard(analysis, advice)
}

/** A table of the scope, or else of a shard-local derived table in it, of which each row of the result has a row. */
function driverIn(scope: Scope, analysis: Analysis, catalog: Catalog): Occurrence | undefined {
  const own = scope.occurrences.find(({ isNullable }) => !isNullable)
  if (own || !is(scope.node, 'SelectQueryNode')) return own
  for (const [alias, { derived }] of scope.relations) {
    const driver = derived && driverIn(derived, analysis, catalog)
    if (!driver) continue
    const inner = derived.node as K.SelectQueryNode
    const outer = withAggregateNodes(scope.node)
    // Engines pass the order of a derived table on to an outer query that has none.
    const passesOrder = inner.orderBy && !outer.orderBy && !isAggregated(outer)
    const part = nonLocalPartOf(derived, catalog) ?? (passesOrder ? 'ORDER BY' : undefined)
    if (part) throw crossShard(analysis, `remove ${part} from ${alias}, or filter by one shard key`)
    checkPage(inner, analysis)
    return driver
  }
  return undefined
}

function checkCopy({ values, returning }: K.InsertQueryNode, analysis: Analysis): void {
  const select = values as K.SelectQueryNode
  checkPage(select, analysis)
  // One database returns the inserted rows in that order.
  if (returning && select.orderBy)
    throw crossShard(analysis, 'remove ORDER BY or RETURNING, or filter by one shard key')
}

function checkPage({ limit, offset }: K.SelectQueryNode, analysis: Analysis): void {
  if (limit ?? offset)
    throw crossShard(analysis, 'remove LIMIT and OFFSET from the subquery, or filter by one shard key')
}

function crossShard(analysis: Analysis, advice: string): Error {
  const message = `the statement would combine rows of ${namesOf(analysis)} from different shards; ${advice}`
  return dalError('DAL_CROSS_SHARD_QUERY', message)
}

function checkUnshardedTables(analysis: Analysis, shards: readonly Shard[], { sources }: Layout): void {
  for (const table of analysis.tables)
    if (table.type === 'unsharded' && shards.some(({ source }) => source !== table.source))
      throw dalError(
        'DAL_CROSS_SHARD_QUERY',
        `${table.name} exists only in ${sources[table.source]}, but the statement on ${namesOf(analysis)} needs other sources too; make it a broadcast table, or query it separately`,
      )
}

/** Refuses clauses that would apply to each shard instead of the whole result. */
function checkFanOut(root: Node, tables: string): void {
  const clause = globalClauseOf(root)
  if (clause)
    throw dalError(
      'DAL_MERGE_UNSUPPORTED',
      `${clause} cannot be applied across the shards of ${tables}; filter by one shard key, or leave it out`,
    )
}

function planInsert(
  analysis: Analysis,
  root: K.InsertQueryNode,
  table: ShardedTable,
  { layout, catalog }: PlanContext,
): Plan {
  const key = keyColumnOf(table, catalog)
  checkShardedWrite(root, table, (value) => hasOnlyKey(root, key, value))
  const parts = splitInsert(root, table, key)
  if (analysis.occurrences.length > 1)
    throw dalError(
      'DAL_CROSS_SHARD_QUERY',
      `the insert into ${table.name} has a subquery on a sharded table; select the values first`,
    )
  checkUnshardedTables(analysis, [...parts.keys()], layout)
  const units = [...parts].map(([shard, { node, positions }]) => ({ ...unitOf(shard, node), positions }))
  if (units.length === 1) return { type: 'single', unit: units[0]! }
  checkFanOut(root, table.name)
  return { type: 'split', units }
}

function planBroadcast(analysis: Analysis, { name }: Table, { layout, catalog, flavor }: PlanContext): Plan {
  const other = analysis.tables.find(({ type }) => type !== 'broadcast')
  if (other)
    throw dalError(
      'DAL_CROSS_SHARD_QUERY',
      `the write to the broadcast table ${name} reads ${other.name}, which differs between sources; select the values first`,
    )
  checkBroadcastWrite(analysis.root, name, [...(catalog.get(name)?.values() ?? [])], flavor)
  const units = layout.sources.map((_, source) => unitOf({ source, suffix: '' }, analysis.root))
  return { type: 'broadcast', units }
}

function unitOf({ source, suffix }: Shard, node: Node): Unit {
  return { source, node, suffixOf: () => suffix }
}

export function namesOf({ tables }: Analysis): string {
  return [...new Set(tables.map(({ name }) => name))].join(', ')
}
