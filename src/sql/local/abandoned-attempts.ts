import { abortable, onAbort } from '../../platform/base/index.ts'

/**
 * The attempts whose callers have given up, but whose transactions are still open. A retry waits here, because it would
 * otherwise take another connection only to wait for their locks.
 */
export class AbandonedAttempts {
  /** By key: resolves when those attempts have ended. */
  readonly #ends = new Map<string, Promise<unknown>>()

  /** `key` is the same for an attempt and its retries. `signal` aborts when the caller gives up, and ends only the wait. */
  async after<Result>(
    key: string,
    signal: AbortSignal | undefined,
    attempt: () => Promise<Result>,
  ): Promise<Result> {
    const end = this.#ends.get(key)
    if (end) await abortable(end, signal)

    const running = attempt()
    const removeListener = onAbort(signal, () => this.#add(key, running))
    try {
      return await running
    } finally {
      removeListener()
    }
  }

  #add(key: string, abandoned: Promise<unknown>): void {
    const end = Promise.allSettled([this.#ends.get(key), abandoned]).then(() => {
      if (this.#ends.get(key) === end) this.#ends.delete(key)
    })
    this.#ends.set(key, end)
  }
}
