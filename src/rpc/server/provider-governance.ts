import {
  type AdaptiveOptions,
  type BulkheadOptions,
  GovernanceRefusal,
  type LimitOptions,
  type LimitStore,
  type Priority,
  type RuleSource,
  type SheddingOptions,
} from '../../governance/index.ts'
import {
  AdaptiveConcurrency,
  checkLimitStore,
  LoadShedder,
  LoopDelay,
  limitStoreOption,
  OverloadLimit,
  PRIORITIES,
  type ResolvedAdaptiveOptions,
  type ResolvedBulkheadOptions,
  type ResolvedLimitOptions,
  type ResolvedSheddingOptions,
  type RuleBook,
  resolveAdaptiveOptions,
  resolveBulkheadOptions,
  resolveLimitOptions,
  resolveSheddingOptions,
  SERVER_ADAPTIVE_DEFAULTS,
} from '../../governance/internal.ts'
import {
  type Clock,
  invalidOption,
  isFenbuError,
  oneOfOption,
  optionError,
} from '../../platform/base/index.ts'
import { LIMIT_KEY, PRIORITY_KEY, type ProvidedMethod, type ProvidedService } from '../core/index.ts'
import { Admission, type Permits, RateLimits } from '../policy/admission.ts'
import { Bulkheads } from '../policy/bulkheads.ts'
import { boundedKey } from '../policy/limit-key.ts'
import { type CallOverloadWarning, OverloadWarnings } from '../policy/overload-warnings.ts'
import { OVERLOAD_RETRY_AFTER_MS } from '../policy/push-back.ts'
import { StateCache } from '../policy/state-cache.ts'
import type { ServerCall } from './call/server-call.ts'

/** Governance options for all calls of a server. */
export interface ServerGovernanceOptions {
  /**
   * Adaptive concurrency limit for each method. On by default: it starts at 2,000, and rising latency lowers it to no less
   * than 100. When most calls of a method without a bulkhead time out, a second limit falls until they end in time. Options replace
   * both limits, and `false` turns the limit off.
   */
  readonly adaptive?: AdaptiveOptions | false
  /**
   * Load shedding, which rejects low-priority calls while the event loop lags. On by default, from a median delay of
   * 500 ms. `false` turns it off.
   */
  readonly shedding?: SheddingOptions | false
  /** Source of governance rules, which apply as soon as they change. Default none. The server does not close it. */
  readonly rules?: RuleSource
  /** The store of the rate limits that are `shared`. Default none. The server does not close it. */
  readonly limitStore?: LimitStore
}

/** Governance options for one provided service. A rule overrides the fields that it sets. */
export interface ServiceGovernanceOptions {
  /** One or more rate limits, shared by all calls of the service. Default none. */
  readonly limit?: LimitOptions | readonly LimitOptions[]
  /**
   * The key of a limit with `keysMax`, also one from a rule. `principal` (default): an authenticated caller's principal,
   * and the call's `key` for other callers. `key`: the call's `key` within its principal; for trusted callers, such as
   * a gateway, since each new key gets a new limit.
   */
  readonly limitBy?: 'principal' | 'key'
  /** Limit on concurrent calls of the service. By default only the server's limits apply. */
  readonly bulkhead?: BulkheadOptions
}

export const SERVER_SHEDDING_DEFAULTS: Readonly<Required<SheddingOptions>> = {
  loadedDelayMs: 500,
  overloadedDelayMs: 5_000,
  windowMs: 10_000,
}

/** The `AdmissionWaiter` of all calls of a server. */
interface ServerCallWaiter {
  admitted(call: ServerCall): void
  due(call: ServerCall): void
}

/** The effective policy of one method. */
interface ProviderPolicy {
  readonly book: RuleBook | undefined
  readonly limits: RateLimits | undefined
  readonly permits: Permits | undefined
  readonly adaptive: AdaptiveConcurrency | undefined
  /** Undefined if the application has chosen the method's concurrency, with a bulkhead or with `adaptive`. */
  readonly overload: OverloadLimit | undefined
  readonly shedder: LoadShedder | undefined
  readonly priority: Priority | undefined
  readonly settings: Settings
  readonly counters: AdmissionCounters
  /** Undefined with `overload`, which needs no option, and for a built-in service, which has none. */
  readonly overloadWarning: CallOverloadWarning | undefined
}

/** Admission counters of one method. They survive rule changes. */
interface AdmissionCounters {
  /** Calls checked against a rate limit or a bulkhead. */
  checked: number
  /** Calls rejected by a rate limit. */
  limited: number
  bulkheadFull: number
  /** Calls rejected by load shedding (`shed`) and by adaptive concurrency (`tooMany`). */
  shed: number
  tooMany: number
}

