import { ExpiringTable, type TableColumns } from '../../inbox/internal.ts'
import {
  boundedWait,
  isFenbuError,
  onAbort,
  sleep,
  type Timer,
  withTimeout,
} from '../../platform/base/index.ts'
import type { TransactionId } from '../../protocols/atomic-commit/index.ts'
import { runningCall } from '../../rpc/internal.ts'
import type { TransactionWorld } from '../../sql/internal.ts'
import {
  ConnectionHolder,
  isConflict,
  TransactionHolder,
  txError,
  waitingHolder,
} from '../../sql/internal.ts'
import { TxAborted } from '../errors.ts'
import type { ResolvedTransactionsOptions } from '../options.ts'
import { Branch } from '../resource/branch.ts'
import { checkCanPrepare, preparedIn } from '../resource/operations.ts'
import type { ResourceManager } from '../resource/resource-manager.ts'
import type { OpenTransaction } from '../run/open-transaction.ts'
import { awaitTransactions, enclose } from '../run/propagation.ts'
import { type BranchOutcome, callerOf } from './protocol.ts'

/** Rows are kept for longer than a `Settlement` retries. */
export const BRANCH_TABLE: TableColumns & { readonly retentionMs: number } = {
  name: 'fenbu_part',
  module: 'transaction',
  key: ['name'],
  values: ['outcome'],
  retentionMs: 30 * 24 * 3_600_000,
}
/** Retry interval while MariaDB has not detached a branch from its connection, in ms. */
const RETRY_MS = 100

type BranchMethod = 'prepare' | 'commit' | 'abort' | 'detach'
type Work<Result> = (tx: OpenTransaction) => Promise<Result>

interface HeldBranch {
  readonly branch: Branch
  readonly expiry: Timer
  /** Stands for the caller's transaction in the admission to the pool. */
  readonly caller: ConnectionHolder
}

/** The services that `RemoteBranches` needs from the `Transactions` that owns the database. */
export interface RemoteBranchHost {
  /** The `Transactions` whose `run` joins a remote branch. */
  readonly owner: object
  /** Creates the subordinate transaction. Fails once `close` was called. */
  open(name: TransactionId, holder: TransactionHolder): OpenTransaction
  /** Runs a separate local transaction. */
  run<Result>(work: Work<Result>): Promise<Result>
  sendEvents(): void
}

/**
 * The branches that remote callers have in one database. Each branch first inserts a row with the outcome `committed`,
 * which becomes visible if and only if it commits. Ending a branch that has no such row inserts `rolled back`, which
 * also rejects a late call.
 */
export class RemoteBranches {
  readonly table: ExpiringTable
  readonly #database: ResourceManager
  readonly #host: RemoteBranchHost
  readonly #options: ResolvedTransactionsOptions
  readonly #world: TransactionWorld
  readonly #working = new Map<string, Promise<unknown>>()
  /**
   * Prepared branches that keep their connection, because all other connections of the pool may be waiting for their
   * locks.
   */
  readonly #held = new Map<string, HeldBranch>()

  constructor(
    database: ResourceManager,
    host: RemoteBranchHost,
    options: ResolvedTransactionsOptions,
    world: TransactionWorld,
  ) {
    this.#database = database
    this.table = new ExpiringTable(database, BRANCH_TABLE, world)
    this.#host = host
    this.#options = options
    this.#world = world
  }

