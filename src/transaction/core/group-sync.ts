import type { Waiter } from './waiter.ts'

/** One sync of a file at a time, shared by all who asked before it began. */
export class GroupSync {
  readonly #sync: (waiter: Waiter) => void
  /** They came while a sync was under way, which may not have all that they wrote. */
  #next: Waiter[] = []
  #isRunning = false
  /** What failed once has lost something: then nothing that comes after it can be kept. */
  #failure: { readonly error: unknown } | undefined

  constructor(sync: (waiter: Waiter) => void) {
    this.#sync = sync
  }

  /** Resolves when all that was written before, by anybody, is on disk. */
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
