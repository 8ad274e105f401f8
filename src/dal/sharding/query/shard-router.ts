import { isFenbuError } from '../../../platform/base/index.ts'
import { warnAtStart } from '../../../platform/telemetry/index.ts'
import type { TypedColumn } from '../../compile/by-column-type.ts'
import { Analysis, ast, type Flavor, type Layout, namesOf, type Table } from '../../core/index.ts'
import type { RawResult } from '../../engines/raw-result.ts'
import type { Session } from '../../engines/session.ts'
import { Cluster } from '../../runtime/cluster.ts'
import type { Connection, Router } from '../../runtime/connection.ts'
import { LentStyles } from '../../runtime/lent-styles.ts'
import { COMPILED, isSchemaChange, type Query } from '../../runtime/query.ts'
import { isOutage } from '../../runtime/server-health.ts'
import { UtcCheck } from '../../runtime/utc-check.ts'
import { nameConstraintIn } from '../ddl/constraint-names.ts'
import { DdlJournal } from '../ddl/ddl-journal.ts'
import { checkKeyDefinition } from '../ddl/key-definition.ts'
import { fillsTable, mayChangeData } from '../ddl/migration-writes.ts'
import { retiredPeriodError } from '../ddl/missing-tables.ts'
import { checkCollation } from '../ddl/table-collation.ts'
import { lastPeriodWarnings } from '../layout/last-period.ts'
import { LayoutGuard } from '../layout/layout-guard.ts'
import { NewPeriods } from '../layout/new-periods.ts'
import { checkOwnTables } from '../layout/own-tables.ts'
import { hasSettings } from '../layout/source-settings.ts'
import type { ResolvedShardedOptions } from '../options.ts'
import { CatalogCache } from './catalog.ts'
import { ConnectionSettings } from './connection-settings.ts'
import { ShardCoordinator } from './coordinator.ts'
import { FirstSourceSettings } from './first-source-settings.ts'
import { LookupCache } from './lookup-cache.ts'
import { type MergePlanned, MergeRunner } from './merge-runner.ts'
import { type Planned, QueryPlanner, withTables } from './query-planner.ts'
import { unionError } from './result-columns.ts'
import { type RoutedStatement, SessionValues } from './session-values.ts'
import { sourceOfSingle, UnitRunner } from './unit-runner.ts'

/** Refusals that outdated columns can cause. Nothing of the statement has taken effect. */
const SCHEMA_REFUSALS = [
  'DAL_SCHEMA_CHANGING',
  'DAL_KEY_INVALID',
  'DAL_TABLE_MISSING',
  'DAL_MERGE_UNSUPPORTED',
  'DAL_COLLATION',
  'DAL_BROADCAST_WRITE',
]
/** Plans of one statement, at most. */
const ATTEMPTS_MAX = 4

/** Has each statement planned, hands the plan to its runner, and plans again if the schema has changed meanwhile. */
export class ShardRouter implements Router {
  readonly cluster: Cluster
  readonly layout: Layout
  /** The names of the sharded tables. */
  readonly sharded: ReadonlySet<string>
  readonly journal: DdlJournal
  readonly planner: QueryPlanner
  readonly merges: MergeRunner
  readonly #units: UnitRunner
  readonly #options: ResolvedShardedOptions
  readonly #guard: LayoutGuard
  readonly #periods: NewPeriods
  readonly #catalog: CatalogCache
  readonly #utc: UtcCheck | undefined
  readonly #settings: FirstSourceSettings
  readonly #sessionValues: SessionValues
  readonly #connectionSettings: ConnectionSettings
  readonly #lookups = new LookupCache()
  /** Set between `open` and `close`, with the option `transactions`. */
  #coordinator: ShardCoordinator | undefined

