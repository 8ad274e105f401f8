import {
  type ErrorDetails,
  type ErrorTable,
  errorFactory,
  type FenbuError,
} from '../../platform/base/index.ts'
import type { ProblemCode } from './run.ts'

export type WorkflowErrorCode =
  | ProblemCode
  | 'WORKFLOW_ID_REUSED'
  | 'WORKFLOW_SIGNAL_REUSED'
  | 'WORKFLOW_TOO_LATE'
  | 'WORKFLOW_NOT_FOUND'
  | 'WORKFLOW_CANCELLED'
  | 'WORKFLOW_SKIPPED'
  | 'WORKFLOW_TIMEOUT'
  | 'WORKFLOW_INTERRUPTED'
  | 'WORKFLOW_IN_TRANSACTION'
  | 'WORKFLOW_NOT_STUCK'
  | 'WORKFLOW_NOT_RESTARTABLE'
  | 'WORKFLOW_RECORD_UNREADABLE'
  | 'WORKFLOW_UNAVAILABLE'
  | 'WORKFLOW_CLOSED'

/** Errors of workflows and schedules, and the reasons why a run is stuck. */
export const WORKFLOW_ERRORS: ErrorTable<WorkflowErrorCode> = {
  WORKFLOW_ID_REUSED: {
    outcome: 'not-executed',
    meaning:
      'A run with this id exists, and has another input. For trigger, the tick of that time has ended without success.',
    remedy:
      'Give the new run another id. To repeat a start, pass the same input, without a fresh timestamp in it.',
  },
  WORKFLOW_SIGNAL_REUSED: {
    outcome: 'not-executed',
    meaning: 'The run has accepted a signal of this name with another value.',
    remedy:
      'Treat the value as refused, for example by refunding a second payment. Give each expected signal its own name or key.',
  },
  WORKFLOW_TOO_LATE: {
    outcome: 'not-executed',
    meaning:
      'The wait for the signal has timed out, the deadline of the run has passed, or the outcome of the run was already decided.',
    remedy:
      'The run will never see the signal or the cancellation. Undo its cause, for example by refunding the payment.',
  },
  WORKFLOW_NOT_FOUND: {
    outcome: 'not-executed',
    meaning: 'The workflow has no run with this id.',
    remedy:
      'Check the id. The start may not have committed yet, or the finished run may have passed retentionMs.',
  },
  WORKFLOW_CANCELLED: {
    outcome: 'executed',
    meaning:
      'The run has no result, because it was cancelled or its deadline has passed. Its compensations have run.',
    remedy: 'Start a run with another id to do the work again.',
  },
  WORKFLOW_SKIPPED: {
    outcome: 'not-executed',
    meaning: 'The tick has no result, because the run of an earlier tick was unfinished.',
    remedy: 'Shorten the job, or set the option overlap to allow.',
  },
  WORKFLOW_TIMEOUT: {
    outcome: 'unknown',
    meaning:
      'An attempt of a step or transaction, a scheduled job or a call of result has passed its timeoutMs.',
    remedy: 'Raise timeoutMs. A timeout of result does not affect the run.',
  },
  WORKFLOW_INTERRUPTED: {
    outcome: 'unknown',
    meaning:
      'The signal of a step or a job was aborted, because this process is closing or no longer executes the run.',
    remedy: 'Stop the work, and let the error propagate. The next worker repeats or compensates it.',
  },
  WORKFLOW_IN_TRANSACTION: {
    outcome: 'not-executed',
    meaning:
      'A workflow was called inside flow.transaction or a transaction of an inbox, where it would wait for a second connection.',
    remedy:
      'Pass the transaction to start as the option tx. Make other calls outside of the transaction; they are idempotent.',
  },
  WORKFLOW_NOT_STUCK: {
    outcome: 'not-executed',
    meaning: 'The run has nothing to retry or resolve, or a worker is executing it.',
    remedy: 'Look at its current state with fenbu workflow show.',
  },
  WORKFLOW_NOT_RESTARTABLE: {
    outcome: 'not-executed',
    meaning:
      'The run has not failed, a part of it or an ancestor was undone, its deadline has passed, its parent has not completed, it has failed through flow.call, or another tick of its schedule is unfinished.',
    remedy:
      'Start a run with another id to repeat undone work. Restart a tick when the other one has ended. Use retry for a stuck run.',
  },
  WORKFLOW_RECORD_UNREADABLE: {
    outcome: 'not-executed',
    meaning: 'The row of a run was written by a later version of fenbu, or was changed by hand.',
    remedy: 'Upgrade this process, or restore the row.',
  },
  WORKFLOW_UNAVAILABLE: {
    outcome: 'unknown',
    meaning: 'A statement on fenbu_workflow has failed, or the database has not answered in time.',
    remedy:
      'Repeat the call: start, signal and cancel are idempotent. Check the database and the size of the pool.',
  },
  WORKFLOW_CLOSED: {
    outcome: 'not-executed',
    meaning: 'The workflows of this process were closed.',
    remedy: 'Ask another process for the result, or watch the run there. The run is not affected.',
  },
  WORKFLOW_VALUE_INVALID: {
    outcome: 'not-executed',
    meaning:
      'A value cannot be stored, or does not match the contract of its workflow. An input or a signal is refused. A value of the function makes its run stuck.',
    remedy:
      'Pass and return plain data that matches the contract. A stuck run continues when the corrected code is deployed. A job without operations has done its work: cancel it, or retry it to repeat that work.',
  },
  WORKFLOW_TOO_LARGE: {
    outcome: 'not-executed',
    meaning:
      'A run would exceed 1,000 operations, 1,000 signals, 256 KiB of values, or 10,000 children in one operation. An input or a signal is refused; otherwise the run is stuck.',
    remedy:
      'Pass keys instead of large values, and continue a long loop with continueWith. A stuck run can be cancelled.',
  },
  WORKFLOW_REPLAY_MISMATCH: {
    outcome: 'unknown',
    meaning: 'A run is stuck, because its function no longer requests the operations in its journal.',
    remedy:
      'Restore the code of that version, and define the change as a new version. Read clocks, random numbers and data only in steps.',
  },
  WORKFLOW_FUNCTION_INVALID: {
    outcome: 'unknown',
    meaning:
      'A run is stuck, because its function has thrown a TypeError or ReferenceError, has overlapped two operations, has requested an invalid one, or has made two guarded calls in one step, or because the function perKey.key has given no key.',
    remedy: 'Deploy the corrected function, and the run continues.',
  },
  WORKFLOW_RESULT_LOST: {
    outcome: 'executed',
    meaning:
      'A run is stuck, because a step without a compensation has committed behind a barrier, and its result was lost.',
    remedy:
      'Give the step a compensation, or catch TX_STEP_OVER in its action. fenbu workflow resolve records the result by hand.',
  },
  WORKFLOW_STEP_EXPIRED: {
    outcome: 'unknown',
    meaning:
      'A run is stuck, because a step that began over 29 days ago must be repeated or compensated, and a barrier keeps its rows for 30 days.',
    remedy:
      'Declare guarded: false if the step uses no barrier. Otherwise do the work by hand, and run fenbu workflow resolve.',
  },
  WORKFLOW_RETRIES_EXHAUSTED: {
    outcome: 'unknown',
    meaning:
      'A run is stuck, because an operation has used up its attempts, and its failure would undo earlier work or its retry.exhausted is stuck. It is retried with a backoff of up to ten minutes.',
    remedy: 'Remove the cause, and the run continues. Cancel the run to have it compensated instead.',
  },
  WORKFLOW_COMPENSATION_FAILED: {
    outcome: 'unknown',
    meaning:
      'A run is stuck, because a compensation or onAbort has failed. It is retried with a backoff of up to ten minutes.',
    remedy:
      'Remove the cause. If the compensation can never succeed, undo the step by hand, and run fenbu workflow resolve.',
  },
  WORKFLOW_CRASH_LOOP: {
    outcome: 'unknown',
    meaning: 'A run is stuck, because ten workers in a row have lost it without progress.',
    remedy: 'Find what ends the process or blocks its event loop for leaseMs. Then run fenbu workflow retry.',
  },
}

export const workflowError: (
  code: WorkflowErrorCode,
  message: string,
  details?: ErrorDetails,
) => FenbuError<WorkflowErrorCode> = errorFactory(WORKFLOW_ERRORS)
