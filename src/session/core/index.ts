export { deviceOf, isActiveDevice, isDeviceRecord, type Login, loginOf, renewDevice } from './device.ts'
export {
  type Ending,
  endingOf,
  endRecord,
  isLibraryRecord,
  isLoggedOut,
  isTombstone,
  TOMBSTONE_MS,
  tombstone,
} from './ending.ts'
export { SESSION_ERRORS, type SessionErrorCode, sessionError } from './errors.ts'
export {
  applyPatch,
  COOKIE_FIELD,
  diffFields,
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
export {
  changedFields,
  isSameSession,
  mayChangeUser,
  moveSession,
  patchSession,
  putSession,
  type Rules,
  replaceGeneration,
  touchSession,
  userRemovedBy,
} from './transitions.ts'
export {
  type Change,
  changeOf,
  newRecord,
  ownerOf,
  type Snapshot,
  snapshotOf,
  type Timeouts,
  updateRecord,
} from './update.ts'
