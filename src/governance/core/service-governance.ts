import type { AttemptOutcome } from './attempt-outcome.ts'
import type { Balancer, PickContext } from './balancers/balancer.ts'
import { PowerOfTwoBalancer } from './balancers/power-of-two.ts'
import type { Member } from './member.ts'
import { OutlierEjection } from './outlier-ejection.ts'
import { ownerOfKey } from './routing/key-owner.ts'
import { type Registered, Router } from './routing/router.ts'
import type { RoutedCall, RoutingRule } from './routing/routing-rule.ts'
import type { Subset } from './routing/subset.ts'
import { INSTANCE_WARM_UP_MS, warmUpShare } from './warm-up.ts'

export interface GovernanceOptions<Choice extends Member> {
  /** The caller's zone, whose instances are preferred. Default: no preference. */
  readonly zone?: string
  /** Default none. `setRules` changes them. */
  readonly rules?: readonly RoutingRule[]
  /** Time until an instance gets its whole share, ms. Default 60,000; 0 turns warm-up off. */
  readonly warmUpMs?: number
  /** Returns false for a member whose circuit breaker is open, which is then avoided. Default: always true. */
  readonly permits?: (member: Choice, nowMs: number) => boolean
  /**
   * Selects a member, such as this process, that gets every first attempt while it is a healthy candidate. Default:
   * none.
   */
  readonly prefers?: (member: Choice) => boolean
  /** Restricts each lane to its lowest major version, unless a rule names another one. Default false. */
  readonly isLowestMajor?: boolean
}

/** The reason why an instance is avoided: connection failures (`suspected`), outlier ejection, or an open breaker. */
export type UnhealthyReason = 'suspected' | 'ejected' | 'breaker-open'

/**
 * Picks the instance for each attempt of the calls to one service. It applies lanes and routing rules, skips unhealthy
 * and already tried instances, prefers the caller's zone, and then asks the balancer. If all candidates are unhealthy,
 * it still picks one. A call with an idempotency key goes to the candidate that owns the key instead.
 */
export class ServiceGovernance<Choice extends Member> {
  readonly #balancer: Balancer<Choice>
  /** Retries must not advance a round robin: with two instances, every call would start at the failing one. */
  readonly #retryBalancer: Balancer<Choice> = new PowerOfTwoBalancer<Choice>()
  readonly #outliers = new OutlierEjection<Choice>()
  readonly #zone: string
  readonly #isLowestMajor: boolean
  readonly #permits: ((member: Choice, nowMs: number) => boolean) | undefined
  readonly #prefers: ((member: Choice) => boolean) | undefined
  /** Reused for every pick, to avoid allocation. */
  readonly #context: { -readonly [Key in keyof PickContext]: PickContext[Key] }
  #rules: readonly RoutingRule[]
  /** The members with a weight, in all versions. */
  #listed: readonly Choice[] = []
  /** All instances, also those that take no calls. Undefined without `isLowestMajor`. */
  #registered: readonly Registered[] | undefined
  #preferred: Choice | undefined
  #router: Router<Choice>

  constructor(balancer: Balancer<Choice>, options: GovernanceOptions<Choice> = {}) {
    this.#balancer = balancer
    this.#zone = options.zone ?? ''
    this.#isLowestMajor = options.isLowestMajor ?? false
    this.#permits = options.permits
    this.#prefers = options.prefers
    this.#rules = options.rules ?? []
    this.#router = new Router<Choice>([], this.#rules, this.#zone, undefined)
    const warmUpMs = options.warmUpMs ?? INSTANCE_WARM_UP_MS
    this.#context = { nowMs: 0, random: () => 0, warmUpMs, weightMax: 0, hashKey: undefined }
  }

  /** The members that calls can reach. */
  get members(): readonly Choice[] {
    return this.#router.members
  }

  /** Number of instances that are ejected now. */
  ejected(nowMs: number): number {
    return this.#outliers.ejected(nowMs)
  }

  /** Ejections since the beginning. */
  get ejections(): number {
    return this.#outliers.total
  }

  /** Replaces the list of instances. Those with a weight of 0 and the `draining` ones only count for the lowest major version. */
  update(members: readonly Choice[], draining: readonly Registered[] = []): void {
    if (this.#isLowestMajor) this.#registered = [...members, ...draining]
    this.#listed = members.filter((member) => member.weight > 0)
    this.#rebuild()
  }

  /** Replaces the routing rules. They must have passed `checkRoutingRules`. */
  setRules(rules: readonly RoutingRule[]): void {
    this.#rules = rules
    this.#rebuild()
  }

  #rebuild(): void {
    this.#router = new Router(this.#listed, this.#rules, this.#zone, this.#registered)
    const { members } = this.#router
    this.#preferred = this.#prefers && members.find(this.#prefers)
    this.#outliers.update(members)
    this.#balancer.update?.(members)
  }

