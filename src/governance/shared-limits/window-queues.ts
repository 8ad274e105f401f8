import { Semaphore } from '../../platform/base/index.ts'
import { nodeTimers } from '../../platform/host/internal.ts'

/** Requests that one process has in flight for one window. */
export const WINDOW_REQUESTS_MAX = 32

/** Requests of one window that are in flight or wait. */
export const WINDOW_BACKLOG_MAX = 10_000

/**
 * Lets the requests of one window wait in this process. A limiter exists for floods of one key, and in the store's own
 * queue such a flood would make the requests of all other keys time out.
 */
export class WindowQueues {
  readonly #queues = new Map<string, { permits: Semaphore | undefined; length: number }>()

  isFull(window: string): boolean {
    return this.#queues.get(window)?.length === WINDOW_BACKLOG_MAX
  }

  /** The wait needs no timeout, because each request before it has one. */
  async run<Result>(window: string, request: () => Promise<Result>): Promise<Result> {
    const queue = this.#queues.get(window) ?? { permits: undefined, length: 0 }
    this.#queues.set(window, queue)

    // Most windows never have a queue. When one begins, the requests in flight hold all permits.
    if (++queue.length > WINDOW_REQUESTS_MAX) queue.permits ??= new Semaphore(nodeTimers, 0)
    if (queue.permits) await queue.permits.acquire(Number.POSITIVE_INFINITY)

    try {
      return await request()
    } finally {
      queue.permits?.release()
      if (--queue.length === 0) this.#queues.delete(window)
    }
  }
}
