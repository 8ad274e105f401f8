export { type Address, formatAddress, isLoopback, parseAddress } from './address.ts'
export { Alarm } from './alarm.ts'
export { Connection } from './connection.ts'
export {
  CONNECTION_DEFAULTS,
  type ConnectionOptions,
  type ResolvedConnectionOptions,
} from './connection-options.ts'
export type { ConnectionStatistics } from './connection-statistics.ts'
export { CONNECT_TIMEOUT_MS_DEFAULT, type DialOptions, dial, type TlsVerification } from './dial.ts'
export { HOST_ERRORS, type HostErrorCode, hostError } from './errors.ts'
export { HostRotation } from './host-rotation.ts'
export { HttpListener, type HttpListenerOptions } from './http-listener.ts'
export { Listener, type ListenerCloseOptions } from './listener.ts'
export { LISTENER_DEFAULTS, type ListenerOptions } from './listener-options.ts'
export { BudgetShare, MemoryBudget } from './memory-budget.ts'
export type { PeerCertificate } from './peer-certificate.ts'
export { type PrefacedProtocol, prefacedProtocol } from './prefaced-protocol.ts'
export type { ConnectionHandler, Protocol, Service } from './protocol.ts'
export type { ListenerStatistics } from './reception.ts'
export { IN_PROCESS } from './socket-pair.ts'
export { hasSolePeer } from './sole-peer.ts'
export { checkClientTls, type TlsOptions } from './tls.ts'
export {
  type ConnectionWorld,
  type DialWorld,
  keepAlive,
  nodeClock,
  nodeDialWorld,
  nodeRandom,
  nodeTimers,
  nodeUpkeep,
} from './world.ts'
