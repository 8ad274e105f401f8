import { GovernanceRefusal, type LimitStore } from '../../../governance/index.ts'
import { causedByCaller, type RoutedCall, type RuleBook } from '../../../governance/internal.ts'
import type { FenbuError } from '../../../platform/base/index.ts'
import { UserHook } from '../../../platform/telemetry/index.ts'
import type {
  InstanceList,
  Instance as ListedInstance,
  Registry,
  RegistryStatus,
  ServiceWatch,
} from '../../../registry/index.ts'
import { rpcError, type VersionRange } from '../../core/index.ts'
import type { RpcWorld } from '../../world.ts'
import type { Channel } from '../connection/channel.ts'
import type { Channels } from '../connection/channels.ts'
import type { CallTraceSkip } from '../monitoring/call-trace.ts'
import { type MethodPolicy, Policies } from '../policies.ts'
import type { ServiceChoices } from '../policy-options.ts'
import { AssumedVersion } from './assumed-version.ts'
import { Instance } from './instance.ts'

// The application may have implemented the registry.
const WATCH = new UserHook('watch of the registry')
const STATUS = new UserHook('status of the registry')
const SUBSCRIBE = new UserHook("subscribe of the registry's watch")
const CLOSE = new UserHook("close of the registry's watch")

/** The instance filter and the policies of a service target. */
export interface TargetOptions {
  readonly service: string
  readonly group: string
  readonly range: VersionRange
  readonly isLowestMajor: boolean
  readonly choices: ServiceChoices
  /** Maximum number of calls that wait for the first instance list. */
  readonly maxQueued: number
  readonly limitStore: LimitStore | undefined
}

/** A call that waits for the first instance list. It is notified once. */
export interface ListWaiter {
  listed(): void
  unlisted(reason: unknown): void
}

/**
 * A service with one set of options. Watches the registry and keeps the instances that match its group and version
 * range.
 */
export class ServiceTarget {
  readonly service: string
  readonly group: string
  readonly range: VersionRange
  readonly policies: Policies
  readonly #world: RpcWorld
  readonly #registry: Registry
  readonly #watch: ServiceWatch
  readonly #channels: Channels
  readonly #unsubscribe: () => void
  readonly #maxQueued: number
  /** Waiting calls, in arrival order. */
  readonly #waiting = new Set<ListWaiter>()
  #loading = false
  #closed: FenbuError | undefined
  #instances = new Map<string, Instance>()

  constructor(
    world: RpcWorld,
    options: TargetOptions,
    registry: Registry,
    channels: Channels,
    book: RuleBook | undefined,
  ) {
    this.#world = world
    this.service = options.service
    this.group = options.group
    this.range = options.range
    this.policies = new Policies(
      options.service,
      options.group,
      options.choices,
      book,
      options.limitStore,
      options.isLowestMajor,
    )
    this.#maxQueued = options.maxQueued
    this.#channels = channels
    this.#registry = registry
    this.#watch = WATCH.value(registry, registry.watch(options.service))
    this.#unsubscribe = SUBSCRIBE.value(
      registry,
      this.#watch.subscribe((list) => this.#update(list)),
    )
    if (this.#watch.current !== undefined) this.#update(this.#watch.current)
  }

  /** The newest list; undefined until there is one. */
  get list(): InstanceList | undefined {
    return this.#watch.current
  }

