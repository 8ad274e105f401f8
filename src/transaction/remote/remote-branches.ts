import type { TransactionId } from '../../atomic-commit/index.ts'
import { isFenbuError, type Timer } from '../../base/index.ts'
import { isConflict, TxAborted, txError } from '../errors.ts'
import type { ResolvedTransactionsOptions } from '../options.ts'
import { Branch } from '../resource/branch.ts'
import { ExpiringTable } from '../resource/expiring-table.ts'
import type { ResourceManager } from '../resource/resource-manager.ts'
import { checkCanPrepare, preparedIn } from '../resource/session.ts'
import type { OpenTransaction } from '../run/open-transaction.ts'
import { enclose } from '../run/propagation.ts'
import { pause, type TransactionWorld, within } from '../world.ts'
import { type BranchOutcome, callerOf } from './protocol.ts'

/** Kept for longer than a `Settlement` goes on asking. */
const TABLE = { name: 'fenbu_part', key: ['name'], values: ['outcome'], retentionMs: 30 * 24 * 3_600_000 }
/** How often a database is asked that has not taken a part over from its connection, ms. */
const RETRY_MS = 100

type Work<Result> = (tx: OpenTransaction) => Promise<Result>

/** What is needed of the `Transactions` that has the database. */
export interface RemoteBranchHost {
  /** Whose `run` joins a part. */
  readonly owner: object
  /** Fails once it is closing. */
  open(name: TransactionId): OpenTransaction
  /** A transaction that commits by itself. */
  run<Result>(work: Work<Result>): Promise<Result>
  sendEvents(): void
}

/**
 * The parts that callers have in one database. Each writes the row of its name before all else, saying `committed`: that
 * shows if and only if it has. Who ends a part and finds no such row writes `rolled back`, and so no call can come later.
 */
export class RemoteBranches {
  readonly #database: ResourceManager
  readonly #table: ExpiringTable
  readonly #host: RemoteBranchHost
  readonly #options: ResolvedTransactionsOptions
  readonly #world: TransactionWorld
  readonly #working = new Map<string, Promise<unknown>>()
  /** Prepared, and still with their connections: all others of the pool may be waiting for their rows. */
  readonly #held = new Map<string, { readonly branch: Branch; readonly expiry: Timer }>()

  constructor(
    database: ResourceManager,
    host: RemoteBranchHost,
    options: ResolvedTransactionsOptions,
    world: TransactionWorld,
  ) {
    this.#database = database
    this.#table = new ExpiringTable(database, TABLE, world.clock)
    this.#host = host
    this.#options = options
    this.#world = world
  }

