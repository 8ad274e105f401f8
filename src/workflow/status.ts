import {
  childKeys,
  type Entry,
  hasExpired,
  isOverdue,
  NEVER_MS,
  type Run,
  type StoredError,
  type StoredOutcome,
  unreadSignals,
} from './core/index.ts'
import { decode } from './values.ts'

/**
 * - `queued`: the run is due, and waits for a worker, or for the limit in `waitsFor`.
 * - `waiting`: its start is delayed, it sleeps, or it waits for a signal, its children or a retry.
 * - `stuck`: it cannot continue, for the reason in `problem`.
 * - `failed` and `cancelled`: it has finished, and all of its compensations have run.
 */
export type RunState =
  | 'queued'
  | 'running'
  | 'waiting'
  | 'compensating'
  | 'stuck'
  | 'completed'
  | 'failed'
  | 'cancelled'
  | 'skipped'

export const RUN_STATES: readonly RunState[] = [
  'queued',
  'running',
  'waiting',
  'compensating',
  'stuck',
  'completed',
  'failed',
  'cancelled',
  'skipped',
]

/** The number of a workflow's unfinished runs in each state, over all versions. */
export interface RunCounts {
  readonly queued: number
  readonly running: number
  readonly waiting: number
  readonly compensating: number
  readonly stuck: number
}

/** A run as it is stored. Times are those of the database's clock. */
export interface RunStatus<Result = unknown> {
  readonly name: string
  readonly id: string
  readonly version: number
  readonly state: RunState
  /** True if the run has been due for more than a minute. No process may define its version, or all may be busy. */
  readonly isOverdue: boolean
  /** The option for which a queued run waits. Such a run is never overdue. */
  readonly waitsFor?: 'perKey' | 'perSecond'
  /** Its key of `perKey`, from its admission until its end. */
  readonly key?: string
  /** Its priority, unless that is 0. */
  readonly priority?: number
  /** The time until which `delayMs` or `at` has delayed its start. */
  readonly delayedUntil?: Date
  /** Its deadline, unless `clearDeadline` has removed it. */
  readonly deadline?: Date
  /** True if its deadline has cancelled the run. */
  readonly isExpired?: true
  /** Absent without the option `onAbort`. `resolved` means that an operator has done that work by hand. */
  readonly onAbort?: 'declared' | 'done' | 'resolved'
  /** The run that has started this one with `flow.call` or `flow.all`. */
  readonly parent?: { readonly name: string; readonly id: string }
  /** Number of calls of `continueWith`, if there was one. The input, the operations and the signals are those since the last. */
  readonly continuations?: number
  readonly input: unknown
  readonly result?: Result
  /** The error that the function has thrown. */
  readonly error?: RunError
  readonly problem?: { readonly code: string; readonly message: string }
  readonly startedAt: Date
  /** The time from which a worker may claim the unfinished run. */
  readonly dueAt?: Date
  readonly endedAt?: Date
  readonly operations: readonly OperationStatus[]
  readonly signals: readonly SignalStatus[]
}

/** One operation of a run. That of a run that was cancelled or has timed out may have stayed `running` or `waiting`. */
export interface OperationStatus {
  readonly kind: 'step' | 'transaction' | 'sleep' | 'wait' | 'call' | 'all' | 'clearDeadline'
  readonly name: string
  /** `result-lost`: the step has committed behind a barrier without a stored result, and is compensated and repeated. */
  readonly state: 'running' | 'waiting' | 'result-lost' | 'completed' | 'failed' | 'timed-out'
  /** Number of failed attempts. */
  readonly failures: number
  readonly result?: unknown
  /** The last value of `call.progress`, until the step has completed. */
  readonly progress?: unknown
  /** The workflow of the children, and their ids in the order of the inputs. */
  readonly children?: { readonly name: string; readonly ids: readonly string[] }
  /** The error of the last attempt. */
  readonly error?: RunError
  /** Absent without `compensate`. `resolved` means that an operator has undone the operation by hand. */
  readonly compensation?: 'declared' | 'done' | 'resolved'
  readonly startedAt: Date
  readonly endedAt?: Date
}

/** A signal that a run has accepted. */
export interface SignalStatus {
  readonly name: string
  readonly key?: string
  readonly value: unknown
  readonly sentAt: Date
  readonly isRead: boolean
}

