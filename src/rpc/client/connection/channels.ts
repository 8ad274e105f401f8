import type { FenbuError, Timer } from '../../../platform/base/index.ts'
import { formatAddress } from '../../../platform/host/index.ts'
import type { Instance } from '../../../registry/index.ts'
import { rpcError } from '../../core/index.ts'
import type { MemoryUsage } from '../../transport/memory-usage.ts'
import { Channel, type ChannelState } from './channel.ts'
import type { ChannelWorld } from './channel-world.ts'
import { Route } from './route.ts'

/** Interval of keepalive checks and idle-channel cleanup, in ms. */
const HOUSEKEEPING_MS = 1_000

/** Status of the client's link to one address. */
export interface ChannelStatus extends MemoryUsage {
  /** `host:port`. */
  readonly address: string
  readonly state: ChannelState
  /** True if the server is in this process and calls bypass the network. */
  readonly inProcess: boolean
  /** True if the address is considered unhealthy. Calls avoid it while other instances are available. */
  readonly suspected: boolean
  /** Number of calls sent and not yet settled. */
  readonly inFlight: number
  /** Number of calls that wait for a connection or for capacity on it. */
  readonly waiting: number
}

/** The channels of a client: one for each listed address, shared by all services at that address. */
export class Channels {
  readonly #world: ChannelWorld
  readonly #channels = new Map<string, Channel>()
  #housekeeping: Timer

  constructor(world: ChannelWorld) {
    this.#world = world
    this.#housekeeping = this.#scheduleHousekeeping()
  }

  get status(): readonly ChannelStatus[] {
    return [...this.#channels.values()].map((channel) => ({
      address: channel.name,
      state: channel.state,
      inProcess: channel.inProcess,
      suspected: channel.health.suspected,
      inFlight: channel.inFlight,
      waiting: channel.waiting,
      ...channel.load,
    }))
  }

  /** True for Dubbo and Spring, whose providers do not resolve a version range. */
  get isForeign(): boolean {
    return this.#world.foreign !== undefined
  }

  /** True if the instance is up, or is this process's own server finishing the work in flight. */
  acceptsCalls(instance: Instance): boolean {
    return instance.state === 'up' || this.#world.options.server()?.acceptsOwnCalls?.(instance) === true
  }

  /** Returns the channel to an instance, creating it if necessary. */
  to(instance: Instance): Channel {
    // A connection whose certificate was checked against one name must not serve another.
    const key = `${formatAddress(instance)} ${instance.hostName ?? ''}`
    let channel = this.#channels.get(key)
    if (channel === undefined) {
      channel = new Channel(new Route(instance, this.#world), this.#world)
      this.#channels.set(key, channel)
    }
    channel.leadsTo(instance)
    return channel
  }

  async close(reason: FenbuError, timeoutMs: number): Promise<void> {
    this.#housekeeping.cancel()
    await Promise.all([...this.#channels.values()].map((channel) => channel.close(reason, timeoutMs)))
    this.#channels.clear()
  }

  #scheduleHousekeeping(): Timer {
    return this.#world.unrefTimers.after(HOUSEKEEPING_MS, () => this.#runHousekeeping())
  }

  #runHousekeeping(): void {
    this.#housekeeping = this.#scheduleHousekeeping()
    const nowMs = this.#world.clock.monotonicMs()
    for (const [key, channel] of this.#channels) {
      if (channel.idle) {
        this.#channels.delete(key)
        // No call is in flight, so this only closes the connection and need not be awaited.
        void channel.close(rpcError('RPC_CLOSED', `no instance at ${channel.name} is listed any more`), 0)
      } else channel.keepAlive(nowMs)
    }
  }
}
