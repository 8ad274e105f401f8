import { type ErrorDetails, type ErrorTable, errorFactory, type FenbuError } from '../../base/index.ts'

export type LockErrorCode =
  | 'LOCK_TIMEOUT'
  | 'LOCK_UNREACHABLE'
  | 'LOCK_TABLE_UNUSABLE'
  | 'LOCK_LOST'
  | 'LOCK_RECORD_LOST'
  | 'LOCK_RELEASED'
  | 'LOCK_CLOSED'
  | 'LOCK_PERMITS_DIFFER'
  | 'LOCK_LAYOUT_DIFFERS'
  | 'LOCK_NOT_FENCED'
  | 'LOCK_FENCED_OFF'

/** Errors of taking and holding locks. */
export const LOCK_ERRORS: ErrorTable<LockErrorCode> = {
  LOCK_TIMEOUT: {
    outcome: 'not-executed',
    meaning: 'Others held the lock for as long as the caller was willing to wait.',
    remedy: 'Try later, wait longer (timeoutMs), or see who holds it for so long.',
  },
  LOCK_UNREACHABLE: {
    outcome: 'not-executed',
    meaning: 'The engine that keeps the locks did not answer, or refused; the caller holds nothing.',
    remedy: 'The cause says more; check that the engine runs and what it allows.',
  },
  LOCK_TABLE_UNUSABLE: {
    outcome: 'not-executed',
    meaning:
      'A PostgreSQL database has lock tables in several schemas, or this role may not use the ones that it has.',
    remedy:
      'Run the grants in the message. With several schemas, merge the tables or name one: see the lock guide.',
  },
  LOCK_LOST: {
    outcome: 'unknown',
    meaning: 'A lease ended under its holder: the engine was silent for too long, or gave the lock away.',
    remedy: 'Stop what the lock protects and take it again; the fencing token keeps out what is under way.',
  },
  LOCK_RECORD_LOST: {
    outcome: 'not-executed',
    meaning:
      'The engine has forgotten time that it reserved for a worker number: its data was deleted or restored.',
    remedy: 'Stop using the number at once: others may be given the same times.',
  },
  LOCK_RELEASED: {
    outcome: 'not-executed',
    meaning: 'The reason with which the signal of a lease aborts when its holder closes it.',
    remedy: 'Close a lease when everything that it protects has ended.',
  },
  LOCK_CLOSED: {
    outcome: 'not-executed',
    meaning: 'A lock was asked for after close().',
    remedy: 'Close later, or connect anew.',
  },
  LOCK_PERMITS_DIFFER: {
    outcome: 'not-executed',
    meaning: 'Those who hold a semaphore or wait for it name another number of permits than the caller.',
    remedy:
      'Name the same number everywhere. To change it, wait until nobody uses the semaphore, or take another name.',
  },
  LOCK_LAYOUT_DIFFERS: {
    outcome: 'not-executed',
    meaning: 'The worker numbers of this name were first taken for ids of another layout.',
    remedy:
      "Give the layout of the ids that exist (form: 'number' has one of its own), or take another name for ids that never meet those. If the recorded layout was a mistake, the guide on ids says how to remove it.",
  },
  LOCK_NOT_FENCED: {
    outcome: 'not-executed',
    meaning:
      'A fencing token was needed and there is none: Redis gives none, and only exclusive locks have one.',
    remedy: 'Use an engine that gives tokens, such as the coordination service, etcd or PostgreSQL.',
  },
  LOCK_FENCED_OFF: {
    outcome: 'not-executed',
    meaning:
      'What the lock protects has seen a later holder, or a token of another domain; nothing was changed.',
    remedy: 'Give up: somebody else holds the lock. After a move to other locks, remove the old fence first.',
  },
}

export const lockError: (
  code: LockErrorCode,
  message: string,
  details?: ErrorDetails,
) => FenbuError<LockErrorCode> = errorFactory(LOCK_ERRORS)
