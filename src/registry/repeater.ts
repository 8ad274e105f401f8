/**
 * Runs a task repeatedly, never concurrently. The next run starts after the delay that the last one returned, or on
 * `kick`, but at least `gapMs` after the start of the last one.
 */
export class Repeater {
  readonly #work: () => Promise<number>
  readonly #gapMs: number
  #timer: NodeJS.Timeout | undefined
  #running: Promise<void> | undefined
  #startedMs: number = Number.NEGATIVE_INFINITY
  #kicked = false
  #stopped = false

  /** `work` handles its own errors, and returns the delay before the next run in ms. */
  constructor(work: () => Promise<number>, gapMs = 0) {
    this.#work = work
    this.#gapMs = gapMs
  }

  /** Requests a run that starts after this call. */
  kick(): void {
    if (this.#stopped) return
    if (this.#running) this.#kicked = true
    else this.#schedule(0)
  }

  /** Prevents further runs, and resolves when the current one has ended. */
  async stop(): Promise<void> {
    this.#stopped = true
    clearTimeout(this.#timer)
    await this.#running
  }

  #schedule(delayMs: number): void {
    clearTimeout(this.#timer)
    const gapLeftMs = this.#startedMs + this.#gapMs - performance.now()
    const waitMs = Math.max(delayMs, gapLeftMs, 0)
    if (waitMs === 0) this.#start()
    else this.#timer = setTimeout(() => this.#start(), waitMs)
  }

  #start(): void {
    this.#kicked = false
    this.#startedMs = performance.now()
    this.#running = this.#work().then((delayMs) => {
      this.#running = undefined
      if (!this.#stopped) this.#schedule(this.#kicked ? 0 : delayMs)
    })
  }
}
