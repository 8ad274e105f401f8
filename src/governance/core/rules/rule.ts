import type { BalancerName } from '../balancers/balancers.ts'
import type { Priority } from '../capacity/priority.ts'
import type { PolicyOptions, ResolvedPolicy } from '../policy.ts'
import type { ResolvedRetryBudgetOptions, RetryBudgetOptions } from '../retry/retry-budget.ts'
import type { RoutingRule } from '../routing/routing-rule.ts'

export const RULE_FORMAT = 1

/** Consumer rules govern calls before they leave, provider rules where they arrive. */
export const RULE_SIDES = ['consumer', 'provider'] as const
export type RuleSide = (typeof RULE_SIDES)[number]

/** The retry count of a call, and the retry budget. */
export interface RetryRule extends RetryBudgetOptions {
  /** Attempts after the first. Default 2. */
  readonly max?: number
}

/** A fallback that can be expressed as data. */
export type FallbackRule =
  | { readonly type: 'value'; readonly value: unknown }
  | { readonly type: 'last-good'; readonly entriesMax?: number; readonly maxAgeMs?: number }

export type MockRule = { readonly type: 'value'; readonly value: unknown }

/** Selects calls by a name, or by a prefix followed by `*`. An omitted field matches anything. */
export interface RuleSelector {
  /** Name of the service, or a prefix followed by `*`. Default: every service. */
  readonly service?: string
  /** Name of the method, or a prefix followed by `*`. Default: every method. */
  readonly method?: string
  /** Name of the group, or a prefix followed by `*`. Default: every group. */
  readonly group?: string
}

/**
 * Settings for the selected calls. Each field is taken from the most specific matching rule that sets it. Specificity
 * is compared by service, then method, then group; a name beats a prefix, and a longer prefix a shorter one.
 */
export interface Rule extends RuleSelector, PolicyOptions {
  /** Default `consumer`. */
  readonly side?: RuleSide
  /** The retry count and the retry budget. Only for consumers. */
  readonly retries?: RetryRule
  /** Load-balancing strategy. Only for consumers. */
  readonly balancer?: BalancerName
  /** Routing rules, of which the first that matches applies. Only for consumers. */
  readonly routing?: readonly RoutingRule[]
  /** The result to return when a call was rejected or failed. Only for consumers. */
  readonly fallback?: FallbackRule
  /** The result to return without making the call. Only for consumers. */
  readonly mock?: MockRule
  /** Priority of the calls under overload. */
  readonly priority?: Priority
  /** A free-text comment. */
  readonly note?: string
}

/** The rules of an application: JSON. */
export interface RuleDocument {
  /** Version of the document's format: `RULE_FORMAT`. */
  readonly format: typeof RULE_FORMAT
  /** Allows rules that reject every call. */
  readonly force?: boolean
  /** A free-text comment. */
  readonly note?: string
  /** The rules. Each setting of a call comes from the most specific rule that has it. */
  readonly rules: readonly Rule[]
}

/** One call, or all calls of a method, to be governed. */
export interface RuleTarget {
  readonly side: RuleSide
  readonly service: string
  readonly method: string
  readonly group: string
}

/** The validated settings of a target, with defaults filled in. A field that no rule sets is absent. */
export interface EffectiveRules extends Partial<Omit<ResolvedPolicy, 'timeoutMs'>> {
  readonly timeoutMs?: number
  readonly retries?: ResolvedRetryBudgetOptions & { readonly max: number }
  readonly balancer?: BalancerName
  readonly routing?: readonly RoutingRule[]
  readonly fallback?: FallbackRule
  readonly mock?: MockRule
  readonly priority?: Priority
}
