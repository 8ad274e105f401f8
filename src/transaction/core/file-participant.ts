import { andThen, Semaphore, type Waiter } from '../../platform/base/index.ts'
import { Busy, type FileHost, type PreparedStore } from './file-host.ts'

/**
 * An SQLite file as a participant in two-phase commit: orders the writers of one process, and completes prepared
 * branches.
 */
export class FileParticipant<Redo> {
  readonly host: FileHost<Redo>
  /** Orders the writers of this process. SQLite's own lock is not fair: it goes to the writer that happens to retry first. */
  readonly mutex: Semaphore

  constructor(host: FileHost<Redo>) {
    this.host = host
    this.mutex = new Semaphore(host.timers, 1)
  }

  /**
   * Commits or rolls back a prepared branch of any process. False if it is gone. `syncDecision` must follow either way.
   */
  complete(gid: string, decision: 'commit' | 'rollback', waiter: Waiter<boolean>): void {
    const complete = (store: PreparedStore<Redo>): boolean => {
      const redo = store.remove(gid)
      if (redo !== undefined && decision === 'commit') store.redo(redo)
      return redo !== undefined
    }
    this.retryWhileBusy(() => this.host.withPrepared(complete), waiter)
  }

  /** Resolves when the log may drop the decision. A rollback needs no sync: recovery repeats it (presumed abort). */
  syncDecision(decision: 'commit' | 'rollback', waiter: Waiter): void {
    if (decision === 'commit') this.host.sync(waiter)
    else waiter.resolve()
  }

  /** Runs autocommit statements, queueing behind other writers. Resolves when what they wrote and read is on disk. */
  change<Result>(statements: () => Result | Busy, waiter: Waiter<Result>): void {
    const changed = andThen(waiter, (result: Result) => {
      this.host.sync(andThen(waiter, () => waiter.resolve(result)))
    })
    if (this.#attempt(statements, changed) === undefined) return
    this.mutex.request(this.host.waitMs, (isAcquired) =>
      this.retryWhileBusy(statements, isAcquired ? this.#releasingMutex(changed) : changed),
    )
  }

  /** Retries while the file is busy, for up to `forMs`; then fails with the host's conflict error. */
  retryWhileBusy<Result>(
    statements: () => Result | Busy,
    waiter: Waiter<Result>,
    forMs: number = this.host.waitMs,
  ): void {
    const { clock, timers, pollMs } = this.host
    const untilMs = clock.monotonicMs() + forMs
    const poll = (): void => {
      const busy = this.#attempt(statements, waiter)
      if (busy === undefined) return
      if (clock.monotonicMs() < untilMs) timers.after(pollMs, poll)
      else waiter.reject(this.host.conflict(forMs, busy))
    }
    poll()
  }

  /** Undefined if the waiter was resolved or rejected. */
  #attempt<Result>(statements: () => Result | Busy, waiter: Waiter<Result>): Busy | undefined {
    let result: Result | Busy
    try {
      result = this.host.attempt(statements)
    } catch (error) {
      waiter.reject(error)
      return undefined
    }
    if (result instanceof Busy) return result
    waiter.resolve(result)
    return undefined
  }

  #releasingMutex<Result>(waiter: Waiter<Result>): Waiter<Result> {
    return {
      resolve: (result) => {
        this.mutex.release()
        waiter.resolve(result)
      },
      reject: (error) => {
        this.mutex.release()
        waiter.reject(error)
      },
    }
  }
}