  /**
   * Picks an instance; undefined only if the call has no candidate. `fits` restricts the candidates. `call` is the
   * input of rules, lanes and consistent hashing; without it no rule applies.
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
    const key = subset.ignoresKeys ? undefined : call?.idempotencyKey
    if (tried.length > 0) return this.#pickAgain(subset, nowMs, tried, fits, key)
    if (key !== undefined) return this.#pickForKey(subset, nowMs, fits, key)
    if (fits !== undefined) return this.#pickAgain(subset, nowMs, tried, fits, undefined)

    const preferred = this.#preferred
    if (preferred !== undefined && subset.members.includes(preferred) && this.#admits(preferred, nowMs))
      return preferred

    // The subset caches which members are healthy, so the usual pick checks only the member that the balancer has chosen.
    if (subset.isFresh(nowMs)) {
      const choice = this.#balancer.pick(subset.preferred(random), this.#context)
      if (subset.allUnhealthy || this.#admits(choice, nowMs)) return choice
    }

    // The cache is old, or the chosen member has become unhealthy since.
    subset.refresh(nowMs, (member) => this.#admits(member, nowMs))
    return this.#balancer.pick(subset.preferred(random), this.#context)
  }

  onStart(member: Choice): void {
    member.health.onStart()
    member.load.onStart()
  }

  /** Records that a stream has stayed open, which ends a series of failures. */
  onEstablished(member: Choice, nowMs: number): void {
    this.#outliers.onEnd(member, nowMs, 'ok')
  }

  /** Records the end of an attempt. `durationMs` counts from when it could be sent, and is undefined if it was discarded. */
  onEnd(member: Choice, nowMs: number, durationMs: number | undefined, outcome: AttemptOutcome): void {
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

  /**
   * Picks for the first attempt of a call with an idempotency key. A repeat usually follows a timeout or a lost connection, which
   * is when the owner of the key looks unhealthy. So it is skipped only while connecting fails, when an attempt would not run either.
   */
  #pickForKey(
    { members }: Subset<Choice>,
    nowMs: number,
    fits: ((member: Choice) => boolean) | undefined,
    key: string,
  ): Choice | undefined {
    const fitting = fits === undefined ? members : members.filter(fits)
    if (fitting.length === 0) return undefined

    const reachable = fitting.filter((member) => !member.health.isDown(nowMs))
    return this.#ownerOf(key, reachable.length > 0 ? reachable : fitting)
  }

  #ownerOf(key: string, choices: readonly Choice[]): Choice {
    return this.#balancer.ownerOf?.(choices, this.#context) ?? ownerOfKey(key, choices)
  }

  /** Picks for a retry, from all zones. The repeats of an idempotency key fail over to the same instance. */
  #pickAgain(
    { members }: Subset<Choice>,
    nowMs: number,
    tried: readonly Choice[],
    fits: ((member: Choice) => boolean) | undefined,
    key: string | undefined,
  ): Choice | undefined {
    const fitting = fits === undefined ? members : members.filter(fits)
    const untried = fitting.filter((member) => !tried.includes(member))

    // A suspected instance is admitted again for a probe after its backoff. First attempts make those probes:
    // if retries did too, a call could spend all its attempts on instances that have stopped.
    const admitted = untried.filter((member) => this.#admits(member, nowMs))
    let choices: readonly Choice[] = admitted.filter(
      (member) => tried.length === 0 || !member.health.suspected,
    )
    if (choices.length === 0) choices = admitted
    if (choices.length === 0) choices = untried.filter((member) => !member.health.suspected)
    if (choices.length === 0) choices = untried
    if (choices.length === 0) choices = fitting

    if (choices.length === 0) return undefined
    return key === undefined ? this.#retryBalancer.pick(choices, this.#context) : this.#ownerOf(key, choices)
  }

  /** Returns the reason why the member is avoided now; undefined if it is healthy. */
  unhealthyReason(member: Choice, nowMs: number): UnhealthyReason | undefined {
    if (!member.health.eligible(nowMs)) return 'suspected'
    if (!this.#outliers.admits(member, nowMs)) return 'ejected'
    return this.#permits === undefined || this.#permits(member, nowMs) ? undefined : 'breaker-open'
  }

  #admits(member: Choice, nowMs: number): boolean {
    return (
      member.health.eligible(nowMs) &&
      this.#outliers.admits(member, nowMs) &&
      (this.#permits === undefined || this.#permits(member, nowMs))
    )
  }
}
