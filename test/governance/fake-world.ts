/** A clock that the test advances manually. */
export class FakeWorld {
  nowMs = 0
  delayMs = 0
  readonly #timers = new Map<object, { readonly atMs: number; readonly action: () => void }>()
  readonly clock = { monotonicMs: (): number => this.nowMs }

  readonly eventLoopDelayMs = (): number => this.delayMs

  readonly random = (): number => 0.5

  readonly timers = {
    after: (delayMs: number, action: () => void): { cancel(): void } => {
      const id = {}
      this.#timers.set(id, { atMs: this.nowMs + delayMs, action })
      return { cancel: () => this.#timers.delete(id) }
    },
  }

  get pending(): number {
    return this.#timers.size
  }

  pass(ms: number): void {
    this.nowMs += ms
    for (const [id, { atMs, action }] of this.#timers)
      if (atMs <= this.nowMs && this.#timers.delete(id)) action()
  }

  /** Up to the next timer. */
  async passedToNext(): Promise<void> {
    await this.passed(Math.min(...[...this.#timers.values()].map(({ atMs }) => atMs)) - this.nowMs)
  }

  async passed(ms: number): Promise<void> {
    this.pass(ms)
    await settled()
  }
}

export function deferred<Value>(): { promise: Promise<Value>; resolve: (value: Value) => void } {
  let resolve!: (value: Value) => void
  const promise = new Promise<Value>((done) => {
    resolve = done
  })
  return { promise, resolve }
}

/** All reactions to what was settled have run. */
export function settled(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve))
}
