// The stored form of a run: one row of `fenbu_workflow`. All times are in ms since 1970, by the database's clock.

/** The version of `RunRecord` that every write stores. */
export const RECORD_FORMAT = 4
/** The versions that are read. A process claims only rows with a format that it knows. */
export const RECORD_FORMATS: readonly number[] = [1, 2, 3, RECORD_FORMAT]
/** The due time of a run that only a signal, a cancellation or an operator can wake. */
export const NEVER_MS: number = Number.MAX_SAFE_INTEGER
/** Time after its due time from which a run is reported as overdue, in ms. */
export const OVERDUE_MS = 60_000
/** Time for which an unexpected failure is reported, in ms. */
export const FAILURE_REPORT_MS = 3_600_000
/** Most ancestors that a child checks, so that its row does not grow with the depth of a recursion. */
const ANCESTORS_MAX = 32
/** The highest priority, and the negative of the lowest. Each has a queue of its own. */
export const PRIORITY_MAX = 10

/** The fields of a run that waits neither for its admission nor for a limit. */
export const NOT_WAITING: Pick<Run, 'seq' | 'waitsFor' | 'key'> = {
  seq: undefined,
  waitsFor: undefined,
  key: undefined,
}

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
  /** Orders a run from its start until its first claim, or while it waits for a limit. With 0, its insert assigns the number. That of a delayed run follows from its due time. */
  readonly seq?: number | undefined
  /** Set from the admission of a run whose definition has a limit until its claim. */
  readonly waitsFor?: 'perKey' | 'perSecond' | 'worker' | undefined
  /** The key for whose places it waits. */
  readonly key?: string | undefined
  readonly record: RunRecord
}

export interface RunRecord {
  /** Random. It is part of each step's key, so a later run with the same id gets other keys. */
  readonly uid: string
  /** Number of writes by owners. It shows an owner whether a write without a reply has committed. */
  readonly revision: number
  readonly startedMs: number
  readonly retentionMs: number
  /** Absent for the default, 0. */
  readonly priority?: number | undefined
  /** The first due time of a run whose start was delayed. */
  readonly delayedUntilMs?: number | undefined
  /** The trace context of the starter. */
  readonly trace?: Readonly<Record<string, string>> | undefined
  /** Set if a schedule has started the run: its option `overlap`. */
  readonly overlap?: 'skip' | 'allow' | undefined
  /** The expression and the time zone for which a tick was due. A triggered tick has none, and an older stored one may lack it. */
  readonly timetable?: string | undefined
  readonly input: Encoded
  /** The digest of the starter's input, before the schema of a contract. */
  readonly inputDigest?: string | undefined
  readonly journal: readonly Entry[]
  readonly signals: readonly Signal[]
  /** Once it is set, only a restart removes it. Compensations may still be owed until `endedMs` is set too. */
  readonly outcome?: RunOutcome | undefined
  readonly endedMs?: number | undefined
  /** The reason why the run is stuck. */
  readonly problem?: Problem | undefined
  /** True if an operator has dealt with the signals that the finished run never read. */
  readonly areSignalsResolved?: true
  readonly parent?: Parent | undefined
  /** Replaces `parent` when a child is restarted, so that it ends and expires like any other run. */
  readonly formerParent?: RunKey | undefined
  /** True for a tick that was restarted or triggered for a given time, and so need not be the latest. */
  readonly isOutOfOrder?: true | undefined
  readonly continued?: Continued | undefined
  /** Set from the moment at which `perKey` admits the run until its end. */
  readonly place?: Place | undefined
  /** The time at which the run is cancelled, unless it has an outcome by then. `clearDeadline` removes it. */
  readonly deadlineMs?: number | undefined
  /**
   * Absent if the definition has no `onAbort`. It is `unknown` until a process with the definition has seen the run, and
   * `resolved` if an operator has done that work by hand.
   */
  readonly onAbort?: 'unknown' | 'declared' | 'done' | 'resolved' | undefined
}

/** One of the `limit` places that the runs of a workflow with the same key share. */
export interface Place {
  readonly key: string
  /** The limit of the worker that has given the place. */
  readonly limit: number
  /** Counts from 0. */
  readonly index: number
  /** The `seq` with which the run has waited. It needs that again if a deploy changes its key. */
  readonly seq?: number | undefined
}

/** The run that has started a child run. */
export interface Parent extends RunKey {
  /** True if the parent waits for this child, whose end must then wake it. */
  readonly isWaiting: boolean
  /** The parent's own ancestors, the nearest first. */
  readonly ancestors?: readonly RunKey[]
  /** True if the parent or one of its ancestors has something that its failure would undo. */
  readonly hasWorkToUndo?: true
}

/** The part of its history that a run keeps after `continueWith`. */
export interface Continued {
  readonly count: number
  /** The input with which a repeated start is compared. */
  readonly firstInput: Encoded
  /** The signals that were read: the latest keys, and each signal without a key with its value, with which a repeat is compared. */
  readonly signals: readonly RememberedSignal[]
}

