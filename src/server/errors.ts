import { type ErrorDetails, type ErrorTable, errorFactory, type FenbuError } from '../base/index.ts'

export type ServerErrorCode =
  | 'SERVER_DATA_IN_USE'
  | 'SERVER_DATA_FOREIGN'
  | 'SERVER_DATA_UNUSABLE'
  | 'SERVER_DATA_INCOMPLETE'
  | 'SERVER_IDENTITY_CORRUPT'
  | 'SERVER_ROLE_DIFFERS'
  | 'SERVER_EPOCHS_EXHAUSTED'
  | 'SERVER_LEDGER_DIFFERS'
  | 'SERVER_FEATURE_UNAVAILABLE'
  | 'SERVER_START_FAILED'
  | 'SERVER_DIED'

/** Errors of starting and running a fenbu server. */
export const SERVER_ERRORS: ErrorTable<ServerErrorCode> = {
  SERVER_DATA_IN_USE: {
    outcome: 'not-executed',
    meaning: 'Another server, in this process or another, has the data folder.',
    remedy: 'Stop that server, or give this one a folder of its own.',
  },
  SERVER_DATA_FOREIGN: {
    outcome: 'not-executed',
    meaning:
      'The data folder has files and no identity of a fenbu server: it was not made by one, or not wholly copied.',
    remedy: 'Use an empty folder, or restore the backup with all of its files.',
  },
  SERVER_DATA_UNUSABLE: {
    outcome: 'not-executed',
    meaning: 'The data folder does not exist and could not be made.',
    remedy: 'Name a folder on a disk that this user may write to.',
  },
  SERVER_DATA_INCOMPLETE: {
    outcome: 'not-executed',
    meaning: "The data folder is a server's, and its log is gone: what was acknowledged is not there.",
    remedy:
      'Restore the folder from a backup with all of its files; to begin with nothing, use an empty folder.',
  },
  SERVER_IDENTITY_CORRUPT: {
    outcome: 'not-executed',
    meaning: 'The file that says which server a data folder belongs to is damaged or of another version.',
    remedy: 'Restore it from a backup; a server never acts under an identity it is not sure of.',
  },
  SERVER_EPOCHS_EXHAUSTED: {
    outcome: 'not-executed',
    meaning: 'A restored cluster would begin with an epoch that no zxid has room for.',
    remedy: 'Set the clock of this machine right, and restore again.',
  },
  SERVER_ROLE_DIFFERS: {
    outcome: 'not-executed',
    meaning:
      'The data folder belongs to a member of a cluster and the server was started alone, or the reverse.',
    remedy:
      'Start it as before: with --cluster or without. A member of a new cluster starts with an empty folder.',
  },
  SERVER_LEDGER_DIFFERS: {
    outcome: 'not-executed',
    meaning: 'The ledger of a restore has no note of an earlier one; or it has, and was said to be new.',
    remedy: 'Name the ledger of the earlier restores. Only the very first one takes --new-ledger.',
  },
  SERVER_FEATURE_UNAVAILABLE: {
    outcome: 'not-executed',
    meaning: 'A feature was asked for that this version of the server does not have.',
    remedy: 'The message lists those it has.',
  },
  SERVER_START_FAILED: {
    outcome: 'not-executed',
    meaning: 'A server could not be started.',
    remedy: 'The cause says why.',
  },
  SERVER_DIED: {
    outcome: 'unknown',
    meaning: 'A running server stopped by itself: its disk failed, or a bug of ours.',
    remedy:
      'The cause says more. What was acknowledged is on disk; start it again once the cause is removed.',
  },
}

export const serverError: (
  code: ServerErrorCode,
  message: string,
  details?: ErrorDetails,
) => FenbuError<ServerErrorCode> = errorFactory(SERVER_ERRORS)
