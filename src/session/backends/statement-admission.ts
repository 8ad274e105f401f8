import { Semaphore, type Timers } from '../../platform/base/index.ts'

/** Connections of a pool that writes leave free, so that reads go on while writes wait for a lock or a standby. */
const READ_CONNECTIONS = 2

export type OnAbandoned = (ended: Promise<void>) => void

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
  /** The number of writes that got no answer, and may still run. */
  #abandoned = 0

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

  /** A write that gets no answer passes a promise of its end to `onAbandoned`, and counts until then. */
  async write<Result>(statement: (onAbandoned: OnAbandoned) => Promise<Result>): Promise<Result> {
    if (!(await this.#writers.acquire(this.#timeoutMs))) {
      this.#prefersWrites = true
      throw this.#timedOut()
    }

    this.#connections.forceAcquire()
    const release = (): void => {
      this.#writers.release()
      this.#connections.release()
    }
    let isAbandoned = false
    try {
      return await statement((ended) => {
        isAbandoned = true
        this.#abandoned++
        void ended.then(() => {
          this.#abandoned--
          release()
        })
      })
    } finally {
      if (!isAbandoned) release()
    }
  }

  #timedOut(): Error {
    const cause = `; ${this.#abandoned} writes got no answer and may still run on the server; check that it is up, that its replica acknowledges commits, and for locks`
    return new Error(`no connection within ${this.#timeoutMs} ms${this.#abandoned > 0 ? cause : ''}`)
  }
}
