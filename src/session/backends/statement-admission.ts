import { Semaphore, type Timers } from '../../platform/base/index.ts'

/** Connections of a pool that writes leave free, so that reads go on while writes wait for a lock or a standby. */
const READ_CONNECTIONS = 2

/**
 * Divides the connections of a session store's pool between reads and writes.
 *
 * A request reads its session and then saves it. The driver's pool is first in, first out, so under overload
 * each save would wait behind the reads of newer requests, and most requests would fail after their work.
 * Therefore, once a write has timed out here, reads wait here too, and get the connections that writes leave.
 * Writes do not always go first, because that would double the wait of the last read of a burst.
 */
export class StatementAdmission {
  readonly #timeoutMs: number
  readonly #writers: Semaphore
  /** Counts the statements that have a connection, or wait for one in the driver's pool. */
  readonly #connections: Semaphore
  /** True from the timeout of a waiting write until a read finds a free connection. */
  #prefersWrites = false

  constructor(timers: Timers, poolSize: number, timeoutMs: number) {
    this.#timeoutMs = timeoutMs
    // A request has one read and one write, so writes need at least half of a small pool.
    this.#writers = new Semaphore(timers, Math.max(Math.ceil(poolSize / 2), poolSize - READ_CONNECTIONS))
    // With a pool of one, a read must still be able to queue behind the write.
    this.#connections = new Semaphore(timers, Math.max(2, poolSize))
  }

  async read<Result>(statement: () => Promise<Result>): Promise<Result> {
    if (this.#connections.tryAcquire()) this.#prefersWrites = false
    else if (!this.#prefersWrites) this.#connections.forceAcquire()
    else if (!(await this.#connections.acquire(this.#timeoutMs))) throw this.#timedOut()

    try {
      return await statement()
    } finally {
      this.#connections.release()
    }
  }

  async write<Result>(statement: () => Promise<Result>): Promise<Result> {
    if (!(await this.#writers.acquire(this.#timeoutMs))) {
      this.#prefersWrites = true
      throw this.#timedOut()
    }

    this.#connections.forceAcquire()
    try {
      return await statement()
    } finally {
      this.#writers.release()
      this.#connections.release()
    }
  }

  #timedOut(): Error {
    return new Error(`no connection within ${this.#timeoutMs} ms`)
  }
}
