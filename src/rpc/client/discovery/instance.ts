import type { BreakerStats } from '../../../governance/index.ts'
import {
  Breaker,
  type Health,
  Load,
  type Member,
  type ResolvedBreakerOptions,
  ShortTimeouts,
} from '../../../governance/internal.ts'
import type { Clock } from '../../../platform/base/index.ts'
import type { Instance as ListedInstance } from '../../../registry/index.ts'
import { DEDUPLICATED_METADATA, IDEMPOTENT_METADATA, NOT_DEDUPLICATED } from '../../core/index.ts'
import type { Channel } from '../connection/channel.ts'
import type { DefinedMethod } from '../connection/channel-call.ts'
import { announcedRecords, type KeyRecords } from '../retry/retry-safety.ts'
import type { AssumedVersion } from './assumed-version.ts'

/** Maximum number of method names cached per instance. A gateway may receive arbitrary names. */
const METHODS_REMEMBERED_MAX = 4096

/** A method on one instance: its names for DEFINE, and its circuit breaker. */
export class InstanceMethod implements DefinedMethod {
  readonly key: string
  readonly service: string
  readonly group: string
  readonly version: string
  readonly method: string
  readonly shortTimeouts: ShortTimeouts = new ShortTimeouts()
  #options: ResolvedBreakerOptions | undefined
  #breaker: Breaker | undefined
  #inRange: DefinedMethod | undefined

  constructor(service: string, group: string, version: string, method: string) {
    this.key = JSON.stringify([service, group, version, method])
    this.service = service
    this.group = group
    this.version = version
    this.method = method
  }

  /** Undefined if breakers are off. */
  get breaker(): Breaker | undefined {
    return this.#breaker
  }

  /** Returns the names with which the provider picks a version within `range`. */
  inRange(range: string): DefinedMethod {
    if (this.#inRange?.version !== range)
      this.#inRange = new InstanceMethod(this.service, this.group, range, this.method)
    return this.#inRange
  }

  /** See `Instance.retryAfterMs`. */
  retryAfterMs(nowMs: number, shortenedToMs: number | undefined): number {
    const openMs = this.#breaker?.retryAfterMs(nowMs, shortenedToMs !== undefined) ?? 0
    if (shortenedToMs === undefined) return openMs
    return Math.max(openMs, this.shortTimeouts.retryAfterMs(nowMs, shortenedToMs))
  }

  /** Sets the breaker options. Changed options start a new breaker. */
  guardedBy(options: ResolvedBreakerOptions | undefined): void {
    if (options === this.#options) return
    this.#options = options
    this.#breaker = options && new Breaker(options)
  }
}

/** A listed instance and the channel to it. */
export class Instance implements Member {
  readonly id: string
  readonly version: string
  readonly weight: number
  readonly zone: string
  readonly tags: Readonly<Record<string, string>>
  readonly startedMs: number
  readonly load: Load
  readonly ignoresKeys: boolean
  readonly channel: Channel
  /** True for an address of a `dns:` name. */
  readonly isFromDns: boolean
  /** Present if the list does not know the provider's version and group. */
  readonly assumed: AssumedVersion | undefined
  readonly #service: string
  readonly #group: string
  /** Methods that the provider declares idempotent. */
  readonly #idempotent: ReadonlySet<string>
  readonly #keyRecords: KeyRecords | undefined
  readonly #methods: Map<string, InstanceMethod>

  /** `known` is the previous entry of the same instance. Its load and breakers are kept. */
  constructor(
    listed: ListedInstance,
    channel: Channel,
    known: Instance | undefined,
    clock: Clock,
    assumed?: AssumedVersion,
  ) {
    this.id = listed.id
    this.version = listed.version
    this.weight = listed.weight
    this.zone = listed.zone
    this.tags = listed.metadata
    // If the provider's clock is ahead of ours, the instance counts as just started.
    this.startedMs =
      known?.startedMs ?? clock.monotonicMs() - Math.max(0, clock.wallMs() - listed.registeredMs)
    this.load = known?.load ?? new Load()
    this.channel = channel
    this.isFromDns = listed.hostName !== undefined
    this.assumed = assumed
    this.#service = listed.service
    this.#group = listed.group
    this.#idempotent = new Set(listed.metadata[IDEMPOTENT_METADATA]?.split(',') ?? [])
    this.ignoresKeys = listed.metadata[DEDUPLICATED_METADATA] === NOT_DEDUPLICATED
    this.#keyRecords = announcedRecords(listed.metadata[DEDUPLICATED_METADATA])
    this.#methods = known?.version === listed.version ? known.#methods : new Map()
  }

  get health(): Health {
    return this.channel.health
  }

  declaresIdempotent(method: string): boolean {
    return this.#idempotent.has(method)
  }

  /** Returns the id of the durable store that keeps an idempotency key for at least `lastsMs`, or undefined. */
  recordsOfKeys(lastsMs: number): string | undefined {
    const records = this.#keyRecords
    return records !== undefined && lastsMs <= records.ttlMs ? records.id : undefined
  }

  /** True if the method's breaker would allow a call. */
  permits(method: string, nowMs: number): boolean {
    return this.#methods.get(method)?.breaker?.wouldPermit(nowMs) !== false
  }

  breakerStats(method: string, nowMs: number): BreakerStats | undefined {
    return this.#methods.get(method)?.breaker?.stats(nowMs)
  }

  /** Returns the time until a call may be sent, in ms. `shortenedToMs` is its timeout, if the caller shortened it. */
  retryAfterMs(method: string, nowMs: number, shortenedToMs: number | undefined): number {
    return this.#methods.get(method)?.retryAfterMs(nowMs, shortenedToMs) ?? 0
  }

  /** Returns the state of a method. `breaker` is undefined for no breaker. */
  methodNamed(method: string, breaker: ResolvedBreakerOptions | undefined): InstanceMethod {
    const named = this.#methods.get(method) ?? this.#remember(method)
    named.guardedBy(breaker)
    return named
  }

  #remember(method: string): InstanceMethod {
    const named = new InstanceMethod(this.#service, this.#group, this.version, method)
    if (this.#methods.size >= METHODS_REMEMBERED_MAX) this.#methods.clear()
    this.#methods.set(method, named)
    return named
  }
}
