// Old names and internals that a release exported. They stay importable, but are not part of the documented API.
export {
  /** @deprecated Internal. */
  ambientCall,
  /** @deprecated Internal. */
  outsideCalls,
  /** @deprecated Internal. */
  runningCall,
} from './call-context.ts'
export {
  /** @deprecated Use `CALL_TRACE_CHANNEL`. */
  CALL_TRACE_CHANNEL as JOURNEY_CHANNEL,
  /** @deprecated Use `CallTrace`. */
  type CallTrace as Journey,
  /** @deprecated Use `CallTraceAttempt`. */
  type CallTraceAttempt as JourneyAttempt,
  /** @deprecated Use `CallTraceLookup`. */
  type CallTraceLookup as JourneyLookup,
  /** @deprecated Use `CallTraceSkip`. */
  type CallTraceSkip as JourneySkip,
  /** @deprecated Use `CallTraceStream`. */
  type CallTraceStream as JourneyStream,
} from './client/index.ts'
export {
  /** @deprecated Use `KEEPALIVE_DEFAULTS`. */
  KEEPALIVE_DEFAULTS as LIFE_LIMITS,
  /** @deprecated Use `KeepaliveOptions`. */
  type KeepaliveOptions as LifeLimits,
  /** @deprecated Internal. */
  Provider,
  /** @deprecated Internal. */
  type ProviderOptions,
  /** @deprecated Use `ServiceRegistration`. */
  type ServiceRegistration as Provision,
} from './server/index.ts'
export {
  /** @deprecated Internal. */
  codecNamed,
} from './transport/codecs.ts'
