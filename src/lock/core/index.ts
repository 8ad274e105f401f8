export { LOCK_ERRORS, type LockErrorCode, lockError } from './errors.ts'
export { agreeOnLayout } from './layout.ts'
export { checkName } from './name.ts'
export {
  type Departure,
  labelOf,
  type Place,
  type PlaceKind,
  placeOf,
  type Standing,
  standing,
} from './places.ts'
export type { KeptRecord, Records } from './records.ts'
export { Reservation, reservedUntilMs } from './reservation.ts'
export { type Additions, RecordCounter, type SharedCounter } from './shared-counter.ts'
export { type Moment, Term } from './term.ts'
export { checkToken, type FencingToken, fenceHeader, isCovered, readFenceHeader } from './token.ts'
