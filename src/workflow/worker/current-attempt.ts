/** The attempt in flight of a step or a transaction. It has only one signal, because Node is slow to create them. */
export class CurrentAttempt {
  readonly #controller = new AbortController()
  readonly signal: AbortSignal = this.#controller.signal
  /** True after `abort`, but not after `requestStop`. */
  isAborted = false
  readonly #isTransaction: boolean
  #reject: ((reason: unknown) => void) | undefined

  constructor(isTransaction: boolean) {
    this.#isTransaction = isTransaction
  }

  /** Settles like `work`, unless the attempt is aborted first. */
  run<Result>(work: (signal: AbortSignal) => Promise<Result>): Promise<Result> {
    return new Promise((resolve, reject) => {
      this.#reject = reject
      if (this.isAborted) reject(this.signal.reason)
      else work(this.signal).then(resolve, reject)
    })
  }

  /** Aborts the signal, and ends the wait for the work. */
  abort(reason: unknown): void {
    this.isAborted = true
    this.#controller.abort(reason)
    this.#reject?.(reason)
  }

  /** Aborts the signal of a step, and keeps waiting for its result. */
  requestStop(reason: Error): void {
    if (!this.#isTransaction) this.#controller.abort(reason)
  }
}
