import { Semaphore } from '../../../platform/base/index.ts'
import { nodeTimers } from '../../../platform/host/index.ts'

/** A handover needs two reads, and the next waiter's enqueue one. */
const READS_MAX = 4

/**
 * Limits the reads of one queue that a session has in flight. etcd sorts the whole queue for each, so the waiters of many
 * processes would otherwise keep it from answering any request in time.
 */
export class ReadLimit {
  readonly #permits = new Map<string, Semaphore>()

  isReached(queue: string): boolean {
    return this.#permits.get(queue)?.free === 0
  }

  async run<Result>(queue: string, read: () => Promise<Result>): Promise<Result> {
    const permits = this.#permits.get(queue) ?? new Semaphore(nodeTimers, READS_MAX)
    this.#permits.set(queue, permits)
    if (!permits.tryAcquire()) await permits.acquire(Number.POSITIVE_INFINITY)
    try {
      return await read()
    } finally {
      permits.release()
      if (permits.free === READS_MAX) this.#permits.delete(queue)
    }
  }
}
