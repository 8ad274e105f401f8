/** Functions of the application that are told of something, in the order in which they came. */
export class Listeners<Event> {
  readonly #listeners = new Set<(event: Event) => void>()

  /** Returns what ends it. The same function subscribed twice is called twice, and removed once. */
  add(listener: (event: Event) => void): () => void {
    const own = (event: Event): void => listener(event)
    this.#listeners.add(own)
    return () => this.#listeners.delete(own)
  }

  notify(event: Event): void {
    for (const listener of [...this.#listeners]) callListener(listener, event)
  }
}

/** An application's listener must not break the connection that calls it; its error is the application's. */
export function callListener<Event>(listener: (event: Event) => void, event: Event): void {
  try {
    listener(event)
  } catch (error) {
    queueMicrotask(() => {
      throw error
    })
  }
}