interface Settings {
  readonly limitBy: ServiceGovernanceOptions['limitBy']
  readonly limits: readonly ResolvedLimitOptions[] | undefined
  readonly bulkhead: ResolvedBulkheadOptions | undefined
  readonly adaptive: ResolvedAdaptiveOptions | undefined
  readonly shedding: ResolvedSheddingOptions | undefined
  readonly priority: Priority | undefined
}

interface GovernedService extends Pick<Settings, 'limits' | 'limitBy' | 'bulkhead'> {
  readonly overloadWarnings: OverloadWarnings
}

/** Current governance state of a provided method. */
export interface ProvidedMethodStatus {
  readonly service: string
  readonly group: string
  readonly method: string
  /** The adaptive concurrency limit, and the calls in flight under it. */
  readonly adaptive: { readonly limit: number; readonly inFlight: number } | undefined
  readonly bulkhead: { readonly running: number; readonly queued: number } | undefined
  /** Number of calls checked against the rate limits (`asked`) and rejected by them. Undefined without limits. */
  readonly limit: { readonly asked: number; readonly refused: number } | undefined
  /** Number of calls rejected by a rate limit or the bulkhead. */
  readonly refused: number
  /** Number of calls rejected by the bulkhead. */
  readonly bulkheadRefused: number
  /** Number of calls rejected by load shedding. */
  readonly shed: number
  /** Number of calls rejected by adaptive concurrency, including the limit after timeouts. */
  readonly tooMany: number
}

/**
 * Server-side admission control, applied before arguments are decoded: load shedding, adaptive concurrency, rate limits
 * and bulkhead, in that order. It allocates for a call only if the call may have to wait.
 */
export class ProviderGovernance {
  readonly #clock: Clock
  readonly #adaptive: ResolvedAdaptiveOptions | undefined
  readonly #rules: RuleSource | undefined
  readonly #limitStore: LimitStore | undefined
  readonly #shedder: LoadShedder | undefined
  #loop: LoopDelay | undefined
  #inFlight = 0
  readonly #services = new Map<ProvidedService, GovernedService>()
  readonly #policies = new Map<ProvidedMethod, ProviderPolicy>()
  readonly #limits = new StateCache(
    (options: readonly ResolvedLimitOptions[]) => new RateLimits(options, this.#limitStore),
  )
  readonly #bulkheads = new Bulkheads<ProvidedMethod>()
  /** The rules that the bulkheads follow. */
  #book: RuleBook | undefined

