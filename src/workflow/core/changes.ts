// The changes that any process may make to a run. Each returns the next row, or the same one if the change was made before. The
// caller gives it a new stamp, and writes it on the condition that the old stamp is still there.
import { shown } from '../../platform/base/index.ts'
import { labelOf } from './entries.ts'
import { workflowError } from './errors.ts'
import { backlogExcessOf, excessOf } from './limits.ts'
import {
  type Encoded,
  type Entry,
  finished,
  isOverdue,
  isParked,
  isSignalClosed,
  isWaitFor,
  knownSignals,
  NOT_WAITING,
  nextCompensation,
  owesOnAbort,
  pendingChildren,
  pendingDeadlineOf,
  type Run,
  type RunKey,
  type RunRecord,
  type SentValue,
  type Signal,
  stateOf,
  withEntry,
} from './run.ts'

export type RunStart = Pick<Run, 'name' | 'id' | 'version'> &
  Pick<
    RunRecord,
    | 'uid'
    | 'input'
    | 'inputDigest'
    | 'retentionMs'
    | 'trace'
    | 'overlap'
    | 'parent'
    | 'deadlineMs'
    | 'onAbort'
    | 'priority'
    | 'delayedUntilMs'
  >

/** Creates the row of a new run. */
export function started({ name, id, version, ...given }: RunStart, nowMs: number): Run {
  // On Node 20, properties after a spread take longer than all the rest of a start.
  const record = Object.assign(given, { revision: 0, startedMs: nowMs, journal: [], signals: [] })
  const run = {
    name,
    id,
    version,
    dueMs: given.delayedUntilMs ?? nowMs,
    owner: undefined,
    stamp: given.uid,
    takeovers: 0,
    seq: 0,
    record,
  }
  return withinLimits(run, 'its input')
}

/** Turns the new row of a tick into one that only records that the previous tick was still running. */
export function skipped(run: Run, nowMs: number): Run {
  return finished({ ...run, record: { ...run.record, outcome: { type: 'skipped' } } }, nowMs)
}

export function signalled(run: Run, signal: Signal, isSame: (a: SentValue, b: SentValue) => boolean): Run {
  const { journal, signals, outcome } = run.record
  const what = `the signal ${shown(signal.name)}`

  const earlier = knownSignals(run.record, signal.name).find(({ key }) => key === signal.key)
  if (earlier?.key !== undefined) return run
  if (earlier?.value !== undefined && isSame({ ...earlier, value: earlier.value }, signal)) return run
  if (earlier) {
    const text = `${runLabel(run)} has accepted ${what} with another value: a run accepts one signal per name, unless each has its own key`
    throw workflowError('WORKFLOW_SIGNAL_REUSED', text)
  }
  if (outcome || isSignalClosed(journal, signal.name)) {
    const reason = outcome ? `its outcome is already "${outcome.type}"` : 'its wait has timed out'
    throw workflowError('WORKFLOW_TOO_LATE', `${runLabel(run)} will never read ${what}, because ${reason}`)
  }
  if (signal.sentMs >= (run.record.deadlineMs ?? Number.POSITIVE_INFINITY))
    throw workflowError(
      'WORKFLOW_TOO_LATE',
      `${runLabel(run)} will never read ${what}, because its deadline has passed`,
    )

  const accepted = withinLimits({ ...run, record: { ...run.record, signals: [...signals, signal] } }, what)
  if (signal.key !== undefined) withinLimits(accepted, what, backlogExcessOf)

  const last = journal.at(-1)
  const isAwaited = last?.state === 'waiting' && isWaitFor(last, signal.name)

  // An owner finds the signal when its next write conflicts.
  if (!isAwaited || run.owner !== undefined) return accepted
  return { ...accepted, dueMs: Math.min(run.dueMs, signal.sentMs) }
}

export function cancelled(run: Run, nowMs: number): Run {
  const { outcome, endedMs } = run.record
  if (outcome && outcome.type !== 'cancelled') {
    const text = `${runLabel(run)} cannot be cancelled, because its outcome is already "${outcome.type}"`
    throw workflowError('WORKFLOW_TOO_LATE', text)
  }
  if (endedMs !== undefined) return run

  // The definition of an overdue or parked run may have been removed, and then no worker would ever finish it.
  const record: RunRecord = { ...run.record, outcome: outcome ?? { type: 'cancelled' } }
  const isUnattended = isOverdue(run, nowMs) || (isParked(run) && !record.place)
  if (isUnattended && hasNothingToUndo(record)) return finished({ ...run, record }, nowMs)

  if (outcome) return run
  return run.owner === undefined ? dueNow({ ...run, record }, nowMs) : { ...run, record }
}

/** Passes a parent's cancellation on. */
export function cancelledByParent(child: Run, nowMs: number): Run {
  return child.record.outcome ? child : endedIfIdle(cancelled(child, nowMs), nowMs)
}

