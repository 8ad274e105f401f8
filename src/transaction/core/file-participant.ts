import { FifoMutex } from './fifo-mutex.ts'
import { Busy, type FileHost, type PreparedStore } from './file-host.ts'
import { andThen, type Waiter } from './waiter.ts'

/** An SQLite file in two-phase commit, as one process sees it: who writes when, how promises end, what waits for the disk. */
export class FileParticipant<Redo> {
  readonly host: FileHost<Redo>
  /** Of those in this process who want to write. */
  readonly mutex: FifoMutex

  constructor(host: FileHost<Redo>) {
    this.host = host
    this.mutex = new FifoMutex(host.timers)
  }

  /** Ends a promise, whoever made it. False if it is not there any more. `keep` has to follow either way. */
  complete(gid: string, decision: 'commit' | 'rollback', waiter: Waiter<boolean>): void {
    const complete = (store: PreparedStore<Redo>): boolean => {
      const redo = store.remove(gid)
      if (redo !== undefined && decision === 'commit') store.redo(redo)
      return redo !== undefined
    }
    this.retryWhileBusy(() => this.host.withPrepared(complete), waiter)
  }

  /** Resolves when the decision may be forgotten. A promise that a loss of power brings back after that is rolled back. */
  syncDecision(decision: 'commit' | 'rollback', waiter: Waiter): void {
    if (decision === 'commit') this.host.sync(waiter)
    else waiter.resolve()
  }

  /** Statements that commit by themselves, in their turn if others write. What they did and saw is on disk afterwards. */
  change<Result>(statements: () => Result | Busy, waiter: Waiter<Result>): void {
    const changed = andThen(waiter, (result: Result) => {
      this.host.sync(andThen(waiter, () => waiter.resolve(result)))
    })
    if (this.#attempt(statements, changed) === undefined) return
    this.mutex.acquire(this.host.waitMs, (isAcquired) =>
      this.retryWhileBusy(statements, isAcquired ? this.#releasingMutex(changed) : changed),
    )
  }

  /** Tries again as long as others write; then fails with the host's conflict. */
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

  /** Undefined if the waiter has its answer. */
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
