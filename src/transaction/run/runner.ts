import type { TableRelay } from '../../outbox/internal.ts'
import { abortable, isFenbuError, shownError, type Timers, withTimeout } from '../../platform/base/index.ts'
import type { TransactionEnd, TransactionId } from '../../protocols/atomic-commit/index.ts'
import { isConflict } from '../../sql/internal.ts'
import type { Begun, TransactionCoordinator } from '../coordinator/coordinator.ts'
import type { RecoveryManager } from '../coordinator/recovery.ts'
import { heuristicRollback, TxAborted, TxOutcomeUnknown } from '../errors.ts'
import type { Branch } from '../resource/branch.ts'
import type { OpenTransaction } from './open-transaction.ts'
import { enclose } from './propagation.ts'

/** Longest wait of `run` for phase two, in ms. Phase two continues in the background after that. */
export const SETTLE_MS = 2_000

interface RunnerHost {
  /** The `Transactions` whose nested runs join the transaction. */
  readonly owner: object
  readonly recovery: RecoveryManager
  /** By database. */
  readonly outboxes: ReadonlyMap<string, TableRelay>
  readonly commitTimeoutMs: number
  readonly timers: Timers
  open(gid: TransactionId, coordinator: TransactionCoordinator): OpenTransaction
}

/**
 * Runs a transaction from begin to outcome: calls the application's function, asks the coordinator to commit or abort,
 * and turns the outcome into a result or an error.
 */
export class Runner {
  readonly #host: RunnerHost

  constructor(host: RunnerHost) {
    this.#host = host
  }

  /** If `signal` aborts before the function has returned, the transaction is rolled back as at its time limit. */
  async run<Result>(work: (tx: OpenTransaction) => Promise<Result>, signal?: AbortSignal): Promise<Result> {
    const coordinator = this.#host.recovery.current ?? (await this.#host.recovery.own())
    const begun = await coordinator.begin()
    const transaction = this.#host.open(begun.id, coordinator)

    let result: Result
    try {
      signal?.throwIfAborted()
      result = await abortable(this.#work(work, transaction, coordinator, begun), signal)
    } catch (error) {
      throw await this.#abandon(transaction, coordinator, error)
    }

    // The coordinator collects the votes and logs its decision.
    coordinator.commit(begun.id, transaction.pivot)
    const end = await this.#endOf(begun, coordinator)
    if (end.type !== 'committed') {
      const lostSteps = await lossOfSteps(transaction, coordinator)
      if (lostSteps) throw lostSteps
      const branches = await Promise.all(transaction.branches.values())
      throw errorOf(begun, end, branches, coordinator)
    }

    // The decision is final. The changes and the events of a branch become visible only when phase two has committed it.
    if (!transaction.isSettled) await this.#settled(transaction)
    for (const listener of transaction.commitListeners) listener()
    for (const name of transaction.publishedIn) this.#host.outboxes.get(name)!.wake()

    // Phase two may have found that a participant has lost its part of the transaction. The caller must learn of that.
    const loss = transaction.lossOfSteps && (await lossOfSteps(transaction, coordinator))
    if (loss) throw loss
    if (transaction.heuristicServices.length > 0)
      throw heuristicRollback(begun.id, transaction.heuristicServices, '--steps-resolved')
    const { heuristicDatabases } = transaction
    if (heuristicDatabases.length > 0) throw heuristicRollback(begun.id, heuristicDatabases)

    transaction.dropBranches()
    return result
  }

  /** Waits briefly for phase two. The outcome is final, so a database that does not answer is not waited for. */
  #settled(transaction: OpenTransaction): Promise<void> {
    return withTimeout(this.#host.timers, SETTLE_MS, transaction.settled(), () => {})
  }

  /** Settles with the function, or rejects when the coordinator aborts the transaction. */
  #work<Result>(
    work: (tx: OpenTransaction) => Promise<Result>,
    transaction: OpenTransaction,
    coordinator: TransactionCoordinator,
    begun: Begun,
  ): Promise<Result> {
    return new Promise((resolve, reject) => {
      let isWorking = true

      // The coordinator can end the transaction while the function runs, as at its time limit. The error is created only
      // in that case, because creating it costs more than everything else here.
      void begun.ended.then((end) => {
        if (!isWorking) return
        transaction.abortCause = errorOf(begun, end, [], coordinator, transaction.poolWait)
        reject(transaction.abortCause)
      })

      enclose(this.#host.owner, transaction, () => transaction.perform(work)).then((result) => {
        isWorking = false
        resolve(result)
      }, reject)
    })
  }

  /** Rolls back a transaction whose function failed, and returns the error for the caller. */
  async #abandon(
    transaction: OpenTransaction,
    coordinator: TransactionCoordinator,
    error: unknown,
  ): Promise<unknown> {
    coordinator.abort(transaction.gid)
    transaction.leaveQueues()

    // After a timeout, the function may still be running. It is not waited for, but gets no further connection.
    if (transaction.hasReturned) await this.#settled(transaction)
    else transaction.revoke()

    // These two errors say that the rollback may be incomplete, so they take precedence over the function's own error.
    const lostSteps = await lossOfSteps(transaction, coordinator)
    return lostSteps ?? transaction.endedWithin ?? this.#explained(error, transaction)
  }

  /** Returns the function's error as it is, except that conflicts and disk failures become `TxAborted`. */
  #explained(error: unknown, { gid, refusedBy }: OpenTransaction): unknown {
    const aborted = (code: TxAborted['code'], cause: unknown): Error =>
      new TxAborted(code, gid, `${gid} was rolled back: ${shownError(cause)}`, cause)
    if (isFenbuError(error, 'TX_DISK_FULL') || isFenbuError(error, 'TX_FILE_FAILED'))
      return aborted('TX_ABORTED', error)
    if (!isConflict(error)) return error

    // `TX_CONFLICT` invites a retry, which would not help if an orphaned branch holds the lock.
    const orphan = refusedBy && this.#host.recovery.orphanIn(refusedBy)
    return orphan ? aborted('TX_ABORTED', orphan) : aborted('TX_CONFLICT', error)
  }

  /** Waits for the outcome: one `commitTimeoutMs` for the votes, and another for logging the decision. */
  #endOf({ ended }: Begun, coordinator: TransactionCoordinator): Promise<TransactionEnd> {
    return withTimeout(this.#host.timers, 2 * this.#host.commitTimeoutMs, ended, () => {
      const why = coordinator.problem === undefined ? 'no answer in time' : shownError(coordinator.problem)
      return { type: 'unknown', reason: `the decision could not be written yet (${why})` }
    })
  }
}