  /** True if the addresses come from a static list, in which one address may stand for several servers. */
  get isStatic(): boolean {
    return /(?:^|,)static:/.test(this.#registryStatus()?.url ?? '')
  }

  /** Queues a call until the first list arrives. All calls share one registry request. Throws `RPC_QUEUE_FULL`. */
  awaitList(waiter: ListWaiter): void {
    if (this.#closed !== undefined) throw this.#closed
    if (this.#waiting.size >= this.#maxQueued)
      throw rpcError(
        'RPC_QUEUE_FULL',
        `${this.#waiting.size} calls wait for the first list of the instances of ${this.service}; ` +
          `maxQueued is ${this.#maxQueued}`,
      )
    this.#waiting.add(waiter)
    if (!this.#loading) void this.#loadList()
  }

  /** Removes a waiting call. */
  forget(waiter: ListWaiter): void {
    this.#waiting.delete(waiter)
  }

  /** Picks an instance for one attempt. Returns undefined if none is eligible. */
  choose(
    { governance }: MethodPolicy,
    method: string,
    nowMs: number,
    random: () => number,
    tried: readonly Instance[],
    fits: ((member: Instance) => boolean) | undefined,
    routed: RoutedCall | undefined,
  ): Instance | undefined {
    this.policies.choosingFor(method)
    return governance.pick(nowMs, random, tried, fits, routed)
  }

  /** Lists the instances that were avoided when `chosen` was picked, with the reasons, for the call trace. */
  skippedInstances(
    { governance }: MethodPolicy,
    method: string,
    chosen: Instance,
    tried: readonly Instance[],
    nowMs: number,
  ): readonly CallTraceSkip[] {
    this.policies.choosingFor(method)
    return governance.members.flatMap((member) => {
      if (member === chosen) return []
      const reason = tried.includes(member) ? 'tried' : governance.unhealthyReason(member, nowMs)
      return reason === undefined ? [] : [{ instanceId: member.id, reason }]
    })
  }

  /**
   * Returns the error for a call without an eligible instance: all breakers are open, or no listed instance matches.
   */
  noInstance(
    { governance }: MethodPolicy,
    method: string,
    nowMs: number,
    shortenedToMs?: number,
  ): FenbuError {
    if (this.#closed !== undefined) return this.#closed
    const { members } = governance
    const afterMs = members.reduce(
      (least, member) => Math.min(least, member.retryAfterMs(method, nowMs, shortenedToMs)),
      Number.POSITIVE_INFINITY,
    )
    if (members.length === 0 || afterMs === 0) return this.#noneListed()
    const refusal = (reason: string): GovernanceRefusal =>
      new GovernanceRefusal(
        'GOVERNANCE_BREAKER_OPEN',
        `${this.service}.${method}: ${reason}; try again in ${afterMs} ms`,
        afterMs,
      )
    if (shortenedToMs === undefined || !members.some((member) => member.permits(method, nowMs)))
      return refusal(`the breakers of all ${members.length} instances are open`)
    return causedByCaller(
      refusal(
        `no instance has recently answered within this call's timeout of ${Math.round(shortenedToMs)} ms`,
      ),
    )
  }

  #noneListed(): FenbuError {
    const listed = this.list?.instances ?? []
    const shown = ({ version, group, state, metadata: { tag } }: ListedInstance): string =>
      `${version} in group ${group} (${state}${tag === undefined ? '' : `, tag ${tag}`})`
    const others = [...new Set(listed.map(shown))]
    const version = this.range.text === '*' ? 'any version' : `version ${this.range.text}`
    return rpcError(
      'RPC_NO_INSTANCE',
      `no instance of service ${this.service} (${version}, group ${this.group}) accepts calls; ` +
        (others.length === 0 ? this.#whyNoneIsListed() : `listed: ${others.slice(0, 5).join(', ')}`),
    )
  }

  #registryStatus(): RegistryStatus | undefined {
    // An application's own registry may have only `watch`.
    return STATUS.valueOr(undefined, this.#registry, () => this.#registry.status?.())
  }

  #whyNoneIsListed(): string {
    const { url, problem } = this.#registryStatus() ?? {}
    if (this.isStatic && this.list?.source === 'kept' && problem !== undefined) return problem
    // `connect` opens an empty static registry if no URL names any.
    if (url === 'static:')
      return 'this application has no registry: name one in connect({ registry: URL, … }) or FENBU_REGISTRY_URL'
    return url?.startsWith('static:')
      ? 'the static: URL does not list it: add its address there, or correct the name'
      : 'the registry lists none: start a provider, or correct the name'
  }

  /** Calls that wait for a list fail with `reason`. */
  close(reason: FenbuError): void {
    this.#closed = reason
    CLOSE.watch(this.#unsubscribe())
    for (const waiter of this.#takeWaiting()) waiter.unlisted(reason)
    CLOSE.watch(this.#watch.close())
    for (const instance of this.#instances.values()) instance.channel.listed(-1)
    this.#instances.clear()
    this.policies.update([], [])
  }

  async #loadList(): Promise<void> {
    this.#loading = true
    try {
      const list = await this.#watch.ready()
      if (this.#waiting.size === 0) return
      if (this.#instances.size === 0) this.#update(list)
      for (const waiter of this.#takeWaiting()) waiter.listed()
    } catch (error) {
      for (const waiter of this.#takeWaiting()) waiter.unlisted(error)
    } finally {
      this.#loading = false
    }
  }

  #takeWaiting(): ListWaiter[] {
    const waiting = [...this.#waiting]
    this.#waiting.clear()
    return waiting
  }

  #update(list: InstanceList): void {
    const accepting = list.instances.filter((one) => this.#channels.acceptsCalls(one))
    const matching = accepting.filter((one) => this.#matches(one))
    const fitting = matching.length > 0 ? matching : accepting.filter((one) => this.#mayHaveOthers(one))

    const previous = this.#instances
    this.#instances = new Map(fitting.map((one) => [one.id, this.#instance(one, previous.get(one.id))]))
    for (const instance of this.#instances.values()) instance.channel.listed(1)
    for (const instance of previous.values()) instance.channel.listed(-1)

    // A restart of the lowest major version must not send its calls to the next one.
    const draining = list.instances
      .filter((one) => !this.#channels.acceptsCalls(one) && this.#matches(one))
      .map(({ version, metadata }) => ({ version, tags: metadata }))
    this.policies.update([...this.#instances.values()], draining)
  }

  #matches({ group, version }: ListedInstance): boolean {
    return group === this.group && this.range.includes(version)
  }

  /** True if the provider can be asked for another version or group than the listed one. */
  #mayHaveOthers({ isVersionAssumed }: ListedInstance): boolean {
    return isVersionAssumed === true && !this.#channels.isForeign
  }

  #assumedVersion(entry: ListedInstance, channel: Channel): AssumedVersion | undefined {
    if (!this.#mayHaveOthers(entry)) return undefined
    if (!this.#matches(entry)) return new AssumedVersion(channel, undefined)
    return this.range.text === entry.version ? undefined : new AssumedVersion(channel, this.range.text)
  }

  #instance(entry: ListedInstance, known: Instance | undefined): Instance {
    const channel = this.#channels.to(entry)
    const listed = this.#matches(entry) ? entry : { ...entry, group: this.group, version: this.range.text }
    const same =
      known?.channel === channel &&
      known.weight === listed.weight &&
      known.version === listed.version &&
      // A foreign instance keeps its id when it restarts, perhaps in another lane.
      known.tags['tag'] === listed.metadata['tag']
    if (same) return known
    return new Instance(
      listed,
      channel,
      known?.channel === channel ? known : undefined,
      this.#world.clock,
      this.#assumedVersion(entry, channel),
    )
  }
}
