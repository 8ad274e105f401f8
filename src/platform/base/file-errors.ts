import { type ErrorDetails, type ErrorTable, errorFactory, type FenbuError } from './error.ts'

export type FileErrorCode =
  | 'FILE_NOT_FOUND'
  | 'FILE_EXISTS'
  | 'FILE_DENIED'
  | 'FILE_DISK_FULL'
  | 'FILE_LOCKED'
  | 'FILE_CLOSED'
  | 'FILE_FAILED'

/** Errors of `Files`, the same from a real disk and from a simulated one. */
export const FILE_ERRORS: ErrorTable<FileErrorCode> = {
  FILE_NOT_FOUND: {
    outcome: 'not-executed',
    meaning: 'The file or directory does not exist.',
    remedy: 'Check the path of the data directory.',
  },
  FILE_EXISTS: {
    outcome: 'not-executed',
    meaning: 'A file that fenbu tried to create already exists.',
    remedy: 'Another program writes to this directory. Give each server its own data directory.',
  },
  FILE_DENIED: {
    outcome: 'not-executed',
    meaning: 'The operating system denied access to the file or directory.',
    remedy: 'Check owner, permissions and whether the disk is mounted read-only.',
  },
  FILE_DISK_FULL: {
    outcome: 'unknown',
    meaning: 'The disk or the quota is full; part of the data may have been written.',
    remedy: 'Free space on the disk that holds the directory.',
  },
  FILE_LOCKED: {
    outcome: 'not-executed',
    meaning: 'The directory is locked by a running process, possibly this one.',
    remedy: 'Stop the process that the message names, or use another directory.',
  },
  FILE_CLOSED: {
    outcome: 'not-executed',
    meaning: 'This process has already closed the file or its disk.',
    remedy: 'Do not use it after close().',
  },
  FILE_FAILED: {
    outcome: 'unknown',
    meaning: 'The disk or the operating system reported an error.',
    remedy: 'See `cause` for the system error. Replace the disk if it is failing.',
  },
}

export const fileError: (
  code: FileErrorCode,
  message: string,
  details?: ErrorDetails,
) => FenbuError<FileErrorCode> = errorFactory(FILE_ERRORS)