/** Cancels a run whose deadline has passed. */
export function expired(run: Run, nowMs: number): Run {
  if (nowMs < (pendingDeadlineOf(run.record) ?? Number.POSITIVE_INFINITY)) return run
  const ended: Run = { ...run, record: { ...run.record, outcome: { type: 'cancelled', isExpired: true } } }
  return run.owner === undefined ? endedIfIdle(dueNow(ended, nowMs), nowMs) : ended
}

/**
 * A cancelled run that has nothing to undo ends at once, even if no process defines it. One with a place is left to a worker,
 * which then gives the place to the next run.
 */
function endedIfIdle(run: Run, nowMs: number): Run {
  const isIdle = run.owner === undefined && !run.record.place && hasNothingToUndo(run.record)
  return isIdle ? finished(run, nowMs) : run
}

/** Makes the end of an unfinished child wake its parent. */
export function awaited(child: Run): Run {
  const { parent, endedMs } = child.record
  if (parent === undefined || parent.isWaiting || endedMs !== undefined) return child
  return { ...child, record: { ...child.record, parent: { ...parent, isWaiting: true } } }
}

/** An owned parent keeps its lease. Its new stamp makes the write fail with which the owner would suspend it. */
export function woken(parent: Run, nowMs: number): Run {
  if (!pendingChildren(parent.record)) return parent
  return { ...parent, dueMs: parent.owner === undefined ? Math.min(parent.dueMs, nowMs) : parent.dueMs }
}

/** Ends the backoff of a stuck run. */
export function retried(run: Run, nowMs: number): Run {
  if (stateOf(run.record) !== 'stuck') throw refusal(run, 'retried', 'it is not stuck')
  checkNotLeased(run, 'retried', nowMs)
  return dueNow(run, nowMs)
}

/** The runs above a child, as its restart needs to know them. */
export interface Lineage {
  readonly hasParentCompleted: boolean
  /** A more distant ancestor that has failed or was cancelled. */
  readonly aborted?: RunKey | undefined
}

/**
 * Continues a failed run. Its failed operation keeps its key unless it was compensated, because one of its attempts may have
 * taken effect. A child is refused without its `lineage`.
 */
export function restarted(run: Run, nowMs: number, lineage?: Lineage): Run {
  const obstacle = restartObstacleOf(run.record, nowMs, lineage)
  if (obstacle !== undefined) throw notRestartable(run, obstacle)

  const { parent, overlap } = run.record
  const record: RunRecord = {
    ...run.record,
    ...(parent && { parent: undefined, formerParent: { name: parent.name, id: parent.id } }),
    ...(overlap && { isOutOfOrder: true }),
    outcome: undefined,
    endedMs: undefined,
  }
  const last = record.journal.at(-1)
  if (last?.state !== 'failed') return { ...run, dueMs: nowMs, record }

  const state = last.compensation === 'done' ? 'result-lost' : 'waiting'
  const reopened: Entry = { ...last, state, failures: undefined, endedMs: undefined }
  return { ...run, dueMs: nowMs, record: withEntry(record, record.journal.length - 1, reopened) }
}

/** The reason why a run cannot be restarted, as a clause. Undefined if it can. */
export function restartObstacleOf(record: RunRecord, nowMs: number, lineage?: Lineage): string | undefined {
  const { outcome, endedMs, journal, areSignalsResolved, parent, formerParent, onAbort, deadlineMs } = record
  if (outcome === undefined) return 'it is unfinished'
  if (outcome.type !== 'failed') return `its outcome is "${outcome.type}"`
  if (endedMs === undefined) return 'it is being compensated'

  // A parent that has not completed may undo its own work because of the failure, or has done so.
  const starter = parent ?? formerParent
  if (starter && !lineage?.hasParentCompleted)
    return `it is a child of ${runLabel(starter)}: restart it by its id once that run has completed, or else start a run with another id`
  if (lineage?.aborted)
    return `its ancestor, ${runLabel(lineage.aborted)}, has failed or was cancelled: start a run with another id`
  const last = journal.at(-1)
  if (last?.children && last.state === 'failed')
    return `the child of ${labelOf(last)} has failed, which is final: start a run with another id`

  // The function would continue as if the undone work, or the refunded payment, were still in effect.
  const undone = journal.find(isUndoneForGood)
  if (undone) return `${labelOf(undone)} was compensated: start a run with another id`
  if (onAbort === 'done' || onAbort === 'resolved') return 'its onAbort has run: start a run with another id'
  if (deadlineMs !== undefined && deadlineMs <= nowMs)
    return 'its deadline has passed: start a run with another id'
  return areSignalsResolved
    ? 'its unread signals were handled by hand: start a run with another id'
    : undefined
}

/**
 * A step that has used up its attempts was compensated only because one of them may have taken effect, so it can be repeated.
 * After a signal, its compensation may also have returned what the sender has given, such as a payment.
 */
