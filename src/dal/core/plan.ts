// Decides where a statement runs. If one source can answer it, it goes there unchanged. Otherwise it fans out: every shard that
// it needs runs it on its own rows, and fan-out-checks.ts refuses it unless that gives the result of one database.
import type * as K from 'kysely'
import type { Shard } from './algorithms.ts'
import { is, type Node } from './ast.ts'
import type { Catalog, ColumnInfo, Flavor } from './catalog.ts'
import { Conditions } from './conditions.ts'
import { dalError } from './errors.ts'
import { checkCopy, checkFanOut, checkUnshardedTables, drivingOccurrence } from './fan-out-checks.ts'
import { checkFullText } from './full-text.ts'
import { hasOnlyKey, shardOfValue, splitInsert } from './insert.ts'
import { sourceOfInsert } from './insert-select.ts'
import { keyColumnOf, storedUuid } from './keys.ts'
import { hasPeriods, type Layout, type ShardedTable, type Table } from './layout.ts'
import type { MergePlan } from './merge/merge-plan.ts'
import { planMerge } from './merge/planner.ts'
import { isRawDdl } from './raw-ddl.ts'
import { alsoReturning, identifyingColumnsOf } from './returned-rows.ts'
import { rulesOf } from './rules-by-engine.ts'
import { Analysis, namesOf, type Occurrence } from './scopes.ts'
import { withoutCtes } from './shard-local.ts'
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
  | {
      readonly type: 'split' | 'broadcast'
      readonly units: readonly Unit[]
      /** The columns that each unit of an insert returns after those of the application. */
      readonly hidden?: readonly ColumnInfo[]
    }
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
  const { layout, catalog } = context
  checkRawSql(analysis, hint)

  // These writes have no conditions that could route them.
  if (target?.type === 'broadcast' && hint.source === undefined)
    return planBroadcast(analysis, target, context)
  const isInsert = target?.type === 'sharded' && is(root, 'InsertQueryNode')
  if (isInsert && (!root.values || is(root.values, 'ValuesNode')))
    return planInsert(analysis, root, target, context)

  const rules = rulesOf(context.flavor)
  const conditions = new Conditions(analysis, catalog, rules)
  if (target?.type === 'sharded') checkShardedWrite(root, target, (value) => conditions.keepsKey(value))

  // INSERT … SELECT writes each row to the shard from which it has read it.
  const copied = isInsert ? sourceOfInsert(analysis, target, catalog) : undefined
  if (copied) conditions.follow(copied, analysis.targetOccurrence)

  const shardsOf = (occurrence: Occurrence): readonly Shard[] =>
    neededShards(occurrence, conditions, catalog, hint)
  const single = planSingle(analysis, shardsOf, hint)
  if (single) return single

  // The statement fans out. The conditions on a table in raw SQL are not known, so it cannot take part.
  if (analysis.tableInRaw) throw tableInRawSql(analysis.tableInRaw)
  const inlined = is(root, 'SelectQueryNode') && withoutCtes(root)
  if (inlined) return planQuery(new Analysis(inlined, layout), context, hint)

  const shards = shardsOf(drivingOccurrence(analysis, conditions, catalog, copied))
  if (shards.length === 0)
    throw dalError(
      'DAL_CROSS_SHARD_QUERY',
      `no source has all of ${namesOf(analysis)}; run one statement for each source`,
    )
  checkUnshardedTables(analysis, shards, layout)
  checkFanOut(root, namesOf(analysis))
  if (rules.hasMysqlFunctions) checkFullText(analysis)
  if (copied) checkCopy(root as K.InsertQueryNode, analysis)

  if (is(root, 'SelectQueryNode'))
    return { type: 'merge', shards, merge: planMerge(analysis.rootScope, catalog, rules) }
  return { type: 'split', units: shards.map((shard) => unitOf(shard, root)) }
}

/** The shards in which a table may have rows for the statement. A hint of a key overrides the conditions. */
function neededShards(
  occurrence: Occurrence,
  conditions: Conditions,
  catalog: Catalog,
  hint: RouteHint,
): readonly Shard[] {
  const { table } = occurrence
  let shards = conditions.shardsOf(occurrence) ?? table.algorithm.shards
  if (hint.key !== undefined) {
    const key = keyColumnOf(table, catalog)
    shards = [shardOfValue(storedUuid(hint.key, key), table, key)]
  }
  return hint.source === undefined ? shards : shards.filter(({ source }) => source === hint.source)
}

