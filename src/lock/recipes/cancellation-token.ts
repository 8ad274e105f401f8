/**
 * An end that may come, once. Its `AbortSignal` and its reason are made when somebody asks for them: a signal, an event
 * and a stack trace take more CPU than all the requests of a lock that is free.
 */
export class CancellationToken {
  #makeReason: (() => unknown) | undefined
  #controller: AbortController | undefined
  #listeners: Set<() => void> | undefined

  get isCancelled(): boolean {
    return this.#makeReason !== undefined
  }

  get signal(): AbortSignal {
    if (this.#controller === undefined) {
      this.#controller = new AbortController()
      if (this.#makeReason) this.#controller.abort(this.#makeReason())
    }
    return this.#controller.signal
  }

  cancel(makeReason: () => unknown): void {
    if (this.#makeReason) return
    this.#makeReason = makeReason
    this.#controller?.abort(makeReason())
    for (const listener of this.#listeners ?? []) listener()
  }

  throwIfCancelled(): void {
    if (this.#makeReason) throw this.signal.reason
  }

  /** Calls the listener when it comes, or at once if it has; returns what unsubscribes it. */
  onCancel(listener: (reason: unknown) => void): () => void {
    const notify = (): void => listener(this.signal.reason)
    this.#listeners ??= new Set()
    if (this.#makeReason) notify()
    else this.#listeners.add(notify)
    return () => this.#listeners?.delete(notify)
  }
}
