import { render, type Statement } from '../../compile/template.ts'
import {
  dalError,
  type Flavor,
  type Node,
  namesOf,
  type Plan,
  type RawRow,
  rulesOf,
} from '../../core/index.ts'
import type { RawResult } from '../../engines/raw-result.ts'
import type { Cluster } from '../../runtime/cluster.ts'
import type { Connection, OpenStream } from '../../runtime/connection.ts'
import type { ResolvedShardedOptions } from '../options.ts'
import type { CatalogCache } from './catalog.ts'
import { fanOutStatements, mergeStreams } from './fan-out.ts'
import { checkCurrent, type Planned, type QueryPlanner } from './query-planner.ts'
import { aligned, checkEnums, sharedColumns } from './result-columns.ts'
import { SourceMerge, type UseSession } from './source-merge.ts'

/** Rows that a stream fetches from a source at a time, at least. */
const FETCH_ROWS_MIN = 250

export type MergePlanned = Planned & { readonly plan: Plan & { readonly type: 'merge' } }

/** The statement for each source, in the order of the sources. */
type SourceStatements = readonly (readonly [source: number, Statement])[]

/** Runs a read of several shards: one statement for each source, whose rows are merged in memory or as streams. */
export class MergeRunner {
  readonly #cluster: Cluster
  readonly #planner: QueryPlanner
  readonly #catalog: CatalogCache
  readonly #options: ResolvedShardedOptions
  readonly #sharded: ReadonlySet<string>

  constructor(
    cluster: Cluster,
    planner: QueryPlanner,
    catalog: CatalogCache,
    options: ResolvedShardedOptions,
    sharded: ReadonlySet<string>,
  ) {
    this.#cluster = cluster
    this.#planner = planner
    this.#catalog = catalog
    this.#options = options
    this.#sharded = sharded
  }

