import { type Clock, invalidOption, isFenbuError } from '../../base/index.ts'
import {
  type AdaptiveOptions,
  type BulkheadOptions,
  GovernanceRefusal,
  type LimitOptions,
  PRIORITIES,
  type Priority,
  type RuleBook,
  type RuleSource,
  type SheddingOptions,
} from '../../governance/index.ts'
import {
  AdaptiveConcurrency,
  LoadShedder,
  LoopDelay,
  type ResolvedAdaptiveOptions,
  type ResolvedBulkheadOptions,
  type ResolvedLimitOptions,
  type ResolvedSheddingOptions,
  resolveAdaptiveOptions,
  resolveBulkheadOptions,
  resolveLimitOptions,
  resolveSheddingOptions,
} from '../../governance/internal.ts'
import { PRIORITY_KEY, type ProvidedMethod, type ProvidedService } from '../core/index.ts'
import { Admission, Permits, RateLimits } from '../policy/admission.ts'
import { OVERLOAD_RETRY_AFTER_MS } from '../policy/push-back.ts'
import { StateCache } from '../policy/state-cache.ts'
import type { ServerCall } from './call/server-call.ts'

/** What governs all calls of a server. */
export interface ServerGovernanceOptions {
  /**
   * As many calls of one method at a time as go well. Default on, far above what a healthy method has under way: it
   * begins with 2 000 and falls to 100 at least; `false` turns it off.
   */
  readonly adaptive?: AdaptiveOptions | false
  /**
   * Less important calls are refused while the event loop is late. Default on from a usual delay of 500 ms; `false`
   * turns it off.
   */
  readonly shedding?: SheddingOptions | false
  /** Rules that govern calls, applied as they change. Default none. The server does not close their source. */
  readonly rules?: RuleSource
}

/** What governs the calls of one service that is provided; a rule that has a field decides that field. */
export interface ServiceGovernanceOptions {
  /** One rate limit or several, for all calls of the service together. Default none. */
  readonly limit?: LimitOptions | readonly LimitOptions[]
  /** Calls of the service under way at a time. Default no bound but those of the server. */
  readonly bulkhead?: BulkheadOptions
}

export const SERVER_ADAPTIVE_DEFAULTS: Readonly<Required<AdaptiveOptions>> = {
  initialLimit: 2_000,
  minLimit: 100,
  maxLimit: 10_000,
  tolerance: 2,
  queueSize: 8,
  sampleMs: 100,
}

export const SERVER_SHEDDING_DEFAULTS: Readonly<Required<SheddingOptions>> = {
  loadedDelayMs: 500,
  overloadedDelayMs: 5_000,
  windowMs: 10_000,
}

/** What holds for one method now. */
interface ProviderPolicy {
  readonly book: RuleBook | undefined
  readonly limits: RateLimits | undefined
  readonly permits: Permits | undefined
  readonly adaptive: AdaptiveConcurrency | undefined
  readonly shedder: LoadShedder | undefined
  readonly priority: Priority | undefined
  readonly settings: Settings
  readonly counters: AdmissionCounters
}

/** What became of the calls that came for one method; it lives longer than rules do. */
interface AdmissionCounters {
  /** Calls that had a rate limit or a bulkhead to pass. */
  checked: number
  /** Of these, refused by a limit or by the bulkhead. */
  limited: number
  bulkheadFull: number
  /** Refused because the process is late, or because more are under way than go well. */
  shed: number
  tooMany: number
}

interface Settings {
  readonly limits: readonly ResolvedLimitOptions[] | undefined
  readonly bulkhead: ResolvedBulkheadOptions | undefined
  readonly adaptive: ResolvedAdaptiveOptions | undefined
  readonly shedding: ResolvedSheddingOptions | undefined
  readonly priority: Priority | undefined
}

/** How one method of this process is governed, for status. */
export interface ProvidedMethodStatus {
  readonly service: string
  readonly group: string
  readonly method: string
  /** Calls at a time that go well, and those under way. */
  readonly adaptive: { readonly limit: number; readonly inFlight: number } | undefined
  readonly bulkhead: { readonly running: number; readonly queued: number } | undefined
  /** Calls that had a rate limit to pass, and those that were refused there; undefined without limits. */
  readonly limit: { readonly asked: number; readonly refused: number } | undefined
  /** Calls that a rate limit or the bulkhead refused. */
  readonly refused: number
  /** Calls that the bulkhead refused. */
  readonly bulkheadRefused: number
  /** Calls that were refused because the event loop is late. */
  readonly shed: number
  /** Calls that adaptive concurrency refused. */
  readonly tooMany: number
}

