/** A service or a configuration entry whose changes the server can announce. */
export interface Topic {
  /** The same for a subscription and its notifications. */
  readonly key: string
  /** Starts or ends the subscription at the server. */
  subscribe(isWanted: boolean): Promise<unknown>
}

interface Subscription {
  readonly topic: Topic
  readonly listeners: Set<() => void>
  isActive: boolean
  /** The latest request. Those of one topic are sent one at a time, because the server handles requests concurrently. */
  sending: Promise<unknown>
}

/** The subscriptions of one connection. The server has one for each topic, however many listeners share it. */
export class Subscriptions {
  readonly #byKey = new Map<string, Subscription>()

  /** Resolves once the server announces the changes of the topic. Idempotent. */
  add(topic: Topic, listener: () => void): Promise<void> {
    const subscription = this.#byKey.get(topic.key) ?? {
      topic,
      listeners: new Set(),
      isActive: false,
      sending: Promise.resolve(),
    }
    this.#byKey.set(topic.key, subscription)
    subscription.listeners.add(listener)
    return this.#update(subscription)
  }

  /** Removes a listener from all topics, and ends the subscriptions that have no other. */
  remove(listener: () => void): void {
    // After a failure, the server's notifications merely find no listener.
    for (const subscription of this.#byKey.values())
      if (subscription.listeners.delete(listener)) this.#update(subscription).catch(() => {})
  }

  notify(key: string): void {
    for (const listener of [...(this.#byKey.get(key)?.listeners ?? [])]) listener()
  }

  #update(subscription: Subscription): Promise<void> {
    const { topic, listeners } = subscription
    const updating = subscription.sending.then(async () => {
      const isWanted = listeners.size > 0
      if (isWanted !== subscription.isActive) {
        // A request whose reply is lost may have ended the subscription.
        subscription.isActive = false
        await topic.subscribe(isWanted)
        subscription.isActive = isWanted
      }
      const isOver = !subscription.isActive && listeners.size === 0
      if (isOver && this.#byKey.get(topic.key) === subscription) this.#byKey.delete(topic.key)
    })
    // The caller handles the error.
    subscription.sending = updating.catch(() => {})
    return updating
  }
}
