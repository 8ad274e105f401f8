import type { Statement } from '../../compile/template.ts'
import { actualName, type MergePlan, type Shard } from '../../core/index.ts'
import { Connection } from '../../runtime/connection.ts'
import { isSchemaChange, type Query } from '../../runtime/query.ts'
import { typedQuery } from '../../runtime/typed-query.ts'
import { EVERY_SOURCE, renderChange } from '../ddl/ddl-journal.ts'
import type { ShardRouter } from './shard-router.ts'

/** The statements that a query would send, and the way in which their results would be combined. */
export interface Preview {
  /** `single`: one statement. `merge`: a read of several shards. `split`, `broadcast`: an atomic write of several. */
  readonly route: 'single' | 'merge' | 'split' | 'broadcast' | 'ddl'
  readonly statements: readonly {
    readonly source: string
    /** The actual tables of the statement. */
    readonly tables: readonly string[]
    readonly sql: string
    readonly parameters: readonly unknown[]
  }[]
  /** The steps that combine the results, in order. */
  readonly merge: readonly string[]
}

export async function previewOn(
  router: ShardRouter,
  given: Query,
  onWarning: (warning: string) => void,
): Promise<Preview> {
  const { cluster } = router
  // A preview sends no statement, so it causes no check of the layout.
  await router.readPeriods([...router.layout.tables.values()])

  const query = (await typedQuery(given, cluster.engine, router, new Connection(cluster, router))) ?? given
  const entry = (source: number, tables: readonly string[], { sql, parameters }: Statement) => {
    return { source: router.layout.sources[source]!, tables, sql, parameters }
  }
  if (isSchemaChange(query)) {
    const { change, shards } = await router.journal.preview(query.query)
    const tablesOf = (shard: Shard): string[] =>
      change.table && change.table !== EVERY_SOURCE ? [actualName(change.table, shard)] : []
    const statements = shards.map((shard) =>
      entry(shard.source, tablesOf(shard), renderChange(change, shard)),
    )
    return { route: 'ddl', statements, merge: [] }
  }
  const planned = await router.planner.plan(query)
  const { plan, analysis } = planned
  for (const { name, key } of router.planner.tablesWithoutKey(analysis))
    onWarning(
      `${name} has no column ${key}, its configured shard key; write the key as the database names it`,
    )

  const tablesOf = (suffixOf: (table: string) => string): string[] =>
    analysis.tables.map(({ name, type }) => (type === 'sharded' ? `${name}_${suffixOf(name)}` : name))
  if (plan.type !== 'merge') {
    const units = plan.type === 'single' ? [plan.unit] : plan.units
    const statements = units.map((unit) =>
      entry(unit.source, tablesOf(unit.suffixOf), router.planner.statementOf(planned, unit)),
    )
    return { route: plan.type, statements, merge: [] }
  }
  const statements = [...router.merges.statementsOf(plan)].map(([source, statement]) => {
    const tables = plan.shards.flatMap((shard) =>
      shard.source === source ? tablesOf(() => shard.suffix) : [],
    )
    return entry(source, [...new Set(tables)], statement)
  })
  return { route: 'merge', statements, merge: stepsOf(plan.merge) }
}

function stepsOf({ grouping, order, offset, limit }: MergePlan): string[] {
  const aggregates =
    grouping?.outputs.flatMap((term) => (term && term.type !== 'computed' ? term.type : [])) ?? []
  const steps = [
    'concatenate',
    grouping?.keys.length && 'group',
    aggregates.length > 0 && `aggregate (${aggregates.join(', ')})`,
    grouping?.having && 'filter by HAVING',
    grouping?.computation && 'evaluate the expressions around aggregates in one source',
    order.length > 0 && 'sort',
    offset > 0 && `skip ${offset}`,
    limit !== undefined && `take ${limit}`,
  ]
  return steps.filter((step) => typeof step === 'string')
}