  /** Runs `work` in a new branch, and resolves when it is prepared. `signal` aborts when the caller gives up. */
  async prepare<Result>(name: TransactionId, signal: AbortSignal, work: Work<Result>): Promise<Result> {
    if (this.#working.has(name) || this.#held.has(name)) throw cameTooLate(name)
    const working = this.#prepare(name, signal, work)
    this.#working.set(name, working)
    try {
      return await working
    } catch (cause) {
      if (!isConflict(cause)) throw cause
      // Driver errors are not sent to the caller, so the conflict gets a fenbu code.
      const text = `${name} timed out waiting for a lock in ${this.#database.name}, held by another transaction or by an earlier call of its own`
      throw txError('TX_CONFLICT', text, { cause })
    } finally {
      this.#working.delete(name)
    }
  }

  async isPrepared(name: TransactionId): Promise<boolean> {
    return (
      this.#held.has(name) || (await preparedIn(this.#database)).some((each) => each.transaction === name)
    )
  }

  /** Completes a branch of any instance, and returns its final outcome, also if it was never prepared. Idempotent. */
  async end(name: TransactionId, wanted: BranchOutcome): Promise<BranchOutcome> {
    await Promise.allSettled([this.#working.get(name)])
    const decision = wanted === 'committed' ? 'commit' : 'abort'
    const held = this.#take(name)
    const isCompleted = held !== undefined && (await this.#call(held, decision)) && !held.wasMissing
    if (!isCompleted) await this.#endRecovered(name, decision)
    if (wanted === 'committed') this.#host.sendEvents()
    return isCompleted && wanted === 'committed' ? wanted : this.#seal(name)
  }

  /** Prepared branches stay prepared, for other instances to complete. */
  async close(): Promise<void> {
    await awaitTransactions(this.#working.values())
    await Promise.all([...this.#held.keys()].map((name) => this.#detach(name)))
  }

  async #prepare<Result>(name: TransactionId, signal: AbortSignal, work: Work<Result>): Promise<Result> {
    const caller = this.#callerOf(name)
    const isRemote = !(caller instanceof TransactionHolder)
    const transaction = this.#host.open(name, new TransactionHolder(caller, isRemote))
    transaction.holder.calledWith({ remainingMs: runningCall()?.remainingMs() })
    await this.#checkNotHeldByCaller(name)
    await this.table.open()
    const branch = await this.#begin(transaction, signal)
    let result: Result
    try {
      result = await this.#perform(transaction, signal, async () => {
        if (!(await this.#insertOutcome(branch, name, 'committed'))) throw cameTooLate(name)
        const returned = await work(transaction)
        // Before the transaction ends, which would tell the admission that its connection is about to be returned.
        branch.handOver(caller)
        return returned
      })
    } catch (error) {
      transaction.revoke()
      await this.#call(branch, 'abort')
      throw transaction.endedWithin ?? error
    }
    if ((await this.#call(branch, 'prepare')) !== 'yes') {
      // If the branch was prepared despite the error, the caller rolls it back.
      if (branch.hasTimedOut) throw this.#unanswered(transaction.gid, branch.problem)
      if (!isConflict(branch.problem)) await checkCanPrepare(this.#database)
      throw branch.problem
    }
    // The decision may reach another instance, and MariaDB lets that complete the branch only once this connection
    // closes.
    const expiry = this.#world.timers.after(this.#options.lockTimeoutMs, () => void this.#detach(name))
    this.#held.set(name, { branch, expiry, caller })
    return result
  }

  /** A prepared branch keeps its connection until the caller ends, so the caller's further calls must not queue behind it. */
  #callerOf(name: TransactionId): ConnectionHolder {
    const gid = callerOf(name)
    for (const [other, { caller }] of this.#held) if (callerOf(other) === gid) return caller
    return waitingHolder() ?? new ConnectionHolder()
  }

  /** The wait for admission ends after `timeoutMs`, or when the caller gives up. */
  #begin(transaction: OpenTransaction, signal: AbortSignal): Promise<Branch> {
    const { gid } = transaction
    const { timeoutMs } = this.#options
    const begun = transaction.branch(this.#database)
    if (transaction.holder.permits.every(({ isGranted }) => isGranted)) return begun

    const timer = this.#world.timers.after(timeoutMs, () => {
      const text = `the branch of ${gid} did not begin within ${timeoutMs} ms: ${transaction.poolWait}`
      transaction.leaveQueues(new TxAborted('TX_ABORTED', gid, text))
    })
    const removeListener = onAbort(signal, (reason) => transaction.leaveQueues(reason))
    return begun.finally(() => {
      timer.cancel()
      removeListener()
    })
  }

  #unanswered(gid: TransactionId, cause: unknown): Error {
    const limitMs = 2 * this.#options.commitTimeoutMs
    const text = `${this.#database.name} did not prepare the branch of ${gid} within ${limitMs} ms (twice commitTimeoutMs), and its connection was closed`
    return new TxAborted('TX_ABORTED', gid, text, cause)
  }

  /** Settles with `work`, or rejects on a timeout or when the caller gives up. */
  #perform<Result>(transaction: OpenTransaction, signal: AbortSignal, work: Work<Result>): Promise<Result> {
    const { gid } = transaction
    const { timeoutMs } = this.#options
    const timedOut = (): Error => {
      const text = `the branch of ${gid} in ${this.#database.name} took more than ${timeoutMs} ms`
      const { poolWait } = transaction
      return new TxAborted('TX_ABORTED', gid, poolWait ? `${text}; ${poolWait}` : text)
    }
    return boundedWait(this.#world.timers, { timeoutMs, signal, timedOut }, (resolve, reject) => {
      enclose(this.#host.owner, transaction, () => transaction.perform(work)).then(resolve, reject)
      // The caller revokes the transaction and rolls it back.
      return () => {}
    })
  }

  /** An SQLite file has one prepared branch at a time, so a second call of the same transaction would deadlock. */
  async #checkNotHeldByCaller(name: TransactionId): Promise<void> {
    const [found] = this.#database.file === undefined ? [] : await preparedIn(this.#database)
    if (found === undefined || callerOf(found.transaction) !== callerOf(name)) return
    const text = `${this.#database.name} is an SQLite file that an earlier call of ${callerOf(name)} holds: do all work there in one call`
    throw found.transaction === name ? cameTooLate(name) : txError('TX_NESTED', text)
  }

  /** No coordinator of this process knows a remote branch, so the deadline of each of its calls is enforced here. */
  async #call<Method extends BranchMethod>(
    branch: Branch,
    method: Method,
  ): Promise<Awaited<ReturnType<Branch[Method]>>> {
    const { clock, timers } = this.#world
    const { commitTimeoutMs } = this.#options
    const called = branch[method]() as ReturnType<Branch[Method]>
    const ended = called.then(() => true)
    do branch.enforceDeadline(clock.monotonicMs(), 2 * commitTimeoutMs)
    while (!(await withTimeout(timers, commitTimeoutMs / 4, ended, () => false)))
    return await called
  }

  async #detach(name: string): Promise<void> {
    const branch = this.#take(name)
    if (branch) await this.#call(branch, 'detach')
  }

  #take(name: string): Branch | undefined {
    const held = this.#held.get(name)
    this.#held.delete(name)
    held?.expiry.cancel()
    return held?.branch
  }

