export {
  COORDINATION_ERRORS,
  type CoordinationErrorCode,
  coordinationError,
  errorCodeName,
  replyError,
} from './errors.ts'
export type { PersistentWatchOptions } from './operations/add-watch.ts'
export { Changes } from './operations/changes.ts'
export { ANY_WATCH } from './operations/check-watches.ts'
export {
  type CallOptions,
  type Change,
  type ClientCall,
  type ClientWatch,
  checkedAcl,
  type Paths,
  type PersistentWatch,
  type ReadOptions,
  type VersionOptions,
  type WatchEvent,
  type WatchListener,
  type WatchOptions,
} from './operations/client-call.ts'
export {
  OPERATIONS_WITH_METHOD,
  type OperationMethods,
  type OperationWithMethod,
} from './operations/client-methods.ts'
export { CREATE_FLAGS, SESSION_EPHEMERALS_MAX } from './operations/create.ts'
export type { CreateMode, CreateOptions } from './operations/create2.ts'
export * as operations from './operations/index.ts'
export type { MultiError, MultiOperation, MultiResult } from './operations/multi.ts'
export type { MultiPart, MultiPartResult } from './operations/multi-parts.ts'
export type { MultiReadOperation, MultiReadResult } from './operations/multi-read.ts'
export type {
  AnyOperation,
  Operation,
  OperationKind,
  ReadContext,
  ReadOperation,
  Transaction,
  WriteOperation,
} from './operations/operation.ts'
export { ANY_VERSION } from './operations/requests.ts'
export { STRICT_SYNC, syncReply } from './operations/strict-sync.ts'
export { isValidPath, parentPath, RESERVED_PATHS, sequenceSuffix } from './path.ts'
export * from './wire/acl.ts'
export { ERROR_CODE, type ErrorCode } from './wire/error-code.ts'
export { FRAME_HEADER_BYTES, frameBytes, MAX_PACKET_BYTES } from './wire/frame.ts'
export {
  type ConnectRequest,
  type ConnectResponse,
  PASSWORD_BYTES,
  readConnectRequest,
  readConnectResponse,
  writeConnectRequest,
  writeConnectResponse,
} from './wire/handshake.ts'
export { beginReply, endReply, RESERVED_XID } from './wire/headers.ts'
export { type JuteRecord, type JuteType, type JuteVector, ustring } from './wire/jute.ts'
export { type Stat, stat } from './wire/stat.ts'
export {
  type ChangeType,
  EVENT_TYPE,
  type EventType,
  KEEPER_STATE,
  type WatcherEvent,
  watcherEvent,
  writeEventFrame,
} from './wire/watch-event.ts'
export { nextZxid, ZXID_ZERO, type Zxid, zxidAfter, zxidFromBigint } from './zxid.ts'
