import type { Waiter } from '../../platform/base/index.ts'

/** Group commit: one sync of a file runs at a time, and serves all callers that asked before it began. */
export class GroupSync {
  readonly #sync: (waiter: Waiter) => void
  /** Callers that arrived during a sync, which may not cover their writes. */
  #next: Waiter[] = []
  #isRunning = false
  /** A failed sync may have lost data, so every later one fails too. */
  #failure: { readonly error: unknown } | undefined

  constructor(sync: (waiter: Waiter) => void) {
    this.#sync = sync
  }

  /** Resolves when all earlier writes of every process are on disk. */
  sync(waiter: Waiter): void {
    this.#next.push(waiter)
    this.#startNext()
  }

  #startNext(): void {
    if (this.#isRunning || this.#next.length === 0) return
    const group = this.#next
    this.#next = []
    this.#isRunning = true
    if (this.#failure) this.#ended(group)
    else
      this.#sync({
        resolve: () => this.#ended(group),
        reject: (error) => {
          this.#failure = { error }
          this.#ended(group)
        },
      })
  }

  #ended(group: readonly Waiter[]): void {
    for (const waiter of group)
      if (this.#failure) waiter.reject(this.#failure.error)
      else waiter.resolve()
    this.#isRunning = false
    this.#startNext()
  }
}
