export type { Call } from './call/call.ts'
export type { ChannelStatus } from './connection/channels.ts'
export { type ClientCredentials, checkCredentials } from './connection/credentials.ts'
export type {
  Link,
  LinkEvents,
  LinkPeer,
  LinkReply,
  LinkRequest,
} from './connection/foreign-protocol.ts'
export type { DefinedServiceOptions } from './defined-service.ts'
export {
  CALL_TRACE_CHANNEL,
  type CallTrace,
  type CallTraceAttempt,
  type CallTraceLookup,
  type CallTraceSkip,
  type CallTraceStream,
} from './monitoring/call-trace.ts'
export type { InstanceGovernance, MethodGovernance } from './monitoring/governance-status.ts'
export {
  type CallOptions,
  CLIENT_DEFAULTS,
  type ClientInterceptor,
  FOREIGN_CLIENT_OPTIONS,
  type ForeignClientOptions,
  type InvokeOptions,
  type OutgoingCall,
  type OutgoingCallChanges,
  type RpcClientOptions,
  type ServiceOptions,
} from './options.ts'
export type { FallbackAnswer, PolicyChoices, ServiceMode } from './policy-options.ts'
export type { Client } from './proxy.ts'
export type { Received } from './received.ts'
export type { InstanceAnswer } from './retry/broadcast.ts'
export {
  type CloseOptions,
  createForeignClient,
  createRpcClient,
  createRpcClientIn,
  type RpcClient,
} from './rpc-client.ts'
