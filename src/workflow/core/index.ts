export {
  cancelled,
  expired,
  type Lineage,
  notRestartable,
  repairOf,
  resolved,
  restarted,
  restartObstacleOf,
  retried,
  runLabel,
  signalled,
  skipped,
  started,
  woken,
} from './changes.ts'
export type {
  Attempt,
  Call,
  ChildrenOperation,
  ChildrenWrite,
  Command,
  Continuation,
  EffectOperation,
  FailureReason,
  Operation,
  Request,
  Settlement,
  WaitOperation,
  WorkerWorld,
  Write,
} from './commands.ts'
export { hasRelatives, ON_ABORT_INDEX } from './commands.ts'
export { labelOf, reasonOf } from './entries.ts'
export { WORKFLOW_ERRORS, type WorkflowErrorCode, workflowError } from './errors.ts'
export { execute } from './execution.ts'
export { retryDelayMsMax, TakeoverGrace } from './leases.ts'
export { bytesOf } from './limits.ts'
export { withOnAbort } from './on-abort.ts'
export { OwnedRun } from './owned-run.ts'
export { type Grant, permitsAt } from './pacing.ts'
export { freePlaces, hasBegun, isMisplaced, type Limits, nextLimitOf, placed, readmitted } from './parking.ts'
export {
  childKeys,
  type Defect,
  type Encoded,
  type Entry,
  endsWithoutCode,
  FAILURE_REPORT_MS,
  firstDueMsOf,
  hasExpired,
  hasFailedUnexpectedly,
  isOverdue,
  isParked,
  mutexOf,
  NEVER_MS,
  NOT_WAITING,
  OVERDUE_MS,
  type Place,
  PRIORITY_MAX,
  parentToWake,
  pendingChildren,
  pendingDeadlineOf,
  RECORD_FORMAT,
  RECORD_FORMATS,
  type Run,
  type RunKey,
  type RunRecord,
  reportedFailureMs,
  type SentValue,
  type StoredError,
  type StoredOutcome,
  stateOf,
  unreadSignals,
} from './run.ts'
export { defaultTickLimitMs, latestTick, type NextTick, TICK_MS_MIN } from './ticks.ts'
