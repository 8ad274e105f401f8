export { isFenbuError } from '../platform/base/index.ts'
export {
  ADAPTIVE_DEFAULTS,
  type AdaptiveOptions,
  ATTEMPT_TIMEOUT_MS_MIN,
  type AttemptOutcome,
  attemptTimeoutMs,
  BALANCER_NAMES,
  type BalancerName,
  BREAKER_DEFAULTS,
  type BreakerOptions,
  type BreakerState,
  type BreakerStats,
  type BroadcastAnswer,
  BULKHEAD_DEFAULTS,
  type BulkheadOptions,
  CALL_MODES,
  type CallMatch,
  type CallMode,
  diffRules,
  type EffectiveRules,
  type FallbackRule,
  GOVERNANCE_ERRORS,
  type GovernanceErrorCode,
  GovernanceRefusal,
  type GovernanceRefusalCode,
  HEALTH_POLL_MS,
  type HedgeOptions,
  LAST_GOOD_DEFAULTS,
  LIMIT_TYPES,
  type LimitOptions,
  type MockRule,
  type PickContext,
  type PolicyOptions,
  PRIORITIES,
  type Priority,
  RETRY_BUDGET_DEFAULTS,
  type RetryBudgetOptions,
  type RetryRule,
  type RouteTarget,
  type RoutingRule,
  RULE_FORMAT,
  type Rule,
  RuleBook,
  type RuleDocument,
  type RuleProblem,
  type RuleSelector,
  type RuleSide,
  RulesError,
  type RuleTarget,
  SHEDDING_DEFAULTS,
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
export type { RuleRecord } from './rules/rule-record.ts'
export type { RuleReadyOptions, RuleSource, RulesInForce } from './rules/rule-source.ts'
export { RULE_HISTORY_MAX, type RuleStore, ruleStore, type SetRulesOptions } from './rules/rule-store.ts'
export { rulesFromTree, type TreeRulesOptions } from './rules/tree-rules.ts'
export {
  openRuleStore,
  type RuleStoreOptions,
  rulesFromUrl,
  type UrlRulesOptions,
} from './rules/url-rules.ts'
export { type LimitStore, type LimitStoreOptions, openLimitStore } from './shared-limits/limit-store.ts'
