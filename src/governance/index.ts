export { isFenbuError } from '../platform/base/index.ts'
export {
  type AdaptiveOptions,
  type AttemptOutcome,
  type BalancerName,
  type BreakerOptions,
  type BreakerState,
  type BreakerStats,
  type BroadcastAnswer,
  type BulkheadOptions,
  type CallMatch,
  type CallMode,
  type EffectiveRules,
  type FallbackRule,
  type GovernanceErrorCode,
  GovernanceRefusal,
  type GovernanceRefusalCode,
  type HedgeOptions,
  type LimitOptions,
  type MockRule,
  type PickContext,
  type PolicyOptions,
  type Priority,
  type RetryBudgetOptions,
  type RetryRule,
  type RouteTarget,
  type RoutingRule,
  type Rule,
  type RuleDocument,
  type RuleProblem,
  type RuleSelector,
  type RuleSide,
  RulesError,
  type RuleTarget,
  type SharedLimitOptions,
  type SheddingOptions,
  type UnhealthyReason,
} from './core/index.ts'
export { type Guard, govern } from './guard/guard.ts'
export type { GuardEvent, GuardStatus } from './guard/guard-events.ts'
export type { FallbackOptions, GuardOptions, MockOptions } from './guard/guard-options.ts'
export type { GuardWorld } from './guard/guard-world.ts'
export type { RunOptions } from './guard/guarded-run.ts'
export type { RetryOptions } from './guard/retrier.ts'
export type { RunContext } from './guard/run-context.ts'
export { type CodeRules, rulesFromCode } from './rules/code-rules.ts'
export { type FileRulesOptions, rulesFromFile } from './rules/file-rules.ts'
export type { RuleReadyOptions, RuleSource, RulesInForce } from './rules/rule-source.ts'
export { rulesFromUrl, type UrlRulesOptions } from './rules/url-rules.ts'
export { type LimitStore, type LimitStoreOptions, openLimitStore } from './shared-limits/limit-store.ts'
export type {
  RateLimiter,
  RateLimiterCallOptions,
  RateLimiterOptions,
  RateLimitResult,
} from './shared-limits/rate-limiter.ts'