/**
 * Returns the error for saga steps whose records have disappeared from the log. That is a loss only if this process still
 * owns the lease: a new owner deletes the records of the steps that it has completed, and steps leave no commit marker
 * that would show this.
 */
async function lossOfSteps(
  { lossOfSteps: loss }: OpenTransaction,
  coordinator: TransactionCoordinator,
): Promise<Error | undefined> {
  return loss && (await coordinator.confirmLease()) ? loss : undefined
}

/** The caller's error for a transaction that was aborted or whose outcome is unknown. */
function errorOf(
  { id }: Begun,
  end: TransactionEnd,
  branches: readonly Branch[],
  coordinator: TransactionCoordinator,
  poolWait?: string,
): Error {
  const reason = end.type === 'committed' ? 'it has ended' : end.reason
  const problems = branches.map(({ problem }) => problem).filter((problem) => problem !== undefined)
  const endedWithin = problems.find((problem) => isFenbuError(problem, 'TX_ENDED_WITHIN'))
  if (endedWithin) return endedWithin

  // The protocol only knows that a vote or a write failed. The cause is the error of a branch, or else that of the log.
  const problem = problems[0] ?? coordinator.problem
  const because = problem === undefined ? reason : `${reason}: ${shownError(problem)}`
  if (end.type === 'unknown')
    return new TxOutcomeUnknown(id, `whether ${id} was committed is not known: ${because}`, problem)

  const code = isConflict(problem) ? 'TX_CONFLICT' : 'TX_ABORTED'
  const where = branches.map(({ database }) => database).join(', ') || 'its databases'
  const advice = coordinator.isFenced
    ? `; the coordinator lease expired (leaseMs) and nothing was committed in ${where}: retry the transaction`
    : ''
  const waited = poolWait === undefined ? '' : `; ${poolWait}`
  return new TxAborted(code, id, `${id} was rolled back: ${because}${advice}${waited}`, problem)
}
