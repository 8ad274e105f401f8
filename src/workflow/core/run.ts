// The stored form of a run: one row of `fenbu_workflow`. All times are in ms since 1970, by the database's clock.

/** Version of `RunRecord`. A process claims only rows with a format that it knows. */
export const RECORD_FORMAT = 1
/** The due time of a run that only a signal, a cancellation or an operator can wake. */
export const NEVER_MS: number = Number.MAX_SAFE_INTEGER
/** Time after its due time from which a run is reported as overdue, in ms. */
export const OVERDUE_MS = 60_000
/** Time for which an unexpected failure is reported, in ms. */
export const FAILURE_REPORT_MS = 3_600_000

/** A value of the application, as MessagePack in base64. The core never decodes it. */
export type Encoded = string

export interface RunKey {
  readonly name: string
  readonly id: string
}

export interface Run extends RunKey {
  /** Selects the definition. */
  readonly version: number
  /** The next wake-up, the end of the owner's lease, or the expiry of a finished run. */
  readonly dueMs: number
  /** A random token that each claim replaces. Undefined while no worker executes the run. */
  readonly owner: string | undefined
  /** A random token that each write replaces. Every write is conditional on it. */
  readonly stamp: string
  /** Number of claims after an expired lease since the run last made progress. */
  readonly takeovers: number
  readonly record: RunRecord
}

export interface RunRecord {
  /** Random. It is part of each step's key, so a later run with the same id gets other keys. */
  readonly uid: string
  /** Number of writes by owners. It shows an owner whether a write without a reply has committed. */
  readonly revision: number
  readonly startedMs: number
  readonly retentionMs: number
  /** The trace context of the starter. */
  readonly trace?: Readonly<Record<string, string>> | undefined
  /** Set if a schedule has started the run: its option `overlap`. */
  readonly overlap?: 'skip' | 'allow' | undefined
  readonly input: Encoded
  readonly journal: readonly Entry[]
  readonly signals: readonly Signal[]
  /** Once it is set, only a restart removes it. Compensations may still be owed until `endedMs` is set too. */
  readonly outcome?: RunOutcome | undefined
  readonly endedMs?: number | undefined
  /** The reason why the run is stuck. */
  readonly problem?: Problem | undefined
  /** True if an operator has dealt with the signals that the finished run never read. */
  readonly areSignalsResolved?: true
}

export type OperationKind = 'step' | 'transaction' | 'sleep' | 'wait'

/**
 * - `running`: an attempt is announced, and may have taken effect.
 * - `waiting`: a sleep, a wait for a signal, or the backoff before a retry.
 * - `result-lost`: an attempt has committed behind a barrier. The step is compensated, and then repeated with a new number.
 */
export type EntryState = 'running' | 'waiting' | 'result-lost' | 'completed' | 'failed' | 'timed-out'

/** One operation in the journal. Only the last entry can be unfinished. */
export interface Entry {
  readonly kind: OperationKind
  readonly name: string
  readonly state: EntryState
  /** The step number for the barrier. It is unique within the run. */
  readonly number: number
  readonly startedMs: number
  /** The end of a sleep, of a wait or of a backoff. */
  readonly dueMs?: number | undefined
  readonly endedMs?: number | undefined
  /** Number of failed attempts. */
  readonly failures?: number | undefined
  /** The result of a step or transaction. That of a wait is in the run's signals. */
  readonly value?: Encoded | undefined
  /** The error of the last attempt. */
  readonly error?: StoredError | undefined
  /** Absent if the operation has no compensation. `resolved` means that an operator has undone it by hand. */
  readonly compensation?: 'declared' | 'done' | 'resolved' | undefined
  /** True for a wait whose timeout refuses later signals of its name. */
  readonly closesSignal?: boolean
}

export interface Signal {
  readonly name: string
  readonly value: Encoded
  readonly sentMs: number
}

export interface StoredError {
  readonly name: string
  readonly message: string
  readonly code?: string | number | undefined
  readonly cause?: string | undefined
  readonly data?: Encoded | undefined
  /** True for the application's answer, such as an error of `defineError`. Release 0.3.0 did not store it. */
  readonly isDeclared?: boolean | undefined
}

export type RunOutcome =
  | { readonly type: 'completed'; readonly value: Encoded }
  | { readonly type: 'failed'; readonly error: StoredError }
  | { readonly type: 'cancelled' }
  | { readonly type: 'skipped' }

