import type * as K from 'kysely'
import type { Shard } from './algorithms.ts'
import { is, type Node, nodesOf } from './ast.ts'
import type { Catalog, Flavor } from './catalog.ts'
import { Conditions, type Shards } from './conditions.ts'
import { dalError } from './errors.ts'
import { shardOfValue, splitInsert } from './insert.ts'
import { keyColumnOf, storedUuid } from './keys.ts'
import type { Layout, ShardedTable, Table } from './layout.ts'
import { type MergePlan, planMerge } from './merge-plan.ts'
import { hasClause } from './raw-sql.ts'
import type { Analysis, Occurrence } from './scopes.ts'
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
  if (target?.type === 'sharded') {
    checkShardedWrite(root, target)
    if (is(root, 'InsertQueryNode')) return planInsert(analysis, root, target, context)
  }
  const conditions = new Conditions(analysis, context.catalog, context.flavor)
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
  const shards = shardsOf(drivingOccurrence(analysis, conditions))
  if (shards.length === 0)
    throw dalError(
      'DAL_CROSS_SHARD_QUERY',
      `no source has all of ${namesOf(analysis)}; run one statement for each source`,
    )
  checkUnshardedTables(analysis, shards, context.layout)
  checkFanOut(root, namesOf(analysis))
  if (is(root, 'SelectQueryNode')) return { type: 'merge', shards, merge: planMerge(root, analysis, context) }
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

/** The table of the root scope whose shard determines the shard of every other occurrence. */
function drivingOccurrence(analysis: Analysis, { links }: Conditions): Occurrence {
  const [scope] = analysis.scopes
  const joins = (analysis.root as K.SelectQueryNode).joins ?? []
  const driver =
    scope?.node === analysis.root ? scope.occurrences.find(({ isNullable }) => !isNullable) : undefined
  const reached = new Set(driver && [driver])
  for (const from of reached) for (const link of links) if (link.from === from) reached.add(link.to)
  const isWritable = is(analysis.root, 'SelectQueryNode') || analysis.target?.type === 'sharded'
  const hasRightJoin = joins.some(({ joinType }) => joinType === 'RightJoin' || joinType === 'FullJoin')
  const stray = analysis.occurrences.find((occurrence) => !reached.has(occurrence))
  if (driver && !stray && isWritable && !hasRightJoin) return driver
  const { table } = stray ?? driver ?? {}
  const advice = !table
    ? 'run one statement for each source'
    : hasRightJoin
      ? `use a left join from ${table.name}, or filter by one value of ${table.key}`
      : `filter ${table.name} by one value of ${table.key}, join it on that key to a table that it is bound to, or run separate statements`
  const message = `the statement would combine rows of ${namesOf(analysis)} from different shards; ${advice}`
  throw dalError('DAL_CROSS_SHARD_QUERY', message)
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
  const query = root as K.SelectQueryNode
  const isSelect = is(root, 'SelectQueryNode')
  const modifiers: readonly Node[] = [...(query.frontModifiers ?? []), ...(query.endModifiers ?? [])]
  const fragments = nodesOf(root, (node) => node === root || node.kind !== 'SelectQueryNode')
  const clause =
    (query.explain && 'EXPLAIN') ||
    (query.with && 'WITH') ||
    (query.setOperations && 'UNION, INTERSECT or EXCEPT') ||
    (query.distinctOn && 'DISTINCT ON') ||
    ((query.top ?? query.fetch) && 'TOP or FETCH') ||
    (!isSelect && (query.limit ?? query.orderBy) && 'LIMIT or ORDER BY in a write') ||
    (query.endModifiers && (query.limit ?? query.offset) && 'a row lock with LIMIT or OFFSET') ||
    (modifiers.some((modifier) => !(modifier as K.SelectModifierNode).modifier) && 'a raw modifier') ||
    (fragments.some((node) => is(node, 'RawNode') && hasClause(node)) && 'a clause or comment in raw SQL')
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
  const parts = splitInsert(root, table, keyColumnOf(table, catalog))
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
