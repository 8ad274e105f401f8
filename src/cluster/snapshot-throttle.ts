import type { Timers } from '../base/index.ts'

/** Bytes of snapshot for each byte of entries: so the log grows by an eighth of the state while that is written. */
const BYTES_PER_LOG_BYTE = 8
/** A state of this size is written without a rest. */
const CREDIT_BYTES_MAX = 8 * 2 ** 20
const WAIT_MS_MAX = 100
/** Between single requests: a whole slice would hold up one in thirty for longer than it takes itself. */
const SLICE_BYTES_MIN = 16 * 1024

/**
 * Writes a snapshot as fast as the log grows, and otherwise a slice now and then. Nobody waits for it, and at full speed it
 * takes a core and the disk from those who do wait (docs/internals/adr/0139-snapshots-keep-step-with-the-log.md).
 */
export class SnapshotThrottle {
  readonly #timers: Timers
  #creditBytes = CREDIT_BYTES_MAX
  #isLifted = false
  #wake: (() => void) | undefined

  constructor(timers: Timers) {
    this.#timers = timers
  }

  logGrew(bytes: number): void {
    this.#creditBytes = Math.min(CREDIT_BYTES_MAX, this.#creditBytes + bytes * BYTES_PER_LOG_BYTE)
    if (this.#creditBytes > 0) this.#wake?.()
  }

  /** Somebody waits for the end after all. */
  lift(): void {
    this.#isLifted = true
    this.#wake?.()
  }

  /** Resolves when the slice after one of so many bytes is due, with the bytes that it may have. */
  async nextSlice(writtenBytes: number): Promise<number> {
    this.#creditBytes -= writtenBytes
    if (this.#creditBytes <= 0 && !this.#isLifted) await this.#awaitCredit()
    const isQuiet = this.#creditBytes <= 0
    if (isQuiet) this.#creditBytes = 0
    return isQuiet || this.#isLifted ? Number.POSITIVE_INFINITY : Math.max(SLICE_BYTES_MIN, this.#creditBytes)
  }

  async #awaitCredit(): Promise<void> {
    const timer = this.#timers.after(WAIT_MS_MAX, () => this.#wake?.())
    await new Promise<void>((resolve) => {
      this.#wake = resolve
    })
    timer.cancel()
    this.#wake = undefined
  }
}
