import type { InsertQueryNode } from 'kysely'
import {
  ast,
  hasPeriods,
  isPlainRead,
  type Plan,
  positionsOfReturned,
  rulesOf,
  runsOf,
  type Unit,
  writesOneKey,
} from '../../core/index.ts'
import type { RawResult } from '../../engines/raw-result.ts'
import type { Session } from '../../engines/session.ts'
import type { Cluster } from '../../runtime/cluster.ts'
import { type Connection, type OpenStream, resultsOf } from '../../runtime/connection.ts'
import { withActualConstraint } from '../ddl/constraint-names.ts'
import type { DdlJournal } from '../ddl/ddl-journal.ts'
import type { LayoutGuard } from '../layout/layout-guard.ts'
import { checkWrittenCopies } from './broadcast-guard.ts'
import { readAnyCopy } from './broadcast-read.ts'
import type { CatalogCache } from './catalog.ts'
import { checkCurrent, type Planned, type QueryPlanner } from './query-planner.ts'
import { aligned } from './result-columns.ts'

/** Runs the plans that consist of units, each a statement for one shard: a single statement, or an atomic write of several. */
export class UnitRunner {
  readonly #cluster: Cluster
  readonly #planner: QueryPlanner
  readonly #catalog: CatalogCache
  readonly #journal: DdlJournal
  readonly #guard: LayoutGuard

  constructor(
    cluster: Cluster,
    planner: QueryPlanner,
    catalog: CatalogCache,
    journal: DdlJournal,
    guard: LayoutGuard,
  ) {
    this.#cluster = cluster
    this.#planner = planner
    this.#catalog = catalog
    this.#journal = journal
    this.#guard = guard
  }

  single(connection: Connection, planned: Planned, unit: Unit): Promise<RawResult> {
    const { plan, analysis } = planned
    const source = sourceOfSingle(connection, plan, unit)

    const migration = this.#journal.migrations.get(connection)
    if (migration) migration.table ??= analysis.tables[0]?.name
    const recordsMigration =
      migration && ast.isWrite(unit.node) && analysis.tables[0]?.name === migration.table

    const mayBeLate = this.#mayBeLate(planned, unit)

    const runIn = (chosen: number): Promise<RawResult> =>
      connection.use(chosen, this.#planner.accessOf(planned, chosen), (session) => {
        checkCurrent(planned)
        if (mayBeLate && !connection.hasState) return this.#runChecked(session, planned, unit)
        if (!recordsMigration) return this.#run(session, planned, unit)
        return this.#journal.completeMigration(session, migration, () => this.#run(session, planned, unit))
      })
    if (this.#mayReadAnyCopy(connection, planned)) return readAnyCopy(this.#cluster, connection, runIn)

    const result = runIn(source)
    const isUpdateOrDelete = unit.node.kind === 'UpdateQueryNode' || unit.node.kind === 'DeleteQueryNode'
    if (mayBeLate && connection.transaction)
      return result.then((rows) => this.#guard.checkAfterStatement(source).then(() => rows))
    if (isUpdateOrDelete && analysis.target) return this.#checkedIfEmpty(source, result)

    const isDdl = unit.node.kind === 'RawNode' && /^\s*(?:alter|create|drop)\b/i.test(planned.query.sql)
    return isDdl ? result.finally(() => this.#catalog.clear()) : result
  }

  async *stream(
    connection: Connection,
    planned: Planned,
    unit: Unit,
    size: number,
  ): AsyncGenerator<RawResult> {
    const openIn = (source: number): Promise<OpenStream> =>
      connection.openStream(source, this.#planner.accessOf(planned, source), (session) => {
        checkCurrent(planned)
        return session.stream(this.#planner.statementOf(planned, unit), size)
      })
    const opening = this.#mayReadAnyCopy(connection, planned)
      ? readAnyCopy(this.#cluster, connection, openIn)
      : openIn(unit.source)
    yield* resultsOf(await opening)
  }

  /**
   * If the rows that an insert has skipped leave the order of its `returning` open, it is rolled back, and repeated
   * with a statement for each run of rows that are consecutive in the batch.
   */
  async write(connection: Connection, planned: Planned, units: readonly Unit[]): Promise<RawResult> {
    try {
      return await this.#writeOnce(connection, planned, units)
    } catch (error) {
      if (!(error instanceof UnknownOrder)) throw error
      const divided = units.flatMap((unit) => (error.units.has(unit) ? runsOf(unit) : unit))
      return this.write(connection, planned, divided)
    }
  }

  #writeOnce(connection: Connection, planned: Planned, units: readonly Unit[]): Promise<RawResult> {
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

      // Nothing has committed yet, so a write that has missed moved rows or a new copy can fail, whatever it has changed.
      await this.#guard.checkAfterStatement(sources[0]!)

      const results = units.map((unit) => byUnit.get(unit)!)
      if (planned.plan.type !== 'broadcast') return combined(planned.plan, units, results, name)
      if (units.length > 1) await checkWrittenCopies(this.#cluster, connection, name, planned.analysis.root)
      return results[0]!
    })
  }

  /**
   * True for a write that no trigger would refuse if it were delayed until after a rebalance, and that could then change the
   * rows that have stayed and miss the others. Files have no insert guards, and a moved period loses its old table.
   */
  #mayBeLate({ analysis, hint }: Planned, { node }: Unit): boolean {
    if (analysis.target?.type !== 'sharded' || hasPeriods(analysis.target) || hint?.source !== undefined)
      return false
    if (!ast.is(node, 'InsertQueryNode')) return hint?.key === undefined && !writesOneKey(analysis)
    return rulesOf(this.#cluster.engine.name).isFile || !ast.is(node.values, 'ValuesNode')
  }

  /** Commits only if the layout is still current. A rebalance that begins later waits for this transaction. */
  #runChecked(session: Session, planned: Planned, unit: Unit): Promise<RawResult> {
    return session.atomically(async () => {
      await session.limitIdleTime()
      const result = await this.#run(session, planned, unit)
      await this.#guard.checkAfterStatement(unit.source)
      return result
    })
  }

