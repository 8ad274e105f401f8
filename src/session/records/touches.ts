import { withTimeout } from '../../platform/base/index.ts'
import { peerTimers } from '../../platform/host/index.ts'
import type { Problems } from '../problems.ts'
import type { Versioned } from './records.ts'

/** Longest wait of a request for its touch, in ms. */
const WAIT_MS_MAX = 1_000

/**
 * Runs the writes that only extend a session. A request waits for its touch, so that its next write has the current version,
 * but not while the store blocks writes: an overdue touch goes on alone, and no request waits until it has ended.
 */
export class Touches {
  readonly #waitMs: number
  readonly #problems: Problems
  /** Keys of the sessions whose touch no request waits for. They get no second one meanwhile. */
  readonly #detached = new Set<string>()
  #overdue = 0

  constructor(timeoutMs: number, problems: Problems) {
    this.#waitMs = Math.min(WAIT_MS_MAX, timeoutMs / 3)
    this.#problems = problems
  }

  /** Returns the result of `write`, or `loaded` if the store fails or is slow. */
  async run(
    key: string,
    loaded: Versioned,
    write: () => Promise<Versioned | undefined>,
  ): Promise<Versioned | undefined> {
    if (this.#detached.has(key)) return loaded
    const written = write().catch((error) => this.#problems.withoutTouch(loaded, error))
    const detach = async (): Promise<void> => {
      this.#detached.add(key)
      await written.catch((error) => this.#problems.report('touch', error))
      this.#detached.delete(key)
    }
    if (this.#overdue > 0) {
      void detach()
      return loaded
    }
    return withTimeout(peerTimers, this.#waitMs, written, () => {
      this.#overdue++
      void detach().then(() => this.#overdue--)
      return loaded
    })
  }
}