  constructor(
    clock: Clock,
    where: string,
    { adaptive, shedding, rules, limitStore }: ServerGovernanceOptions,
  ) {
    this.#clock = clock
    if (rules !== undefined && typeof rules.subscribe !== 'function')
      throw invalidOption(where, 'rules', rules, 'a source of rules, such as rulesFromFile(...)')
    if (adaptive !== false)
      this.#adaptive =
        adaptive == null ? SERVER_ADAPTIVE_DEFAULTS : resolveAdaptiveOptions(`${where}: adaptive`, adaptive)
    if (shedding !== false)
      this.#shedder = new LoadShedder(
        resolveSheddingOptions(`${where}: shedding`, { ...SERVER_SHEDDING_DEFAULTS, ...shedding }),
      )
    this.#rules = rules
    this.#limitStore = limitStoreOption(where, limitStore)
  }

  /** Throws `OPTION_INVALID`. */
  provided(service: ProvidedService, { limit, limitBy, bulkhead }: ServiceGovernanceOptions): void {
    const where = `provide(${service.service})`
    const given = limit === undefined ? undefined : Array.isArray(limit) ? limit : [limit]
    const limits = given?.map((one) => resolveLimitOptions(`${where}: limit`, one))
    checkLimitStore(where, limits, this.#limitStore)
    if (limitBy !== undefined && limits?.every(({ keysMax }) => keysMax === undefined))
      throw optionError(
        'OPTION_INVALID',
        `${where}: limitBy has no effect, because all calls share the limit; add keysMax to it`,
      )
    this.#services.set(service, {
      limits,
      limitBy: oneOfOption(where, 'limitBy', limitBy, 'principal', ['principal', 'key'] as const),
      bulkhead: bulkhead === undefined ? undefined : resolveBulkheadOptions(`${where}: bulkhead`, bulkhead),
      overloadWarnings: new OverloadWarnings('provider', service.service),
    })
  }

  withdrawn(service: ProvidedService): void {
    this.#services.delete(service)
    for (const method of service.methods.values()) this.#policies.delete(method)
    this.#bulkheads.prune((method) => this.#services.has(method.service))
  }

  /**
   * Admits the call or throws a `GovernanceRefusal`. If the call has to wait (`call.waits`), the waiter is notified
   * later.
   */
  start(call: ServerCall, waiter: ServerCallWaiter): void {
    const policy = this.#policyOf(call.provided)
    const { adaptive, overload, limits, permits, shedder, counters, priority: ruled } = policy
    const priority = ruled ?? priorityOf(call) ?? 'normal'
    if (shedder !== undefined) this.#shed(shedder, call, priority, counters)
    if (
      overload !== undefined &&
      !overload.admits(call.arrivedMs, call.deadline - call.arrivedMs, priority)
    ) {
      counters.tooMany++
      throw noTime(call, overload, priority)
    }
    if (adaptive !== undefined && !adaptive.acquire(priority)) {
      counters.tooMany++
      throw tooMany(call, adaptive, priority)
    }
    call.adaptive = adaptive
    call.shedder = shedder
    if (limits !== undefined || permits !== undefined) this.#requestAdmission(call, policy, waiter)
    overload?.started()
    call.overloadLimit = overload
    call.overloadWarning = policy.overloadWarning
    call.governed = true
    this.#inFlight++
  }

  /** Ends the call's measurement when it has responded or opened its stream. The invoker frees its bulkhead permit. Idempotent. */
  end(call: ServerCall, nowMs: number): void {
    if (!call.governed) return
    this.#release(call)
    call.leaveOverloadLimit(nowMs)
    const durationMs = nowMs - call.arrivedMs
    const late = call.aborted && nowMs >= call.deadline
    if (!call.aborted) call.shedder?.onEnd(nowMs, durationMs)
    call.adaptive?.onEnd(nowMs, durationMs, late ? 'expired' : call.aborted ? 'ignored' : 'success')
  }

  #release(call: ServerCall): void {
    call.governed = false
    this.#inFlight--
  }

  get status(): readonly ProvidedMethodStatus[] {
    return [...this.#policies].map(([method, { adaptive, permits, limits, counters }]) => ({
      service: method.service.service,
      group: method.service.group,
      method: method.name,
      adaptive: adaptive && { limit: adaptive.limit, inFlight: adaptive.inFlight },
      bulkhead: permits && { running: permits.bulkhead.running, queued: permits.bulkhead.queued },
      limit: limits && { asked: counters.checked, refused: counters.limited },
      refused: counters.limited + counters.bulkheadFull,
      bulkheadRefused: counters.bulkheadFull,
      shed: counters.shed,
      tooMany: counters.tooMany,
    }))
  }

  /** Median event-loop delay, in ms. Undefined before the first measurement. */
  get loopDelayMs(): number | undefined {
    return this.#loop?.at(this.#clock.monotonicMs())
  }

  /** Releases a call that was rejected after waiting. Its wait does not count as the method's latency. */
  refused(call: ServerCall, nowMs: number, refusal: unknown): void {
    this.#release(call)
    call.leaveOverloadLimit(nowMs)
    call.adaptive?.onEnd(nowMs, 0, 'ignored')
    count(this.#policyOf(call.provided).counters, refusal)
  }

  #shed(shedder: LoadShedder, call: ServerCall, priority: Priority, counters: AdmissionCounters): void {
    const nowMs = call.arrivedMs
    // Use the median: one long pause, such as a garbage collection or a large response, is not overload.
    this.#loop ??= new LoopDelay(50, nowMs)
    const delayMs = this.#loop.at(nowMs)
    shedder.onEventLoopDelay(delayMs)
    if (shedder.admits(nowMs, this.#inFlight, priority)) return
    counters.shed++
    throw new GovernanceRefusal(
      'GOVERNANCE_OVERLOADED',
      `${call.service}.${call.method}: the event loop is ${Math.round(delayMs)} ms late with ${this.#inFlight} calls in flight; calls of ${priority} priority are shed`,
      // By then the loop may have caught up.
      Math.max(OVERLOAD_RETRY_AFTER_MS, Math.round(delayMs)),
    )
  }

  #requestAdmission(
    call: ServerCall,
    { limits, permits, counters, settings }: ProviderPolicy,
    waiter: ServerCallWaiter,
  ): void {
    counters.checked++
    if (permits?.streams === false && (call.hasUpload || call.provided.streams)) permits.separate()
    const admission = new Admission(
      limits,
      permits,
      { admitted: () => waiter.admitted(call), due: () => waiter.due(call) },
      `${call.service}.${call.method}`,
    )
    try {
      const key = keyOf(call, settings)
      call.waits = !admission.take(this.#clock.monotonicMs(), key, call.deadline, key === call.principal)
      call.admission = admission
    } catch (refusal) {
      call.adaptive?.onEnd(this.#clock.monotonicMs(), 0, 'ignored')
      count(counters, refusal)
      throw refusal
    }
  }

  #policyOf(method: ProvidedMethod): ProviderPolicy {
    const known = this.#policies.get(method)
    const book = this.#rules?.current?.book
    if (book !== this.#book) {
      this.#book = book
      this.#bulkheads.reconfigure((one) => this.#settings(one, book).bulkhead)
    }
    if (known !== undefined && known.book === book) return known
    const made = this.#policy(method, book, known)
    this.#policies.set(method, made)
    return made
  }

  #policy(
    method: ProvidedMethod,
    book: RuleBook | undefined,
    before: ProviderPolicy | undefined,
  ): ProviderPolicy {
    const settings = this.#settings(method, book)
    this.#limits.keep(before?.settings.limits, settings.limits)
    const sameAdaptive = JSON.stringify(before?.settings.adaptive) === JSON.stringify(settings.adaptive)
    if (settings.adaptive !== undefined && !sameAdaptive) before?.adaptive?.reconfigure(settings.adaptive)
    const hasDefaults = settings.adaptive === SERVER_ADAPTIVE_DEFAULTS && settings.bulkhead === undefined
    return {
      book,
      settings,
      limits: settings.limits && this.#limits.of(settings.limits),
      permits: settings.bulkhead && this.#bulkheads.permitsOf(method, settings.bulkhead),
      adaptive: settings.adaptive && (before?.adaptive ?? new AdaptiveConcurrency(settings.adaptive)),
      overload: hasDefaults ? (before?.overload ?? new OverloadLimit()) : undefined,
      shedder: settings.shedding ? new LoadShedder(settings.shedding) : this.#shedder,
      priority: settings.priority,
      counters: before?.counters ?? { checked: 0, limited: 0, bulkheadFull: 0, shed: 0, tooMany: 0 },
      overloadWarning: hasDefaults
        ? undefined
        : this.#services.get(method.service)?.overloadWarnings.of(settings.bulkhead),
    }
  }

  #settings(method: ProvidedMethod, book: RuleBook | undefined): Settings {
    const { service, group } = method.service
    const rules = book?.rulesFor({ side: 'provider', service, method: method.name, group })
    const chosen = this.#services.get(method.service)
    return {
      limits: rules?.limits ?? chosen?.limits,
      limitBy: chosen?.limitBy,
      bulkhead: rules?.bulkhead ?? chosen?.bulkhead,
      adaptive: rules?.adaptive ?? this.#adaptive,
      shedding: rules?.shedding,
      priority: rules?.priority,
    }
  }
}

