import {
  type ErrorDetails,
  type ErrorTable,
  errorFactory,
  type FenbuError,
} from '../../platform/base/index.ts'

type InspectErrorCode =
  | 'INSPECT_NOT_APPLICABLE'
  | 'INSPECT_NOT_CONFIGURED'
  | 'INSPECT_NOT_FOUND'
  | 'INSPECT_TIMEOUT'

/** Errors of the console's questions and actions. */
export const INSPECT_ERRORS: ErrorTable<InspectErrorCode> = {
  INSPECT_NOT_APPLICABLE: {
    outcome: 'not-executed',
    meaning: 'The resolution does not apply to the present state of the transaction.',
    remedy: 'Look at the transaction again: its state may have changed.',
  },
  INSPECT_NOT_CONFIGURED: {
    outcome: 'not-executed',
    meaning: 'No URL was given for the engine that has this information.',
    remedy: 'Run the command with the flag that the message names.',
  },
  INSPECT_NOT_FOUND: {
    outcome: 'not-executed',
    meaning: 'The queue, znode, transaction or outbox event does not exist, or no longer does.',
    remedy: 'Check the name in its list.',
  },
  INSPECT_TIMEOUT: {
    outcome: 'unknown',
    meaning: 'An engine did not complete a poll or an action of the console in time.',
    remedy: 'Check the engine for locks and alarms, and the present state before you repeat an action.',
  },
}

export const inspectError: (
  code: InspectErrorCode,
  message: string,
  details?: ErrorDetails,
) => FenbuError<InspectErrorCode> = errorFactory(INSPECT_ERRORS)
