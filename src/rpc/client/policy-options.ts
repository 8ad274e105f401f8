import { checkKnownOptions, invalidOption, oneOfOption, wholeNumberOption } from '../../base/index.ts'
import {
  type BalancerName,
  BREAKER_DEFAULTS,
  type BreakerOptions,
  type BulkheadOptions,
  CALL_MODES,
  type EffectiveRules,
  type HedgeOptions,
  LAST_GOOD_DEFAULTS,
  type LimitOptions,
  PRIORITIES,
  type Priority,
  RETRY_BUDGET_DEFAULTS,
  type RetryBudgetOptions,
  type RoutingRule,
} from '../../governance/index.ts'
import {
  CALL_MODE_DEFAULT,
  Fields,
  FORKS_DEFAULT,
  FORKS_MAX,
  type HedgePolicy,
  LAST_GOOD_ENTRIES_MAX,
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

/** What becomes of a call whose attempt failed; a broadcast is an operation of its own. */
export type ServiceMode = Exclude<(typeof CALL_MODES)[number], 'broadcast'>

const SERVICE_MODES: readonly ServiceMode[] = CALL_MODES.filter((mode) => mode !== 'broadcast')

/** What a caller gets instead of a failure. */
export type FallbackAnswer =
  | { readonly type: 'value'; readonly value: unknown }
  /** The last good answer to the same arguments with the same `key` and metadata, of up to `entriesMax` (default 1 000), `maxAgeMs` old (default 60 000). */
  | { readonly type: 'last-good'; readonly entriesMax?: number; readonly maxAgeMs?: number }
  /** What the function returns; if it throws, that is the error of the call. */
  | { readonly type: 'call'; readonly call: (error: unknown, args: readonly unknown[]) => unknown }

/** What governs the calls of a service, or of one method of it. A rule that has a field decides that field. */
export interface PolicyChoices {
  /** What follows a failed attempt. Default `failover`. */
  readonly mode?: ServiceMode
  /** Attempts at once in mode `forking`, 2 to 10. Default 2. */
  readonly forks?: number
  /** Idempotent methods only. Default off. */
  readonly hedge?: HedgeOptions | false
  /** One rate limit or several, for all calls that the policy is about together. Default none. */
  readonly limit?: LimitOptions | readonly LimitOptions[]
  /** Default none. */
  readonly bulkhead?: BulkheadOptions
  /** One for each method at each instance. Default on; `false` turns it off. */
  readonly breaker?: BreakerOptions | false
  /** Bounds further attempts of all calls of the service together. Default on; `false` turns it off. */
  readonly retryBudget?: RetryBudgetOptions | false
  /** Answers in place of failures. A method's own errors are answers and pass. Default none. */
  readonly fallback?: FallbackAnswer
  /** How important the calls are to a provider that must refuse some. Default `normal`. */
  readonly priority?: Priority
  /**
   * Whether the instance in this very process comes first, where `server` of the client says that there is one and
   * nothing speaks against it, or is chosen like the others. Default `prefer`; with `consistent-hash` the key decides.
   */
  readonly local?: LocalChoice
}

export type LocalChoice = 'prefer' | 'balance'

const LOCAL_CHOICES: readonly LocalChoice[] = ['prefer', 'balance']

/** A policy, checked; what rules say is laid over it. */
export interface ResolvedChoices {
  readonly mode: ServiceMode
  readonly forks: number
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
  /** Rules only. */
  readonly timeoutMs: number | undefined
  readonly mock: { readonly value: unknown } | undefined
}

/** What the program chose for a service: for all methods, and for some of them. */
export interface ServiceChoices {
  readonly all: ResolvedChoices
  readonly methods: ReadonlyMap<string, ResolvedChoices>
}

export const POLICY_CHOICES: readonly (keyof PolicyChoices)[] = [
  'mode',
  'forks',
  'hedge',
  'limit',
  'bulkhead',
  'breaker',
  'retryBudget',
  'fallback',
  'priority',
  'local',
]

/** What holds for a service that says nothing. */
export function defaultChoices(retries: number, balancer: BalancerName): ResolvedChoices {
  return {
    mode: CALL_MODE_DEFAULT as ServiceMode,
    forks: FORKS_DEFAULT,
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

/** Choices of a service or method over those that hold otherwise. */
export function resolveChoices(
  where: string,
  choices: PolicyChoices,
  base: ResolvedChoices,
): ResolvedChoices {
  const { mode, forks, hedge, limit, bulkhead, breaker, retryBudget, fallback, priority, local } = choices
  return {
    ...base,
    mode: oneOfOption(where, 'mode', mode, base.mode, SERVICE_MODES),
    local: oneOfOption(where, 'local', local, base.local, LOCAL_CHOICES),
    forks: wholeNumberOption(where, 'forks', forks, base.forks, 2, FORKS_MAX),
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

/** What rules say, field by field, over what the program chose. */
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
