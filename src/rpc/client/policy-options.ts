import type {
  BalancerName,
  BreakerOptions,
  BulkheadOptions,
  EffectiveRules,
  HedgeOptions,
  LimitOptions,
  Priority,
  RetryBudgetOptions,
  RoutingRule,
} from '../../governance/index.ts'
import {
  BREAKER_DEFAULTS,
  CALL_MODE_DEFAULT,
  CALL_MODES,
  Fields,
  type HedgePolicy,
  LAST_GOOD_DEFAULTS,
  LAST_GOOD_ENTRIES_MAX,
  PRIORITIES,
  RETRY_BUDGET_DEFAULTS,
  type ResolvedBreakerOptions,
  type ResolvedBulkheadOptions,
  type ResolvedLimitOptions,
  type ResolvedRetryBudgetOptions,
  resolveBreakerOptions,
  resolveBulkheadOptions,
  resolveHedgeOptions,
  resolveLimitOptions,
  resolveRetryBudgetOptions,
} from '../../governance/internal.ts'
import { checkKnownOptions, invalidOption, oneOfOption } from '../../platform/base/index.ts'

/** The fault-tolerance mode: `failover` retries a failed attempt, and `failfast` does not. `broadcast()` is a separate method. */
export type ServiceMode = Exclude<(typeof CALL_MODES)[number], 'broadcast'>

const SERVICE_MODES: readonly ServiceMode[] = CALL_MODES.filter((mode) => mode !== 'broadcast')

/** The substitute that a caller receives instead of an error. */
export type FallbackAnswer =
  | { readonly type: 'value'; readonly value: unknown }
  /**
   * The last successful result for the same arguments, keys and metadata. Keeps up to `entriesMax` results (default
   * 1,000) for `maxAgeMs` (default 60,000).
   */
  | { readonly type: 'last-good'; readonly entriesMax?: number; readonly maxAgeMs?: number }
  /** The function's return value. If it throws, the call fails with that error. */
  | { readonly type: 'call'; readonly call: (error: unknown, args: readonly unknown[]) => unknown }

/** Governance options for a service or one of its methods. A rule overrides the fields that it sets. */
export interface PolicyChoices {
  /** Fault-tolerance mode: `failover` (the default) retries a failed attempt, and `failfast` does not. */
  readonly mode?: ServiceMode
  /** Sends a second attempt if the first is slow. For idempotent methods only. Default off. */
  readonly hedge?: HedgeOptions | false
  /** One or more rate limits, shared by all calls that this policy covers. Default none. */
  readonly limit?: LimitOptions | readonly LimitOptions[]
  /** Limit on concurrent calls. Default none. */
  readonly bulkhead?: BulkheadOptions
  /** Circuit breaker, one for each method and instance. Default on; `false` turns it off. */
  readonly breaker?: BreakerOptions | false
  /** Limit on the retries of all calls of the service together. Default on; `false` turns it off. */
  readonly retryBudget?: RetryBudgetOptions | false
  /** Substitute result for failed calls. Errors that the method itself throws still reach the caller. Default none. */
  readonly fallback?: FallbackAnswer
  /** Priority of the calls when a provider sheds load. Default `normal`. */
  readonly priority?: Priority
  /**
   * `prefer` (the default) picks a healthy instance in this process first, if the client has the `server` option.
   * `balance` treats it like any other. With `consistent-hash` the key decides.
   */
  readonly local?: LocalChoice
}

export type LocalChoice = 'prefer' | 'balance'

const LOCAL_CHOICES: readonly LocalChoice[] = ['prefer', 'balance']

/** A validated policy. Rules are applied on top of it. */
export interface ResolvedChoices {
  readonly mode: ServiceMode
  readonly hedge: HedgePolicy['delay'] | undefined
  readonly limits: readonly ResolvedLimitOptions[] | undefined
  readonly bulkhead: ResolvedBulkheadOptions | undefined
  readonly breaker: ResolvedBreakerOptions | undefined
  readonly budget: ResolvedRetryBudgetOptions | undefined
  readonly fallback: FallbackAnswer | undefined
  readonly priority: Priority | undefined
  readonly local: LocalChoice
  readonly retries: number
  readonly balancer: BalancerName
  readonly routing: readonly RoutingRule[]
  /** Set only by rules. */
  readonly timeoutMs: number | undefined
  /** Describes the rule that set `timeoutMs`. */
  readonly timeoutRule?: string
  readonly mock: { readonly value: unknown } | undefined
}

/** The policies set in code: one for the service, and overrides by method. */
export interface ServiceChoices {
  readonly all: ResolvedChoices
  readonly methods: ReadonlyMap<string, ResolvedChoices>
}

