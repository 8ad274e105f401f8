export {
  type Acl,
  type CallOptions,
  type Change,
  Changes,
  type CreateMode,
  type CreateOptions,
  type MultiError,
  type MultiOperation,
  type MultiReadOperation,
  type MultiReadResult,
  type MultiResult,
  type OperationMethods,
  operations,
  type PersistentWatchOptions,
  type ReadOptions,
  type Stat,
  type VersionOptions,
  type WatchEvent,
  type WatchListener,
  type WatchOptions,
} from '../protocols/zookeeper/index.ts'
export { acl, type Permission } from './acl.ts'
export type { CallableOperation, CallContext, CoordinationClient, Session } from './client.ts'
export { connect, connectionLogOf, connectWithLog } from './connect.ts'
export type { Credential } from './credentials.ts'
export { notifyListener } from './listeners.ts'
export { OPERATION_METHODS } from './operation-methods.ts'
export { COORDINATION_CLIENT_DEFAULTS, type CoordinationClientOptions } from './options.ts'
export { askServerMonitors } from './server-monitor.ts'
export type { ClientState } from './session/session-machine.ts'
export { completeCoordinationUrl } from './url.ts'