  /** Resolves when the database has promised what the work has done. `signal`: the caller has given up. */
  async prepare<Result>(name: TransactionId, signal: AbortSignal, work: Work<Result>): Promise<Result> {
    if (this.#working.has(name) || this.#held.has(name)) throw cameTooLate(name)
    const working = this.#prepare(name, signal, work)
    this.#working.set(name, working)
    try {
      return await working
    } catch (cause) {
      if (!isConflict(cause)) throw cause
      // Errors of drivers do not reach the caller.
      const text = `others hold what ${name} needs in ${this.#database.name}, or an earlier call of its transaction does`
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

  /** How the part has ended for good, whoever prepared it, and if nobody did. May be called again. */
  async end(name: TransactionId, wanted: BranchOutcome): Promise<BranchOutcome> {
    await Promise.allSettled([this.#working.get(name)])
    const decision = wanted === 'committed' ? 'commit' : 'abort'
    const held = this.#take(name)
    const isCompleted = held !== undefined && (await held[decision]()) && !held.wasMissing
    if (!isCompleted) await this.#endRecovered(name, decision)
    if (wanted === 'committed') this.#host.sendEvents()
    return isCompleted && wanted === 'committed' ? wanted : this.#seal(name)
  }

  /** What is prepared stays so, for other instances to end. */
  async close(): Promise<void> {
    await Promise.allSettled(this.#working.values())
    await Promise.all([...this.#held.keys()].map((name) => this.#take(name)!.detach()))
  }

  async #prepare<Result>(name: TransactionId, signal: AbortSignal, work: Work<Result>): Promise<Result> {
    const transaction = this.#host.open(name)
    await this.#checkNotHeldByCaller(name)
    await this.#table.open()
    const branch = await transaction.branch(this.#database)
    let result: Result
    try {
      result = await this.#perform(transaction, signal, async () => {
        if (!(await this.#insertOutcome(branch, name, 'committed'))) throw cameTooLate(name)
        return work(transaction)
      })
    } catch (error) {
      transaction.revoke()
      await branch.abort()
      throw transaction.endedWithin ?? error
    }
    if ((await branch.prepare()) !== 'yes') {
      // If it has promised all the same, the caller rolls that back.
      if (!isConflict(branch.problem)) await checkCanPrepare(this.#database)
      throw branch.problem
    }
    // The decision may go to another instance, to which MariaDB leaves the part only without its connection.
    const expiry = this.#world.timers.after(
      this.#options.lockTimeoutMs,
      () => void this.#take(name)?.detach(),
    )
    this.#held.set(name, { branch, expiry })
    return result
  }

  /** Ends when the work does, or when nobody waits for it any more. */
  #perform<Result>(transaction: OpenTransaction, signal: AbortSignal, work: Work<Result>): Promise<Result> {
    const { gid } = transaction
    const { timeoutMs } = this.#options
    const done = new Promise<Result>((resolve, reject) => {
      signal.throwIfAborted()
      signal.addEventListener('abort', () => reject(signal.reason))
      enclose(this.#host.owner, transaction, () => transaction.perform(work)).then(resolve, reject)
    })
    return within(this.#world, timeoutMs, done, () => {
      const text = `the part of ${gid} in ${this.#database.name} took more than ${timeoutMs} ms`
      throw new TxAborted('TX_ABORTED', gid, text)
    })
  }

  /** A file has one promise at a time, and this one would be kept only after the call that waits for it. */
  async #checkNotHeldByCaller(name: TransactionId): Promise<void> {
    const [found] = this.#database.file === undefined ? [] : await preparedIn(this.#database)
    if (found === undefined || callerOf(found.transaction) !== callerOf(name)) return
    const text = `${this.#database.name} is an SQLite file that an earlier call of ${callerOf(name)} holds: do all work there in one call`
    throw found.transaction === name ? cameTooLate(name) : txError('TX_NESTED', text)
  }

  #take(name: string): Branch | undefined {
    const held = this.#held.get(name)
    this.#held.delete(name)
    held?.expiry.cancel()
    return held?.branch
  }

  async #endRecovered(name: TransactionId, decision: 'commit' | 'abort'): Promise<void> {
    const branch = Branch.recovered(this.#database, name)
    for (let waitedMs = 0; !(await branch[decision]()); waitedMs += RETRY_MS) {
      if (!isFenbuError(branch.problem, 'TX_UNAVAILABLE') || waitedMs >= this.#options.commitTimeoutMs)
        throw branch.problem
      await pause(this.#world, RETRY_MS)
    }
  }

  /** Fails with `TX_CONFLICT` if a copy of the call has prepared meanwhile: the next attempt ends that. */
  async #seal(name: TransactionId): Promise<BranchOutcome> {
    await this.#table.open()
    return this.#host.run(async (tx) => {
      const branch = await tx.branch(this.#database)
      if (await this.#insertOutcome(branch, name, 'rolled back')) return 'rolled back'
      const text = `select outcome from ${this.#table.name} where name = $1`
      return (await branch.query<{ outcome: BranchOutcome }>(text, [name]))[0]!.outcome
    })
  }

  /** False if the name has its row. Waits for others who are writing it. */
  async #insertOutcome(branch: Branch, name: string, outcome: BranchOutcome): Promise<boolean> {
    return (
      (await this.#database.dialect.tables!.insertIfAbsent(branch, this.#table.name, [{ name, outcome }]))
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