export type RememberedSignal = Pick<Signal, 'name' | 'key'> & Partial<SentValue>

/** An input or the value of a signal, as a repeat is compared with it. */
export interface SentValue {
  readonly value: Encoded
  /** The digest of the caller's value, before the schema of a contract. */
  readonly digest?: string | undefined
}

export type OperationKind = 'step' | 'transaction' | 'sleep' | 'wait' | 'call' | 'all' | 'clearDeadline'

/**
 * - `running`: an attempt is announced, and may have taken effect.
 * - `waiting`: a sleep, a wait for a signal or for children, or the backoff before a retry.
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
  /** The last value that an attempt of an uncompleted step has reported. */
  readonly progress?: Encoded | undefined
  readonly children?: Children
  /** The result of `all`. That of `call` is in `value` or `error`. */
  readonly outcomes?: readonly StoredOutcome[]
}

/** The runs that a `call` or an `all` has started. */
export interface Children {
  readonly name: string
  /** Random, so no other run has an id that begins with it. */
  readonly prefix: string
  readonly count: number
  /** The children from this index on are known to have ended. */
  readonly endedFrom: number
  /** True once the parent has passed its cancellation on to all of them. */
  readonly areCancelled?: true
}

/** The result or the error of a child. */
export type StoredOutcome = Encoded | StoredError

export interface Signal extends SentValue {
  readonly name: string
  readonly key?: string | undefined
  readonly sentMs: number
}

export interface StoredError {
  readonly name: string
  readonly message: string
  readonly code?: string | number | undefined
  readonly cause?: string | undefined
  /** For operators: all causes, if they say more than `cause`. A replay never sees it, and no limit counts it. */
  readonly causes?: string | undefined
  readonly data?: Encoded | undefined
  /** The `httpStatus` of an error of `defineError`. */
  readonly httpStatus?: number | undefined
  /** True for the application's answer, such as an error of `defineError`. A run of format 1 may lack it. */
  readonly isDeclared?: boolean | undefined
}

export type RunOutcome =
  | { readonly type: 'completed'; readonly value: Encoded }
  | { readonly type: 'failed'; readonly error: StoredError }
  /** `isExpired`: its deadline has cancelled the run. */
  | { readonly type: 'cancelled'; readonly isExpired?: true }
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

/** `unread` is a finished run with a signal that it never read. */
export type RowState = 'live' | 'stuck' | 'done' | 'unread'

function hasUsedDeadline({ deadlineMs, journal }: RunRecord): boolean {
  return deadlineMs !== undefined || journal.some(({ kind }) => kind === 'clearDeadline')
}

function hasRelativesOrSignalKeys({ parent, continued, journal, signals }: RunRecord): boolean {
  const hasChildren = journal.some(({ children }) => children !== undefined)
  return Boolean(parent || continued) || hasChildren || signals.some(({ key }) => key !== undefined)
}

/** The time at which the run was first due. */
export function firstDueMsOf({ delayedUntilMs, startedMs }: RunRecord): number {
  return delayedUntilMs ?? startedMs
}

/** True if the run waits for a limit, and not for a worker. */
export function isParked({ waitsFor }: Run): boolean {
  return waitsFor === 'perKey' || waitsFor === 'perSecond'
}

/** The time at which the run must be cancelled. A compensation that is owed or running defers it. */
export function pendingDeadlineOf(record: RunRecord): number | undefined {
  if (record.deadlineMs === undefined || record.outcome) return undefined
  return nextCompensation(record) < 0 ? record.deadlineMs : undefined
}

/** True if its deadline has cancelled the run. */
export function hasExpired({ outcome }: RunRecord): boolean {
  return outcome?.type === 'cancelled' && outcome.isExpired === true
}

/** True if the run may not end before its `onAbort` has committed. */
export function owesOnAbort({ onAbort, outcome }: RunRecord): boolean {
  const isAborted = outcome?.type === 'failed' || outcome?.type === 'cancelled'
  return isAborted && (onAbort === 'unknown' || onAbort === 'declared')
}

/** True for a finished record after whose write no code of the application runs, even if a cancellation comes first. */
export function endsWithoutCode({ endedMs, journal, onAbort }: RunRecord): boolean {
  return endedMs !== undefined && onAbort !== 'declared' && !journal.some(needsCompensation)
}

/** True if a failure of the operation at `index` would undo earlier work of the run or of an ancestor. */
export function hasWorkToUndo({ journal, onAbort, parent }: RunRecord, index: number): boolean {
  return (
    onAbort === 'declared' ||
    Boolean(parent?.hasWorkToUndo) ||
    journal.slice(0, index).some(needsCompensation)
  )
}

