import { type FileHost, type FilePromises, Taken } from './file-host.ts'
import { Turns } from './turns.ts'
import { before, type Waiter } from './waiter.ts'

/** An SQLite file in two-phase commit, as one process sees it: who writes when, how promises end, what waits for the disk. */
export class FileParticipant<Redo> {
  readonly host: FileHost<Redo>
  /** Of those in this process who want to write. */
  readonly turns: Turns

  constructor(host: FileHost<Redo>) {
    this.host = host
    this.turns = new Turns(host.timers)
  }

  /** Ends a promise, whoever made it. False if it is not there any more. `keep` has to follow either way. */
  end(gid: string, decision: 'commit' | 'rollback', waiter: Waiter<boolean>): void {
    const end = (promises: FilePromises<Redo>): boolean => {
      const redo = promises.remove(gid)
      if (redo !== undefined && decision === 'commit') promises.redo(redo)
      return redo !== undefined
    }
    this.insist(() => this.host.withPromises(end), waiter)
  }

  /** Resolves when the decision may be forgotten. A promise that a loss of power brings back after that is rolled back. */
  keep(decision: 'commit' | 'rollback', waiter: Waiter): void {
    if (decision === 'commit') this.host.sync(waiter)
    else waiter.resolve()
  }

  /** Statements that commit by themselves, in their turn if others write. What they did and saw is on disk afterwards. */
  change<Result>(statements: () => Result | Taken, waiter: Waiter<Result>): void {
    const changed = before(waiter, (result: Result) => {
      this.host.sync(before(waiter, () => waiter.resolve(result)))
    })
    if (this.#attempt(statements, changed) === undefined) return
    this.turns.take(this.host.waitMs, (isMine) =>
      this.insist(statements, isMine ? this.#endingTurn(changed) : changed),
    )
  }

  /** Tries again as long as others write; then fails with the host's conflict. */
  insist<Result>(
    statements: () => Result | Taken,
    waiter: Waiter<Result>,
    forMs: number = this.host.waitMs,
  ): void {
    const { clock, timers, lookMs } = this.host
    const untilMs = clock.monotonicMs() + forMs
    const look = (): void => {
      const taken = this.#attempt(statements, waiter)
      if (taken === undefined) return
      if (clock.monotonicMs() < untilMs) timers.after(lookMs, look)
      else waiter.reject(this.host.conflict(forMs, taken))
    }
    look()
  }

  /** Undefined if the waiter has its answer. */
  #attempt<Result>(statements: () => Result | Taken, waiter: Waiter<Result>): Taken | undefined {
    let result: Result | Taken
    try {
      result = this.host.attempt(statements)
    } catch (error) {
      waiter.reject(error)
      return undefined
    }
    if (result instanceof Taken) return result
    waiter.resolve(result)
    return undefined
  }

  #endingTurn<Result>(waiter: Waiter<Result>): Waiter<Result> {
    return {
      resolve: (result) => {
        this.turns.end()
        waiter.resolve(result)
      },
      reject: (error) => {
        this.turns.end()
        waiter.reject(error)
      },
    }
  }
}
