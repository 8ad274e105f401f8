/**
 * An end that may come, once. Its `AbortSignal` and its reason are made when somebody asks for them: a signal, an event
 * and a stack trace take more CPU than all the requests of a lock that is free.
 */
export class Ending {
  #why: (() => unknown) | undefined
  #controller: AbortController | undefined
  #listeners: Set<() => void> | undefined

  get hasCome(): boolean {
    return this.#why !== undefined
  }

  get signal(): AbortSignal {
    if (this.#controller === undefined) {
      this.#controller = new AbortController()
      if (this.#why) this.#controller.abort(this.#why())
    }
    return this.#controller.signal
  }

  come(why: () => unknown): void {
    if (this.#why) return
    this.#why = why
    this.#controller?.abort(why())
    for (const listener of this.#listeners ?? []) listener()
  }

  throwIfCome(): void {
    if (this.#why) throw this.signal.reason
  }

  /** Calls the listener when it comes, or at once if it has; returns what unsubscribes it. */
  on(listener: (reason: unknown) => void): () => void {
    const tell = (): void => listener(this.signal.reason)
    this.#listeners ??= new Set()
    if (this.#why) tell()
    else this.#listeners.add(tell)
    return () => this.#listeners?.delete(tell)
  }
}