export function stateOf(record: RunRecord): RowState {
  if (record.endedMs === undefined) return record.problem === undefined ? 'live' : 'stuck'
  const hasUnread = unreadSignals(record).length > 0
  return hasUnread && !record.areSignalsResolved ? 'unread' : 'done'
}

/** True if the run has ended with an error that the application has not declared. */
export function hasFailedUnexpectedly({ outcome, endedMs }: RunRecord): boolean {
  return endedMs !== undefined && outcome?.type === 'failed' && outcome.error.isDeclared === false
}

/**
 * The end of a run that is reported as failed for `FAILURE_REPORT_MS`. A regular tick is reported through its
 * schedule instead, which shows only the latest one.
 */
export function reportedFailureMs(record: RunRecord): number | undefined {
  const isRegularTick = record.overlap !== undefined && !record.isOutOfOrder
  return hasFailedUnexpectedly(record) && !isRegularTick ? record.endedMs : undefined
}

/** The unique column `mutex` of a tick, which keeps a schedule from having two unfinished runs. */
export function mutexOf({ name, record }: Run): string | undefined {
  return record.overlap === 'skip' && record.endedMs === undefined ? name : undefined
}

/** The signals that no wait has returned. The nth completed wait of a name returns the nth signal of that name. */
export function unreadSignals(record: RunRecord): readonly Signal[] {
  const unread = [...record.signals]
  for (const [index, { kind, name, state }] of record.journal.entries()) {
    if (kind !== 'wait' || state !== 'completed' || !couldActOnWait(record, index)) continue
    const position = unread.findIndex((signal) => signal.name === name)
    if (position >= 0) unread.splice(position, 1)
  }
  return unread
}

/** The accepted signals of a name whose repeats the run recognises. */
export function knownSignals({ continued, signals }: RunRecord, name: string): readonly RememberedSignal[] {
  return [...(continued?.signals ?? []), ...signals].filter((signal) => signal.name === name)
}

/** False if the run was undone before the operation after a wait could act on its signal. */
function couldActOnWait(record: RunRecord, index: number): boolean {
  const { journal, outcome } = record
  if (outcome === undefined) return true

  // A function that throws right after its wait has acted on the signal, as on a refusal.
  const later = journal.slice(index + 1).filter(({ kind }) => kind !== 'clearDeadline')
  const isUndone = outcome.type === 'cancelled' || (outcome.type === 'failed' && later.length > 0)
  if (!isUndone) return true

  // In a run without these features, a later sleep or wait also counts. The stored state of finished runs rests on that rule.
  if (!hasRelativesOrSignalKeys(record) && !hasUsedDeadline(record))
    return later.some(({ kind, state }) => kind !== 'transaction' || state === 'completed')
  return later.some((entry) => mayHaveEffect(entry) || (entry.children && entry.state === 'completed'))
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

/** The children for which the run waits. It neither compensates nor ends before they have ended. */
export function pendingChildren({ journal }: RunRecord): Children | undefined {
  const last = journal.at(-1)
  return last?.endedMs === undefined ? last?.children : undefined
}

/** The padding makes workers claim the children in the order of their inputs. */
export function childKey({ name, prefix }: Children, index: number): RunKey {
  return { name, id: `${prefix}.${String(index).padStart(4, '0')}` }
}

export function childKeys(children: Children, from = 0, to: number = children.count): readonly RunKey[] {
  return Array.from({ length: to - from }, (_, offset) => childKey(children, from + offset))
}

/** The runs whose cancellation a child looks for, the nearest first. A more distant one reaches it through these. */
export function ancestorsOf({ parent }: RunRecord): readonly RunKey[] {
  if (parent === undefined) return []
  const { name, id, ancestors = [] } = parent
  return [{ name, id }, ...ancestors].slice(0, ANCESTORS_MAX)
}

/** The run that must be woken in the transaction that stores this record. */
export function parentToWake({ parent, endedMs }: RunRecord): RunKey | undefined {
  return endedMs !== undefined && parent?.isWaiting ? parent : undefined
}

export function isOverdue(run: Run, nowMs: number): boolean {
  return run.record.endedMs === undefined && run.dueMs < nowMs - OVERDUE_MS && !isParked(run)
}

/** Replaces an entry, or appends it if `index` is the length of the journal. */
export function withEntry(record: RunRecord, index: number, entry: Entry): RunRecord {
  return { ...record, journal: record.journal.toSpliced(index, 1, entry) }
}

/** Ends a run whose record has its outcome. A child is kept until its parent has stored that. */
export function finished(run: Run, nowMs: number): Run {
  const record = {
    ...run.record,
    endedMs: nowMs,
    problem: undefined,
    place: undefined,
  }
  const dueMs = record.parent ? NEVER_MS : nowMs + record.retentionMs
  return { ...run, ...NOT_WAITING, owner: undefined, takeovers: 0, dueMs, record }
}
