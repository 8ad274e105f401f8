import { type ErrorDetails, type ErrorTable, errorFactory, type FenbuError } from '../base/index.ts'

type InspectErrorCode = 'INSPECT_NOT_APPLICABLE' | 'INSPECT_NOT_CONFIGURED' | 'INSPECT_NOT_FOUND'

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
}

export const inspectError: (
  code: InspectErrorCode,
  message: string,
  details?: ErrorDetails,
) => FenbuError<InspectErrorCode> = errorFactory(INSPECT_ERRORS)
