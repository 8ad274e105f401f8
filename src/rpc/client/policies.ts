import type { LimitStore } from '../../governance/index.ts'
import type { RuleBook } from '../../governance/internal.ts'
import {
  checkLimitStore,
  LatencyHistogram,
  makeBalancer,
  type ResolvedLimitOptions,
  type ResolvedRetryBudgetOptions,
  RetryBudget,
  ServiceGovernance,
} from '../../governance/internal.ts'
import { type Permits, RateLimits } from '../policy/admission.ts'
import { Bulkheads } from '../policy/bulkheads.ts'
import { type CallOverloadWarning, OverloadWarnings } from '../policy/overload-warnings.ts'
import { StateCache } from '../policy/state-cache.ts'
import type { Instance } from './discovery/instance.ts'
import { MethodCounters } from './monitoring/method-counters.ts'
import {
  type FallbackAnswer,
  type ResolvedChoices,
  type ServiceChoices,
  withRules,
} from './policy-options.ts'
import { Fallback } from './retry/fallback.ts'

/** Maximum number of cached method policies. A gateway may receive arbitrary names. */
const METHODS_REMEMBERED_MAX = 4096

/** The effective policy of one method: its options with rules applied, and their run-time state. */
export interface MethodPolicy {
  readonly choices: ResolvedChoices
  readonly governance: ServiceGovernance<Instance>
  readonly limits: RateLimits | undefined
  readonly permits: Permits | undefined
  readonly budget: RetryBudget | undefined
  readonly fallback: Fallback | undefined
  /** Call latencies. Kept only for hedging. */
  readonly latencies: LatencyHistogram | undefined
  readonly counters: MethodCounters
  readonly overloadWarning: CallOverloadWarning
  /** The longest timeout among the proxies that have called the method, in ms. They share its breakers. */
  serviceTimeoutMs: number
}

/** The timeout that a call is expected to meet, in ms: that of its method, or its own `timeoutMs` if that is longer. */
export function configuredTimeoutMs({ choices, serviceTimeoutMs }: MethodPolicy, timeoutMs: number): number {
  return Math.max(choices.timeoutMs ?? serviceTimeoutMs, timeoutMs)
}

/**
 * The method policies of one service target. Methods share a rate limit, bulkhead or retry budget if it comes from the
 * same option or rule. A policy is built on the method's first call, and rebuilt when the rules change.
 */
export class Policies {
  readonly #service: string
  readonly #group: string
  readonly #chosen: ServiceChoices
  readonly #limitStore: LimitStore | undefined
  readonly #isLowestMajor: boolean
  #book: RuleBook | undefined
  #methods = new Map<string, MethodPolicy>()
  #members: readonly Instance[] = []
  #draining: readonly Pick<Instance, 'version' | 'tags'>[] = []
  readonly #limits = new StateCache(
    (options: readonly ResolvedLimitOptions[]) => new RateLimits(options, this.#limitStore),
  )
  readonly #bulkheads = new Bulkheads<string>()
  readonly #overloadWarnings: OverloadWarnings
  readonly #budgets = new StateCache((options: ResolvedRetryBudgetOptions) => new RetryBudget(options))
  readonly #fallbacks = new StateCache((answer: FallbackAnswer) => new Fallback(answer))
  /** One for each combination of balancer and routing rules in use. */
  readonly #governances = new Map<string, ServiceGovernance<Instance>>()
  /** The method for which an instance is being picked. */
  #choosingFor = ''

  constructor(
    service: string,
    group: string,
    chosen: ServiceChoices,
    book: RuleBook | undefined,
    limitStore: LimitStore | undefined,
    isLowestMajor: boolean,
  ) {
    for (const { limits } of [chosen.all, ...chosen.methods.values()])
      checkLimitStore(`service ${service}`, limits, limitStore)
    this.#isLowestMajor = isLowestMajor
    this.#limitStore = limitStore
    this.#service = service
    this.#group = group
    this.#chosen = chosen
    this.#book = book
    this.#overloadWarnings = new OverloadWarnings('consumer', service)
  }

  get members(): readonly Instance[] {
    return this.#governance(this.#chosen.all).members
  }

  /** Methods that were called, with their policies. */
  get methods(): ReadonlyMap<string, MethodPolicy> {
    return this.#methods
  }

  /** All instance selectors in use. */
  get governances(): Iterable<ServiceGovernance<Instance>> {
    return this.#governances.values()
  }

  of(method: string): MethodPolicy {
    const known = this.#methods.get(method)
    if (known !== undefined) return known
    if (this.#methods.size >= METHODS_REMEMBERED_MAX) {
      this.#methods.clear()
      this.#bulkheads.prune(() => false)
    }
    const made = this.#policy(method, undefined)
    this.#methods.set(method, made)
    return made
  }

