import {
  type ErrorDetails,
  type ErrorTable,
  errorFactory,
  type FenbuError,
} from '../../platform/base/index.ts'

export type StorageErrorCode =
  | 'STORAGE_CORRUPT'
  | 'STORAGE_FOREIGN'
  | 'STORAGE_VERSION'
  | 'STORAGE_FAILED'
  | 'STORAGE_DISK_FULL'
  | 'STORAGE_LOG_FULL'
  | 'STORAGE_OVERLOADED'
  | 'STORAGE_TOO_LARGE'
  | 'STORAGE_NOT_KEPT'
  | 'STORAGE_CLOSED'

/** Errors of the write-ahead log and of snapshots. */
export const STORAGE_ERRORS: ErrorTable<StorageErrorCode> = {
  STORAGE_CORRUPT: {
    outcome: 'not-executed',
    meaning: 'Data that was acknowledged as durable is damaged or missing. Nothing was changed.',
    remedy:
      'The message names the file and the offset. Restore the directory from a backup, or remove it and let the node ' +
      'rejoin its cluster as a new member; never cut the damage out by hand.',
  },
  STORAGE_FOREIGN: {
    outcome: 'not-executed',
    meaning: 'A file in the data directory was not written by this log.',
    remedy: 'Give the server its own data directory, or move away the file that the message names.',
  },
  STORAGE_VERSION: {
    outcome: 'not-executed',
    meaning: 'A file was written in a format that this version does not know.',
    remedy: 'Start the version that wrote it, or a newer one.',
  },
  STORAGE_FAILED: {
    outcome: 'unknown',
    meaning:
      'A write or an fsync failed. The log accepts no more writes, because a retry could falsely succeed.',
    remedy:
      'Stop the node, check the disk (see `cause`), and start it again. Recovery determines what was written.',
  },
  STORAGE_DISK_FULL: {
    outcome: 'not-executed',
    meaning: 'Too little space is free for a new segment of the log.',
    remedy:
      'Free space on the disk; the log resumes by itself. minFreeBytes (`--min-free-bytes` of `fenbu server`) sets how much must stay free.',
  },
  STORAGE_LOG_FULL: {
    outcome: 'not-executed',
    meaning: 'The live records of the log have reached their size limit.',
    remedy:
      'Take snapshots or acknowledge messages so that older records can be truncated, or raise maxLogBytes (`--max-log-bytes` of `fenbu server`).',
  },
  STORAGE_OVERLOADED: {
    outcome: 'not-executed',
    meaning: 'The writes that wait for the disk exceed 64 MiB.',
    remedy: 'Write less at once, or use a faster disk.',
  },
  STORAGE_TOO_LARGE: {
    outcome: 'not-executed',
    meaning: 'A single write is larger than maxBatchBytes.',
    remedy:
      'Write less in one unit. If you open the log yourself, you can raise maxBatchBytes and segmentBytes.',
  },
  STORAGE_NOT_KEPT: {
    outcome: 'not-executed',
    meaning: 'The requested records were truncated or never written.',
    remedy: 'Read from firstIndex on. Earlier records are covered by a snapshot.',
  },
  STORAGE_CLOSED: {
    outcome: 'not-executed',
    meaning: 'The log was closed by this process.',
    remedy: 'Do not use it after close().',
  },
}

/** Advice in the messages about damaged data. */
export const RESTORE =
  'restore the whole folder from a backup, or let this node join as a new member with an empty one'

export const storageError: (
  code: StorageErrorCode,
  message: string,
  details?: ErrorDetails,
) => FenbuError<StorageErrorCode> = errorFactory(STORAGE_ERRORS)