  /** The statements of a merge in memory, which fetch at most one row more than the budget. */
  statementsOf({ shards, merge }: MergePlanned['plan']): Map<number, Statement> {
    const needed = merge.grouping || merge.limit === undefined ? Infinity : merge.offset + merge.limit
    return fanOutStatements(
      this.#cluster.engine,
      this.#sharded,
      shards,
      merge,
      Math.min(needed, this.#options.maxMergeRows + 1),
    )
  }

  async execute(connection: Connection, planned: MergePlanned): Promise<RawResult> {
    const statements = inOrder(this.statementsOf(planned.plan))
    // Sources join a transaction one at a time.
    if (connection.transaction)
      for (const [source] of statements) await connection.transaction.session(source)

    const checks = await this.#beforeMerge(planned, statements)
    const read = ([source, statement]: readonly [number, Statement]): Promise<RawResult> =>
      connection.use(source, this.#planner.accessOf(planned, source), (session) => {
        checkCurrent(planned)
        return session.query(statement, this.#planner.schemaVersion(planned.analysis))
      })

    // Row locks are taken in the order of the sources, as by a write, so that two statements cannot deadlock across sources.
    const keepsLocks = connection.transaction && planned.plan.merge.node.endModifiers?.length
    const given: RawResult[] = keepsLocks ? [] : await settled(statements.map(read))
    if (keepsLocks) for (const statement of statements) given.push(await read(statement))
    for (const [at, check] of checks.entries()) await check(given[at]!)

    const results = aligned(given, namesOf(planned.analysis))
    const rows = ([] as RawRow[]).concat(...results.map((result) => result.rows))
    this.#checkBudget(planned, rows.length)

    const { source } = planned.plan.shards[0]!
    const use: UseSession = (action) =>
      connection.use(source, this.#planner.accessOf(planned, source), action)
    return (await this.#mergeOf(planned, results[0]!, use)).result(rows)
  }

  /** Merges sorted rows in constant memory. The plan must have no grouping. */
  async *stream(connection: Connection, planned: MergePlanned, size: number): AsyncGenerator<RawResult> {
    const { plan, analysis } = planned
    const { offset, limit } = plan.merge
    const needed = limit === undefined ? undefined : offset + limit
    const statements = inOrder(
      fanOutStatements(this.#cluster.engine, this.#sharded, plan.shards, plan.merge, needed),
    )
    const checks = await this.#beforeMerge(planned, statements)

    const streams = await this.#openStreams(connection, planned, statements, Math.max(size, FETCH_ROWS_MIN))
    try {
      const first = streams.map((stream) => stream.first)
      for (const [at, check] of checks.entries()) await check(first[at]!)

      const shared = sharedColumns(first, namesOf(analysis))
      // A second connection could wait for those that the streams hold.
      const merge = await this.#mergeOf(planned, shared, (action) => action(streams[0]!.session))

      const rests = streams.map((stream) => stream.rest)
      for await (const rows of mergeStreams(rests, first, shared.pick, merge, plan.merge, size))
        yield { columns: merge.columns, rows }
    } finally {
      await Promise.all(streams.map((stream) => stream.close()))
    }
  }

  /** Takes the sessions in the order of the sources, so that streams cannot deadlock on the pools. The statements overlap. */
  async #openStreams(
    connection: Connection,
    planned: MergePlanned,
    statements: SourceStatements,
    rows: number,
  ): Promise<OpenStream[]> {
    const openings: Promise<OpenStream>[] = []
    for (const [source, statement] of statements) {
      const hasSession = await new Promise<boolean>((resolve) => {
        const opening = connection.openStream(source, this.#planner.accessOf(planned, source), (session) => {
          checkCurrent(planned)
          resolve(true)
          return statements.length > 1
            ? session.streamBesideOthers(statement, rows)
            : session.stream(statement, rows)
        })
        opening.catch(() => resolve(false))
        openings.push(opening)
      })
      if (!hasSession) break
    }

    try {
      return await settled(openings)
    } catch (error) {
      await Promise.allSettled(openings.map(async (opening) => (await opening).close()))
      throw error
    }
  }

  #checkBudget({ plan, analysis }: MergePlanned, rows: number): void {
    const { maxMergeRows } = this.#options
    const { grouping, limit, offset } = plan.merge
    // With a LIMIT within the budget, each source has returned at most that many rows.
    const isLimited = !grouping && limit !== undefined && offset + limit <= maxMergeRows
    if (rows <= maxMergeRows || isLimited) return

    const advice = grouping
      ? 'narrow the WHERE, add the shard key to GROUP BY'
      : 'use stream(), page by a WHERE on the sort key'
    const message = `merging the shards of ${namesOf(analysis)} needs more than ${maxMergeRows} rows in memory; ${advice}, or raise maxMergeRows`
    throw dalError('DAL_ROW_BUDGET', message)
  }

  /** Returns the checks for the result of each source, if `*` or an enum needs them. */
  async #beforeMerge(
    { plan: { merge, shards } }: MergePlanned,
    statements: SourceStatements,
  ): Promise<((result: RawResult) => Promise<void>)[]> {
    // The results of SQLite do not show that a sort key has become text, and the check needs no round trip there.
    if (rulesOf(this.#cluster.engine.name).hasDynamicTypes && merge.hidden > 0)
      await this.#catalog.watch.checkNow(shards[0]!.source)

    if (merge.starred.length === 0 && merge.enums.length === 0) return []
    return settled(
      statements.map(async ([source]) => {
        const checkStars = await this.#catalog.stars.expect(merge.starred, shards, source)
        return async (result: RawResult) => {
          await checkStars(result)
          await checkEnums(this.#cluster, this.#options.layout, merge.enums, source)
        }
      }),
    )
  }

  async #mergeOf(
    { plan, analysis }: MergePlanned,
    { columns }: Pick<RawResult, 'columns'>,
    use: UseSession,
  ): Promise<SourceMerge> {
    const { engine } = this.#cluster
    const hasText = columns
      .slice(columns.length - plan.merge.hidden)
      .some(({ type }) => type.endsWith('text'))
    const defaultCollation =
      hasText && rulesOf(engine.name).textOrder === 'ranks'
        ? await this.#catalog.defaultCollation(plan.shards.map(({ source }) => source))
        : 'mixed'

    const { suffix } = plan.shards[0]!
    const compile = (node: Node): Statement =>
      render(engine.compile(node, { sharded: this.#sharded }), () => suffix)
    const context = {
      flavor: engine.name as Flavor,
      defaultCollation,
      tables: namesOf(analysis),
      compile,
      use,
    }
    return new SourceMerge(plan.merge, columns, context)
  }
}

function inOrder(statements: ReadonlyMap<number, Statement>): SourceStatements {
  return [...statements].sort(([a], [b]) => a - b)
}

/** Like `Promise.all`, but waits for all, so that no statement is still running when the caller sees an error. */
async function settled<Value>(promises: readonly Promise<Value>[]): Promise<Value[]> {
  const results = await Promise.allSettled(promises)
  return results.map((result) => {
    if (result.status === 'rejected') throw result.reason
    return result.value
  })
}
