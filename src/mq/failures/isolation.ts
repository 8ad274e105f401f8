/** FIFO mutex that lets one isolated handler run at a time among all consumers of a client. */
export class IsolationMutex {
  #last: Promise<unknown> = Promise.resolve()

  run<Result>(work: () => Promise<Result>): Promise<Result> {
    const result = this.#last.then(work)
    this.#last = result.catch(() => undefined)
    return result
  }
}

/**
 * Read/write lock over the handlers of one consumer. A message that is suspected of crashing the process runs isolated,
 * so that the next crash can be attributed to it.
 *
 * Ordinary handlers of the client's other consumers keep running: the isolated handler may be waiting for one of them.
 */
export class Isolation {
  readonly #mutex: IsolationMutex
  #shared = 0
  /** Isolated runs, waiting or running. */
  #isolated = 0
  #waiters: (() => void)[] = []

  constructor(mutex: IsolationMutex) {
    this.#mutex = mutex
  }

  /** Runs `work` beside other shared work, once no isolated work is pending. */
  async shared<Result>(work: () => Promise<Result>): Promise<Result> {
    while (!this.tryShare()) await this.#changed()
    try {
      return await work()
    } finally {
      this.endShared()
    }
  }

  /** Begins shared work, unless isolated work is pending. After true, the caller calls `endShared`. */
  tryShare(): boolean {
    if (this.#isolated > 0) return false
    this.#shared++
    return true
  }

  endShared(): void {
    if (--this.#shared === 0) this.#wake()
  }

  /** Runs `work` alone, once the shared work in flight has finished. */
  async isolated<Result>(work: () => Promise<Result>): Promise<Result> {
    this.#isolated++
    try {
      while (this.#shared > 0) await this.#changed()
      return await this.#mutex.run(work)
    } finally {
      if (--this.#isolated === 0) this.#wake()
    }
  }

  #changed(): Promise<void> {
    return new Promise((resolve) => this.#waiters.push(resolve))
  }

  #wake(): void {
    if (this.#waiters.length > 0) for (const wake of this.#waiters.splice(0)) wake()
  }
}
