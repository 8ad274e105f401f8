import { assert, isFenbuError, shown } from '../platform/base/index.ts'
import {
  cancelled,
  type Encoded,
  OVERDUE_MS,
  type Run,
  type RunKey,
  repairOf,
  resolved,
  restarted,
  retried,
  runLabel,
  workflowError,
} from './core/index.ts'
import { parseTimetable } from './cron.ts'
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
import { type RunState, type RunStatus, statusOf } from './status.ts'
import { WorkflowDatabase, withDeadline } from './store/database.ts'
import {
  countUnfinished,
  listRows,
  type RunFilter,
  rowsAfter,
  rowsWithId,
  searchRows,
  type VersionCount,
  workflowNames,
} from './store/listing.ts'
import { holderIdsOf } from './store/places.ts'
import {
  countParked,
  countProblems,
  examplesOf,
  lackOf,
  type ParkedGroup,
  type ProblemGroup,
} from './store/reports.ts'
import { notFound, RunStore } from './store/run-store.ts'
import { blockingTickOf, healthOf, latestRegularTickOf, latestTickOf } from './store/schedules.ts'
import { type RunRow, runOf } from './store/table.ts'
import { storedTickSettings, triggerTick } from './trigger.ts'
import { encode, errorOf } from './values.ts'
import { isAnswer } from './worker/failures.ts'

const WHERE = 'fenbu workflow'
/** Number of ticks that a poll searches for the timetable of a schedule. */
const TIMETABLE_TICKS_MAX = 20
/** The errors that concern only one run of many. */
const REFUSALS: readonly string[] = [
  'WORKFLOW_NOT_RESTARTABLE',
  'WORKFLOW_NOT_STUCK',
  'WORKFLOW_NOT_FOUND',
  'WORKFLOW_RECORD_UNREADABLE',
]

/** A schedule, as its stored ticks show it. */
export interface ScheduleReport {
  readonly latest: RunStatus
  /** The latest tick that has run to its end, if it has failed unexpectedly. */
  readonly failed: RunStatus | undefined
  readonly lastSuccessMs: number | undefined
  /** The time of the tick after the latest. Undefined if no stored tick has a readable timetable. */
  readonly nextMs: number | undefined
  /** True if no process has stored that tick within a minute. */
  readonly isMissed: boolean
  /** The id of the unfinished tick that makes the later ones be skipped. */
  readonly blockedBy: string | undefined
}

/** Runs that wait for a limit, and have not advanced for a minute for lack of a worker or of a free slot. */
export interface StalledGroup extends ParkedGroup {
  readonly lack: 'worker' | 'slot'
}

