import { type ErrorTable, errorFactory, type FenbuError } from '../../platform/base/index.ts'

export type CommitErrorCode = 'COMMIT_RECORD_UNKNOWN' | 'COMMIT_SNAPSHOT_INVALID'

/** Errors in the persisted state of a coordinator or participant. */
export const COMMIT_ERRORS: ErrorTable<CommitErrorCode> = {
  COMMIT_RECORD_UNKNOWN: {
    outcome: 'not-executed',
    meaning: 'A record of a transaction has a format that this version of fenbu does not know.',
    remedy: 'Start the version that wrote it, or a newer one.',
  },
  COMMIT_SNAPSHOT_INVALID: {
    outcome: 'not-executed',
    meaning: 'A snapshot of the replicated decision log is incomplete.',
    remedy: 'Restore from another replica or an older snapshot.',
  },
}

export const commitError: (code: CommitErrorCode, message: string) => FenbuError<CommitErrorCode> =
  errorFactory(COMMIT_ERRORS)