function isUndoneForGood(
  { compensation, state, error }: Entry,
  index: number,
  journal: readonly Entry[],
): boolean {
  if (compensation !== 'done') return compensation === 'resolved'
  const followsSignal = journal
    .slice(0, index)
    .some((entry) => entry.kind === 'wait' && entry.state === 'completed')
  return state !== 'failed' || error?.isDeclared !== false || followsSignal
}

export function notRestartable(key: RunKey, reason: string): Error {
  return workflowError('WORKFLOW_NOT_RESTARTABLE', `${runLabel(key)} cannot be restarted, because ${reason}`)
}

/** The work that `resolved` would record as done by hand. */
export type Repair =
  | { readonly type: 'compensation' | 'step'; readonly index: number; readonly entry: Entry }
  | { readonly type: 'signals' }
  | { readonly type: 'onAbort' }

/** Undefined if the run has nothing that an operator could resolve. */
export function repairOf(run: Run, nowMs: number): Repair | undefined {
  const { record } = run
  const state = stateOf(record)
  if (state === 'unread') return { type: 'signals' }
  if (state !== 'stuck' && !isOverdue(run, nowMs)) return undefined

  // Outcomes that are too large cannot be changed by a deploy, so an operator may replace them.
  const last = record.journal.at(-1)
  if (last && pendingChildren(record)) {
    const isTooLarge = record.problem?.code === 'WORKFLOW_TOO_LARGE'
    return isTooLarge ? { type: 'step', index: record.journal.length - 1, entry: last } : undefined
  }

  const index = nextCompensation(record)
  const entry = record.journal[index]
  if (entry) return { type: 'compensation', index, entry }
  if (owesOnAbort(record)) return { type: 'onAbort' }

  const isStepOpen = last?.kind === 'step' && (last.state === 'running' || last.state === 'waiting')
  if (state !== 'stuck' || record.outcome || !isStepOpen) return undefined
  return { type: 'step', index: record.journal.length - 1, entry: last }
}

/** Records an operator's manual repair. `value` is the result of a step that the operator has completed. */
export function resolved(run: Run, value: Encoded | undefined, nowMs: number): Run {
  const repair = repairOf(run, nowMs)
  if (repair === undefined)
    throw refusal(
      run,
      'resolved',
      'it is not stuck at a step or a compensation, and has left no signal unread',
    )
  if (repair.type !== 'step' && value !== undefined)
    throw refusal(run, 'resolved with a result', 'it is not stuck at a step')
  if (repair.type === 'signals') return { ...run, record: { ...run.record, areSignalsResolved: true } }
  checkNotLeased(run, 'resolved', nowMs)
  if (repair.type === 'onAbort')
    return finished({ ...run, record: { ...run.record, onAbort: 'resolved' } }, nowMs)

  const { index, entry } = repair
  if (repair.type === 'step') {
    // A worker ends an entry with children, because that write also begins their retention.
    const endedMs = entry.children ? undefined : nowMs
    const completed: Entry = {
      ...entry,
      state: 'completed',
      value,
      error: undefined,
      progress: undefined,
      endedMs,
    }
    return withinLimits(
      dueNow({ ...run, record: withEntry(run.record, index, completed) }, nowMs),
      'the result',
    )
  }

  const record = withEntry(run.record, index, { ...entry, compensation: 'resolved' })
  const isUndone = record.outcome !== undefined && hasNothingToUndo(record)
  return isUndone ? finished({ ...run, record }, nowMs) : dueNow({ ...run, record }, nowMs)
}

/** Names a run in a message. */
export function runLabel({ name, id }: RunKey): string {
  return `the run ${shown(id)} of ${shown(name)}`
}

function hasNothingToUndo(record: RunRecord): boolean {
  return nextCompensation(record) < 0 && !pendingChildren(record) && !owesOnAbort(record)
}

function dueNow(run: Run, nowMs: number): Run {
  const record = { ...run.record, problem: undefined }
  const dueMs = isParked(run) ? nowMs : Math.min(run.dueMs, nowMs)
  return { ...run, ...NOT_WAITING, owner: undefined, takeovers: 0, dueMs, record }
}

function checkNotLeased(run: Run, verb: string, nowMs: number): void {
  if (run.owner !== undefined && nowMs < run.dueMs)
    throw refusal(run, verb, 'a worker is executing it: try again when that attempt has ended')
}

function refusal(run: Run, verb: string, reason: string): Error {
  return workflowError('WORKFLOW_NOT_STUCK', `${runLabel(run)} cannot be ${verb}, because ${reason}`)
}

function withinLimits(run: Run, what: string, check = excessOf): Run {
  const excess = check(run.record, what)
  if (excess) throw workflowError(excess.code, `${runLabel(run)}: ${excess.message}`)
  return run
}
