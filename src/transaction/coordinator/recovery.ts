import { shownError, type Timer } from '../../base/index.ts'
import { heuristicRollback, txError } from '../errors.ts'
import type { CoordinatorLease, DecisionLog } from '../log/decision-log.ts'
import { callerOf } from '../remote/protocol.ts'
import type { PreparedBranch, ResourceManager } from '../resource/resource-manager.ts'
import { preparedIn } from '../resource/session.ts'
import { type TransactionWorld, within } from '../world.ts'
import { withConnectionLimit } from './connection-limit.ts'
import { type CoordinatorOptions, TransactionCoordinator } from './coordinator.ts'

const TICK_MS = 100
/** Connections to each database with which it finishes what others have left: the application needs some as well. */
const RECOVERY_CONNECTIONS_MAX = 4

export interface RecoveryOptions extends CoordinatorOptions {
  readonly leaseMs: number
}

/**
 * The office in which this process begins transactions, and those that it has taken over from others who are gone: until
 * what they left is finished.
 */
export class RecoveryManager {
  readonly #log: DecisionLog
  readonly #databases: readonly ResourceManager[]
  /** The same, for what is finished here. */
  readonly #recoveryDatabases: ReadonlyMap<string, ResourceManager>
  readonly #options: RecoveryOptions
  readonly #world: TransactionWorld
  readonly #coordinators = new Map<string, TransactionCoordinator>()
  #current: TransactionCoordinator | undefined
  #own: Promise<TransactionCoordinator> | undefined
  #timer: Timer | undefined
  #renewedMs: number
  /** One look at a time: a database may be slow to answer. */
  #scanning: Promise<void> | undefined
  /** Why it is not known what others have left, by where it was to be found. */
  readonly #scanErrors = new Map<string, unknown>()
  /** What was promised to coordinators that the log does not know. Nobody ends it. */
  #orphans: readonly PreparedBranch[] = []
  #isClosed = false

  constructor(
    decisionLog: DecisionLog,
    databases: readonly ResourceManager[],
    options: RecoveryOptions,
    world: TransactionWorld,
  ) {
    this.#log = decisionLog
    this.#databases = databases
    const limited = databases.map((database) => withConnectionLimit(database, RECOVERY_CONNECTIONS_MAX))
    this.#recoveryDatabases = new Map(limited.map((database) => [database.name, database]))
    this.#options = options
    this.#world = world
    this.#renewedMs = world.clock.monotonicMs()
  }

  async open(): Promise<void> {
    await this.own()
    await this.#scan()
    this.#tick()
  }

  /** What `own` gives, if that is there. */
  get current(): TransactionCoordinator | undefined {
    return this.#current?.isFenced === false ? this.#current : undefined
  }