function count(counters: AdmissionCounters, refusal: unknown): void {
  if (isFenbuError(refusal, 'GOVERNANCE_LIMITED')) counters.limited++
  else counters.bulkheadFull++
}

function keyOf({ principal, metadata }: ServerCall, { limitBy }: Settings): string {
  if (principal !== undefined && limitBy !== 'key') return principal
  const key = boundedKey(metadata[LIMIT_KEY] ?? '')
  return principal === undefined ? key : JSON.stringify([principal, key])
}

function priorityOf({ metadata }: ServerCall): Priority | undefined {
  const given = metadata[PRIORITY_KEY]
  return given === undefined ? undefined : PRIORITIES.find((priority) => priority === given)
}

function tooMany(call: ServerCall, { limit, inFlight }: AdaptiveConcurrency, priority: Priority): Error {
  return new GovernanceRefusal(
    'GOVERNANCE_OVERLOADED',
    `${call.service}.${call.method}: ${inFlight} calls are in flight and the adaptive limit is ${limit}; calls of ${priority} priority are rejected`,
  )
}

function noTime(call: ServerCall, { inFlight }: OverloadLimit, priority: Priority): Error {
  const timeoutMs = Math.round(call.deadline - call.arrivedMs)
  return new GovernanceRefusal(
    'GOVERNANCE_OVERLOADED',
    `${call.service}.${call.method}: recent calls have timed out, and ${inFlight} are in flight; calls of ${priority} priority with ${timeoutMs} ms left are rejected`,
  )
}
