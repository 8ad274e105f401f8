/**
 * A one-time cancellation that creates its `AbortSignal` and its reason on demand. A signal, an event and a stack trace
 * cost more CPU than all the requests of an uncontended lock.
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

  /** Calls the listener on cancellation, or at once if that has happened. Returns a function that removes it. */
  onCancel(listener: (reason: unknown) => void): () => void {
    const notify = (): void => listener(this.signal.reason)
    this.#listeners ??= new Set()
    if (this.#makeReason) notify()
    else this.#listeners.add(notify)
    return () => this.#listeners?.delete(notify)
  }
}
