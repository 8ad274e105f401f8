const INTERVAL_MS = 200

/** A progress counter on the last line of the terminal. Prints nothing if stderr is not a terminal. */
export class Progress {
  readonly #what: string
  #count = 0
  #shownMs = performance.now()
  #isShown = false

  /** `what` is the label after the number, such as `znodes deleted`. */
  constructor(what: string) {
    this.#what = what
  }

  get count(): number {
    return this.#count
  }

  step(): void {
    this.#count++
    const nowMs = performance.now()
    if (!process.stderr.isTTY || nowMs - this.#shownMs < INTERVAL_MS) return
    this.#shownMs = nowMs
    this.#isShown = true
    process.stderr.write(`\r${this.#count} ${this.#what}`)
  }

  /** Erases the line. */
  end(): void {
    if (this.#isShown) process.stderr.write('\r\u001b[K')
    this.#isShown = false
  }
}

/** Replaces the last line of the terminal on stderr; an empty text erases it. Does nothing if stderr is not a terminal. */
export function showStatusLine(text: string): void {
  if (process.stderr.isTTY) process.stderr.write(`\r${text}\u001b[K`)
}