/** The failed runs of a workflow, which are restarted, or its stuck ones, which are retried. */
export interface RunSelection {
  readonly workflow: string
  readonly state: 'failed' | 'stuck'
  /** Leaves out the runs that have ended earlier. */
  readonly since?: Date | undefined
  readonly isPreview: boolean
}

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

  /** Reads each run that waits for a limit once. */
  async stalled(signal: AbortSignal): Promise<readonly StalledGroup[]> {
    await this.#database.readTime(signal)
    const stalled: StalledGroup[] = []
    for (const group of await countParked(this.#database, signal)) {
      const lack = await lackOf(this.#database, group, signal)
      if (lack) stalled.push({ ...group, lack })
    }
    return stalled
  }

  async examples(group: ProblemGroup, limit: number, signal: AbortSignal): Promise<readonly RunSummary[]> {
    return this.#summaries(await examplesOf(this.#database, group, limit, signal))
  }

  async list(filter: RunFilter, limit: number, signal: AbortSignal): Promise<readonly RunSummary[]> {
    if (filter.workflow !== undefined) checkName(WHERE, filter.workflow)
    return this.#summaries(await listRows(this.#database, filter, limit, signal))
  }

  /** Like `list`, for a poll. `isPartial` is true if further runs may match. Fails with `OPTION_INVALID` for a text that no id can contain. */
  async search(
    filter: RunFilter,
    limit: number,
    signal: AbortSignal,
  ): Promise<{ readonly runs: readonly RunSummary[]; readonly isPartial: boolean }> {
    if (filter.workflow !== undefined) checkName(WHERE, filter.workflow)
    if (filter.search !== undefined) idOf(WHERE, filter.search)
    const { rows, isPartial } = await searchRows(this.#database, filter, limit, signal)
    return { runs: this.#summaries(rows), isPartial }
  }

  /** The workflows and schedules that have a stored run. */
  names(signal: AbortSignal): Promise<readonly string[]> {
    return workflowNames(this.#database, signal)
  }

  async schedules(signal: AbortSignal): Promise<readonly ScheduleReport[]> {
    const nowMs = await this.#database.readTime(signal)
    const schedules: ScheduleReport[] = []
    for (const name of await this.names(signal)) {
      const latest = await latestTickOf(this.#database, name, signal)
      if (latest === undefined) continue
      const { failed, lastSuccessMs } = await healthOf(this.#database, name, signal)
      const nextMs = await this.#nextTickMs(latest, signal)
      schedules.push({
        latest: statusOf(latest, nowMs),
        failed: failed && statusOf(failed, nowMs),
        lastSuccessMs,
        nextMs,
        isMissed: nextMs !== undefined && nextMs < nowMs - OVERDUE_MS,
        blockedBy: await blockingTickOf(this.#database, name, signal),
      })
    }
    return schedules
  }

  /** The runs with an id, in one workflow or in all. Fails with `OPTION_INVALID` for an id or a name that no run can have. */
  async find(id: string, workflow: string | undefined, signal: AbortSignal): Promise<readonly RunSummary[]> {
    if (workflow !== undefined) checkName(WHERE, workflow)
    await this.#database.readTime(signal)
    return this.#summaries(await rowsWithId(this.#database, idOf(WHERE, id), workflow, signal))
  }

  /** Fails with `WORKFLOW_NOT_FOUND` or `WORKFLOW_RECORD_UNREADABLE`. */
  async report(key: RunKey, signal: AbortSignal): Promise<RunReport> {
    const row = await this.#row(key, signal)
    const run = runOf(row)
    const lineage = await new RunStore(this.#database).lineageOf(run, signal)
    const report = reportOf(row, this.#nowMs, lineage)

    if (run.key === undefined) return report
    return { ...report, holders: await holderIdsOf(this.#database, run.name, run.key, signal) }
  }

  retry(key: RunKey, signal: AbortSignal): Promise<RunState> {
    return this.#change(key, retried, signal)
  }

  async restart({ name, id }: RunKey, signal: AbortSignal): Promise<RunState> {
    checkName(WHERE, name)
    const key = { name, id: idOf(WHERE, id) }
    await this.report(key, signal)
    return statusOf(await new RunStore(this.#database).restart(key, signal), this.#nowMs).state
  }

  /** Yields each selected run as it was before, with the reason if it is refused. Each run has a time limit of its own. */
  async *continueAll(
    selection: RunSelection,
  ): AsyncGenerator<{ readonly run: RunSummary; readonly refusal?: string }> {
    checkName(WHERE, selection.workflow)
    let after: RunKey = { name: selection.workflow, id: '' }
    for (;;) {
      const rows = await withDeadline(WHERE, (signal) =>
        rowsAfter(this.#database, after, selection.state, signal),
      )
      if (rows.length === 0) return

      for (const row of rows) {
        after = row
        const run = summaryOf(row, this.#nowMs)
        try {
          if (await this.#continue(runOf(row), selection)) yield { run }
        } catch (error) {
          if (!isFenbuError(error) || !REFUSALS.includes(error.code)) throw error
          yield { run, refusal: error.message }
        }
      }
    }
  }

  /** Starts a tick with the settings of the latest stored one. */
  async trigger(
    name: string,
    { at, version }: { readonly at?: Date | undefined; readonly version?: number | undefined },
    signal: AbortSignal,
  ): Promise<RunStatus> {
    checkName(WHERE, name)
    const settings = await storedTickSettings(this.#database, name, version, signal)
    return statusOf(await triggerTick(new RunStore(this.#database), settings, at, signal), this.#nowMs)
  }

  /** Fails as `cancel` would, and changes nothing. */
  async previewCancel(key: RunKey, signal: AbortSignal): Promise<RunReport> {
    const row = await this.#row(key, signal)
    const report = reportOf(row, this.#nowMs)
    cancelled(runOf(row), this.#nowMs)
    return report
  }

  async cancel({ name, id }: RunKey, signal: AbortSignal): Promise<RunState> {
    checkName(WHERE, name)
    return await this.#change({ name, id: idOf(WHERE, id) }, cancelled, signal)
  }

  async sendSignal(
    key: RunKey,
    sent: { readonly name: string; readonly value: unknown; readonly key: string | undefined },
    signal: AbortSignal,
  ): Promise<RunState> {
    return this.#change(key, sending(`${WHERE} signal`, sent.name, sent.value, sent.key), signal)
  }

  /** Fails as `resolve` would, and changes nothing. */
  async previewResolve(key: RunKey, result: unknown, signal: AbortSignal): Promise<RepairReport> {
    const run = runOf(await this.#row(key, signal))
    const nowMs = this.#nowMs
    resolved(run, encodedResult(run, result, nowMs), nowMs)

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
      if (repair?.key === repairKey) return resolved(run, encodedResult(run, result, nowMs), nowMs)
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

  /** A triggered tick has no timetable, but it makes up for the ticks that were missed before it. */
  async #nextTickMs(latest: Run, signal: AbortSignal): Promise<number | undefined> {
    const regular = latest.record.timetable
      ? latest
      : await latestRegularTickOf(this.#database, latest.name, signal, TIMETABLE_TICKS_MAX)
    const timetable = regular?.record.timetable
    if (timetable === undefined) return undefined

    try {
      return parseTimetable(WHERE, timetable, this.#nowMs)(Date.parse(latest.id))
    } catch (error) {
      // This Node may not know the time zone. That must not end the report of the other schedules.
      if (isFenbuError(error, 'OPTION_INVALID')) return undefined
      throw error
    }
  }

  /** False if the run is not selected. */
  async #continue(run: Run, { state, since, isPreview }: RunSelection): Promise<boolean> {
    const { outcome, endedMs = this.#nowMs } = run.record
    if (since && endedMs < since.getTime()) return false

    // An order that was refused as sold out must not be shipped days later, together with those that a bug has failed.
    const error = state === 'failed' && outcome?.type === 'failed' ? outcome.error : undefined
    if (error && (error.isDeclared ?? isAnswer(errorOf(error)))) return false

    // This refuses every child, because its parent may have done the work in another way.
    const change = state === 'failed' ? restarted : retried
    change(run, this.#nowMs)
    if (!isPreview)
      await withDeadline(WHERE, (signal) =>
        state === 'failed' ? this.restart(run, signal) : this.retry(run, signal),
      )
    return true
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

function isChildOutcome(value: unknown): boolean {
  const { state, error, ...others } = Object(value)
  if (state === 'completed') return Object.keys(others).every((key) => key === 'result')
  return state === 'failed' && typeof error?.name === 'string' && typeof error.message === 'string'
}

/** A recorded result cannot be corrected, so one that replaces the outcomes of children must have their shape. */
function encodedResult(run: Run, result: unknown, nowMs: number): Encoded | undefined {
  const repair = repairOf(run, nowMs)
  const entry = repair?.type === 'step' ? repair.entry : undefined
  const refusal = (needed: string): Error =>
    workflowError('WORKFLOW_VALUE_INVALID', `${runLabel(run)} cannot be resolved without ${needed}`)

  if (entry?.kind === 'call' && result === undefined)
    throw refusal('a --result that replaces that of its child')
  const count = entry?.children?.count
  if (
    entry?.kind === 'all' &&
    !(Array.isArray(result) && result.length === count && result.every(isChildOutcome))
  )
    throw refusal(
      `a --result that is an array of ${count} outcomes, each {"state":"completed","result":…} or {"state":"failed","error":{"name":"…","message":"…"}}`,
    )

  return result === undefined ? undefined : encode('the result', result)
}
