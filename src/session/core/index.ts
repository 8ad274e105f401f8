export { type Ending, endingOf, isLibraryRecord, isTombstone, originOf, tombstone } from './ending.ts'
export { SESSION_ERRORS, type SessionErrorCode, sessionError } from './errors.ts'
export {
  applyPatch,
  COOKIE_FIELD,
  diffFields,
  EMPTY_BODY,
  joinFields,
  type OnLoss,
  type Patch,
  parseBody,
  serializeField,
  serializeFields,
  splitFields,
} from './fields.ts'
export { GENERATION_PROPERTY, generationIn, generationOf } from './generation.ts'
export { decodeRecord, encodeRecord, isLive, type SessionRecord } from './record.ts'
export { newRecord, ownerOf, type Snapshot, snapshotOf, type Timeouts, updateRecord } from './update.ts'
