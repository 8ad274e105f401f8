export { type AttemptOutcome, breakerOutcome } from './attempt-outcome.ts'
export type { Balancer, PickContext } from './balancers/balancer.ts'
export { BALANCER_DEFAULT, BALANCER_NAMES, type BalancerName, makeBalancer } from './balancers/balancers.ts'
export { LOAD_BOUND } from './balancers/consistent-hash.ts'
export {
  Breaker,
  type BreakerState,
  type BreakerStats,
  type BreakerTicket,
  type CallOutcome,
} from './breaker/breaker.ts'
export {
  BREAKER_DEFAULTS,
  type BreakerOptions,
  type ResolvedBreakerOptions,
  resolveBreakerOptions,
} from './breaker/breaker-options.ts'
export { type CallerCause, callerCauseOf, causedByCaller } from './caller-errors.ts'
export {
  ADAPTIVE_DEFAULTS,
  AdaptiveConcurrency,
  type AdaptiveOptions,
  type ResolvedAdaptiveOptions,
  resolveAdaptiveOptions,
} from './capacity/adaptive-concurrency.ts'
export { Bulkhead } from './capacity/bulkhead.ts'
export { bulkheadAdvice } from './capacity/bulkhead-advice.ts'
export {
  BULKHEAD_DEFAULTS,
  type BulkheadOptions,
  type ResolvedBulkheadOptions,
  resolveBulkheadOptions,
} from './capacity/bulkhead-options.ts'
export {
  LoadShedder,
  type ResolvedSheddingOptions,
  resolveSheddingOptions,
  SHEDDING_DEFAULTS,
  type SheddingOptions,
} from './capacity/load-shedder.ts'
export { OverloadLimit } from './capacity/overload-limit.ts'
export { PRIORITIES, PRIORITY_SHARES, type Priority, shareOf } from './capacity/priority.ts'
export {
  LAST_GOOD_DEFAULTS,
  LAST_GOOD_ENTRIES_MAX,
  LastGoodAnswers,
} from './degradation/last-good-answers.ts'
export {
  GOVERNANCE_ERRORS,
  type GovernanceErrorCode,
  GovernanceRefusal,
  type GovernanceRefusalCode,
  governanceError,
} from './errors.ts'
export { Fields } from './fields.ts'
export { growingLru, type Lru } from './growing-lru.ts'
export { AVOID_MS_MAX, AVOID_MS_MIN, Health } from './health.ts'
export { KeyedLimiter } from './limits/keyed-limiter.ts'
export {
  COLD_FACTOR_DEFAULT,
  inCheckOrder,
  isShared,
  LIMIT_KEYS_MAX,
  LIMIT_TYPES,
  type LimitOptions,
  limitRejectsEverything,
  makeKeyedLimiter,
  makeLimiter,
  PACING_WAIT_MS_DEFAULT,
  type ResolvedLimitOptions,
  type ResolvedSharedTokenBucket,
  resolveLimitOptions,
  WARM_UP_MS_DEFAULT,
  whoseLimit,
} from './limits/limit-options.ts'
export { type Admission, type Limiter, refusal, retryAfterMsOf } from './limits/limiter.ts'
export { type Grant, PermitBatch } from './limits/permit-batch.ts'
export { isLimitName, LIMIT_NAMES, type SharedLimitOptions } from './limits/shared-limit-options.ts'
export { TokenBucketLimiter } from './limits/token-bucket-limiter.ts'
export {
  LATENCY_DECAY_MS,
  LATENCY_FLOOR_MS,
  LATENCY_FORGET_MS,
  Load,
} from './load.ts'
export type { Member } from './member.ts'
export { Broadcast, type BroadcastAnswer } from './modes/broadcast.ts'
export {
  CALL_MODE_DEFAULT,
  CALL_MODES,
  type CallMode,
  FAIL,
  type FailedAttempt,
  type NextStep,
  type RetryAllowance,
  type RetryPolicy,
  type RetrySituation,
} from './modes/call-mode.ts'
export {
  ATTEMPT_TIMEOUT_MS_MIN,
  attemptTimeoutMs,
  failoverStep,
  mayRetry,
  RETRIES_DEFAULT,
  RETRIES_MAX,
} from './modes/failover.ts'
export {
  HEDGE_ATTEMPTS_MAX,
  HEDGE_CALLS_MIN,
  HEDGE_PERCENTILE_DEFAULT,
  type HedgeOptions,
  type HedgePolicy,
  hedgeDelayMs,
  mayHedge,
  resolveHedgeOptions,
} from './modes/hedging.ts'
export { LatencyHistogram } from './modes/latency-histogram.ts'
export { Race } from './modes/race.ts'
export { EJECT_AFTER_FAILURES, EJECT_MS, EJECT_MS_MAX, EJECT_SHARE_MAX } from './outlier-ejection.ts'
export {
  POLICY_FIELDS,
  type PolicyOptions,
  type ResolvedPolicy,
  rejectionOf,
  resolvePolicy,
} from './policy.ts'
export { PUSH_BACK_MS_MAX, pushBackMs } from './retry/push-back.ts'
export {
  RETRY_BUDGET_DEFAULTS,
  type ResolvedRetryBudgetOptions,
  RetryBudget,
  type RetryBudgetOptions,
  resolveRetryBudgetOptions,
} from './retry/retry-budget.ts'
export {
  type CallMatch,
  checkRoutingRules,
  type RoutedCall,
  type RouteTarget,
  type RoutingRule,
} from './routing/routing-rule.ts'
export { HEALTH_POLL_MS, ZONE_OVERPROVISION } from './routing/subset.ts'
export { CALL_TIMEOUT_MS_DEFAULT, SERVER_ADAPTIVE_DEFAULTS } from './rpc-defaults.ts'
export {
  type EffectiveRules,
  type FallbackRule,
  type MockRule,
  type RetryRule,
  RULE_FORMAT,
  type Rule,
  type RuleDocument,
  type RuleSelector,
  type RuleSide,
  type RuleTarget,
} from './rules/rule.ts'
export { RuleBook } from './rules/rule-book.ts'
export { diffRules } from './rules/rule-diff.ts'
export { RULES_CHARACTERS_MAX, type RuleProblem, RulesError } from './rules/rule-document.ts'
export { selects } from './rules/selector.ts'
export { type GovernanceOptions, ServiceGovernance, type UnhealthyReason } from './service-governance.ts'
export {
  isShortened,
  OWN_PAUSE_MS,
  ShortTimeouts,
} from './short-timeouts.ts'
export { INSTANCE_WARM_UP_MS, WARM_UP_SHARE_MIN } from './warm-up.ts'