/** Raw SQL that names a configured table needs a hint, because the planner cannot read it. */
function checkRawSql({ root, tableInText, tableInRaw }: Analysis, hint: RouteHint): void {
  if (hint.source !== undefined) return
  const refusal = is(root, 'RawNode') && isRawDdl(root) ? tableInRawDdl : tableInRawSql

  // A name in the text cannot get the suffix of a shard. One in `sql.table()` can, if a key tells which.
  if (tableInText) throw refusal(tableInText)
  if (tableInRaw && (hint.key === undefined || tableInRaw.type === 'broadcast')) throw refusal(tableInRaw)
}

function tableInRawDdl({ name, type }: Table): Error {
  return dalError(
    'DAL_RAW_SQL',
    `a schema change in raw SQL names the ${type} table ${name}; write it as sql.table('${name}') with the hint route({ everyShard: true }), or change one database with route({ source })`,
  )
}

function tableInRawSql({ name, type }: Table): Error {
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
  // The first table that needs a source chooses it, and all others must agree.
  let source = hint.source
  const agreesOn = (needed: number): boolean => {
    source ??= needed
    return source === needed
  }

  // All occurrences of a table get the same suffix, so they must need the same shard.
  const chosen = new Map<string, Shard>()
  for (const occurrence of occurrences) {
    const shards = shardsOf(occurrence)
    const [shard] = shards
    if (!shard) continue
    const { name } = occurrence.table
    const earlier = chosen.get(name) ?? shard
    if (shards.length > 1 || !agreesOn(shard.source) || earlier !== shard) return undefined
    chosen.set(name, shard)
  }

  // With a hint, a table that is not configured is looked up in that source.
  if (hint.source === undefined)
    for (const table of tables) if (table.type === 'unsharded' && !agreesOn(table.source)) return undefined

  // No row of the remaining tables satisfies the conditions, so any of their shards gives the right answer.
  for (const { table } of occurrences) {
    if (chosen.has(table.name)) continue
    const shard = table.algorithm.shards.find((each) => agreesOn(each.source))
    if (!shard) return undefined

    // The oldest periods may have been retired.
    const newest = hasPeriods(table) && table.algorithm.shards.findLast((each) => each.source === source)
    chosen.set(table.name, newest || shard)
  }

  // If no table has chosen a source, all are broadcast tables. Row locks still need the same copy each time.
  const isPortable =
    source === undefined && tables.length > 0 && is(root, 'SelectQueryNode') && !root.endModifiers
  const unit: Unit = { source: source ?? 0, node: root, suffixOf: (table) => chosen.get(table)!.suffix }
  return { type: 'single', unit, isPortable }
}

/** An INSERT with VALUES becomes one statement for each shard that gets rows. */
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
  const [first] = units
  if (first && units.length === 1) return { type: 'single', unit: first }
  checkFanOut(root, table.name)

  const hidden = identifyingColumnsOf(root, table, catalog)
  const withHidden = units.map((unit) => ({
    ...unit,
    node: alsoReturning(unit.node as K.InsertQueryNode, hidden),
  }))
  return { type: 'split', units: withHidden, hidden }
}

/** Every source runs a write to a broadcast table, so it must have the same effect in each. */
function planBroadcast(analysis: Analysis, { name }: Table, { layout, catalog, flavor }: PlanContext): Plan {
  const other = analysis.tables.find(({ type }) => type !== 'broadcast')
  if (other)
    throw dalError(
      'DAL_CROSS_SHARD_QUERY',
      `the write to the broadcast table ${name} reads ${other.name}, which differs between sources; select the values first`,
    )
  const columns = [...(catalog.get(name)?.values() ?? [])]
  checkBroadcastWrite(analysis.root, name, columns, rulesOf(flavor))

  const units = layout.sources.map((_, source) => unitOf({ source, suffix: '' }, analysis.root))
  return { type: 'broadcast', units }
}

function unitOf({ source, suffix }: Shard, node: Node): Unit {
  return { source, node, suffixOf: () => suffix }
}