  /** Another one if that of before was lost, as after a long standstill. */
  async own(): Promise<TransactionCoordinator> {
    if (this.current) return this.current
    const own = this.#own
    if (own !== undefined && !(await own).isFenced) return own
    // Others may have asked meanwhile.
    if (this.#own === own) {
      this.#own = this.#acquire()
      this.#own.catch(() => {
        this.#own = undefined
      })
    }
    return this.#own!
  }

  /** What waits, and why; empty if all is well. */
  get problems(): ReadonlyMap<string, unknown> {
    const problems = new Map(this.#scanErrors)
    const unwritten = this.#current?.problem
    if (unwritten !== undefined) problems.set('decisions wait', unwritten)
    const trackers = [...this.#coordinators.values()].flatMap((coordinator) => [
      ...coordinator.markerTrackers,
    ])
    for (const [name, { heuristic, problem }] of trackers) {
      for (const gid of heuristic)
        problems.set(`${gid} needs repair in ${name}`, heuristicRollback(gid, [name]))
      if (problem !== undefined) problems.set(`receipts in ${name} pile up`, problem)
    }
    for (const [gid, why] of this.#current?.unanswered ?? [])
      problems.set(`${gid} waits for the last agent`, why)
    for (const { stuck } of this.#coordinators.values())
      for (const { database, problem } of stuck)
        problems.set(`${database} does not end what it has prepared`, problem)
    for (const { name } of this.#databases) {
      const orphan = this.orphanIn(name)
      if (orphan) problems.set(`${name} waits for a decision that is lost`, orphan)
    }
    return problems
  }

  /** Says what the database has promised that nobody will end, if there is any such thing. */
  orphanIn(database: string): Error | undefined {
    const gid = this.#orphans.find((orphan) => orphan.database === database)?.transaction
    if (gid === undefined) return undefined
    const text = `${database} has promised ${gid}, which the log does not know: name the right log, or see fenbu tx show ${gid}`
    return txError('TX_LOG_LOST', text)
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.#timer?.cancel()
    await this.#scanning
    const left = [...this.#coordinators.values()].map((coordinator) => coordinator.release())
    // Where the log does not hear that an office is free, its lease ends before long.
    await Promise.allSettled(left)
  }

  async #acquire(): Promise<TransactionCoordinator> {
    try {
      const coordinator = this.#begin(await this.#log.acquire())
      this.#current = coordinator
      return coordinator
    } catch (cause) {
      const text = `no transaction was begun: the log of decisions is out of reach: ${shownError(cause)}`
      throw txError('TX_UNAVAILABLE', text, { cause })
    }
  }

  #begin(lease: CoordinatorLease): TransactionCoordinator {
    const coordinator = new TransactionCoordinator(lease, this.#recoveryDatabases, this.#options, this.#world)
    this.#coordinators.set(coordinator.name, coordinator)
    return coordinator
  }

  #tick(): void {
    if (this.#isClosed) return
    for (const coordinator of this.#coordinators.values()) coordinator.tick()
    const nowMs = this.#world.clock.monotonicMs()
    if (nowMs - this.#renewedMs >= this.#options.leaseMs / 4) {
      this.#renewedMs = nowMs
      for (const coordinator of this.#coordinators.values()) void coordinator.renew()
      this.#scanning ??= this.#rescan().finally(() => {
        this.#scanning = undefined
      })
    }
    this.#timer = this.#world.timers.after(TICK_MS, () => this.#tick())
  }

  /** What could not be looked for now is looked for the next time. */
  async #rescan(): Promise<void> {
    const what = 'it is not known whether others have left something'
    try {
      await this.#scan()
      this.#scanErrors.delete(what)
    } catch (error) {
      this.#scanErrors.set(what, error)
    }
  }

  /** Takes over what nobody cares for, and asks for every prepared transaction that the databases have. */
  async #scan(): Promise<void> {
    const own = await this.own()
    const answers = await Promise.all(this.#databases.map((database) => this.#listPrepared(database)))
    const names = new Set(answers.flatMap((answer) => answer ?? []).map(({ coordinator }) => coordinator))
    for (const [name, coordinator] of this.#coordinators) {
      const isDone =
        coordinator !== own && coordinator.isFinished && !answers.includes(undefined) && !names.has(name)
      if (!isDone && !coordinator.isFenced) continue
      this.#coordinators.delete(name)
      await coordinator.release()
    }
    if (this.#isClosed) return
    const acquired = await this.#log.acquireExpired([...names], [...this.#coordinators.keys()])
    for (const lease of acquired) this.#begin(lease)
    for (const [at, prepared] of answers.entries()) {
      if (prepared === undefined) continue
      for (const coordinator of this.#coordinators.values()) {
        const ofCoordinator = prepared.filter((branch) => branch.coordinator === coordinator.name)
        coordinator.recover(
          this.#databases[at]!.name,
          ofCoordinator.map(({ transaction }) => transaction),
        )
      }
    }
    await this.#findOrphans(answers.flatMap((answer) => answer ?? []))
  }

  async #findOrphans(prepared: readonly PreparedBranch[]): Promise<void> {
    const ofOthers = prepared.filter(({ coordinator }) => !this.#coordinators.has(coordinator))
    const names = [...new Set(ofOthers.map(({ coordinator }) => coordinator))]
    const known = names.length > 0 ? await this.#log.known(names) : []
    this.#orphans = ofOthers.filter(({ coordinator }) => !known.includes(coordinator))
  }

  /** Undefined if it does not answer. */
  async #listPrepared(database: ResourceManager): Promise<readonly PreparedBranch[] | undefined> {
    const what = `${database.name} does not say what it has prepared`
    try {
      const late = (): never => {
        throw txError('TX_UNAVAILABLE', 'no answer in time')
      }
      const prepared = await within(this.#world, this.#options.commitTimeoutMs, preparedIn(database), late)
      this.#scanErrors.delete(what)
      // Those are decided by other services, in logs of their own.
      return prepared.filter(({ transaction }) => callerOf(transaction) === undefined)
    } catch (error) {
      this.#scanErrors.set(what, error)
      return undefined
    }
  }
}
