import { type ErrorTable, errorFactory, type FenbuError } from '../../../src/platform/base/index.ts'

export type HistoryErrorCode = 'HISTORY_INVALID'

/** Errors of histories that come from a file. */
export const HISTORY_ERRORS: ErrorTable<HistoryErrorCode> = {
  HISTORY_INVALID: {
    outcome: 'not-executed',
    meaning: 'A history is malformed, or one of its processes completes an operation that it did not invoke.',
    remedy: 'The message names the event; docs/internals/linearizability.md describes the format.',
  },
}

export const historyError: (code: HistoryErrorCode, message: string) => FenbuError<HistoryErrorCode> =
  errorFactory(HISTORY_ERRORS)
