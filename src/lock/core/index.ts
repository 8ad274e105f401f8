export { LOCK_ERRORS, type LockErrorCode, lockError } from './errors.ts'
export { agreeOnLayout } from './layout.ts'
export { LeaseValidity, type Moment } from './lease-validity.ts'
export { checkName } from './name.ts'
export {
  type EntryEvent,
  type EntryStatus,
  entryOf,
  type LockMode,
  labelOf,
  type QueueEntry,
  refusesTryLock,
  statusOf,
} from './queue.ts'
export type { RecordStore, VersionedRecord } from './records.ts'
export { Reservation, reservedUntilMs } from './reservation.ts'
export { type Additions, RecordCounter, type SharedCounter } from './shared-counter.ts'
export { checkToken, type FencingToken, fenceHeader, isTokenCurrent, readFenceHeader } from './token.ts'