  /** A statement that was delayed until after a rebalance finds no row. One that has changed rows may have committed, and must not fail. */
  async #checkedIfEmpty(source: number, running: Promise<RawResult>): Promise<RawResult> {
    const result = await running
    if (!result.numAffectedRows && result.rows.length === 0) await this.#guard.checkAfterStatement(source)
    return result
  }

  /** The read must be one that a replica could answer too: a lock or a function of the application may need the first source. */
  #mayReadAnyCopy(connection: Connection, { plan, analysis }: Planned): boolean {
    if (plan.type !== 'single' || !plan.isPortable || connection.hasState) return false
    return this.#cluster.sources.length > 1 && isPlainRead(analysis.root)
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
    const { engine } = this.#cluster
    const emulated = engine.emulate?.(session, unit.node, (node) =>
      this.#planner.statementOf(planned, { ...unit, node }),
    )

    const mayPrepare = unit.node.kind === 'SelectQueryNode' && planned.analysis.occurrences.length > 0
    const version = mayPrepare ? this.#planner.schemaVersion(planned.analysis) : undefined
    return emulated ?? session.query(this.#planner.statementOf(planned, unit), version)
  }
}

/** A statement that any source can answer stays in the transaction's first source. */
export function sourceOfSingle({ transaction }: Connection, plan: Plan, unit: Unit): number {
  const isPortable = plan.type === 'single' && plan.isPortable
  return (isPortable ? transaction?.sources[0] : undefined) ?? unit.source
}

/** Rolls back an attempt of `UnitRunner.write`, which catches it. */
class UnknownOrder extends Error {
  readonly units: ReadonlySet<Unit>

  constructor(units: readonly Unit[]) {
    super('the order of the returned rows is unknown')
    this.units = new Set(units)
  }
}

/** Adds up the counts. The rows of a batch insert return in the order of the batch. */
function combined(plan: Plan, units: readonly Unit[], given: readonly RawResult[], table: string): RawResult {
  const hidden = (plan.type === 'split' && plan.hidden) || []
  const positions = units.map((unit, at) => positionsOfReturned(unit, given[at]!.rows, hidden))
  if (positions.includes(undefined)) throw new UnknownOrder(units.filter((_, at) => !positions[at]))

  const visible = given.map((result) => withoutLastColumns(result, hidden.length))
  const results = aligned(visible, table)
  const rows = results
    .flatMap((result, unit) => result.rows.map((row, at) => ({ row, position: positions[unit]![at]! })))
    .sort((a, b) => a.position - b.position)
    .map(({ row }) => row)

  const counts = (['numAffectedRows', 'numChangedRows'] as const)
    .filter((name) => results[0]![name] !== undefined)
    .map((name) => [name, results.reduce((sum, result) => sum + result[name]!, 0n)])
  return { columns: results[0]!.columns, rows, ...Object.fromEntries(counts) }
}

function withoutLastColumns(result: RawResult, count: number): RawResult {
  if (count === 0) return result
  return {
    ...result,
    columns: result.columns.slice(0, -count),
    rows: result.rows.map((row) => row.slice(0, -count)),
  }
}
