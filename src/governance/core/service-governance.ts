import type { AttemptOutcome } from './attempt-outcome.ts'
import type { Balancer, PickContext } from './balancers/balancer.ts'
import { PowerOfTwoBalancer } from './balancers/power-of-two.ts'
import type { Member } from './member.ts'
import { OutlierEjection } from './outlier-ejection.ts'
import { Router } from './routing/router.ts'
import type { RoutedCall, RoutingRule } from './routing/routing-rule.ts'
import type { Subset } from './routing/subset.ts'
import { INSTANCE_WARM_UP_MS, warmUpShare } from './warm-up.ts'

export interface GovernanceOptions<Choice extends Member> {
  /** Where the caller runs: instances there are preferred. Default empty, no preference. */
  readonly zone?: string
  /** Default none. `setRules` changes them. */
  readonly rules?: readonly RoutingRule[]
  /** Time until an instance gets its whole share, ms. Default 60 000; 0 turns warm-up off. */
  readonly warmUpMs?: number
  /** Whether the circuit breaker would let a call through; whoever it holds back is not chosen. Default all. */
  readonly permits?: (member: Choice, nowMs: number) => boolean
  /** Who takes every first attempt that may go to it while it is in no doubt, such as this very process. Default nobody. */
  readonly prefers?: (member: Choice) => boolean
}

/** Why an instance is avoided: by its connection, its answers, or a breaker. */
export type UnhealthyReason = 'suspected' | 'ejected' | 'breaker-open'

/**
 * Chooses the instance for each attempt of the calls to one service: its lane and rules, less those that are
 * suspected, ejected, held back by a breaker or were tried by this call, those nearby first, through the balancer.
 * Whoever is left over is better than nobody.
 */
export class ServiceGovernance<Choice extends Member> {
  readonly #balancer: Balancer<Choice>
  /** Retries take no turns: with two instances, each call would begin at the one that fails. */
  readonly #retryBalancer: Balancer<Choice> = new PowerOfTwoBalancer<Choice>()
  readonly #outliers = new OutlierEjection<Choice>()
  readonly #zone: string
  readonly #permits: ((member: Choice, nowMs: number) => boolean) | undefined
  readonly #prefers: ((member: Choice) => boolean) | undefined
  /** One for all choices, so that a call makes no garbage. */
  readonly #context: { -readonly [Key in keyof PickContext]: PickContext[Key] }
  #rules: readonly RoutingRule[]
  #members: readonly Choice[] = []
  #preferred: Choice | undefined
  #router: Router<Choice>

  constructor(balancer: Balancer<Choice>, options: GovernanceOptions<Choice> = {}) {
    this.#balancer = balancer
    this.#zone = options.zone ?? ''
    this.#permits = options.permits
    this.#prefers = options.prefers
    this.#rules = options.rules ?? []
    this.#router = new Router<Choice>([], this.#rules, this.#zone)
    const warmUpMs = options.warmUpMs ?? INSTANCE_WARM_UP_MS
    this.#context = { nowMs: 0, random: () => 0, warmUpMs, weightMax: 0, hashKey: undefined }
  }

  get members(): readonly Choice[] {
    return this.#members
  }

  /** How many instances are ejected now. */
  ejected(nowMs: number): number {
    return this.#outliers.ejected(nowMs)
  }

  /** Ejections since the beginning. */
  get ejections(): number {
    return this.#outliers.total
  }

  /** A new list of instances; a weight of 0 is left out. */
  update(members: readonly Choice[]): void {
    this.#members = members.filter((member) => member.weight > 0)
    this.#preferred = this.#prefers && this.#members.find(this.#prefers)
    this.#outliers.update(this.#members)
    this.#balancer.update?.(this.#members)
    this.#router = new Router(this.#members, this.#rules, this.#zone)
  }

  /** New routing rules, checked before by `checkRoutingRules`. */
  setRules(rules: readonly RoutingRule[]): void {
    this.#rules = rules
    this.#router = new Router(this.#members, rules, this.#zone)
  }

  /**
   * Undefined only if no instance that the call may go to takes calls. `fits`: which instances may be chosen at all;
   * default all. `call`: what rules, lanes and consistent hashing look at; default a call that no rule is about.
   */
  pick(
    nowMs: number,
    random: () => number,
    tried: readonly Choice[],
    fits?: (member: Choice) => boolean,
    call?: RoutedCall,
  ): Choice | undefined {
    const subset = this.#router.route(call, random)
    if (subset.members.length === 0) return undefined
    this.#prepare(subset, nowMs, random, call)
    if (tried.length > 0 || fits !== undefined) return this.#pickAgain(subset, nowMs, tried, fits)
    const preferred = this.#preferred
    if (preferred !== undefined && subset.members.includes(preferred) && this.#admits(preferred, nowMs))
      return preferred
    if (subset.isFresh(nowMs)) {
      const choice = this.#balancer.pick(subset.preferred(random), this.#context)
      if (subset.allUnhealthy || this.#admits(choice, nowMs)) return choice
    }
    subset.refresh(nowMs, (member) => this.#admits(member, nowMs))
    return this.#balancer.pick(subset.preferred(random), this.#context)
  }

  onStart(member: Choice): void {
    member.health.onStart()
    member.load.onStart()
  }

  /** An attempt is over after `durationMs` from when it could be sent. */
  onEnd(member: Choice, nowMs: number, durationMs: number, outcome: AttemptOutcome): void {
    member.health.onEnd()
    member.load.onEnd(nowMs, durationMs, outcome)
    this.#outliers.onEnd(member, nowMs, outcome)
    if (outcome === 'failed') member.health.failed(nowMs)
  }

  #prepare(subset: Subset<Choice>, nowMs: number, random: () => number, call: RoutedCall | undefined): void {
    const context = this.#context
    context.nowMs = nowMs
    context.random = random
    context.hashKey = call?.hashKey
    context.weightMax = subset.weightMax * warmUpShare(subset.oldestMs, nowMs, context.warmUpMs)
  }

  /** A further attempt looks in every zone, at those that are well. */
  #pickAgain(
    { members }: Subset<Choice>,
    nowMs: number,
    tried: readonly Choice[],
    fits: ((member: Choice) => boolean) | undefined,
  ): Choice | undefined {
    const fitting = fits === undefined ? members : members.filter(fits)
    const fresh = fitting.filter((member) => !tried.includes(member))
    const healthy = fresh.filter((member) => this.#admits(member, nowMs))
    // Tried but healthy beats untried but suspected only when nothing untried is left.
    const choices = healthy.length > 0 ? healthy : fresh.length > 0 ? fresh : fitting
    return choices.length === 0 ? undefined : this.#retryBalancer.pick(choices, this.#context)
  }

  /** Why calls avoid the member now, for people; undefined if they do not. */
  unhealthyReason(member: Choice, nowMs: number): UnhealthyReason | undefined {
    if (!member.health.eligible(nowMs)) return 'suspected'
    if (!this.#outliers.admits(member, nowMs)) return 'ejected'
    return this.#permits === undefined || this.#permits(member, nowMs) ? undefined : 'breaker-open'
  }

  /** @deprecated Use `unhealthyReason`. */
  doubt(member: Choice, nowMs: number): UnhealthyReason | undefined {
    return this.unhealthyReason(member, nowMs)
  }

  #admits(member: Choice, nowMs: number): boolean {
    return (
      member.health.eligible(nowMs) &&
      this.#outliers.admits(member, nowMs) &&
      (this.#permits === undefined || this.#permits(member, nowMs))
    )
  }
}
