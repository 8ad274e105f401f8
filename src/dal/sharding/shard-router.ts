import type { InsertQueryNode } from 'kysely'
import { invalidOption, isFenbuError } from '../../base/index.ts'
import { connect, type Transactions } from '../../transaction/index.ts'
import type { TypedColumn } from '../compile/by-column-type.ts'
import { render, type Statement, type Template } from '../compile/template.ts'
import {
  Analysis,
  ast,
  countDefaults,
  dalError,
  type Flavor,
  isPlainRead,
  keyColumnOf,
  type Layout,
  type Node,
  namesOf,
  type Plan,
  planQuery,
  type RawRow,
  type Unit,
  withIds,
} from '../core/index.ts'
import type { RawResult } from '../engines/raw-result.ts'
import type { Session } from '../engines/session.ts'
import { Cluster } from '../runtime/cluster.ts'
import type { Access, Connection, Lease, Router } from '../runtime/connection.ts'
import { COMPILED, freshnessOf, type Hint, type Query } from '../runtime/query.ts'
import { checkWrittenCopies } from './broadcast-guard.ts'
import { CatalogCache } from './catalog.ts'
import { nameConstraintIn, withActualConstraint } from './constraint-names.ts'
import { DdlJournal } from './ddl-journal.ts'
import { fanOutStatements, mergeStreams } from './fan-out.ts'
import { checkKeyDefinition } from './key-definition.ts'
import { LayoutGuard, mismatch } from './layout-record.ts'
import { LookupCache } from './lookup-cache.ts'
import type { ResolvedShardedOptions } from './options.ts'
import { checkOwnTables } from './own-tables.ts'
import { aligned, checkEnums, schemaChanging, sharedColumns, unionError } from './result-columns.ts'
import { SourceMerge, type UseSession } from './source-merge.ts'

/** Rows that a stream fetches from a source at a time, at least. */
const FETCH_ROWS_MIN = 250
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

/** A query with its plan. */
export interface Planned {
  readonly query: Query
  readonly analysis: Analysis
  readonly plan: Plan
  readonly hint: Hint | undefined
  /** True if the columns for which the plan was made have changed since. */
  isOutdated(): boolean
  /** The last id that was generated for an insert. */
  readonly lastId?: unknown
}

type MergePlanned = Planned & { readonly plan: Plan & { readonly type: 'merge' } }

/** Plans each statement and runs it on its shards. */
export class ShardRouter implements Router {
  readonly cluster: Cluster
  readonly layout: Layout
  /** The names of the sharded tables. */
  readonly sharded: ReadonlySet<string>
  readonly journal: DdlJournal
  readonly #options: ResolvedShardedOptions
  readonly #guard: LayoutGuard
  readonly #catalog: CatalogCache
  readonly #lookups = new LookupCache()
  /** The coordinator that was connected here, and so is closed here. */
  #ownTransactions: Transactions | undefined

