import {
  type ErrorDetails,
  type ErrorTable,
  errorFactory,
  type FenbuError,
} from '../../platform/base/index.ts'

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

/** Errors of acquiring and holding locks. */
export const LOCK_ERRORS: ErrorTable<LockErrorCode> = {
  LOCK_TIMEOUT: {
    outcome: 'not-executed',
    meaning: 'The lock was held by others until the acquire timeout passed.',
    remedy: 'Retry later, raise timeoutMs, or find out which process holds the lock so long.',
  },
  LOCK_UNREACHABLE: {
    outcome: 'not-executed',
    meaning: 'The lock engine did not answer, or refused the request. The caller holds nothing.',
    remedy:
      'See the cause; check that the engine is running and that the credentials have the needed permissions.',
  },
  LOCK_TABLE_UNUSABLE: {
    outcome: 'not-executed',
    meaning:
      'The role or user may not use the lock tables, or a PostgreSQL database has them in several schemas.',
    remedy:
      'Run the grants in the message. With several schemas, merge the tables or name one: see the lock guide.',
  },
  LOCK_LOST: {
    outcome: 'unknown',
    meaning:
      'The lease expired while it was held: no renewal succeeded within ttlMs, or the engine ended the session.',
    remedy:
      'Stop the protected work and acquire the lock again. The fencing token rejects writes that are still in flight.',
  },
  LOCK_RECORD_LOST: {
    outcome: 'not-executed',
    meaning:
      'The engine has lost the time reservation of a worker id: its data was deleted, or restored from a backup.',
    remedy: 'Stop using the worker id at once: other processes may get the same timestamps.',
  },
  LOCK_RELEASED: {
    outcome: 'not-executed',
    meaning: 'The abort reason of lease.signal after the holder has closed the lease.',
    remedy: 'Close a lease only after all the work that it protects has finished.',
  },
  LOCK_CLOSED: {
    outcome: 'not-executed',
    meaning: 'The locks were used after close().',
    remedy: 'Call close() later, or connect again.',
  },
  LOCK_PERMITS_DIFFER: {
    outcome: 'not-executed',
    meaning: 'The current holders or waiters of a semaphore use a different number of permits.',
    remedy:
      'Use the same number everywhere. To change it, wait until the semaphore is unused, or use another name.',
  },
  LOCK_LAYOUT_DIFFERS: {
    outcome: 'not-executed',
    meaning: 'The worker ids of this name were first allocated for a different id layout.',
    remedy:
      "Use the layout of the existing ids (form: 'number' has its own), or use another name for ids that are never mixed with them. If the recorded layout was a mistake, remove it as docs/reference/id.md describes.",
  },
  LOCK_NOT_FENCED: {
    outcome: 'not-executed',
    meaning:
      'A fencing token is required but missing. Only exclusive locks have one, and Redis issues none. Counters and worker ids also get this error on an engine that can lose acknowledged writes.',
    remedy: 'Use an engine with fencing tokens: a fenbu server, ZooKeeper, etcd, PostgreSQL or MySQL.',
  },
  LOCK_FENCED_OFF: {
    outcome: 'not-executed',
    meaning:
      'The resource has already accepted a newer fencing token, or one of another domain. Nothing was changed.',
    remedy:
      'Roll back: another process has acquired the lock. After moving to another lock engine, delete the old fence records.',
  },
}

export const lockError: (
  code: LockErrorCode,
  message: string,
  details?: ErrorDetails,
) => FenbuError<LockErrorCode> = errorFactory(LOCK_ERRORS)