export type ProblemCode =
  | 'WORKFLOW_REPLAY_MISMATCH'
  | 'WORKFLOW_FUNCTION_INVALID'
  | 'WORKFLOW_VALUE_INVALID'
  | 'WORKFLOW_TOO_LARGE'
  | 'WORKFLOW_RESULT_LOST'
  | 'WORKFLOW_STEP_EXPIRED'
  | 'WORKFLOW_RETRIES_EXHAUSTED'
  | 'WORKFLOW_COMPENSATION_FAILED'
  | 'WORKFLOW_CRASH_LOOP'

/** A condition that makes a run stuck instead of failing it. */
export interface Defect {
  readonly code: ProblemCode
  readonly message: string
}

export interface Problem extends Defect {
  /** Number of executions in a row that have ended stuck. It determines the backoff. */
  readonly count: number
  /** The workers in which the action of the last step has caused the problem. They do not repeat that action. */
  readonly workers?: readonly string[] | undefined
}

/** The indexed column `state`. `unread` is a finished run with a signal that it never read. */
export type RowState = 'live' | 'stuck' | 'done' | 'unread'

export function stateOf(record: RunRecord): RowState {
  if (record.endedMs === undefined) return record.problem === undefined ? 'live' : 'stuck'
  const hasUnread = record.signals.some(({ name }) => !wasRead(record, name))
  return hasUnread && !record.areSignalsResolved ? 'unread' : 'done'
}

/** True if the run has ended with an error that the application has not declared. */
export function hasFailedUnexpectedly({ outcome, endedMs }: RunRecord): boolean {
  return endedMs !== undefined && outcome?.type === 'failed' && outcome.error.isDeclared === false
}

/** The end of a run that is reported as failed for `FAILURE_REPORT_MS`. A tick is reported through its schedule instead. */
export function reportedFailureMs(record: RunRecord): number | undefined {
  return hasFailedUnexpectedly(record) && record.overlap === undefined ? record.endedMs : undefined
}

/** The unique column `mutex`, which keeps a schedule from having two unfinished runs. */
export function mutexOf({ name, record }: Run): string | undefined {
  return record.overlap === 'skip' && record.endedMs === undefined ? name : undefined
}

/** Whether a wait has returned the signal. It does not count if the run was undone before its next operation could act on it. */
export function wasRead({ journal, outcome }: RunRecord, signal: string): boolean {
  const index = journal.findIndex((entry) => isWaitFor(entry, signal) && entry.state === 'completed')
  if (index < 0) return false

  // A function that throws right after its wait has acted on the signal, as on a refusal.
  const later = journal.slice(index + 1)
  const isUndone = outcome?.type === 'cancelled' || (outcome?.type === 'failed' && later.length > 0)
  return !isUndone || later.some(({ kind, state }) => kind !== 'transaction' || state === 'completed')
}

export function isWaitFor({ kind, name }: Entry, signal: string): boolean {
  return kind === 'wait' && name === signal
}

export function isSignalClosed(journal: readonly Entry[], signal: string): boolean {
  return journal.some((entry) => isWaitFor(entry, signal) && entry.closesSignal === true)
}

/** An announced step may have taken effect in any state, but a transaction only together with its result. */
export function mayHaveEffect({ kind, state }: Entry): boolean {
  return kind === 'step' || (kind === 'transaction' && state === 'completed')
}

/** True if undoing the run includes the compensation of this entry. */
export function needsCompensation(entry: Entry): boolean {
  return entry.compensation === 'declared' && mayHaveEffect(entry)
}

/** The index of the entry that must be compensated before anything else happens, or -1. */
export function nextCompensation({ journal, outcome }: RunRecord): number {
  if (outcome?.type === 'completed') return -1
  const isUndone = ({ state }: Entry): boolean =>
    outcome !== undefined || state === 'failed' || state === 'result-lost'
  return journal.findLastIndex((entry) => needsCompensation(entry) && isUndone(entry))
}

export function isOverdue({ dueMs, record }: Run, nowMs: number): boolean {
  return record.endedMs === undefined && dueMs < nowMs - OVERDUE_MS
}

/** Replaces an entry, or appends it if `index` is the length of the journal. */
export function withEntry(record: RunRecord, index: number, entry: Entry): RunRecord {
  return { ...record, journal: record.journal.toSpliced(index, 1, entry) }
}

/** Ends a run whose record has its outcome. */
export function finished(run: Run, nowMs: number): Run {
  const record = { ...run.record, endedMs: nowMs, problem: undefined }
  return { ...run, owner: undefined, takeovers: 0, dueMs: nowMs + record.retentionMs, record }
}
