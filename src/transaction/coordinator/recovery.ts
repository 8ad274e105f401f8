import { setMaxListeners } from 'node:events'
import {
  abortable,
  BackgroundTask,
  CloseDeadline,
  onAbort,
  runWithTimeout,
  shownError,
} from '../../platform/base/index.ts'
import { commandHint } from '../../platform/base/internal.ts'
import type { TransactionWorld } from '../../sql/internal.ts'
import { CLOSE_GRACE_MS, IN_PROBLEM_LIST, RUN_TIMEOUT_MS, txError } from '../../sql/internal.ts'
import { heuristicRollback } from '../errors.ts'
import type { CoordinatorLease, DecisionLog } from '../log/decision-log.ts'
import { callerOf } from '../remote/protocol.ts'
import { preparedIn } from '../resource/operations.ts'
import type { PreparedBranch, ResourceManager } from '../resource/resource-manager.ts'
import { withConnectionLimit } from './connection-limit.ts'
import { type CoordinatorOptions, TransactionCoordinator } from './coordinator.ts'

const RENEWAL_MS_MIN = 100
/** While nothing is prepared, the databases are listed at most this often, in ms. It matters only for short leases. */
const QUIET_LIST_MS = 2_000
/** Renewals and recovery scans in one lease period. */
const RENEWALS_PER_LEASE = 4
/** Most connections to each database that recovery uses, so that the application keeps some. */
const RECOVERY_CONNECTIONS_MAX = 4

export interface RecoveryOptions extends Omit<CoordinatorOptions, 'renewalMs'> {
  readonly leaseMs: number
}

/**
 * Owns the coordinator leases of this process: its own, for new transactions, and those acquired from dead processes,
 * until their transactions are recovered. It scans the databases for prepared branches.
 */
export class RecoveryManager {
  /** Called with the prepared branches of a database, including remote ones, at each scan that it answers. */
  onPrepared: ((database: string, branches: readonly PreparedBranch[]) => void) | undefined
  readonly #log: DecisionLog
  readonly #databases: readonly ResourceManager[]
  /** The same databases, with the connection limit of recovery. */
  readonly #recoveryDatabases: ReadonlyMap<string, ResourceManager>
  readonly #options: CoordinatorOptions
  readonly #world: TransactionWorld
  readonly #coordinators = new Map<string, TransactionCoordinator>()
  #current: TransactionCoordinator | undefined
  #own: Promise<TransactionCoordinator> | undefined
  readonly #scans: BackgroundTask
  /** Errors of the databases in the last recovery scan, by the description that `problems` shows. */
  readonly #scanErrors = new Map<string, unknown>()
  /** Prepared branches whose coordinator is not in the log. Only an operator can complete them. */
  #orphans: readonly PreparedBranch[] = []
  /** Until this time, a scan lists the databases only if it has acquired a lease. */
  #quietUntilMs = 0
  /** Aborts the listings of the scan in flight. */
  #listings = new AbortController()
  #isClosed = false
  /** True once `close` has begun to release the leases. */
  #isReleased = false

