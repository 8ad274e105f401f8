import { isFenbuError, shownError, type Timers, withTimeout } from '../../platform/base/index.ts'
import type { TransactionEnd, TransactionId } from '../../protocols/atomic-commit/index.ts'
import type { Begun, TransactionCoordinator } from '../coordinator/coordinator.ts'
import type { RecoveryManager } from '../coordinator/recovery.ts'
import { heuristicRollback, isConflict, TxAborted, TxOutcomeUnknown } from '../errors.ts'
import type { TableRelay } from '../outbox/table-relay.ts'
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

  async run<Result>(work: (tx: OpenTransaction) => Promise<Result>): Promise<Result> {
    const coordinator = this.#host.recovery.current ?? (await this.#host.recovery.own())
    const begun = await coordinator.begin()
    const transaction = this.#host.open(begun.id, coordinator)
    let result: Result
    try {
      result = await this.#work(work, transaction, coordinator, begun)
    } catch (error) {
      throw await this.#abandon(transaction, coordinator, error)
    }
    coordinator.commit(begun.id, transaction.pivot)
    const end = await this.#endOf(begun, coordinator)
    if (end.type !== 'committed')
      throw (
        (await lossOfSteps(transaction, coordinator)) ??
        errorOf(begun, end, await Promise.all(transaction.branches.values()), coordinator)
      )
    if (!transaction.isSettled) await this.#settled(transaction)
    for (const listener of transaction.commitListeners) listener()
    for (const name of transaction.publishedIn)
      this.#host.outboxes.get(name)!.wake(transaction.hasEventOptions)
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
      // The error is created only if needed, because that costs more than everything else here.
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
    // After a timeout, the function may still be running.
    if (transaction.hasReturned) await this.#settled(transaction)
    else transaction.revoke()
    return (
      (await lossOfSteps(transaction, coordinator)) ??
      transaction.endedWithin ??
      this.#explained(error, transaction)
    )
  }

  /** Returns the function's error as it is, except that conflicts and disk failures become `TxAborted`. */
  #explained(error: unknown, { gid, refusedBy }: OpenTransaction): unknown {
    const aborted = (code: TxAborted['code'], cause: unknown): Error =>
      new TxAborted(code, gid, `${gid} was rolled back: ${shownError(cause)}`, cause)
    if (isFenbuError(error, 'TX_DISK_FULL') || isFenbuError(error, 'TX_FILE_FAILED'))
      return aborted('TX_ABORTED', error)
    if (!isConflict(error)) return error
    // A retry would not help if an orphaned branch holds the lock.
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
 * Saga steps have no commit marker. A missing step record means a loss only if this process still owns the lease: a new
 * owner deletes the records that it has completed.
 */
async function lossOfSteps(
  { lossOfSteps: loss }: OpenTransaction,
  coordinator: TransactionCoordinator,
): Promise<Error | undefined> {
  return loss && (await coordinator.confirmLease()) ? loss : undefined
}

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
