import { runDetached } from '../platform/async-context/index.ts'
import { callOrThrowLater } from '../platform/telemetry/index.ts'

/** A set of application listeners, called in the order of their registration. */
export class Listeners<Event> {
  readonly #listeners = new Set<(event: Event) => void>()

  /** Returns a function that removes the listener. A function that is added twice is called twice. */
  add(listener: (event: Event) => void): () => void {
    const own = (event: Event): void => listener(event)
    this.#listeners.add(own)
    return () => this.#listeners.delete(own)
  }

  notify(event: Event): void {
    for (const listener of [...this.#listeners]) notifyListener(listener, event)
  }
}

/** The listener's error is an uncaught exception, so that no work continues after a lost session has gone unhandled. */
export function notifyListener<Event>(listener: (event: Event) => void, event: Event): void {
  callOrThrowLater(() => runDetached(() => listener(event)))
}
