// A run as an operator sees it: its status, and the commands that apply to it.
import { isFenbuError, shown, shownError } from '../platform/base/index.ts'
import {
  FAILURE_REPORT_MS,
  isOverdue,
  type Lineage,
  labelOf,
  pendingChildren,
  type Run,
  repairOf,
  reportedFailureMs,
  restartObstacleOf,
  runLabel,
  stateOf,
  unreadSignals,
  workflowError,
} from './core/index.ts'
import { type RunError, type RunState, type RunStatus, statusOf } from './status.ts'
import type { ProblemKind } from './store/reports.ts'
import { type RunRow, runOf, TABLE } from './store/table.ts'

export interface RunReport extends RunStatus {
  readonly attention: ProblemKind | undefined
  readonly actions: readonly RunAction[]
  /** The ids of the runs that have the places for which this one waits. */
  readonly holders?: readonly string[]
}

/** A subcommand of `fenbu workflow` that lets the run continue or end. */
export type RunAction =
  | { readonly type: 'retry' | 'restart' | 'resolve' | 'cancel' }
  | { readonly type: 'signal'; readonly signal: string }

/** One line of a list. It has none of the application's values. */
export interface RunSummary extends Pick<RunStatus, 'name' | 'id' | 'version'> {
  /** `unreadable`: the record cannot be decoded, for the reason in `problem`. */
  readonly state: RunState | 'unreadable'
  /** The reason why the run is in `problems`. */
  readonly attention?: 'stuck' | 'overdue' | 'unread' | 'failed' | undefined
  readonly waitsFor?: RunStatus['waitsFor'] | undefined
  readonly priority?: number | undefined
  readonly delayedUntil?: Date | undefined
  readonly deadline?: Date | undefined
  /** The name of the last operation in the journal. */
  readonly operation?: string | undefined
  readonly problem?: RunStatus['problem']
  /** The error of a failed run, without its data. */
  readonly error?: RunError | undefined
  readonly startedAt?: Date
  readonly dueAt?: Date | undefined
  readonly endedAt?: Date | undefined
}

/** The work that `fenbu workflow resolve` would record as done by hand. */
export interface RepairReport {
  readonly type: 'step' | 'compensation' | 'signals' | 'onAbort'
  /** Differs from the key of every other repair, also of a later run with the same id. */
  readonly key: string
  /** A clause such as `the step "reserve" was undone by hand`. */
  readonly text: string
}

/** Throws `WORKFLOW_RECORD_UNREADABLE`. */
export function reportOf(row: RunRow, nowMs: number, lineage?: Lineage): RunReport {
  const run = runOf(row)
  try {
    return {
      ...statusOf(run, nowMs),
      attention: attentionOf(run, nowMs),
      actions: actionsOf(run, nowMs, lineage),
    }
  } catch (cause) {
    const text = `${runLabel(run)} has an invalid record (${shownError(cause)}): restore or delete its row in ${TABLE}`
    throw workflowError('WORKFLOW_RECORD_UNREADABLE', text, { cause })
  }
}

export function summaryOf(row: RunRow, nowMs: number): RunSummary {
  const key = { name: row.name, id: row.id, version: Number(row.version) }
  try {
    const {
      state,
      attention,
      waitsFor,
      operations,
      problem,
      error: thrown,
      startedAt,
      dueAt,
      endedAt,
      priority,
      delayedUntil,
      deadline,
    } = reportOf(row, nowMs)
    const error = thrown && { ...thrown, data: undefined }
    return {
      ...key,
      state,
      attention,
      waitsFor,
      operation: operations.at(-1)?.name,
      problem,
      error,
      startedAt,
      dueAt,
      endedAt,
      priority,
      delayedUntil,
      deadline,
    }
  } catch (error) {
    if (!isFenbuError(error, 'WORKFLOW_RECORD_UNREADABLE')) throw error
    return { ...key, state: 'unreadable', problem: { code: error.code, message: error.message } }
  }
}

/** Undefined if the run has nothing to resolve. */
export function repairReportOf(run: Run, nowMs: number): RepairReport | undefined {
  const repair = repairOf(run, nowMs)
  if (repair === undefined) return undefined
  const { type } = repair
  const uid = run.record.uid.slice(0, 8)

  if (type === 'onAbort')
    return { type, key: `${type}-${uid}`, text: 'the work of its onAbort, if it has one, was done by hand' }
  if (type === 'signals') {
    const unread = new Set(unreadSignals(run.record).map(({ name }) => shown(name)))
    const text = `each unread signal (${[...unread].join(', ')}) was handled by hand`
    return { type, key: `${type}-${uid}`, text }
  }
  const text = `${labelOf(repair.entry)} (operation ${repair.index + 1}) was ${type === 'step' ? 'completed' : 'undone'} by hand`
  return { type, key: `${type}-${repair.entry.number}-${uid}`, text }
}

function attentionOf(run: Run, nowMs: number): ProblemKind | undefined {
  const state = stateOf(run.record)
  if (state === 'stuck' || state === 'unread') return state

  const failedMs = reportedFailureMs(run.record)
  if (failedMs !== undefined && failedMs >= nowMs - FAILURE_REPORT_MS) return 'failed'
  return isOverdue(run, nowMs) ? 'overdue' : undefined
}

function actionsOf(run: Run, nowMs: number, lineage?: Lineage): readonly RunAction[] {
  const { outcome, journal } = run.record
  const attention = attentionOf(run, nowMs)
  const hasRepair = repairOf(run, nowMs) !== undefined
  const actions: RunAction[] = []
  if (attention === 'stuck') actions.push({ type: 'retry' })
  if (restartObstacleOf(run.record, nowMs, lineage) === undefined) actions.push({ type: 'restart' })
  if (hasRepair) actions.push({ type: 'resolve' })

  const last = journal.at(-1)
  const isWaiting = !attention && !outcome && last?.kind === 'wait' && last.state === 'waiting'
  if (isWaiting && !unreadSignals(run.record).some(({ name }) => name === last.name))
    actions.push({ type: 'signal', signal: last.name })

  // A second cancellation finishes a run that no worker has claimed since the first, if there is nothing to compensate.
  const needsSecondCancel =
    outcome?.type === 'cancelled' && isOverdue(run, nowMs) && !hasRepair && !pendingChildren(run.record)
  if (!outcome || needsSecondCancel) actions.push({ type: 'cancel' })
  return actions
}