  constructor(
    decisionLog: DecisionLog,
    databases: readonly ResourceManager[],
    options: RecoveryOptions,
    world: TransactionWorld,
  ) {
    this.#log = decisionLog
    this.#databases = databases
    const limited = databases.map((database) =>
      withConnectionLimit(database, RECOVERY_CONNECTIONS_MAX, world.timers),
    )
    this.#recoveryDatabases = new Map(limited.map((database) => [database.name, database]))
    const renewalMs = Math.max(RENEWAL_MS_MIN, options.leaseMs / RENEWALS_PER_LEASE)
    this.#options = { ...options, renewalMs }
    this.#world = world
    this.#scans = new BackgroundTask(world, {
      run: (signal) => this.#scan(signal),
      // The databases have `commitTimeoutMs` to list their branches.
      timeoutMs: options.commitTimeoutMs + RUN_TIMEOUT_MS,
      intervalMs: renewalMs,
      backoffMs: renewalMs,
      backoffMsMax: RENEWALS_PER_LEASE * renewalMs,
      reporter: IN_PROBLEM_LIST,
    })
  }

  async open(): Promise<void> {
    await this.own()
    await this.#scan()
    this.#scans.schedule(this.#options.renewalMs)
  }

  /** The result of `own`, if it is available without waiting. */
  get current(): TransactionCoordinator | undefined {
    return this.#current?.isFenced === false ? this.#current : undefined
  }

  /** The coordinator for new transactions. Acquires a new lease if the previous one was lost, as after a long pause. */
  async own(): Promise<TransactionCoordinator> {
    if (this.current) return this.current
    const own = this.#own
    if (own !== undefined && !(await own).isFenced) return own
    // A concurrent call may have acquired one meanwhile.
    if (this.#own === own) {
      this.#own = this.#acquire()
      this.#own.catch(() => {
        this.#own = undefined
      })
    }
    return this.#own!
  }

  /** Blocked work and its causes. Empty when healthy. */
  get problems(): ReadonlyMap<string, unknown> {
    const problems = new Map(this.#scanErrors)
    if (this.#scans.problem !== undefined) problems.set('the recovery scan failed', this.#scans.problem)
    const unwritten = this.#current?.problem
    if (unwritten !== undefined) problems.set('decisions wait', unwritten)
    const trackers = [...this.#coordinators.values()].flatMap((coordinator) => [
      ...coordinator.markerTrackers,
    ])
    for (const [name, { heuristic, problem }] of trackers) {
      for (const gid of heuristic)
        problems.set(`${gid} needs repair in ${name}`, heuristicRollback(gid, [name]))
      if (problem !== undefined) problems.set(`commit markers in ${name} pile up`, problem)
    }
    for (const [gid, why] of this.#current?.unanswered ?? [])
      problems.set(`${gid} waits for the last agent`, why)
    for (const { stuck } of this.#coordinators.values())
      for (const { database, problem } of stuck)
        problems.set(`${database} cannot complete a prepared branch`, problem)
    for (const { name } of this.#databases) {
      const orphan = this.orphanIn(name)
      if (orphan) problems.set(`${name} waits for a decision that is lost`, orphan)
    }
    return problems
  }

  /** The error for a prepared branch in the database whose coordinator is not in the log, if there is one. */
  orphanIn(database: string): Error | undefined {
    const gid = this.#orphans.find((orphan) => orphan.database === database)?.transaction
    if (gid === undefined) return undefined
    const text = `${database} has prepared ${gid}, which the log does not know: configure the right log, or see ${commandHint('fenbu tx show', [gid])}`
    return txError('TX_LOG_LOST', text)
  }

  async close(): Promise<void> {
    const deadline = new CloseDeadline(this.#world.timers, () => this.#log.answers ?? 0)
    this.#isClosed = true

    // The scan may be acquiring leases, which must then be released too. Its lists are no longer needed.
    const abandon = this.#world.timers.after(CLOSE_GRACE_MS, () => this.#listings.abort())
    await deadline.wait(this.#scans.finish())
    abandon.cancel()
    void this.#scans.stop()

    this.#isReleased = true
    const left = [...this.#coordinators.values()].map((coordinator) => coordinator.release())
    // A lease that cannot be released expires soon.
    await deadline.wait(Promise.allSettled(left))
  }

  async #acquire(): Promise<TransactionCoordinator> {
    try {
      const coordinator = this.#begin(await this.#log.acquire())
      this.#current = coordinator
      return coordinator
    } catch (cause) {
      const text = `no transaction was begun: the decision log is unreachable: ${shownError(cause)}`
      throw txError('TX_UNAVAILABLE', text, { cause })
    }
  }

  #begin(lease: CoordinatorLease): TransactionCoordinator {
    const coordinator = new TransactionCoordinator(lease, this.#recoveryDatabases, this.#options, this.#world)

    // The log may grant a lease that this process has held before and lost. The coordinator of that time is then released.
    // After `close`, the new one is released instead. A failure is ignored, because the lease expires soon anyway.
    const obsolete = this.#isReleased ? coordinator : this.#coordinators.get(coordinator.name)
    obsolete?.release().catch(() => {})

    this.#coordinators.set(coordinator.name, coordinator)
    this.#quietUntilMs = 0
    return coordinator
  }

  /**
   * Lists the prepared branches of all databases, acquires expired leases, and passes each branch to its coordinator.
   * The log's own timeouts end its calls. A lease that an abandoned call has acquired is not renewed, and so expires.
   */
  async #scan(signal?: AbortSignal): Promise<void> {
    const own = await abortable(this.own(), signal)
    if (this.#world.clock.monotonicMs() < this.#quietUntilMs) await this.#acquireExpired([], signal)
    if (this.#world.clock.monotonicMs() < this.#quietUntilMs) return

    if (this.#isClosed) return

    const listings = new AbortController()
    this.#listings = listings
    setMaxListeners(0, listings.signal)
    const removeListener = onAbort(signal, (reason) => listings.abort(reason))
    const answers = await Promise.all(
      this.#databases.map((database) => this.#listPrepared(database, listings.signal)),
    )
    removeListener()
    signal?.throwIfAborted()
    const allPrepared = answers.flatMap((answer) => answer ?? [])
    const names = new Set(allPrepared.map(({ coordinator }) => coordinator))

    // Release the leases that are lost, and those whose recovery is complete. A database that has not answered may still
    // have a branch of any coordinator.
    const haveAllAnswered = !answers.includes(undefined)
    for (const [name, coordinator] of this.#coordinators) {
      const isDone = coordinator !== own && coordinator.isFinished && haveAllAnswered && !names.has(name)
      if (!isDone && !coordinator.isFenced) continue
      this.#coordinators.delete(name)
      await abortable(coordinator.release(), signal)
    }
    if (this.#isClosed) return

    const isQuiet = this.#coordinators.size === 1 && answers.every((answer) => answer?.length === 0)
    if (isQuiet) this.#quietUntilMs = this.#world.clock.monotonicMs() + QUIET_LIST_MS
    await this.#acquireExpired([...names], signal)

    // Each coordinator commits its branches that have a logged decision, and rolls back those of unknown transactions.
    for (const [at, prepared] of answers.entries()) {
      if (prepared === undefined) continue
      const database = this.#databases[at]!.name
      for (const coordinator of this.#coordinators.values()) {
        const ofCoordinator = prepared.filter((branch) => branch.coordinator === coordinator.name)
        const transactions = ofCoordinator.map(({ transaction }) => transaction)
        coordinator.recover(database, transactions)
      }
    }

    await this.#findOrphans(allPrepared, signal)
  }

  /** Takes over the coordinators whose process has died, and those of `names`, which have left prepared branches behind. */
  async #acquireExpired(names: readonly string[], signal: AbortSignal | undefined): Promise<void> {
    const acquired = await abortable(this.#log.acquireExpired(names, [...this.#coordinators.keys()]), signal)
    for (const lease of acquired) this.#begin(lease)
  }

  async #findOrphans(prepared: readonly PreparedBranch[], signal: AbortSignal | undefined): Promise<void> {
    const ofOthers = prepared.filter(({ coordinator }) => !this.#coordinators.has(coordinator))
    const names = [...new Set(ofOthers.map(({ coordinator }) => coordinator))]
    const known = names.length > 0 ? await abortable(this.#log.known(names), signal) : []
    this.#orphans = ofOthers.filter(({ coordinator }) => !known.includes(coordinator))
  }

  /** Undefined if the database does not answer. */
  async #listPrepared(
    database: ResourceManager,
    signal: AbortSignal | undefined,
  ): Promise<readonly PreparedBranch[] | undefined> {
    const what = `${database.name} does not list its prepared branches`
    try {
      const timedOut = (): Error => txError('TX_UNAVAILABLE', 'no answer in time')
      const bounds = { timeoutMs: this.#options.commitTimeoutMs, signal, timedOut }
      const prepared = await runWithTimeout(this.#world.timers, bounds, (limit) =>
        preparedIn(database, undefined, limit),
      )
      this.#scanErrors.delete(what)
      this.onPrepared?.(database.name, prepared)
      // Remote branches are decided by their callers, in other logs.
      return prepared.filter(({ transaction }) => callerOf(transaction) === undefined)
    } catch (error) {
      this.#scanErrors.set(what, error)
      return undefined
    }
  }
}
