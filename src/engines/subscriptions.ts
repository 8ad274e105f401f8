/** Interval at which an idle subscriber connection is probed, in ms. */
const PROBE_INTERVAL_MS = 5_000
/** Delay before lost subscriptions are re-created, in ms. */
const RESUBSCRIBE_DELAY_MS = 250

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
  #timer: NodeJS.Timeout | undefined

  constructor(commands: SubscriptionCommands) {
    this.#commands = commands
  }

  /** Resolves, once the server has confirmed the subscription, with a function that ends it. */
  async add(name: string, listener: () => void): Promise<() => void> {
    const channel = this.#channels.get(name) ?? {
      listeners: new Set(),
      opened: this.#commands.subscribe(name),
      isLost: false,
    }
    this.#channels.set(name, channel)
    if (this.#timer === undefined) this.#schedule(PROBE_INTERVAL_MS)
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
    this.#schedule(RESUBSCRIBE_DELAY_MS)
  }

  close(): void {
    this.#channels.clear()
    clearTimeout(this.#timer)
    this.#timer = undefined
  }

  #schedule(delayMs: number): void {
    clearTimeout(this.#timer)
    this.#timer =
      this.#channels.size === 0 ? undefined : setTimeout(() => void this.#refresh(), delayMs).unref()
  }

  /** Re-creates the lost subscriptions, or probes the connection if there are none. */
  async #refresh(): Promise<void> {
    const timer = this.#timer
    const all = [...this.#channels]
    const lost = all.filter(([, { isLost }]) => isLost)
    let delayMs = PROBE_INTERVAL_MS
    for (const [name, channel] of lost.length > 0 ? lost : all.slice(0, 1)) {
      if (this.#channels.get(name) !== channel) continue
      try {
        await this.#commands.subscribe(name)
      } catch {
        delayMs = RESUBSCRIBE_DELAY_MS
        break
      }
      // Lost again or closed meanwhile: a later run takes over.
      if (this.#timer !== timer) return
      if (!channel.isLost) continue
      channel.isLost = false
      this.notify(name)
    }
    if (this.#timer === timer) this.#schedule(delayMs)
  }
}
