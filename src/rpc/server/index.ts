export { SERVER_ADAPTIVE_DEFAULTS } from '../../governance/internal.ts'
export { type DedupeStatus, declareOutcome } from '../core/index.ts'
export { publicFailureOf } from '../public-failure.ts'
export {
  type Authenticate,
  bearerTokens,
  type Credential,
  defaultPrincipal,
  type PrincipalOf,
  sharedSecrets,
  type UnknownPeer,
} from './auth/authentication.ts'
export type { Authorize, CallHead } from './auth/authorization.ts'
export {
  HEALTH_SERVICE,
  type HealthService,
  REFLECTION_SERVICE,
  type ReflectionService,
} from './built-in/services.ts'
export type { ServingStatus } from './built-in/serving-state.ts'
export { failureOf, type HandlerFailure } from './call/failure.ts'
export type { IncomingCall, IncomingCallChanges, ProviderInterceptor } from './call/interceptors.ts'
export {
  type ConnectionLimits,
  KEEPALIVE_DEFAULTS,
  type KeepaliveOptions,
  type ResolvedKeepaliveOptions,
} from './connection/connection-limits.ts'
export type { DedupeStore } from './deduplication/dedupe-store.ts'
export {
  DEDUPE_LOG_DEFAULTS,
  type DedupeLog,
  type DedupeLogOptions,
  openDedupeLog,
} from './deduplication/log-store.ts'
export { DEDUPLICATE_DEFAULTS, type DeduplicateOptions } from './deduplication/options.ts'
export { type ResolvedServerLimits, resolveServerLimits, SERVER_LIMITS, type ServerLimits } from './limits.ts'
export { Provider, type ProviderOptions } from './provider.ts'
export {
  type ProvidedMethodStatus,
  SERVER_SHEDDING_DEFAULTS,
  type ServerGovernanceOptions,
  type ServiceGovernanceOptions,
} from './provider-governance.ts'
export {
  createForeignServer,
  createRpcServer,
  DRAIN_TIMEOUT_MS_DEFAULT,
  type DrainOptions,
  type Endpoint,
  type RpcServer,
} from './rpc-server.ts'
export type { DefinedProvideOptions } from './schema/defined-service.ts'
export type { ProvideOptions } from './schema/provided-service.ts'
export type { RpcServerOptions } from './server-options.ts'
export type { ServiceRegistration } from './service-registration.ts'