  constructor(options: ResolvedShardedOptions) {
    const { layout } = options
    this.#options = options
    this.layout = layout
    this.cluster = new Cluster(options, options.isBestEffort)
    this.sharded = new Set(
      [...layout.tables.values()].flatMap(({ type, name }) => (type === 'sharded' ? [name] : [])),
    )
    this.journal = new DdlJournal(this.cluster, layout, this.sharded)
    this.#guard = new LayoutGuard(this.cluster, layout)
    const lags = options.sources.map(({ replicas, maxLagMs }) => (replicas.length > 0 ? 2 * maxLagMs : 0))
    this.#catalog = new CatalogCache(this.cluster, layout, Math.max(...lags))
    this.cluster.checkLayout = (source) => {
      const [layoutCheck, schemaCheck] = [this.#guard.check(source), this.#catalog.watch.check(source)]
      return layoutCheck ? layoutCheck.then(() => schemaCheck) : schemaCheck
    }
  }

  async open(): Promise<void> {
    const { transactions, createTables } = this.#options
    if (!createTables) await this.#checkOwnTables()
    await this.#guard.open()
    if (!transactions) return
    if ('run' in transactions) return this.#useTransactions(transactions)
    const handles = await Promise.all(
      this.cluster.sources.map(async (source) => [source.name, await source.handle()]),
    )
    this.#ownTransactions = await connect({
      createTables,
      ...transactions,
      databases: Object.fromEntries(handles),
    })
    this.cluster.transactions = this.#ownTransactions
  }

  /** A source that is down does not prevent the start. */
  async #checkOwnTables(): Promise<void> {
    for (const { control } of this.cluster.sources)
      await control.use(checkOwnTables).catch((error) => {
        if (!isFenbuError(error, 'DAL_UNAVAILABLE')) throw error
      })
  }

  async close(): Promise<void> {
    await this.#ownTransactions?.close()
    this.#ownTransactions = undefined
    this.cluster.transactions = undefined
  }

  execute(connection: Connection, query: Query): Promise<RawResult> {
    const template =
      query.query.kind === 'SelectQueryNode' && !query[COMPILED]?.hint && this.#templateOf(query)
    const known =
      template && this.#lookups.find(template, this.#catalog.catalog, this.cluster.engine.name as Flavor)
    if (!known) return this.#planAndExecute(connection, query)
    const { analysis, shard, statement } = known
    const access = this.cluster.replicas[shard.source]
      ? this.#accessOf({ analysis, hint: undefined }, shard.source)
      : {}
    const isOutdated = this.#catalog.observe(analysis.tables)
    return connection
      .use<RawResult | undefined>(shard.source, access, (session) =>
        isOutdated() ? Promise.resolve(undefined) : session.query(statement, this.#schemaVersion(analysis)),
      )
      .then(
        (result) => result ?? this.#planAndExecute(connection, query),
        (error) => Promise.reject(withTables(error, analysis)),
      )
  }

  async #planAndExecute(connection: Connection, query: Query): Promise<RawResult> {
    if (ast.isDdl(query.query)) return this.#executeDdl(connection, query)
    for (let attempt = 1; ; attempt++) {
      let planned: Planned | undefined
      try {
        planned = this.#planNow(query) ?? (await this.plan(query))
        return await this.#executePlan(connection, planned)
      } catch (error) {
        if (!(await this.#mayPlanAgain(query, planned, error, attempt))) throw error
      }
    }
  }

  /** Reads the columns again after a refusal, so that none rests on a schema that has changed. */
  async #mayPlanAgain(
    query: Query,
    planned: Planned | undefined,
    error: unknown,
    attempt: number,
  ): Promise<boolean> {
    if (attempt === ATTEMPTS_MAX || !SCHEMA_REFUSALS.some((code) => isFenbuError(error, code))) return false
    const { tables } = planned?.analysis ?? new Analysis(query.query, this.layout)
    const isOutdated = planned?.isOutdated ?? this.#catalog.observe(tables)
    // If they cannot be read, the refusal stands.
    await this.#catalog.reload(tables).catch(() => {})
    return isOutdated() || isFenbuError(error, 'DAL_SCHEMA_CHANGING')
  }

  /** Undefined unless a statement may be prepared. Changes of tables that are not configured go unnoticed. */
  #schemaVersion({ tables }: Analysis): number | undefined {
    const mayPrepare = this.#options.prepare && tables.every(({ name }) => this.layout.tables.has(name))
    return mayPrepare ? this.#catalog.version : undefined
  }

  async #executePlan(connection: Connection, planned: Planned): Promise<RawResult> {
    const { query } = planned
    const { plan, analysis, hint } = planned
    const template = plan.type === 'single' && !hint && this.#templateOf(query)
    if (template) this.#lookups.add(template, analysis)
    try {
      if (plan.type === 'merge') return await this.#merge(connection, planned as MergePlanned)
      const result = await (plan.type === 'single'
        ? this.#single(connection, planned, plan.unit)
        : this.#write(connection, planned, plan.units))
      return analysis.target?.type === 'sharded' ? withInsertId(result, planned.lastId) : result
    } catch (error) {
      nameConstraintIn(error, this.layout)
      throw withTables(plan.type === 'merge' ? unionError(error, namesOf(analysis)) : error, analysis)
    }
  }

  async *stream(connection: Connection, query: Query, size: number): AsyncGenerator<RawResult> {
    for (let attempt = 1, hasYielded = false; ; attempt++) {
      let planned: Planned | undefined
      try {
        planned = await this.plan(query)
        for await (const result of this.#streamPlan(connection, planned, size)) {
          hasYielded = true
          yield result
        }
        return
      } catch (error) {
        if (hasYielded || !(await this.#mayPlanAgain(query, planned, error, attempt))) throw error
      }
    }
  }

  async *#streamPlan(connection: Connection, planned: Planned, size: number): AsyncGenerator<RawResult> {
    const { plan, query } = planned
    const leases: Lease[] = []
    const streams: AsyncGenerator<RawResult>[] = []
    const open = async (source: number, statement: Statement, rows: number): Promise<void> => {
      leases.push(await connection.lease(source, this.#accessOf(planned, source)))
      checkCurrent(planned)
      streams.push(leases.at(-1)!.session.stream(statement, rows))
    }
    try {
      if (plan.type === 'single') {
        await open(plan.unit.source, this.statementOf(planned, plan.unit), size)
        return yield* streams[0]!
      }
      if (plan.type !== 'merge' || plan.merge.grouping) return yield await this.execute(connection, query)
      const { offset, limit } = plan.merge
      const statements = fanOutStatements(
        this.cluster.engine,
        this.sharded,
        plan.shards,
        plan.merge,
        limit === undefined ? undefined : offset + limit,
      )
      const ordered = [...statements].sort(([a], [b]) => a - b)
      const checks = await this.#beforeMerge(planned as MergePlanned, ordered)
      for (const [source, statement] of ordered) await open(source, statement, Math.max(size, FETCH_ROWS_MIN))
      const first = await settled(streams.map(async (stream) => (await stream.next()).value as RawResult))
      for (const [at, check] of checks.entries()) await check(first[at]!)
      const shared = sharedColumns(first, namesOf(planned.analysis))
      // A second connection could wait for those that the streams hold.
      const merge = await this.#mergeOf(planned as MergePlanned, shared, (action) =>
        action(leases[0]!.session),
      )
      for await (const rows of mergeStreams(streams, first, shared.pick, merge, plan.merge, size))
        yield { columns: merge.columns, rows }
    } catch (error) {
      const { analysis } = planned
      throw withTables(plan.type === 'merge' ? unionError(error, namesOf(analysis)) : error, analysis)
    } finally {
      await Promise.allSettled(streams.map((stream) => stream.return(undefined)))
      for (const lease of leases) lease.end()
    }
  }

  /** Generates missing ids and reads the columns of the tables first, where that is needed. */
  async plan(query: Query): Promise<Planned> {
    const { node, lastId } = await this.#withIds(query.query)
    const analysis = this.#analyse(query, node)
    await this.#catalog.load(analysis.tables).catch((error) => Promise.reject(withTables(error, analysis)))
    // Fails for a table that does not exist, also if the plan would not need its key.
    for (const { table } of analysis.occurrences)
      if (!this.#catalog.has(table)) keyColumnOf(table, this.#catalog.catalog)
    return { ...this.#planned(query, analysis), lastId }
  }

  async columnsOf(connection: Connection, query: Query, name: string): Promise<TypedColumn[]> {
    const table = this.layout.tables.get(name)
    if (!table)
      return connection.use(this.#sourceOf(query[COMPILED]?.hint) ?? 0, {}, (session) =>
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
    const hinted = this.#sourceOf(query[COMPILED]?.hint)
    if (!configured || hinted !== undefined) return [await connection.use(hinted ?? 0, {}, read)]
    const sources = new Set(this.layout.shardsOf(configured).map(({ source }) => source))
    return Promise.all([...sources].map((source) => this.cluster.sources[source]!.control.use(read)))
  }

  statementOf({ query }: Planned, { node, suffixOf }: Unit): Statement {
    const template = query[COMPILED]?.template
    if (node !== query.query)
      return render(this.cluster.engine.compile(node, { sharded: this.sharded }), suffixOf)
    return template?.holes.length ? render(template, suffixOf) : query
  }

  /** The statements of a merge in memory, which fetch at most one row more than the budget. */
  mergeStatements({ shards, merge }: MergePlanned['plan']): Map<number, Statement> {
    const needed = merge.grouping || merge.limit === undefined ? Infinity : merge.offset + merge.limit
    return fanOutStatements(
      this.cluster.engine,
      this.sharded,
      shards,
      merge,
      Math.min(needed, this.#options.maxMergeRows + 1),
    )
  }

  /** The common case, which needs no I/O. */
  #planNow(query: Query): Planned | undefined {
    if (query.query.kind === 'InsertQueryNode' && this.#options.ids.size > 0) return undefined
    const analysis = this.#analyse(query, query.query)
    return analysis.tables.every((table) => this.#catalog.has(table))
      ? this.#planned(query, analysis)
      : undefined
  }

  #analyse(query: Query, node: Node): Analysis {
    const analysis = new Analysis(node, this.layout)
    for (const { name } of analysis.tables) this.#checkConfigured(name)
    if (this.#templateOf(query) || analysis.occurrences.length === 0) return analysis
    const message = `the compiled query on ${namesOf(analysis)} was changed or comes from another dialect, so it cannot be routed; execute the query builder`
    throw dalError('DAL_RAW_SQL', message)
  }

  /** Undefined unless this dialect has compiled the query and nothing has changed it since. */
  #templateOf(query: Query): Template | undefined {
    const compiled = query[COMPILED]
    const template = compiled?.router === this ? compiled.template : undefined
    return template?.sql === query.sql && template.parameters === query.parameters ? template : undefined
  }

  #checkConfigured(table: string): void {
    if (this.#guard.unconfigured.has(table))
      throw mismatch(
        `the databases have recorded a layout for ${table}, but this configuration lacks it; add it to tables`,
      )
    const similar = this.layout.spelledLike(table)
    if (similar)
      throw mismatch(
        `the statement names ${table}, but tables has ${similar.name}; configure tables and keys by their names in the database, which CamelCasePlugin writes in snake case, or give ${table} its own entry`,
      )
  }

  #planned(query: Query, analysis: Analysis): Planned {
    const hint = query[COMPILED]?.hint
    const context = {
      layout: this.layout,
      catalog: this.#catalog.catalog,
      flavor: this.cluster.engine.name as Flavor,
    }
    return {
      query,
      analysis,
      hint,
      isOutdated: this.#catalog.observe(analysis.tables),
      plan: planQuery(analysis, context, hint && { key: hint.key, source: this.#sourceOf(hint) }),
    }
  }

  #sourceOf(hint: Hint | undefined): number | undefined {
    if (hint?.source === undefined) return undefined
    const { sources } = this.layout
    if (sources.includes(hint.source)) return sources.indexOf(hint.source)
    throw invalidOption('route', 'source', hint.source, sources.join(', '))
  }

  async #withIds(node: Node): Promise<{ node: Node; lastId?: unknown }> {
    const id =
      ast.is(node, 'InsertQueryNode') && node.into
        ? this.#options.ids.get(ast.tableName(node.into))
        : undefined
    if (!id) return { node }
    const { column, from } = id
    const { values, into } = node as InsertQueryNode
    if (values && !ast.is(values, 'ValuesNode') && countDefaults(node as InsertQueryNode, column) > 0) {
      const message = `INSERT … SELECT cannot generate ${ast.tableName(into!)}.${column}; select it too, or insert the rows as values`
      throw dalError('DAL_UNSUPPORTED', message)
    }
    const ids: unknown[] = []
    for (let left = countDefaults(node as InsertQueryNode, column); left > 0; left--)
      ids.push(await (typeof from === 'function' ? from() : from.take()))
    return ids.length === 0
      ? { node }
      : { node: withIds(node as InsertQueryNode, column, ids), lastId: ids.at(-1) }
  }

  async #executeDdl(connection: Connection, query: Query): Promise<RawResult> {
    for (const node of ast.nodesOf(query.query))
      if (ast.is(node, 'TableNode')) this.#checkConfigured(ast.tableName(node))
    const source = this.#sourceOf(query[COMPILED]?.hint)
    try {
      if (source !== undefined)
        return await connection.use(source, { writes: 'the schema', isSticky: true }, (session) =>
          session.query(query),
        )
      await checkKeyDefinition(this.cluster, this.layout, query.query)
      await this.journal.execute(connection, query.query, query.untyped)
      return { columns: [], rows: [] }
    } finally {
      this.#catalog.clear()
    }
  }

  /** Raw SQL and statements on plain tables may set session state, as a migration lock or a temporary table does. */
  #accessOf({ analysis, hint }: Pick<Planned, 'analysis' | 'hint'>, source: number): Access {
    const { root, occurrences } = analysis
    const isSticky = occurrences.length === 0 && analysis.target === undefined
    if (this.cluster.replicas[source] && isPlainRead(root)) return { freshness: freshnessOf(hint, source) }
    const isRead =
      root.kind === 'SelectQueryNode'
        ? !analysis.scopes.some(({ node }) => ast.isWrite(node))
        : ast.is(root, 'RawNode') && /^\s*select\b/i.test(root.sqlFragments[0]!)
    return isRead ? { isSticky } : { isSticky, writes: namesOf(analysis) || 'the database' }
  }

  #single(connection: Connection, planned: Planned, unit: Unit): Promise<RawResult> {
    const { plan, analysis } = planned
    const source =
      (plan.type === 'single' && plan.isPortable ? connection.transaction?.sources[0] : undefined) ??
      unit.source
    const migration = this.journal.migrations.get(connection)
    if (migration) migration.table ??= analysis.tables[0]?.name
    const recordsMigration =
      migration && ast.isWrite(unit.node) && analysis.tables[0]?.name === migration.table
    const result = connection.use(source, this.#accessOf(planned, source), (session) => {
      checkCurrent(planned)
      if (!recordsMigration) return this.#run(session, planned, unit)
      return this.journal.completeMigration(session, migration, () => this.#run(session, planned, unit))
    })
    const isDdl = unit.node.kind === 'RawNode' && /^\s*(?:alter|create|drop)\b/i.test(planned.query.sql)
    return isDdl ? result.finally(() => this.#catalog.clear()) : result
  }

  #run(session: Session, planned: Planned, unit: Unit): Promise<RawResult> {
    const { target } = planned.analysis
    if (target?.type === 'sharded' && (unit.node as InsertQueryNode).onConflict?.constraint)
      return withActualConstraint(session, target.name, unit).then((named) =>
        this.#send(session, planned, named),
      )
    return this.#send(session, planned, unit)
  }

  #send(session: Session, planned: Planned, unit: Unit): Promise<RawResult> {
    const { engine } = this.cluster
    const emulated = engine.emulate?.(session, unit.node, (node) =>
      this.statementOf(planned, { ...unit, node }),
    )
    const mayPrepare = unit.node.kind === 'SelectQueryNode' && planned.analysis.occurrences.length > 0
    const version = mayPrepare ? this.#schemaVersion(planned.analysis) : undefined
    return emulated ?? session.query(this.statementOf(planned, unit), version)
  }

  async #write(connection: Connection, planned: Planned, units: readonly Unit[]): Promise<RawResult> {
    const sources = [...new Set(units.map(({ source }) => source))]
    const { name } = planned.analysis.target!
    return connection.writeAtomically(sources, name, async () => {
      checkCurrent(planned)
      // One order for all statements, so that two of them cannot deadlock across sources.
      const ordered = units.toSorted(
        (a, b) => a.source - b.source || a.suffixOf('').localeCompare(b.suffixOf('')),
      )
      const byUnit = new Map<Unit, RawResult>()
      for (const unit of ordered)
        byUnit.set(
          unit,
          await connection.use(unit.source, {}, (session) => this.#run(session, planned, unit)),
        )
      const results = units.map((unit) => byUnit.get(unit)!)
      if (planned.plan.type !== 'broadcast') return combined(units, aligned(results, name))
      if (units.length > 1) await checkWrittenCopies(this.cluster, connection, name, planned.analysis.root)
      return results[0]!
    })
  }

  async #merge(connection: Connection, planned: MergePlanned): Promise<RawResult> {
    const statements = [...this.mergeStatements(planned.plan)].sort(([a], [b]) => a - b)
    // Sources join a transaction one at a time.
    if (connection.transaction)
      for (const [source] of statements) await connection.transaction.session(source)
    const checks = await this.#beforeMerge(planned, statements)
    const read = ([source, statement]: readonly [number, Statement]): Promise<RawResult> =>
      connection.use(source, this.#accessOf(planned, source), (session) => {
        checkCurrent(planned)
        return session.query(statement, this.#schemaVersion(planned.analysis))
      })
    // Row locks are taken in the order of the sources, as by a write, so that two statements cannot deadlock across sources.
    const keepsLocks = connection.transaction && planned.plan.merge.node.endModifiers?.length
    const given: RawResult[] = keepsLocks ? [] : await settled(statements.map(read))
    if (keepsLocks) for (const statement of statements) given.push(await read(statement))
    for (const [at, check] of checks.entries()) await check(given[at]!)
    const results = aligned(given, namesOf(planned.analysis))
    const { maxMergeRows } = this.#options
    const { grouping, limit, offset } = planned.plan.merge
    const rows = ([] as RawRow[]).concat(...results.map((result) => result.rows))
    // With a LIMIT within the budget, each source has returned at most that many rows.
    if (rows.length > maxMergeRows && (grouping || limit === undefined || offset + limit > maxMergeRows)) {
      const advice = grouping
        ? 'narrow the WHERE, add the shard key to GROUP BY'
        : 'use stream(), page by a WHERE on the sort key'
      const message = `merging the shards of ${namesOf(planned.analysis)} needs more than ${maxMergeRows} rows in memory; ${advice}, or raise maxMergeRows`
      throw dalError('DAL_ROW_BUDGET', message)
    }
    const { source } = planned.plan.shards[0]!
    const use: UseSession = (action) => connection.use(source, this.#accessOf(planned, source), action)
    return (await this.#mergeOf(planned, results[0]!, use)).result(rows)
  }

  /** Returns the checks for the result of each source, if `*` or an enum needs them. */
  async #beforeMerge(
    { plan: { merge, shards } }: MergePlanned,
    statements: readonly (readonly [source: number, Statement])[],
  ): Promise<((result: RawResult) => Promise<void>)[]> {
    // The results of SQLite do not show that a sort key has become text, and the check needs no round trip there.
    if (this.cluster.engine.name === 'sqlite' && merge.hidden > 0)
      await this.#catalog.watch.checkNow(shards[0]!.source)
    if (merge.starred.length === 0 && merge.enums.length === 0) return []
    return settled(
      statements.map(async ([source]) => {
        const checkStars = await this.#catalog.stars.expect(merge.starred, shards, source)
        return async (result: RawResult) => {
          await checkStars(result)
          await checkEnums(this.cluster, this.layout, merge.enums, source)
        }
      }),
    )
  }

  async #mergeOf(
    { plan, analysis }: MergePlanned,
    { columns }: Pick<RawResult, 'columns'>,
    use: UseSession,
  ): Promise<SourceMerge> {
    const { engine } = this.cluster
    const hasText = columns
      .slice(columns.length - plan.merge.hidden)
      .some(({ type }) => type.endsWith('text'))
    const defaultCollation =
      hasText && engine.name === 'postgres'
        ? await this.#catalog.defaultCollation(plan.shards.map(({ source }) => source))
        : 'mixed'
    const { suffix } = plan.shards[0]!
    const compile = (node: Node): Statement =>
      render(engine.compile(node, { sharded: this.sharded }), () => suffix)
    const context = {
      flavor: engine.name as Flavor,
      defaultCollation,
      tables: namesOf(analysis),
      compile,
      use,
    }
    return new SourceMerge(plan.merge, columns, context)
  }

  /** Checks that the databases which the application's coordinator has under the sources' names are those sources. */
  async #useTransactions(transactions: Transactions): Promise<void> {
    const { engine, sources } = this.cluster
    const handles = sources.map(({ name }) => {
      const handle = transactions.databases[name]
      if (handle && !('selectFrom' in handle)) return handle
      throw invalidOption(
        'sharded',
        `transactions.databases.${name}`,
        handle,
        'a pool or SQLite file for each source, under its name',
      )
    })
    for (const [index, { name, control }] of sources.entries())
      await transactions.run({ independent: true }, async (tx) => {
        const session = engine.sharding!.adopt(await tx.use(handles[index]!), name, await control.open())
        await this.#guard.checkSession(index, session)
        if (
          engine.name === 'mysql' &&
          (await session.scalar('select timestampdiff(second, utc_timestamp(), now())')) !== '0'
        )
          throw invalidOption(
            'sharded',
            `the time zone of transactions.databases.${name}`,
            'not UTC',
            "time_zone = '+00:00' on its connections",
          )
      })
    this.cluster.handles = handles
    this.cluster.transactions = transactions
  }
}