  /** Applies a new instance list. */
  update(members: readonly Instance[], draining: readonly Pick<Instance, 'version' | 'tags'>[]): void {
    this.#members = members
    this.#draining = draining
    this.#governance(this.#chosen.all)
    for (const governance of this.#governances.values()) governance.update(members, draining)
  }

  /** Applies new rules, from the next call on. */
  apply(book: RuleBook | undefined): void {
    this.#book = book
    this.#bulkheads.reconfigure((method) => this.#choices(method).bulkhead)
    const before = this.#methods
    this.#methods = new Map()
    for (const [method, policy] of before) this.#methods.set(method, this.#policy(method, policy))
    const now = [...this.#methods.values()].map(({ choices }) => choices)
    this.#limits.retain(now.map(({ limits }) => limits))
    this.#budgets.retain(now.map(({ budget }) => budget))
    this.#fallbacks.retain(now.map(({ fallback }) => fallback))
    const used = new Set([this.#chosen.all, ...now].map(selectionKey))
    for (const key of this.#governances.keys()) if (!used.has(key)) this.#governances.delete(key)
  }

  /** Must be called before picking an instance for this method, whose breakers then apply. */
  choosingFor(method: string): void {
    this.#choosingFor = method
  }

  #choices(method: string): ResolvedChoices {
    const chosen = this.#chosen.methods.get(method) ?? this.#chosen.all
    if (this.#book === undefined) return chosen
    const target = { side: 'consumer' as const, service: this.#service, method, group: this.#group }
    const choices = withRules(chosen, this.#book.rulesFor(target))
    const rule = this.#book.ruleThatSets('timeoutMs', target)
    return rule === undefined
      ? choices
      : { ...choices, timeoutRule: `timeoutMs of the governance rule for ${rule}` }
  }

  #policy(method: string, before: MethodPolicy | undefined): MethodPolicy {
    const choices = this.#choices(method)
    if (before !== undefined && sameChoices(choices, before.choices)) return before
    const old = before?.choices
    const { limits, bulkhead, budget, fallback, hedge } = choices
    this.#limits.keep(old?.limits, limits)
    this.#budgets.keep(old?.budget, budget)
    this.#fallbacks.keep(old?.fallback, fallback)
    return {
      choices: old && sameJson(old.breaker, choices.breaker) ? { ...choices, breaker: old.breaker } : choices,
      governance: this.#governance(choices),
      limits: limits && this.#limits.of(limits),
      permits: bulkhead && this.#bulkheads.permitsOf(method, bulkhead),
      budget: budget && this.#budgets.of(budget),
      fallback: fallback && this.#fallbacks.of(fallback),
      latencies: hedge && (before?.latencies ?? new LatencyHistogram()),
      counters: before?.counters ?? new MethodCounters(),
      overloadWarning: this.#overloadWarnings.of(bulkhead),
      serviceTimeoutMs: before?.serviceTimeoutMs ?? 0,
    }
  }

  #governance(choices: ResolvedChoices): ServiceGovernance<Instance> {
    const key = selectionKey(choices)
    let governance = this.#governances.get(key)
    if (governance === undefined) {
      governance = new ServiceGovernance<Instance>(makeBalancer<Instance>(choices.balancer), {
        rules: choices.routing,
        isLowestMajor: this.#isLowestMajor,
        permits: (instance, nowMs) => instance.permits(this.#choosingFor, nowMs),
        ...(prefersLocal(choices) && { prefers: (instance) => instance.channel.inProcess }),
      })
      governance.update(this.#members, this.#draining)
      this.#governances.set(key, governance)
    }
    return governance
  }
}

/** Methods with the same key share one selector, and so its health and outlier state. */
function selectionKey(choices: ResolvedChoices): string {
  const { balancer, routing } = choices
  const how = prefersLocal(choices) ? `local ${balancer}` : balancer
  return routing.length === 0 ? how : `${how} ${JSON.stringify(routing)}`
}

/** With consistent hashing, the key decides the instance. */
function prefersLocal({ local, balancer }: ResolvedChoices): boolean {
  return local === 'prefer' && balancer !== 'consistent-hash'
}

function sameChoices(one: ResolvedChoices, other: ResolvedChoices): boolean {
  const names = Object.keys(one) as (keyof ResolvedChoices)[]
  return names.every((name) => one[name] === other[name])
}

function sameJson(one: unknown, other: unknown): boolean {
  return JSON.stringify(one) === JSON.stringify(other)
}