/**
 * Which calls a server takes, decided from their heads: load shedding, adaptive concurrency, rate limits, bulkhead, in
 * this order. Nothing is allocated for a call unless it may have to wait.
 */
export class ProviderGovernance {
  readonly #clock: Clock
  readonly #adaptive: ResolvedAdaptiveOptions | undefined
  readonly #rules: RuleSource | undefined
  readonly #shedder: LoadShedder | undefined
  #loop: LoopDelay | undefined
  #inFlight = 0
  readonly #services = new Map<ProvidedService, Pick<Settings, 'limits' | 'bulkhead'>>()
  readonly #policies = new Map<ProvidedMethod, ProviderPolicy>()
  readonly #limits = new StateCache((options: readonly ResolvedLimitOptions[]) => new RateLimits(options))
  readonly #permits = new StateCache((options: ResolvedBulkheadOptions) => new Permits(options))

  constructor(clock: Clock, where: string, { adaptive, shedding, rules }: ServerGovernanceOptions) {
    this.#clock = clock
    if (rules !== undefined && typeof rules.subscribe !== 'function')
      throw invalidOption(where, 'rules', rules, 'a source of rules, such as rulesFromFile(...)')
    this.#adaptive =
      adaptive === false
        ? undefined
        : resolveAdaptiveOptions(`${where}: adaptive`, adaptive ?? SERVER_ADAPTIVE_DEFAULTS)
    if (shedding !== false)
      this.#shedder = new LoadShedder(
        resolveSheddingOptions(`${where}: shedding`, { ...SERVER_SHEDDING_DEFAULTS, ...shedding }),
      )
    this.#rules = rules
  }

  /** Throws `OPTION_INVALID`. */
  provided(service: ProvidedService, { limit, bulkhead }: ServiceGovernanceOptions): void {
    const where = `provide(${service.service})`
    const limits = limit === undefined ? undefined : Array.isArray(limit) ? limit : [limit]
    this.#services.set(service, {
      limits: limits?.map((one) => resolveLimitOptions(`${where}: limit`, one)),
      bulkhead: bulkhead === undefined ? undefined : resolveBulkheadOptions(`${where}: bulkhead`, bulkhead),
    })
  }

  withdrawn(service: ProvidedService): void {
    this.#services.delete(service)
    for (const method of service.methods.values()) this.#policies.delete(method)
  }

  /**
   * Takes the call or throws a `GovernanceRefusal`; nothing of it but its head is known. `admitted` is told when the
   * turn of a call that waits (`call.turn`) has come.
   */
  start(call: ServerCall, admitted: (call: ServerCall) => void): void {
    const policy = this.#policyOf(call.provided)
    const { adaptive, limits, permits: places, shedder, counters: figures, priority: ruled } = policy
    const priority = ruled ?? priorityOf(call) ?? 'normal'
    if (shedder !== undefined) this.#shed(shedder, call, priority, figures)
    if (adaptive !== undefined && !adaptive.acquire(priority)) {
      figures.tooMany++
      throw tooMany(call, adaptive, priority)
    }
    call.adaptive = adaptive
    call.shedder = shedder
    if (limits !== undefined || places !== undefined) this.#requestAdmission(call, policy, admitted)
    call.governed = true
    this.#inFlight++
  }

  /** The call has been answered, or its stream was opened: what it held is free; idempotent. */
  end(call: ServerCall, nowMs: number): void {
    if (!call.governed) return
    this.#release(call)
    const durationMs = nowMs - call.arrivedMs
    const late = call.aborted && nowMs >= call.deadline
    if (!call.aborted) call.shedder?.onEnd(nowMs, durationMs)
    call.adaptive?.onEnd(nowMs, durationMs, late ? 'dropped' : call.aborted ? 'ignored' : 'success')
  }

  #release(call: ServerCall): void {
    call.governed = false
    this.#inFlight--
    call.admission?.end()
  }

  get status(): readonly ProvidedMethodStatus[] {
    return [...this.#policies].map(([method, { adaptive, permits: places, limits, counters: figures }]) => ({
      service: method.service.service,
      group: method.service.group,
      method: method.name,
      adaptive: adaptive && { limit: adaptive.limit, inFlight: adaptive.inFlight },
      bulkhead: places && { running: places.bulkhead.running, queued: places.bulkhead.queued },
      limit: limits && { asked: figures.checked, refused: figures.limited },
      refused: figures.limited + figures.bulkheadFull,
      bulkheadRefused: figures.bulkheadFull,
      shed: figures.shed,
      tooMany: figures.tooMany,
    }))
  }

  /** How late the event loop usually is, ms; undefined before it was measured. */
  get loopDelayMs(): number | undefined {
    return this.#loop?.at(this.#clock.monotonicMs())
  }

  /** The turn of a call that waited did not come: what it held is free, and its wait says nothing of the method. */
  refused(call: ServerCall, nowMs: number, refusal: unknown): void {
    this.#release(call)
    call.adaptive?.onEnd(nowMs, 0, 'ignored')
    count(this.#policyOf(call.provided).counters, refusal)
  }

  #shed(shedder: LoadShedder, call: ServerCall, priority: Priority, figures: AdmissionCounters): void {
    const nowMs = call.arrivedMs
    // The median: one long pause (a collection, a large answer) makes no process overloaded, lasting work does.
    this.#loop ??= new LoopDelay(50, nowMs)
    const delayMs = this.#loop.at(nowMs)
    shedder.onEventLoopDelay(delayMs)
    if (shedder.admits(nowMs, this.#inFlight, priority)) return
    figures.shed++
    throw new GovernanceRefusal(
      'GOVERNANCE_OVERLOADED',
      `${call.service}.${call.method}: the event loop is ${Math.round(delayMs)} ms late with ${this.#inFlight} calls under way; calls of ${priority} priority are shed`,
      // By then the loop may have caught up.
      Math.max(OVERLOAD_RETRY_AFTER_MS, Math.round(delayMs)),
    )
  }

  #requestAdmission(
    call: ServerCall,
    { limits, permits: places, counters: figures }: ProviderPolicy,
    admitted: (call: ServerCall) => void,
  ): void {
    figures.checked++
    const admission = new Admission(
      limits,
      places,
      { admitted: () => admitted(call) },
      `${call.service}.${call.method}`,
    )
    try {
      call.waits = !admission.take(this.#clock.monotonicMs(), call.principal ?? '')
      call.admission = admission
    } catch (refusal) {
      call.adaptive?.onEnd(this.#clock.monotonicMs(), 0, 'ignored')
      count(figures, refusal)
      throw refusal
    }
  }

  #policyOf(method: ProvidedMethod): ProviderPolicy {
    const known = this.#policies.get(method)
    const book = this.#rules?.current?.book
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
    const said = this.#settings(method, book)
    this.#limits.keep(before?.settings.limits, said.limits)
    this.#permits.keep(before?.settings.bulkhead, said.bulkhead)
    const sameAdaptive = JSON.stringify(before?.settings.adaptive) === JSON.stringify(said.adaptive)
    return {
      book,
      settings: said,
      limits: said.limits && this.#limits.of(said.limits),
      permits: said.bulkhead && this.#permits.of(said.bulkhead),
      adaptive:
        sameAdaptive && before ? before.adaptive : said.adaptive && new AdaptiveConcurrency(said.adaptive),
      shedder: said.shedding ? new LoadShedder(said.shedding) : this.#shedder,
      priority: said.priority,
      counters: before?.counters ?? { checked: 0, limited: 0, bulkheadFull: 0, shed: 0, tooMany: 0 },
    }
  }

  #settings(method: ProvidedMethod, book: RuleBook | undefined): Settings {
    const { service, group } = method.service
    const rules = book?.rulesFor({ side: 'provider', service, method: method.name, group })
    const chosen = this.#services.get(method.service)
    return {
      limits: rules?.limits ?? chosen?.limits,
      bulkhead: rules?.bulkhead ?? chosen?.bulkhead,
      adaptive: rules?.adaptive ?? this.#adaptive,
      shedding: rules?.shedding,
      priority: rules?.priority,
    }
  }
}

function count(figures: AdmissionCounters, refusal: unknown): void {
  if (isFenbuError(refusal, 'GOVERNANCE_LIMITED')) figures.limited++
  else figures.bulkheadFull++
}

function priorityOf({ metadata }: ServerCall): Priority | undefined {
  const said = metadata[PRIORITY_KEY]
  return said === undefined ? undefined : PRIORITIES.find((priority) => priority === said)
}

function tooMany(call: ServerCall, { limit, inFlight }: AdaptiveConcurrency, priority: Priority): Error {
  return new GovernanceRefusal(
    'GOVERNANCE_OVERLOADED',
    `${call.service}.${call.method}: ${inFlight} calls are under way, and it goes well with ${limit}; calls of ${priority} priority wait`,
  )
}
