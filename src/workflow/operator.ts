import { assert, shown } from '../platform/base/index.ts'
import {
  cancelled,
  type Encoded,
  type Run,
  type RunKey,
  resolved,
  retried,
  runLabel,
  workflowError,
} from './core/index.ts'
import { sending } from './handles.ts'
import { checkName, idOf } from './options.ts'
import {
  type RepairReport,
  type RunReport,
  type RunSummary,
  repairReportOf,
  reportOf,
  summaryOf,
} from './run-report.ts'
import { type RunState, statusOf } from './status.ts'
import { WorkflowDatabase } from './store/database.ts'
import { countUnfinished, listRows, type RunFilter, rowsWithId, type VersionCount } from './store/listing.ts'
import { countProblems, examplesOf, type ProblemGroup } from './store/reports.ts'
import { notFound, RunStore } from './store/run-store.ts'
import { type RunRow, runOf } from './store/table.ts'
import { encode } from './values.ts'

const WHERE = 'fenbu workflow'

/**
 * Reads and changes runs for `fenbu workflow` and the console. It knows no definitions and executes nothing: a worker of the
 * application finds a changed run at its next poll. Each change resolves with the state of the run after it.
 */
export class WorkflowOperator {
  readonly #database: WorkflowDatabase

  private constructor(database: WorkflowDatabase) {
    this.#database = database
  }

  /** Creates nothing. Fails with `ENGINE_TABLE_MISSING` or `TX_UNAVAILABLE`. */
  static async open(client: object, schema: string | undefined): Promise<WorkflowOperator> {
    const options = { createTables: false, ...(schema !== undefined && { schema }) }
    return new WorkflowOperator(await WorkflowDatabase.open(WHERE, client, options))
  }

  counts(signal: AbortSignal): Promise<readonly VersionCount[]> {
    return countUnfinished(this.#database, signal)
  }

  problems(signal: AbortSignal): Promise<readonly ProblemGroup[]> {
    return countProblems(this.#database, signal)
  }

  async examples(group: ProblemGroup, limit: number, signal: AbortSignal): Promise<readonly RunSummary[]> {
    return this.#summaries(await examplesOf(this.#database, group, limit, signal))
  }

  async list(filter: RunFilter, limit: number, signal: AbortSignal): Promise<readonly RunSummary[]> {
    if (filter.workflow !== undefined) checkName(WHERE, filter.workflow)
    return this.#summaries(await listRows(this.#database, filter, limit, signal))
  }

  /** The runs with an id, in one workflow or in all. Fails with `OPTION_INVALID` for an id or a name that no run can have. */
  async find(id: string, workflow: string | undefined, signal: AbortSignal): Promise<readonly RunSummary[]> {
    if (workflow !== undefined) checkName(WHERE, workflow)
    await this.#database.readTime(signal)
    return this.#summaries(await rowsWithId(this.#database, idOf(WHERE, id), workflow, signal))
  }

  /** Fails with `WORKFLOW_NOT_FOUND` or `WORKFLOW_RECORD_UNREADABLE`. */
  async report(key: RunKey, signal: AbortSignal): Promise<RunReport> {
    return reportOf(await this.#row(key, signal), this.#nowMs)
  }

  retry(key: RunKey, signal: AbortSignal): Promise<RunState> {
    return this.#change(key, retried, signal)
  }

  /** Fails as `cancel` would, and changes nothing. */
  async previewCancel(key: RunKey, signal: AbortSignal): Promise<RunReport> {
    const row = await this.#row(key, signal)
    const report = reportOf(row, this.#nowMs)
    cancelled(runOf(row), this.#nowMs)
    return report
  }

  cancel(key: RunKey, signal: AbortSignal): Promise<RunState> {
    return this.#change(key, cancelled, signal)
  }

  async sendSignal(key: RunKey, name: string, value: unknown, signal: AbortSignal): Promise<RunState> {
    return this.#change(key, sending(`${WHERE} signal`, name, value), signal)
  }

  /** Fails as `resolve` would, and changes nothing. */
  async previewResolve(key: RunKey, result: unknown, signal: AbortSignal): Promise<RepairReport> {
    const run = runOf(await this.#row(key, signal))
    const nowMs = this.#nowMs
    resolved(run, encodedResult(result), nowMs)

    const repair = repairReportOf(run, nowMs)
    assert(repair !== undefined, 'a run that can be resolved has a repair')
    return repair
  }

  /** Records the repair with the key of a preview. Fails with `WORKFLOW_NOT_STUCK` if the run no longer needs that one. */
  async resolve(
    key: RunKey,
    repairKey: string,
    result: unknown,
    signal: AbortSignal,
  ): Promise<{ readonly repair: RepairReport; readonly state: RunState }> {
    let repair: RepairReport | undefined

    // The comparison is a part of the change, so it is repeated if a worker writes the row in between.
    const change = (run: Run, nowMs: number): Run => {
      repair = repairReportOf(run, nowMs)
      if (repair?.key === repairKey) return resolved(run, encodedResult(result), nowMs)
      const text = `nothing was recorded, because ${runLabel(run)} does not need the repair ${shown(repairKey)}: it may have been recorded already, or the run has continued`
      throw workflowError('WORKFLOW_NOT_STUCK', text)
    }
    const state = await this.#change(key, change, signal)
    assert(repair !== undefined, 'a run that was resolved had a repair')
    return { repair, state }
  }

  get #nowMs(): number {
    return this.#database.clock.nowMs()
  }

  #summaries(rows: readonly RunRow[]): readonly RunSummary[] {
    return rows.map((row) => summaryOf(row, this.#nowMs))
  }

  /** `RunStore.find` would confirm an absence with a locking read, which needs the privilege `update`. */
  async #row(key: RunKey, signal: AbortSignal): Promise<RunRow> {
    const [row] = await rowsWithId(this.#database, key.id, key.name, signal)
    if (row === undefined) throw notFound(key)
    return row
  }

  async #change(
    key: RunKey,
    change: (run: Run, nowMs: number) => Run,
    signal: AbortSignal,
  ): Promise<RunState> {
    // A record whose values cannot be decoded is refused before the write, and not after it.
    await this.report(key, signal)
    const run = await new RunStore(this.#database).change(key, change, signal)
    return statusOf(run, this.#nowMs).state
  }
}

function encodedResult(result: unknown): Encoded | undefined {
  return result === undefined ? undefined : encode('the result', result)
}
