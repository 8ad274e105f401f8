// Old names, and internals that a release exported. They stay importable, but are not part of the documented API.
export {
  /** @deprecated Internal. */
  AdaptiveConcurrency,
  /** @deprecated Internal. */
  type Admission,
  /** @deprecated Use `ATTEMPT_TIMEOUT_MS_MIN`. */
  ATTEMPT_TIMEOUT_MS_MIN as PATIENCE_MS_MIN,
  /** @deprecated Internal. */
  AVOID_MS_MAX,
  /** @deprecated Internal. */
  AVOID_MS_MIN,
  /** @deprecated Use `attemptTimeoutMs`. */
  attemptTimeoutMs as patienceMs,
  /** @deprecated Internal. */
  BALANCER_DEFAULT,
  /** @deprecated Internal. */
  type Balancer,
  /** @deprecated Internal. */
  Breaker,
  /** @deprecated Use `BreakerStats`. */
  type BreakerStats as BreakerFigures,
  /** @deprecated Internal. */
  type BreakerTicket,
  /** @deprecated Internal. */
  Broadcast,
  /** @deprecated Internal. */
  Bulkhead,
  /** @deprecated Internal. */
  CALL_MODE_DEFAULT,
  /** @deprecated Internal. */
  type CallOutcome,
  /** @deprecated Internal. */
  checkRoutingRules,
  /** @deprecated Internal. */
  EJECT_AFTER_FAILURES,
  /** @deprecated Internal. */
  EJECT_MS,
  /** @deprecated Internal. */
  EJECT_MS_MAX,
  /** @deprecated Internal. */
  EJECT_SHARE_MAX,
  /** @deprecated Internal. */
  FAILBACK_DELAY_MS,
  /** @deprecated Internal. */
  FAILBACK_RETRIES,
  /** @deprecated Internal. */
  FAILBACK_WAITING_MAX,
  /** @deprecated Internal. */
  type FailedAttempt,
  /** @deprecated Internal. */
  Fields,
  /** @deprecated Internal. */
  FORKS_DEFAULT,
  /** @deprecated Internal. */
  FORKS_MAX,
  /** @deprecated Internal. */
  failbackStep,
  /** @deprecated Internal. */
  failfastStep,
  /** @deprecated Internal. */
  failoverStep,
  /** @deprecated Internal. */
  failsafeStep,
  /** @deprecated Internal. */
  forkingWidth,
  /** @deprecated Internal. */
  type GovernanceOptions,
  /** @deprecated Internal. */
  governanceError,
  /** @deprecated Use `HEALTH_POLL_MS`. */
  HEALTH_POLL_MS as LOOK_MS,
  /** @deprecated Internal. */
  HEDGE_ATTEMPTS_MAX,
  /** @deprecated Internal. */
  HEDGE_CALLS_MIN,
  /** @deprecated Internal. */
  HEDGE_PERCENTILE_DEFAULT,
  /** @deprecated Internal. */
  Health,
  /** @deprecated Internal. */
  type HedgePolicy,
  /** @deprecated Internal. */
  hedgeDelayMs,
  /** @deprecated Internal. */
  INSTANCE_WARM_UP_MS,
  /** @deprecated Internal. */
  inCheckOrder as inOrderOfAsking,
  /** @deprecated Internal. */
  KeyedLimiter,
  /** @deprecated Internal. */
  LAST_GOOD_ENTRIES_MAX,
  /** @deprecated Internal. */
  LATENCY_DECAY_MS,
  /** @deprecated Internal. */
  LATENCY_FLOOR_MS,
  /** @deprecated Internal. */
  LATENCY_FORGET_MS,
  /** @deprecated Internal. */
  LastGoodAnswers,
  /** @deprecated Internal. */
  LatencyHistogram,
  /** @deprecated Internal. */
  type Limiter,
  /** @deprecated Internal. */
  LOAD_BOUND,
  /** @deprecated Internal. */
  Load,
  /** @deprecated Internal. */
  LoadShedder,
  /** @deprecated Internal. */
  type Member,
  /** @deprecated Internal. */
  makeBalancer,
  /** @deprecated Internal. */
  makeKeyedLimiter,
  /** @deprecated Internal. */
  makeLimiter,
  /** @deprecated Internal. */
  mayHedge,
  /** @deprecated Internal. */
  mayRetry,
  /** @deprecated Internal. */
  type NextStep,
  /** @deprecated Use `PickContext`. */
  type PickContext as Draw,
  /** @deprecated Internal. */
  pushBackMs,
  /** @deprecated Internal. */
  Race,
  /** @deprecated Internal. */
  RETRIES_DEFAULT,
  /** @deprecated Internal. */
  RETRIES_MAX,
  /** @deprecated Internal. */
  type ResolvedAdaptiveOptions,
  /** @deprecated Internal. */
  type ResolvedBreakerOptions,
  /** @deprecated Internal. */
  type ResolvedBulkheadOptions,
  /** @deprecated Internal. */
  type ResolvedLimitOptions,
  /** @deprecated Internal. */
  type ResolvedPolicy,
  /** @deprecated Internal. */
  type ResolvedRetryBudgetOptions,
  /** @deprecated Internal. */
  type ResolvedSheddingOptions,
  /** @deprecated Internal. */
  type RetryAllowance,
  /** @deprecated Internal. */
  RetryBudget,
  /** @deprecated Internal. */
  type RetryPolicy,
  /** @deprecated Internal. */
  type RetrySituation,
  /** @deprecated Internal. */
  type RoutedCall,
  /** @deprecated Internal. */
  resolveAdaptiveOptions,
  /** @deprecated Internal. */
  resolveBreakerOptions,
  /** @deprecated Internal. */
  resolveBulkheadOptions,
  /** @deprecated Internal. */
  resolveHedgeOptions,
  /** @deprecated Internal. */
  resolveLimitOptions,
  /** @deprecated Internal. */
  resolveRetryBudgetOptions,
  /** @deprecated Internal. */
  resolveSheddingOptions,
  /** @deprecated Internal. */
  retryAfterMsOf,
  /** @deprecated Internal. */
  ServiceGovernance,
  /** @deprecated Use `UnhealthyReason`. */
  type UnhealthyReason as Doubt,
  /** @deprecated Internal. */
  WARM_UP_SHARE_MIN,
  /** @deprecated Internal. */
  ZONE_OVERPROVISION,
} from './core/index.ts'
export {
  /** @deprecated Internal. */
  LoopDelay,
} from './guard/loop-delay.ts'