  constructor(options: ResolvedShardedOptions) {
    const { layout } = options
    this.#options = options
    this.layout = layout
    this.sharded = new Set(
      [...layout.tables.values()].flatMap(({ type, name }) => (type === 'sharded' ? [name] : [])),
    )

    const flavor = options.engine.name as Flavor
    this.#utc = options.assumesUtc ? new UtcCheck('sharded') : undefined
    this.#settings = new FirstSourceSettings(flavor, layout.sources)
    const setups = [
      this.#utc,
      options.transactions ? new LentStyles() : undefined,
      layout.sources.length > 1 && hasSettings(flavor) ? this.#settings : undefined,
    ]

    this.cluster = new Cluster(
      options,
      {
        isBestEffort: options.isBestEffort,
        checkLayout: (source) => this.#checkSource(source),
        checkReplica: (source, session) => this.#guard.checkSession(source, session),
        coordinator: () => this.#coordinator,
      },
      setups,
    )
    this.#guard = new LayoutGuard(this.cluster, layout)
    this.#periods = new NewPeriods(this.#guard)
    this.journal = new DdlJournal(this.cluster, layout, this.sharded, this.#guard)
    const lags = options.sources.map(({ replicas, maxLagMs }) => (replicas.length > 0 ? 2 * maxLagMs : 0))
    this.#catalog = new CatalogCache(this.cluster, layout, Math.max(...lags))

    this.planner = new QueryPlanner(options, this, this.#catalog, this.#guard, this.#settings)
    this.merges = new MergeRunner(this.cluster, this.planner, this.#catalog, options, this.sharded)
    this.#sessionValues = new SessionValues(this.cluster)
    this.#connectionSettings = new ConnectionSettings(this.cluster)
    this.#units = new UnitRunner(this.cluster, this.planner, this.#catalog, this.journal, this.#guard)
  }

  /** A source that is down does not prevent the start. */
  async open(): Promise<void> {
    if (!this.#options.createTables) await this.#checkOwnTables()
    await this.#guard.open()
    await this.#utc?.open(this.cluster)
    for (const warning of lastPeriodWarnings(this.layout, this.cluster.engine.name, Date.now()))
      warnAtStart(warning, 'FenbuLastPeriod')

    if (!this.#options.transactions) return
    this.#coordinator ??= new ShardCoordinator(this.cluster, this.#guard, this.#options)
    await this.#coordinator.open()
  }

  async close(): Promise<void> {
    await this.#coordinator?.close()
    this.#coordinator = undefined
  }

  execute(connection: Connection, query: Query): Promise<RawResult> {
    if (
      this.#connectionSettings.isRepeatable(connection, query) &&
      !this.#sessionValues.usesAssigned(connection, query)
    )
      return this.#connectionSettings.repeat(connection, query)

    // A plan that was checked for one source may be refused in another, whose settings differ.
    const template =
      query.query.kind === 'SelectQueryNode' &&
      !query[COMPILED]?.hint &&
      this.#settings.version === 0 &&
      this.planner.templateOf(query)
    const known =
      template && this.#lookups.find(template, this.#catalog.catalog, this.cluster.engine.name as Flavor)
    if (
      !known ||
      this.#connectionSettings.hasAny(connection) ||
      query.sql.includes('set_config') ||
      this.#sessionValues.needsCheck(connection, query)
    )
      return this.#planAndExecute(connection, query)

    // A lookup by key that was planned before needs no new plan.
    const { analysis, shard, statement } = known
    const access = this.cluster.replicas[shard.source]
      ? this.planner.accessOf({ analysis, hint: undefined }, shard.source)
      : {}
    const isOutdated = this.#catalog.observe(analysis.tables)
    const routed = { query, analysis, sources: [shard.source], isSingle: true }
    return connection
      .use<RawResult | undefined>(shard.source, access, (session) =>
        isOutdated() || this.#settings.version !== 0
          ? Promise.resolve(undefined)
          : session.query(statement, this.planner.schemaVersion(analysis)),
      )
      .then(
        (result) => {
          if (!result) return this.#planAndExecute(connection, query)
          this.#sessionValues.note(connection, routed)
          return result
        },
        async (error) => {
          this.#sessionValues.note(connection, routed, true)
          throw await retiredPeriodError(withTables(error, analysis), this.cluster, analysis)
        },
      )
  }

  async *stream(connection: Connection, query: Query, size: number): AsyncGenerator<RawResult> {
    for (let attempt = 1, hasYielded = false; ; attempt++) {
      let planned: Planned | undefined
      try {
        planned = await this.planner.plan(query)
        if (connection.transaction) await this.#periods.refreshIn(connection, planned.analysis.tables)
        for await (const result of this.#streamPlan(connection, planned, size)) {
          hasYielded = true
          yield result
        }
        return
      } catch (error) {
        if (hasYielded || !(await this.#mayPlanAgain(query, planned, error, attempt)))
          throw await this.#final(error, planned)
      }
    }
  }

  async columnsOf(connection: Connection, query: Query, name: string): Promise<TypedColumn[]> {
    const table = this.layout.tables.get(name)
    if (!table)
      return connection.use(this.planner.sourceOf(query[COMPILED]?.hint) ?? 0, {}, (session) =>
        this.cluster.engine.sharding!.columnsOf(session, name),
      )

    await this.#catalog.load([table])
    const key = table.type === 'sharded' ? table.key : undefined
    return [...(this.#catalog.catalog.get(name)?.values() ?? [])].map((column) => ({
      ...column,
      isShardKey: column.name === key,
    }))
  }

  async inSourcesOf<Result>(
    connection: Connection,
    query: Query,
    table: string,
    read: (session: Session) => Promise<Result>,
  ): Promise<Result[]> {
    const configured = this.layout.tables.get(table)
    const hinted = this.planner.sourceOf(query[COMPILED]?.hint)
    if (!configured || hinted !== undefined) return [await connection.use(hinted ?? 0, {}, read)]

    const sources = new Set(this.layout.shardsOf(configured).map(({ source }) => source))
    return Promise.all([...sources].map((source) => this.cluster.sources[source]!.control.use(read)))
  }

  /** Adopts the periods that any source which answers has recorded. */
  async readPeriods(tables: readonly Table[]): Promise<void> {
    await this.cluster.askAll((_, source) => this.#guard.readPeriods(tables, source))
  }

  async #checkOwnTables(): Promise<void> {
    const answers = await this.cluster.askAll((_, source) => this.cluster.inspect(source, checkOwnTables))
    for (const answer of answers)
      if (answer.status === 'rejected' && !isOutage(answer.reason)) throw answer.reason
  }

  /** The two checks run side by side. If both fail, the caller sees the error of the layout. */
  #checkSource(source: number): Promise<void> | undefined {
    const layoutCheck = this.#guard.check(source)
    const schemaCheck = this.#catalog.watch.check(source)
    return layoutCheck ? layoutCheck.then(() => schemaCheck) : schemaCheck
  }

  async #planAndExecute(connection: Connection, query: Query): Promise<RawResult> {
    if (isSchemaChange(query)) return this.#executeDdl(connection, query)

    for (let attempt = 1; ; attempt++) {
      let planned: Planned | undefined
      try {
        planned = this.planner.planNow(query) ?? (await this.planner.plan(query))
        if (connection.transaction) await this.#periods.refreshIn(connection, planned.analysis.tables)
        return await this.#executeInMigration(connection, planned)
      } catch (error) {
        if (!(await this.#mayPlanAgain(query, planned, error, attempt)))
          throw await this.#final(error, planned)
      }
    }
  }

  /** Reads the columns and the periods again after a refusal, so that none rests on a schema that has changed. */
  async #mayPlanAgain(
    query: Query,
    planned: Planned | undefined,
    error: unknown,
    attempt: number,
  ): Promise<boolean> {
    if (attempt === ATTEMPTS_MAX || !SCHEMA_REFUSALS.some((code) => isFenbuError(error, code))) return false

    const { tables } = planned?.analysis ?? new Analysis(query.query, this.layout)
    const isOutdated = planned?.isOutdated ?? this.planner.observe(tables)
    // If they cannot be read, the refusal stands.
    await this.#catalog.reload(tables).catch(() => {})
    if (isFenbuError(error, 'DAL_KEY_INVALID')) await this.readPeriods(tables)
    return isOutdated() || isFenbuError(error, 'DAL_SCHEMA_CHANGING')
  }

  /** The statements on the migrator's own table are no data changes of a migration. */
  #executeInMigration(connection: Connection, planned: Planned): Promise<RawResult> {
    const migration = this.journal.migrations.get(connection)
    const send = (): Promise<RawResult> => this.#executePlan(connection, planned)
    if (!migration) return send()

    const { root, tables } = planned.analysis
    const isOwn = migration.table === undefined || tables[0]?.name === migration.table
    if (!isOwn)
      return migration.writes.run(
        this.cluster,
        connection,
        root,
        mayChangeData(planned.analysis, this.cluster),
        send,
      )
    return ast.isWrite(root) ? migration.writes.check(this.cluster).then(send) : send()
  }

  async #executePlan(connection: Connection, planned: Planned): Promise<RawResult> {
    const { query, plan, analysis, hint } = planned
    if (analysis.root.kind === 'InsertQueryNode' && !this.#periods.areOpen(planned))
      await this.#periods.checkOpen(planned)

    const template = plan.type === 'single' && !hint && this.planner.templateOf(query)
    if (template) this.#lookups.add(template, analysis)
    const routed = routedOf(connection, planned)
    this.#connectionSettings.check(connection, routed)
    if (this.#sessionValues.needsCheck(connection, query)) await this.#sessionValues.check(connection, routed)

    try {
      const result = await this.#run(connection, planned)
      this.#sessionValues.note(connection, routed)
      this.#connectionSettings.note(connection, query, routed)
      const migration = this.journal.migrations.get(connection)
      if (migration?.table && migration.table === analysis.tables[0]?.name)
        this.#connectionSettings.forget(connection)
      return analysis.target?.type === 'sharded' ? withInsertId(result, planned.lastId) : result
    } catch (error) {
      this.#sessionValues.note(connection, routed, true)
      throw this.#explained(error, planned)
    }
  }

  #run(connection: Connection, planned: Planned): Promise<RawResult> {
    const { plan } = planned
    if (plan.type === 'merge') return this.merges.execute(connection, planned as MergePlanned)
    return plan.type === 'single'
      ? this.#units.single(connection, planned, plan.unit)
      : this.#units.write(connection, planned, plan.units)
  }

  async *#streamPlan(connection: Connection, planned: Planned, size: number): AsyncGenerator<RawResult> {
    const { plan, query } = planned
    const canStream = plan.type === 'single' || (plan.type === 'merge' && !plan.merge.grouping)
    if (!canStream) return yield await this.#executeInMigration(connection, planned)

    // A stream does not follow its transaction to another source, and has statements of fenbu around it.
    const sources = plan.type === 'single' ? [plan.unit.source] : plan.shards.map(({ source }) => source)
    const routed = { query, analysis: planned.analysis, sources, isSingle: false }
    this.#connectionSettings.check(connection, routed)
    if (this.#sessionValues.needsCheck(connection, query)) await this.#sessionValues.check(connection, routed)

    try {
      yield* plan.type === 'single'
        ? this.#units.stream(connection, planned, plan.unit, size)
        : this.merges.stream(connection, planned as MergePlanned, size)
    } catch (error) {
      throw this.#explained(error, planned)
    } finally {
      this.#sessionValues.note(connection, routed)
    }
  }

  /** Puts the error of a plan into the terms of the logical tables. */
  #explained(error: unknown, { plan, analysis }: Planned): unknown {
    nameConstraintIn(error, this.layout)
    return withTables(plan.type === 'merge' ? unionError(error, namesOf(analysis)) : error, analysis)
  }

  /** A retired period gets its code only now. The statement has been sent, so it must not count as a refusal. */
  async #final(error: unknown, planned: Planned | undefined): Promise<unknown> {
    return planned ? retiredPeriodError(error, this.cluster, planned.analysis) : error
  }

  async #executeDdl(connection: Connection, query: Query): Promise<RawResult> {
    const tables = ast
      .nodesOf(query.query)
      .flatMap((node) => (ast.is(node, 'TableNode') ? ast.tableName(node) : []))
    for (const table of tables) this.planner.checkConfigured(table)

    const isLocal = tables.length > 0 && !tables.some((table) => this.layout.tables.has(table))
    if (!isLocal && query[COMPILED]?.hint?.source === undefined)
      this.#connectionSettings.checkSchemaChange(connection)

    const writes = this.journal.migrations.get(connection)?.writes
    await writes?.check(this.cluster)
    const send = (): Promise<RawResult> => this.#changeSchema(connection, query)
    return writes && fillsTable(query.query)
      ? writes.run(this.cluster, connection, query.query, true, send)
      : send()
  }

  async #changeSchema(connection: Connection, query: Query): Promise<RawResult> {
    const source = this.planner.sourceOf(query[COMPILED]?.hint)

    try {
      if (source !== undefined)
        return await connection.use(source, { writes: 'the schema', isSticky: true }, (session) =>
          session.query(query),
        )
      const node = this.#settings.withCollation(query.query, query.sql)
      if (node !== query.query)
        await checkCollation(this.cluster, this.layout, node, this.#settings.collation)
      await checkKeyDefinition(this.cluster, this.layout, node)
      await this.journal.execute(connection, node, query.untyped ?? query.query)
      return { columns: [], rows: [] }
    } finally {
      this.#catalog.clear()
    }
  }
}

function routedOf(connection: Connection, { plan, query, analysis }: Planned): RoutedStatement {
  if (plan.type === 'single')
    return { query, analysis, sources: [sourceOfSingle(connection, plan, plan.unit)], isSingle: true }

  const sources = (plan.type === 'merge' ? plan.shards : plan.units).map(({ source }) => source)
  return { query, analysis, sources, isSingle: false }
}

/** The row id of one actual table means nothing to the caller; a generated integer does. */
function withInsertId({ insertId: _, ...result }: RawResult, lastId: unknown): RawResult {
  return typeof lastId === 'bigint' || Number.isSafeInteger(lastId)
    ? { ...result, insertId: BigInt(lastId as number) }
    : result
}
