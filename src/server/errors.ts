import { type ErrorDetails, type ErrorTable, errorFactory, type FenbuError } from '../platform/base/index.ts'

export type ServerErrorCode =
  | 'SERVER_DATA_IN_USE'
  | 'SERVER_DATA_FOREIGN'
  | 'SERVER_DATA_UNUSABLE'
  | 'SERVER_DATA_INCOMPLETE'
  | 'SERVER_DATA_NOT_EMPTY'
  | 'SERVER_BACKUP_FAILED'
  | 'SERVER_BACKUP_INVALID'
  | 'SERVER_IDENTITY_CORRUPT'
  | 'SERVER_ROLE_DIFFERS'
  | 'SERVER_CONSENSUS_DIFFERS'
  | 'SERVER_EPOCHS_EXHAUSTED'
  | 'SERVER_LEDGER_DIFFERS'
  | 'SERVER_FEATURE_UNAVAILABLE'
  | 'SERVER_START_FAILED'
  | 'SERVER_DIED'
  | 'SERVER_NOT_SETTLED'

/** Errors of starting and running a fenbu server. */
export const SERVER_ERRORS: ErrorTable<ServerErrorCode> = {
  SERVER_DATA_IN_USE: {
    outcome: 'not-executed',
    meaning: 'Another server, in this or another process, has locked the data folder.',
    remedy: 'Stop that server, or give this one a folder of its own.',
  },
  SERVER_DATA_FOREIGN: {
    outcome: 'not-executed',
    meaning:
      'The data folder contains files but no identity.json: it belongs to another program, or is an incomplete copy.',
    remedy: 'Use an empty folder, or restore the backup with all of its files.',
  },
  SERVER_DATA_UNUSABLE: {
    outcome: 'not-executed',
    meaning: 'The data folder does not exist and could not be created.',
    remedy: 'Choose a path that this user may write to.',
  },
  SERVER_DATA_INCOMPLETE: {
    outcome: 'not-executed',
    meaning: 'The data folder has an identity but no log, so acknowledged data is missing.',
    remedy: 'Restore the whole folder from a backup, or use an empty folder to start without data.',
  },
  SERVER_DATA_NOT_EMPTY: {
    outcome: 'not-executed',
    meaning: 'The target directory of a restore holds the data of a server.',
    remedy: 'Restore into an empty directory, or add --force to replace the data.',
  },
  SERVER_BACKUP_FAILED: {
    outcome: 'not-executed',
    meaning:
      'The server refused or could not finish a backup, or the file could not be written. No file was created.',
    remedy: 'Remove the cause that the message names, or back up another member.',
  },
  SERVER_BACKUP_INVALID: {
    outcome: 'not-executed',
    meaning:
      'A backup file is unreadable, damaged, incomplete, of a newer format, or fails its trial restore. Nothing was overwritten.',
    remedy: 'Use another copy or an earlier backup. For a newer format, use the version that wrote it.',
  },
  SERVER_IDENTITY_CORRUPT: {
    outcome: 'not-executed',
    meaning: "The data folder's identity.json is damaged or has an unsupported version.",
    remedy: 'Restore it from a backup of this folder.',
  },
  SERVER_EPOCHS_EXHAUSTED: {
    outcome: 'not-executed',
    meaning: 'The restored data would start with an epoch that does not fit in a zxid.',
    remedy: 'Correct the clock of this machine and restore again.',
  },
  SERVER_ROLE_DIFFERS: {
    outcome: 'not-executed',
    meaning:
      'The data folder belongs to a member of a cluster and the server was started alone, or the reverse.',
    remedy:
      'Start it as before: with --cluster or without. To change between the two, use fenbu backup and fenbu restore.',
  },
  SERVER_CONSENSUS_DIFFERS: {
    outcome: 'not-executed',
    meaning: 'The data folder was written with another consensus protocol than the server was started with.',
    remedy:
      'Start it with the --consensus that the message names. The protocol of a cluster cannot be changed.',
  },
  SERVER_LEDGER_DIFFERS: {
    outcome: 'not-executed',
    meaning:
      'The restore ledger records no earlier restore, or it records one although --new-ledger was given.',
    remedy: 'Pass the ledger of the earlier restores. Use --new-ledger for the first restore only.',
  },
  SERVER_FEATURE_UNAVAILABLE: {
    outcome: 'not-executed',
    meaning: 'The options request a feature that this server does not support.',
    remedy: 'See the message for the supported features.',
  },
  SERVER_START_FAILED: {
    outcome: 'not-executed',
    meaning: 'A server could not be started.',
    remedy: 'See the cause.',
  },
  SERVER_DIED: {
    outcome: 'unknown',
    meaning: 'A running server stopped because of a disk failure or a bug.',
    remedy: 'Fix the cause and restart the server. Acknowledged data is on disk.',
  },
  SERVER_NOT_SETTLED: {
    outcome: 'unknown',
    meaning: 'The queues of a test server were still busy at the timeout of settle().',
    remedy: 'Check the handlers of the queues that the message names, or raise timeoutMs.',
  },
}

export const serverError: (
  code: ServerErrorCode,
  message: string,
  details?: ErrorDetails,
) => FenbuError<ServerErrorCode> = errorFactory(SERVER_ERRORS)
