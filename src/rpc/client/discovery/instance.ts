import type { Clock } from '../../../base/index.ts'
import type { BreakerStats } from '../../../governance/index.ts'
import {
  Breaker,
  type Health,
  Load,
  type Member,
  type ResolvedBreakerOptions,
} from '../../../governance/internal.ts'
import type { Instance as ListedInstance } from '../../../registry/index.ts'
import { DEDUPLICATED_METADATA, IDEMPOTENT_METADATA } from '../../core/index.ts'
import type { Channel } from '../connection/channel.ts'
import type { DefinedMethod } from '../connection/channel-call.ts'
import { announcedRecords, type KeyRecords } from '../retry/retry-safety.ts'

/** Names of methods that are remembered for one instance; a gateway may be asked for any name. */
const METHODS_REMEMBERED_MAX = 4096

/** A method at one instance: how DEFINE names it there, and its breaker. */
export class InstanceMethod implements DefinedMethod {
  readonly key: string
  readonly service: string
  readonly group: string
  readonly version: string
  readonly method: string
  #options: ResolvedBreakerOptions | undefined
  #breaker: Breaker | undefined

  constructor(service: string, group: string, version: string, method: string) {
    this.key = JSON.stringify([service, group, version, method])
    this.service = service
    this.group = group
    this.version = version
    this.method = method
  }

  /** Undefined where breakers are off. */
  get breaker(): Breaker | undefined {
    return this.#breaker
  }

  /** Other options begin with a new breaker. */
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
  readonly channel: Channel
  readonly #service: string
  readonly #group: string
  /** Methods that the provider itself declares safe to run twice. */
  readonly #idempotent: ReadonlySet<string>
  readonly #keyRecords: KeyRecords | undefined
  readonly #methods: Map<string, InstanceMethod>

  /** `known`: the same instance as it was listed before; what was learned of it is kept. */
  constructor(listed: ListedInstance, channel: Channel, known: Instance | undefined, clock: Clock) {
    this.id = listed.id
    this.version = listed.version
    this.weight = listed.weight
    this.zone = listed.zone
    this.tags = listed.metadata
    // A clock ahead of ours makes it as young as it can be: just seen.
    this.startedMs =
      known?.startedMs ?? clock.monotonicMs() - Math.max(0, clock.wallMs() - listed.registeredMs)
    this.load = known?.load ?? new Load()
    this.channel = channel
    this.#service = listed.service
    this.#group = listed.group
    this.#idempotent = new Set(listed.metadata[IDEMPOTENT_METADATA]?.split(',') ?? [])
    this.#keyRecords = announcedRecords(listed.metadata[DEDUPLICATED_METADATA])
    this.#methods = known?.version === listed.version ? known.#methods : new Map()
  }

  get health(): Health {
    return this.channel.health
  }

  declaresIdempotent(method: string): boolean {
    return this.#idempotent.has(method)
  }

  /** The durable records in which the key of a call is known while the call lasts; undefined if in none. */
  recordsOfKeys(lastsMs: number): string | undefined {
    const records = this.#keyRecords
    return records !== undefined && lastsMs <= records.ttlMs ? records.id : undefined
  }

  /** Whether the breaker of the method would let a call through. */
  permits(method: string, nowMs: number): boolean {
    return this.#methods.get(method)?.breaker?.wouldPermit(nowMs) !== false
  }

  breakerFigures(method: string, nowMs: number): BreakerStats | undefined {
    return this.#methods.get(method)?.breaker?.stats(nowMs)
  }

  /** How long until the breaker of the method lets a call through, ms. */
  retryAfterMs(method: string, nowMs: number): number {
    return this.#methods.get(method)?.breaker?.retryAfterMs(nowMs) ?? 0
  }

  /** `breaker`: its options; undefined for none. */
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
