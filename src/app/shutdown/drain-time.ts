import { TIMER_MS_MAX, type Timer, wholeNumberOption, withTimeout } from '../../platform/base/index.ts'
import { nodeClock, nodeTimers, nodeUnrefTimers } from '../../platform/host/index.ts'

/** Options of `app.drain` and `app.close`. */
export interface ShutdownOptions {
  /** The drain time of this shutdown, in ms. Default: `drainTimeoutMs` of `connect`. A drain that has begun keeps its own. */
  readonly timeoutMs?: number
}

/** The time that an application's work gets to finish. Every wait of a shutdown counts from the same start. */
export class DrainTime {
  readonly #startMs = nodeClock.monotonicMs()
  /** Undefined if the application has set none: each kind of work then has its own default. */
  readonly #timeoutMs: number | undefined

  constructor(timeoutMs: number | undefined) {
    this.#timeoutMs = timeoutMs
  }

  /** The time that is left, in ms. Undefined if the application has set no drain time. */
  get leftMs(): number | undefined {
    if (this.#timeoutMs === undefined) return undefined
    const dueMs = this.#startMs + this.#timeoutMs
    return Math.max(0, Math.ceil(dueMs - nodeClock.monotonicMs()))
  }

  /** Calls `action` when half of the time that is left has passed. Without a drain time it never does. */
  afterHalf(action: () => void): Timer | undefined {
    const { leftMs } = this
    return leftMs === undefined ? undefined : nodeUnrefTimers.after(Math.ceil(leftMs / 2), action)
  }

  /** A time that lasts `extraMs` longer than what is left of this one. */
  extendedBy(extraMs: number): DrainTime {
    const { leftMs } = this
    return leftMs === undefined ? this : new DrainTime(Math.min(leftMs + extraMs, TIMER_MS_MAX))
  }

  /** Waits for work that has limits of its own, but not beyond the drain time. */
  async waitFor(work: Promise<void> | undefined): Promise<void> {
    const { leftMs } = this
    await (work === undefined || leftMs === undefined
      ? work
      : withTimeout(nodeTimers, leftMs, work, () => {}))
  }
}

/** Validates a drain time. Throws `OPTION_INVALID`. */
export function drainTimeOption(where: string, name: string, value: unknown): number | undefined {
  return value === undefined ? undefined : wholeNumberOption(where, name, value, 0, 0, TIMER_MS_MAX)
}
