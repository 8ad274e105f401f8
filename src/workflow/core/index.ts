export { cancelled, repairOf, resolved, retried, runLabel, signalled, skipped, started } from './changes.ts'
export type {
  Attempt,
  Call,
  Command,
  EffectOperation,
  FailureReason,
  Operation,
  Request,
  Settlement,
  WaitOperation,
  WorkerWorld,
  Write,
} from './commands.ts'
export { labelOf } from './entries.ts'
export { WORKFLOW_ERRORS, type WorkflowErrorCode, workflowError } from './errors.ts'
export { execute } from './execution.ts'
export { bytesOf } from './limits.ts'
export { OwnedRun } from './owned-run.ts'
export {
  type Defect,
  type Encoded,
  type Entry,
  isOverdue,
  mutexOf,
  NEVER_MS,
  OVERDUE_MS,
  RECORD_FORMAT,
  type Run,
  type RunKey,
  type RunRecord,
  type StoredError,
  stateOf,
  wasRead,
} from './run.ts'
export { latestTick, type NextTick } from './ticks.ts'