/** Taking a connection checks the schema of its source, which may outdate the plan. */
function checkCurrent({ isOutdated, analysis }: Planned): void {
  if (isOutdated()) throw schemaChanging(namesOf(analysis), 'changed their columns before the statement ran')
}

/** Like `Promise.all`, but waits for all, so that no statement is still running when the caller sees an error. */
async function settled<Value>(promises: readonly Promise<Value>[]): Promise<Value[]> {
  const results = await Promise.allSettled(promises)
  return results.map((result) => {
    if (result.status === 'rejected') throw result.reason
    return result.value
  })
}

/** Adds up the counts. The rows of a batch insert return in the order of the batch, unless some were skipped. */
function combined(units: readonly Unit[], results: readonly RawResult[]): RawResult {
  let rows: readonly RawRow[] = results.flatMap((result) => result.rows)
  const positions = units.flatMap((unit) => unit.positions ?? [])
  if (positions.length === rows.length) {
    const ordered = new Array<RawRow>(rows.length)
    for (const [at, position] of positions.entries()) ordered[position] = rows[at]!
    rows = ordered
  }
  const counts = (['numAffectedRows', 'numChangedRows'] as const)
    .filter((name) => results[0]![name] !== undefined)
    .map((name) => [name, results.reduce((sum, result) => sum + result[name]!, 0n)])
  return { columns: results[0]!.columns, rows, ...Object.fromEntries(counts) }
}

/** The row id of one actual table means nothing to the caller; a generated integer does. */
function withInsertId({ insertId: _, ...result }: RawResult, lastId: unknown): RawResult {
  return typeof lastId === 'bigint' || Number.isSafeInteger(lastId)
    ? { ...result, insertId: BigInt(lastId as number) }
    : result
}

/** Names the logical tables in an error about a source that is down. */
function withTables(error: unknown, analysis: Analysis): unknown {
  const isDown = isFenbuError(error, 'DAL_UNAVAILABLE') || isFenbuError(error, 'DAL_CONNECTION_LOST')
  const prefix = `the statement on ${namesOf(analysis)} failed: `
  if (!isDown || analysis.tables.length === 0 || error.message.startsWith(prefix)) return error
  return dalError(error.code, prefix + error.message, { cause: error.cause, outcome: error.outcome })
}
