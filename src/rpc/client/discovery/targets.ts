import { LRUCache } from 'lru-cache'
import type { LimitStore } from '../../../governance/index.ts'
import type { RuleBook } from '../../../governance/internal.ts'
import { runDetached } from '../../../platform/async-context/index.ts'
import type { FenbuError } from '../../../platform/base/index.ts'
import { warn } from '../../../platform/telemetry/index.ts'
import type { Registry } from '../../../registry/index.ts'
import { rpcError } from '../../core/index.ts'
import type { RpcWorld } from '../../world.ts'
import type { Channels } from '../connection/channels.ts'
import type { ResolvedServiceOptions } from '../options.ts'
import { ServiceTarget } from './service-target.ts'

/** Maximum number of cached targets for `invoke`, whose callers may pass arbitrary service names. */
const INVOKED_TARGETS_MAX = 256
/** So many targets of proxies suggest that the application creates a different proxy for each request. */
const BOUND_TARGETS_WARNING = 1_000

/**
 * The service targets of a client. Those of proxies are kept until the client closes, those of `invoke` in an LRU
 * cache.
 */
export class Targets {
  readonly #world: RpcWorld
  readonly #registry: Registry
  readonly #channels: Channels
  readonly #maxQueued: number
  readonly #limitStore: LimitStore | undefined
  readonly #bound = new Map<string, ServiceTarget>()
  readonly #invoked = new LRUCache<string, ServiceTarget>({
    max: INVOKED_TARGETS_MAX,
    disposeAfter: (target, _key, reason) => {
      if (reason === 'evict') closeEvicted(target)
    },
  })
  #book: RuleBook | undefined

  constructor(
    world: RpcWorld,
    registry: Registry,
    channels: Channels,
    maxQueued: number,
    limitStore?: LimitStore,
  ) {
    this.#world = world
    this.#registry = registry
    this.#channels = channels
    this.#maxQueued = maxQueued
    this.#limitStore = limitStore
  }

  /** Returns the target for a proxy. */
  bound(service: string, options: ResolvedServiceOptions): ServiceTarget {
    const key = keyOf(service, options)
    let target = this.#bound.get(key)
    if (target === undefined) {
      target = this.#make(service, options)
      this.#bound.set(key, target)
      if (this.#bound.size === BOUND_TARGETS_WARNING) warnOfProxies(service)
    }
    return target
  }

  /** Returns the target for `invoke` or `broadcast`. */
  invoked(service: string, options: ResolvedServiceOptions): ServiceTarget {
    const key = keyOf(service, options)
    const known = this.#bound.get(key) ?? this.#invoked.get(key)
    if (known !== undefined) return known

    const target = this.#make(service, options)
    this.#invoked.set(key, target)
    return target
  }

  get all(): readonly ServiceTarget[] {
    return [...this.#bound.values(), ...this.#invoked.values()]
  }

  /** Applies new rules to existing and future targets. */
  apply(book: RuleBook | undefined): void {
    this.#book = book
    for (const target of this.all) target.policies.apply(book)
  }

  close(reason: FenbuError): void {
    for (const target of this.all) target.close(reason)
    this.#bound.clear()
    this.#invoked.clear()
  }

  #make(service: string, options: ResolvedServiceOptions): ServiceTarget {
    const { group, range, isLowestMajor, choices } = options
    // The registry may open connections for the watch. They must not inherit the current call.
    const settings = {
      service,
      group,
      range,
      isLowestMajor,
      choices,
      maxQueued: this.#maxQueued,
      limitStore: this.#limitStore,
    }
    return runDetached(
      () => new ServiceTarget(this.#world, settings, this.#registry, this.#channels, this.#book),
    )
  }
}

/** Its calls in flight continue without retries; calls that wait for its list fail. */
function closeEvicted(target: ServiceTarget): void {
  target.close(
    rpcError(
      'RPC_QUEUE_FULL',
      `${INVOKED_TARGETS_MAX} other services were invoked while this call waited for the instances of ${target.service}`,
    ),
  )
}

function warnOfProxies(service: string): void {
  warn(
    `this client has ${BOUND_TARGETS_WARNING} proxies with different names or options, the latest for ${service}, and keeps each in memory until it closes. Create a proxy and its fallback once, or use invoke for names that change.`,
    { type: 'FenbuProxies' },
  )
}

function keyOf(service: string, { group, range, isLowestMajor, choices }: ResolvedServiceOptions): string {
  return JSON.stringify(
    [service, group, range.text, isLowestMajor, choices.all, ...choices.methods],
    nameFunctions,
  )
}

/** Replaces a fallback function by a stable number, so that it can be part of the key. */
function nameFunctions(_key: string, value: unknown): unknown {
  if (typeof value !== 'function') return value
  let name = functionNames.get(value)
  if (name === undefined) {
    name = ++functionCount
    functionNames.set(value, name)
  }
  return name
}

const functionNames = new WeakMap<object, number>()
let functionCount = 0