export const POLICY_CHOICES: readonly (keyof PolicyChoices)[] = [
  'mode',
  'hedge',
  'limit',
  'bulkhead',
  'breaker',
  'retryBudget',
  'fallback',
  'priority',
  'local',
]

/** Returns the policy of a service without options. */
export function defaultChoices(retries: number, balancer: BalancerName): ResolvedChoices {
  return {
    mode: CALL_MODE_DEFAULT as ServiceMode,
    hedge: undefined,
    limits: undefined,
    bulkhead: undefined,
    breaker: BREAKER_DEFAULTS,
    budget: RETRY_BUDGET_DEFAULTS,
    fallback: undefined,
    priority: undefined,
    local: 'prefer',
    retries,
    balancer,
    routing: NO_ROUTING,
    timeoutMs: undefined,
    mock: undefined,
  }
}

const NO_ROUTING: readonly RoutingRule[] = []

/** Validates the options of a service or method and applies them on top of `base`. */
export function resolveChoices(
  where: string,
  choices: PolicyChoices,
  base: ResolvedChoices,
): ResolvedChoices {
  const { mode, hedge, limit, bulkhead, breaker, retryBudget, fallback, priority, local } = choices
  return {
    ...base,
    mode: oneOfOption(where, 'mode', mode, base.mode, SERVICE_MODES),
    local: oneOfOption(where, 'local', local, base.local, LOCAL_CHOICES),
    priority:
      priority === undefined ? base.priority : oneOfOption(where, 'priority', priority, 'normal', PRIORITIES),
    ...(hedge !== undefined && {
      hedge: hedge === false ? undefined : resolveHedgeOptions(`${where}: hedge`, hedge),
    }),
    ...(limit !== undefined && { limits: limitsOf(`${where}: limit`, limit) }),
    ...(bulkhead !== undefined && { bulkhead: resolveBulkheadOptions(`${where}: bulkhead`, bulkhead) }),
    ...(breaker !== undefined && {
      breaker: breaker === false ? undefined : resolveBreakerOptions(`${where}: breaker`, breaker),
    }),
    ...(retryBudget !== undefined && {
      budget:
        retryBudget === false ? undefined : resolveRetryBudgetOptions(`${where}: retryBudget`, retryBudget),
    }),
    ...(fallback !== undefined && { fallback: checkedFallback(`${where}: fallback`, fallback) }),
  }
}

/** Applies rules on top of the options, field by field. */
export function withRules(choices: ResolvedChoices, rules: EffectiveRules): ResolvedChoices {
  const { limits, bulkhead, breaker, fallback, priority, retries, balancer, routing, timeoutMs, mock } = rules
  return {
    ...choices,
    ...(limits && { limits }),
    ...(bulkhead && { bulkhead }),
    ...(breaker && { breaker }),
    ...(fallback && { fallback }),
    ...(priority && { priority }),
    ...(retries && { retries: retries.max, budget: retries }),
    ...(balancer && { balancer }),
    ...(routing && { routing }),
    ...(timeoutMs !== undefined && { timeoutMs }),
    ...(mock && { mock }),
  }
}

function limitsOf(
  path: string,
  limit: LimitOptions | readonly LimitOptions[],
): readonly ResolvedLimitOptions[] {
  const limits = Array.isArray(limit) ? (limit as readonly LimitOptions[]) : [limit]
  return limits.map((one) => resolveLimitOptions(path, one))
}

function checkedFallback(path: string, fallback: FallbackAnswer): FallbackAnswer {
  const known = { value: ['value'], 'last-good': ['entriesMax', 'maxAgeMs'], call: ['call'] } as const
  const type = new Fields(path, fallback, ['type', 'value', 'entriesMax', 'maxAgeMs', 'call']).oneOf(
    'type',
    undefined,
    ['value', 'last-good', 'call'],
  )
  checkKnownOptions(path, fallback, ['type', ...known[type]])
  const fields = new Fields(path, fallback, ['type', ...known[type]])
  if (fallback.type === 'call' && typeof fallback.call !== 'function')
    throw invalidOption(path, 'call', fallback.call, 'a function')
  if (type !== 'last-good') return fallback
  return {
    type,
    entriesMax: fields.wholeNumber('entriesMax', LAST_GOOD_DEFAULTS.entriesMax, 1, LAST_GOOD_ENTRIES_MAX),
    maxAgeMs: fields.durationMs('maxAgeMs', LAST_GOOD_DEFAULTS.maxAgeMs),
  }
}
