export { type Address, formatAddress, isDialable, isLoopback, parseAddress } from './address.ts'
export { Alarm } from './alarm.ts'
export { Connection } from './connection/connection.ts'
export { linger } from './connection/linger.ts'
export { BudgetShare, MemoryBudget } from './connection/memory-budget.ts'
export {
  CONNECTION_DEFAULTS,
  type ConnectionOptions,
  type ResolvedConnectionOptions,
} from './connection/options.ts'
export { IN_PROCESS } from './connection/socket-pair.ts'
export { hasSolePeer } from './connection/sole-peer.ts'
export type { ConnectionStatistics } from './connection/statistics.ts'
export { causesOf, reasonOf, TLS_FAULTS, type TlsFault, tlsFaultOf } from './dialling/connect-failure.ts'
export { CONNECT_TIMEOUT_MS_DEFAULT, type DialOptions, dial, type TlsVerification } from './dialling/dial.ts'
export {
  type AttemptOptions,
  reconnectDelayMs,
  rotatingLookup,
  SELECTIONS_MAX,
  type Selection,
  ServerSelector,
} from './dialling/server-selector.ts'
export { HOST_ERRORS, type HostErrorCode, hostError } from './errors.ts'
export { checkServerSecret, type MaterialNames, secretProblem } from './key-material.ts'
export type { ListenerStatistics } from './listening/acceptor.ts'
/** @internal */
export { Admission as SocketAdmission, peerShareOf } from './listening/admission.ts'
export { hasFreeDescriptor } from './listening/descriptors.ts'
export { HttpListener, type HttpListenerOptions } from './listening/http-listener.ts'
export { Listener, type ListenerCloseOptions } from './listening/listener.ts'
export { checkExposure, LISTENER_DEFAULTS, type ListenerOptions } from './listening/listener-options.ts'
export type { Service } from './listening/service.ts'
export { hashPassword, verifyPasswordHash } from './password-hashes.ts'
export type { PeerCertificate } from './peer-certificate.ts'
export { type PrefacedProtocol, prefacedProtocol } from './prefaced-protocol.ts'
export type { ConnectionHandler, Protocol } from './protocol.ts'
export {
  type Certificates,
  checkClientTls,
  checkServerTls,
  checkValidity,
  materialNames,
  purposeProblem,
  renewedTls,
  type TlsOptions,
  validityProblem,
  withServerName,
} from './tls.ts'
export {
  type ConnectionWorld,
  type DialWorld,
  keepAlive,
  nodeClock,
  nodeDialWorld,
  nodeRandom,
  nodeTaskWorld,
  nodeTimers,
  nodeUnrefTimers,
  peerTimers,
} from './world.ts'

// Separate, because the published declarations leave it out.

/** @internal */
export { readCertificate } from './certificate-reader.ts'
export { limitForHeap, oldSpaceBytes } from './heap.ts'
/** @internal */
export { checkKeyMaterial } from './key-material.ts'
/** @internal */
export { httpSocketServer } from './listening/http-listener.ts'
/** @internal */
export { listen } from './listening/listener.ts'
/** @internal */
export { clientTlsMaterial } from './tls.ts'