  async #endRecovered(name: TransactionId, decision: 'commit' | 'abort'): Promise<void> {
    const branch = Branch.recovered(this.#database, name)
    for (let waitedMs = 0; !(await this.#call(branch, decision)); waitedMs += RETRY_MS) {
      if (!isFenbuError(branch.problem, 'TX_UNAVAILABLE') || waitedMs >= this.#options.commitTimeoutMs)
        throw branch.problem
      await sleep(this.#world.timers, RETRY_MS)
    }
  }

  /**
   * Makes the outcome final. Fails with `TX_CONFLICT` if a duplicate call has prepared meanwhile; the retry completes
   * that.
   */
  async #seal(name: TransactionId): Promise<BranchOutcome> {
    await this.table.open()
    return this.#host.run(async (tx) => {
      const branch = await tx.branch(this.#database)
      if (await this.#insertOutcome(branch, name, 'rolled back')) return 'rolled back'
      const text = `select outcome from ${this.table.name} where name = $1`
      return (await branch.query<{ outcome: BranchOutcome }>(text, [name]))[0]!.outcome
    })
  }

  /** False if the branch already has a row. Waits for a concurrent insert of it. */
  async #insertOutcome(branch: Branch, name: string, outcome: BranchOutcome): Promise<boolean> {
    return (
      (await this.#database.dialect.tables!.insertIfAbsent(branch, this.table.name, [{ name, outcome }]))
        .length > 0
    )
  }
}

function cameTooLate(name: string): Error {
  return txError(
    'TX_STEP_OVER',
    `the call for ${name} came a second time, or after its transaction had ended`,
  )
}
