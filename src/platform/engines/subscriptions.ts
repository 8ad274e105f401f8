import { BackgroundTask, type TaskWorld } from '../base/index.ts'
import { nodeTaskWorld } from '../host/index.ts'
import { TaskLog } from '../telemetry/index.ts'

/** Interval at which an idle subscriber connection is probed, in ms. */
const PROBE_INTERVAL_MS = 5_000
/** Delay before lost subscriptions are re-created, which is also the initial backoff, and the longest backoff, in ms. */
const RESUBSCRIBE_DELAY_MS = 250
const BACKOFF_MS_MAX = 2_000
/** Subscriptions that one run re-creates, and its deadline in ms. */
const CHANNELS_PER_RUN = 100
const RUN_TIMEOUT_MS = 30_000

/** The commands of one engine. Both have a time limit, and subscribing twice is the same as subscribing once. */
export interface SubscriptionCommands {
  subscribe(channel: string): Promise<unknown>
  unsubscribe(channel: string): Promise<unknown>
}

interface Channel {
  readonly listeners: Set<() => void>
  /** Result of the first attempt to subscribe. */
  readonly opened: Promise<unknown>
  isLost: boolean
}

/**
 * The listeners of one connection, by channel. A subscription outlives its connection: it is re-created on the next
 * one, and its listeners are then called, because they may have missed a message. A connection that only listens cannot
 * distinguish a dead peer from an idle one, so one subscription is repeated periodically as a probe.
 */
export class Subscriptions {
  readonly #commands: SubscriptionCommands
  readonly #channels = new Map<string, Channel>()
  readonly #task: BackgroundTask
  /** Counts the lost connections. */
  #losses = 0

  constructor(commands: SubscriptionCommands, world: TaskWorld = nodeTaskWorld) {
    this.#commands = commands
    this.#task = new BackgroundTask(world, {
      run: (signal) => this.#refresh(signal),
      timeoutMs: RUN_TIMEOUT_MS,
      backoffMs: RESUBSCRIBE_DELAY_MS,
      backoffMsMax: BACKOFF_MS_MAX,
      reporter: new TaskLog('renewal of channel subscriptions'),
    })
  }

  /** Resolves, once the server has confirmed the subscription, with a function that ends it. */
  async add(name: string, listener: () => void): Promise<() => void> {
    const channel = this.#channels.get(name) ?? {
      listeners: new Set(),
      opened: this.#commands.subscribe(name),
      isLost: false,
    }
    this.#channels.set(name, channel)
    this.#task.schedule(PROBE_INTERVAL_MS)
    // A wrapper of its own, so that the same function added twice is called twice and removed once.
    const own = (): void => listener()
    channel.listeners.add(own)
    const remove = (): void => {
      channel.listeners.delete(own)
      if (channel.listeners.size > 0 || this.#channels.get(name) !== channel) return
      this.#channels.delete(name)
      // If this fails, the subscription ends with its connection.
      this.#commands.unsubscribe(name).catch(() => {})
    }
    try {
      await channel.opened
      return remove
    } catch (error) {
      remove()
      throw error
    }
  }

  notify(name: string): void {
    for (const listener of [...(this.#channels.get(name)?.listeners ?? [])]) listener()
  }

  /** Reports that the connection was lost or replaced. */
  lost(): void {
    for (const channel of this.#channels.values()) channel.isLost = true
    this.#losses++
    this.#task.schedule(RESUBSCRIBE_DELAY_MS)
  }

  close(): void {
    this.#channels.clear()
    void this.#task.stop()
  }

  /** Re-creates the lost subscriptions, or probes the connection if there are none. */
  async #refresh(signal: AbortSignal): Promise<number | undefined> {
    const losses = this.#losses
    const all = [...this.#channels]
    const lost = all.filter(([, { isLost }]) => isLost)
    for (const [name, channel] of lost.length > 0 ? lost.slice(0, CHANNELS_PER_RUN) : all.slice(0, 1)) {
      signal.throwIfAborted()
      if (this.#channels.get(name) !== channel) continue
      await this.#commands.subscribe(name)
      // The connection was lost again, and `lost` has scheduled the next run.
      if (this.#losses !== losses) return undefined
      if (!channel.isLost) continue
      channel.isLost = false
      this.notify(name)
    }
    if (lost.length > CHANNELS_PER_RUN) return 0
    return this.#channels.size > 0 ? PROBE_INTERVAL_MS : undefined
  }
}
