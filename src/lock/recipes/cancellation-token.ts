import { LinkedList } from '../../platform/base/index.ts'

/**
 * A one-time cancellation that creates its `AbortSignal` and its reason on demand. A signal, an event and a stack trace
 * cost more CPU than all the requests of an uncontended lock.
 */
export class CancellationToken {
  #makeReason: (() => unknown) | undefined
  #controller: AbortController | undefined
  readonly #listeners = new LinkedList<(reason: unknown) => void>()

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
    for (let listener = this.#listeners.shift(); listener; listener = this.#listeners.shift())
      listener(this.signal.reason)
  }

  throwIfCancelled(): void {
    if (this.#makeReason) throw this.signal.reason
  }

  /** Calls the listener on cancellation, or at once if that has happened. Returns a function that removes it. */
  onCancel(listener: (reason: unknown) => void): () => void {
    if (this.#makeReason) {
      listener(this.signal.reason)
      return () => {}
    }
    const node = this.#listeners.add(listener)
    return () => this.#listeners.remove(node)
  }
}