/** The end of one child of `flow.all`. A cancelled child has failed with the code `WORKFLOW_CANCELLED`. */
export type ChildOutcome<Result> =
  | { readonly state: 'completed'; readonly result: Result }
  | { readonly state: 'failed'; readonly error: RunError }

/** A stored error. */
export interface RunError {
  readonly name: string
  readonly message: string
  readonly code?: string | number
  /** The error that has caused this one, as text. */
  readonly cause?: string
  /** All of its causes as text, if they say more than `cause`. Only the status of a run has it. */
  readonly causes?: string
  readonly data?: unknown
}

export function statusOf(run: Run, nowMs: number): RunStatus {
  const { name, id, version, dueMs, record } = run
  const { outcome, problem, endedMs, continued, deadlineMs, onAbort, priority, delayedUntilMs } = record
  const parent = record.parent ?? record.formerParent
  const unread = new Set(unreadSignals(record))
  const waitsFor = run.waitsFor === 'worker' ? undefined : run.waitsFor
  const key = run.key ?? record.place?.key
  return {
    name,
    id,
    version,
    state: runStateOf(run, nowMs),
    isOverdue: isOverdue(run, nowMs),
    ...(waitsFor && { waitsFor }),
    ...(key !== undefined && { key }),
    ...(priority !== undefined && { priority }),
    ...(delayedUntilMs !== undefined && { delayedUntil: new Date(delayedUntilMs) }),
    ...(deadlineMs !== undefined && { deadline: new Date(deadlineMs) }),
    ...(hasExpired(record) && { isExpired: true }),
    ...(onAbort && onAbort !== 'unknown' && { onAbort }),
    ...(parent && { parent: { name: parent.name, id: parent.id } }),
    ...(continued && { continuations: continued.count }),
    input: decode(record.input),
    ...(outcome?.type === 'completed' && { result: decode(outcome.value) }),
    ...(outcome?.type === 'failed' && { error: runErrorOf(outcome.error) }),
    ...(problem && { problem: { code: problem.code, message: problem.message } }),
    startedAt: new Date(record.startedMs),
    ...(endedMs === undefined && dueMs !== NEVER_MS && !waitsFor && { dueAt: new Date(dueMs) }),
    ...(endedMs !== undefined && { endedAt: new Date(endedMs) }),
    operations: record.journal.map(operationOf),
    signals: record.signals.map((signal) => ({
      name: signal.name,
      ...(signal.key !== undefined && { key: signal.key }),
      value: decode(signal.value),
      sentAt: new Date(signal.sentMs),
      isRead: !unread.has(signal),
    })),
  }
}

export function childOutcomeOf(outcome: StoredOutcome): ChildOutcome<unknown> {
  return typeof outcome === 'string'
    ? { state: 'completed', result: decode(outcome) }
    : { state: 'failed', error: runErrorOf({ ...outcome, causes: undefined }) }
}

export function runStateOf(
  { owner, dueMs, record: { outcome, endedMs, problem } }: Run,
  nowMs: number,
): RunState {
  if (problem) return 'stuck'
  if (outcome) return endedMs === undefined ? 'compensating' : outcome.type
  if (dueMs <= nowMs) return 'queued'
  return owner === undefined ? 'waiting' : 'running'
}

function operationOf(entry: Entry): OperationStatus {
  const {
    kind,
    name,
    state,
    failures = 0,
    value,
    error,
    compensation,
    endedMs,
    progress,
    children,
    outcomes,
  } = entry
  return {
    kind,
    name,
    state,
    failures,
    ...(value !== undefined && { result: decode(value) }),
    ...(outcomes && { result: outcomes.map(childOutcomeOf) }),
    ...(progress !== undefined && { progress: decode(progress) }),
    ...(children && { children: { name: children.name, ids: childKeys(children).map(({ id }) => id) } }),
    ...(error && { error: runErrorOf(error) }),
    ...(compensation && { compensation }),
    startedAt: new Date(entry.startedMs),
    ...(endedMs !== undefined && { endedAt: new Date(endedMs) }),
  }
}

function runErrorOf({ name, message, code, cause, causes, data }: StoredError): RunError {
  return {
    name,
    message,
    ...(code !== undefined && { code }),
    ...(cause !== undefined && { cause }),
    ...(causes !== undefined && { causes }),
    ...(data !== undefined && { data: decode(data) }),
  }
}
