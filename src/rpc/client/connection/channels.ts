import type { FenbuError, Timer } from '../../../base/index.ts'
import { formatAddress } from '../../../host/index.ts'
import type { Instance } from '../../../registry/index.ts'
import { outsideCalls } from '../../call-context.ts'
import { rpcError } from '../../core/index.ts'
import type { MemoryUsage } from '../../transport/memory-usage.ts'
import { Channel, type ChannelState } from './channel.ts'
import type { ChannelWorld } from './channel-world.ts'
import { Route } from './route.ts'

/** How often channels are looked after, ms. */
const HOUSEKEEPING_MS = 1_000

/** One address that calls went to. */
export interface ChannelStatus extends MemoryUsage {
  /** `host:port`. */
  readonly address: string
  readonly state: ChannelState
  /** The server is in this process, and no socket in between. */
  readonly inProcess: boolean
  /** Calls avoid it while there are others. */
  readonly suspected: boolean
  /** Calls that were sent there and are not settled. */
  readonly inFlight: number
  /** Calls that wait for a connection, or for room on it. */
  readonly waiting: number
}

/** The channels of a client, one for each address that a list names, whatever services are there. */
export class Channels {
  readonly #world: ChannelWorld
  readonly #channels = new Map<string, Channel>()
  #housekeeping: Timer
  #closed = false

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

  /** True if the instance is up, or is this process's own server finishing the work in flight. */
  acceptsCalls(instance: Instance): boolean {
    return instance.state === 'up' || this.#world.options.server()?.acceptsOwnCalls?.(instance) === true
  }

  /** To an instance. */
  to(instance: Instance): Channel {
    const address = formatAddress(instance)
    let channel = this.#channels.get(address)
    if (channel === undefined) {
      channel = new Channel(new Route(instance, this.#world), this.#world)
      this.#channels.set(address, channel)
    }
    channel.leadsTo(instance)
    return channel
  }

  async close(reason: FenbuError, timeoutMs: number): Promise<void> {
    this.#closed = true
    this.#housekeeping.cancel()
    await Promise.all([...this.#channels.values()].map((channel) => channel.close(reason, timeoutMs)))
    this.#channels.clear()
  }

  /** Where this process was busy, signs of life still lie unread: they count before anyone is judged. */
  readonly #afterReading = (): void => {
    this.#housekeeping = this.#scheduleHousekeeping()
    setImmediate(() => this.#runHousekeeping())
  }

  #scheduleHousekeeping(): Timer {
    return outsideCalls(() => this.#world.upkeep.after(HOUSEKEEPING_MS, this.#afterReading))
  }

  #runHousekeeping(): void {
    if (this.#closed) return
    const nowMs = this.#world.clock.monotonicMs()
    for (const [key, channel] of this.#channels) {
      if (channel.idle) {
        this.#channels.delete(key)
        // Nothing is under way, so that this only ends the connection; nobody waits for that.
        void channel.close(rpcError('RPC_CLOSED', `no instance at ${channel.name} is listed any more`), 0)
      } else channel.keepAlive(nowMs)
    }
  }
}
