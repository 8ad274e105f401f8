import { type Timers, withTimeout } from '../../platform/base/index.ts'

/** Snapshot bytes allowed per byte of new entries, so the log grows by an eighth of the state during a snapshot. */
const BYTES_PER_LOG_BYTE = 8
/** A state up to this size is written without waiting. */
const CREDIT_BYTES_MAX = 8 * 2 ** 20
const WAIT_MS_MAX = 100
/**
 * Smallest slice, used between single requests. A full slice would delay one request in thirty by more than its own
 * duration.
 */
const SLICE_BYTES_MIN = 16 * 1024

/**
 * Paces a snapshot by the growth of the log, with an occasional slice when the log is idle. No client waits for a
 * snapshot, and at full speed it would take a core and the disk from those that do wait (docs/internals/cluster.md,
 * "Performance").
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

  /** Removes the throttle, because something now waits for the snapshot. */
  lift(): void {
    this.#isLifted = true
    this.#wake?.()
  }

  /** Waits until the next slice is due after `writtenBytes`, and returns its maximum size. */
  async nextSlice(writtenBytes: number): Promise<number> {
    this.#creditBytes -= writtenBytes
    if (this.#creditBytes <= 0 && !this.#isLifted) await this.#awaitCredit()
    const isQuiet = this.#creditBytes <= 0
    if (isQuiet) this.#creditBytes = 0
    return isQuiet || this.#isLifted ? Number.POSITIVE_INFINITY : Math.max(SLICE_BYTES_MIN, this.#creditBytes)
  }

  async #awaitCredit(): Promise<void> {
    const woken = new Promise<void>((resolve) => {
      this.#wake = resolve
    })
    await withTimeout(this.#timers, WAIT_MS_MAX, woken, () => undefined)
    this.#wake = undefined
  }
}
