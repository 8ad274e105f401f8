import { setMaxListeners } from 'node:events'
import type { OutboxDestination, PublishOptions } from '../../outbox/index.ts'
import type { RoutedTopic } from '../../outbox/internal.ts'
import { asTopic, checkEvent, insertsOf, withStoreAdvice } from '../../outbox/internal.ts'
import type { HandlerScope } from '../../platform/async-context/internal.ts'
import { asOwnWork } from '../../platform/async-context/internal.ts'
import { invalidOption, isFenbuError, shownError, withReloadAdvice } from '../../platform/base/index.ts'
import { isSameObject, valueFor } from '../../platform/frameworks/index.ts'
import type { TransactionId } from '../../protocols/atomic-commit/index.ts'
import {
  checkNotHeld,
  ISOLATION_LEVELS,
  isConflict,
  noteOtherDatabases,
  TransactionHolder,
  txError,
} from '../../sql/internal.ts'
import type { TransactionCoordinator } from '../coordinator/coordinator.ts'
import { TxAborted } from '../errors.ts'
import { Branch, type Work } from '../resource/branch.ts'
import type { DatabaseHandle, SessionOf } from '../resource/handle.ts'
import type { LastAgent } from '../resource/last-agent.ts'
import type { BranchLimits, ResourceManager } from '../resource/resource-manager.ts'
import { callsOf } from '../saga/saga-resource.ts'
import type { Step } from '../saga/step.ts'
import type { Steps } from '../saga/steps.ts'
import { type DatabaseGroup, groupOf } from './database-group.ts'
import { poolWaitOf } from './pool-wait.ts'
import { checkNotBesideHandler, groupClientOf } from './propagation.ts'
import type { AmbientTransaction, Transaction } from './transaction.ts'
import { viewOf } from './transaction-view.ts'

interface Limits extends BranchLimits {
  readonly maxEventBytes: number
}

/**
 * The state of a transaction while its function runs: its branches, its events and the nested runs that have joined it.
 *
 * The application receives its `view` as `tx`. A database gets its branch when the function first uses it, and that branch is
 * enlisted with the coordinator once it has a connection. `Runner` reads the remaining members to finish the transaction.
 */
export class OpenTransaction implements Transaction, AmbientTransaction, Work {
  readonly gid: TransactionId
  readonly holder: TransactionHolder
  /** The function has returned or thrown. */
  hasReturned = false
  /** The function has returned in time, and so have all nested runs. */
  hasSucceeded = false
  /** By database, including branches that are still connecting. */
  readonly branches: Map<string, Promise<Branch>> = new Map()
  /** The databases whose outbox has events to publish after the commit. */
  readonly publishedIn: Set<string> = new Set()
  /** The last database in which a branch failed to begin. */
  refusedBy: string | undefined
  /** The error of `run`, if the coordinator has ended the transaction before its function had succeeded. */
  abortCause: Error | undefined
  /** Services whose remote branch was found rolled back at the commit. */
  readonly heuristicServices: string[] = []
  /** Called after the commit, before `run` resolves. */
  readonly commitListeners: (() => void)[] = []
  /** The handlers that have called `run`, unless it is independent or has a key. Their retries would repeat it. */
  callers: readonly HandlerScope[] | undefined
  /** The results of `use` for groups of databases. */
  #groups: Map<DatabaseHandle, Promise<unknown>> | undefined
  /** The id in branch names and message ids. In a subordinate transaction it differs from the caller's `gid`. */
  readonly #name: TransactionId
  /** The branches that have a connection. */
  readonly #begun: Branch[] = []
  /** The database whose branch starts with a statement that has not been answered. */
  #deferredIn: string | undefined
  #events = 0
  /** The check of the last event, once a topic with an asynchronous schema was used. */
  #lastCheck: Promise<void> | undefined
  readonly #coordinator: TransactionCoordinator | undefined
  readonly #databases: ReadonlyMap<DatabaseHandle, ResourceManager>
  readonly #topics: ReadonlyMap<string, RoutedTopic>
  readonly #steps: Steps
  #limits: Limits
  #view: Transaction | undefined
  #isRevoked = false
  #stepSignal: AbortSignal | undefined
  /** Number of nested runs in flight. */
  #joined = 0
  /** Error of the first nested run that failed. */
  #failure: { readonly cause: unknown } | undefined
  /** Callbacks that reject callers that may still be waiting for a connection. */
  readonly #waiting: (() => void)[] = []

  constructor(
    gid: TransactionId,
    coordinator: TransactionCoordinator | undefined,
    databases: ReadonlyMap<DatabaseHandle, ResourceManager>,
    topics: ReadonlyMap<string, RoutedTopic>,
    steps: Steps,
    limits: Limits,
    holder: TransactionHolder = TransactionHolder.inCurrentChain(),
  ) {
    this.gid = gid
    this.holder = holder
    holder.limitTo(limits.timeoutMs)
    this.#name = gid
    this.#coordinator = coordinator
    this.#databases = databases
    this.#topics = topics
    this.#steps = steps
    this.#limits = limits
  }

  get view(): Transaction {
    this.#view ??= viewOf(this)
    return this.#view
  }

  use<Handle extends DatabaseHandle>(handle: Handle): Promise<SessionOf<Handle>> {
    const database = valueFor(this.#databases, handle)
    if (database)
      return this.#ofBranch(database, (branch) => this.#lend(branch, database) as SessionOf<Handle>)

    const group = groupOf(handle)
    if (!group)
      return Promise.reject(
        invalidOption('tx.use', 'database', handle, 'one of the databases passed to connect()'),
      )

    // A group of databases joins once, and each `use` returns the same result.
    this.#groups ??= new Map()
    let joined = valueFor(this.#groups, handle)
    if (joined === undefined) {
      joined = this.#join(group, handle)
      this.#groups.set(handle, joined)
    }
    return joined as Promise<SessionOf<Handle>>
  }

  #lend({ handle }: Branch, database: ResourceManager): unknown {
    if (this.#databases.size > 1) {
      const others = [...this.#databases].flatMap(([other, manager]) => (manager === database ? [] : [other]))
      noteOtherDatabases(handle as object, others)
    }
    return handle
  }

  async #join(group: DatabaseGroup, handle: DatabaseHandle): Promise<unknown> {
    if (this.callers) checkNotBesideHandler(this.callers, groupClientOf(handle).observer)
    return asOwnWork(() => group.join(this, (listener) => this.commitListeners.push(listener)))
  }

  async publish<Event>(
    destination: OutboxDestination<Event>,
    event: Event,
    options: PublishOptions = {},
  ): Promise<void> {
    const topic = asTopic(destination)
    const known = this.#topics.get(topic.name)
    if (known === undefined || !isSameObject(known.topic, topic))
      throw invalidOption(
        'tx.publish',
        'topic',
        topic.name,
        known
          ? withReloadAdvice(
              'the handle that was passed to connect(), not another one of that name; app.topic(name) without options returns it, as does app.queue(name) for a queue, and in NestJS an entry of forFeature with only the name',
            )
          : 'one of the topics passed to connect()',
      )

    // A schema may validate asynchronously. The events are still numbered and stored in the order of the calls.
    const { maxEventBytes } = this.#limits
    const { text, stored, pending } = checkEvent('tx.publish', topic, event, options, maxEventBytes)
    this.#lastCheck = this.#lastCheck
      ? Promise.allSettled([this.#lastCheck, pending]).then(() => pending)
      : pending
    if (this.#lastCheck) await this.#lastCheck

    const events = [{ messageId: `${this.#name}/${++this.#events}`, text, stored }]
    const database = this.outboxDatabase(stored.key !== undefined)
    this.publishedIn.add(database.name)

    const branch = await this.branch(database)
    try {
      // Queued together, so that the statements of concurrent calls do not interleave.
      await Promise.all(insertsOf(database, known, events).map((statement) => branch.insert(...statement)))
    } catch (error) {
      throw withStoreAdvice(error, database, topic, [stored])
    }
  }

  /**
   * The database that stores an event. Events with a key always go to the first one, which numbers them. Others prefer one
   * that already has a branch, so that they add no participant.
   */
  protected outboxDatabase(hasKey: boolean): ResourceManager {
    const databases = [...this.#databases.values()]
    return databases.find(({ name }) => !hasKey && this.branches.has(name)) ?? databases[0]!
  }

  async call<Input, Result>(step: Step<Input, Result>, input: Input): Promise<Result> {
    if (!this.#steps.knows(step))
      throw invalidOption('tx.call', 'step', step, 'a result of step() of the same transactions')

    const calls = callsOf(await this.branch(this.#steps.database))
    const database = this.#databases.size > 0 ? this.outboxDatabase(false) : undefined
    return calls.call(step, input, database, this)
  }

  /** Sets the isolation level of the branches that begin from now on. */
  setIsolation(isolation: string): void {
    if (!ISOLATION_LEVELS.includes(isolation))
      throw invalidOption('transaction', 'the isolation level', isolation, ISOLATION_LEVELS.join(', '))
    this.#limits = { ...this.#limits, isolation }
  }

  /** The branch in a database. It begins on first use. */
  branch(database: ResourceManager): Promise<Branch> {
    return this.#ofBranch(database, (branch) => branch)
  }

  /** Begins the branch in a database. The caller must send a statement on it before the application can use it. */
  beginWithStatement(database: ResourceManager): Promise<Branch> {
    this.#deferredIn = database.name
    return this.#ofBranch(database, (branch) => branch, true)
  }

  /** Resolves with `take` of the branch in a database, and begins that branch if needed. `take` saves the caller a promise. */
  #ofBranch<Wanted>(
    database: ResourceManager,
    take: (branch: Branch) => Wanted,
    mayDefer = false,
  ): Promise<Wanted> {
    const open = this.isWorking ? this.#begun.find((branch) => branch.database === database.name) : undefined
    if (open) return Promise.resolve(take(open))

    return new Promise((resolve, reject) => {
      const refuse = (): void =>
        reject(txError('TX_OVER', `${this.gid} ended before it got ${database.name}`))
      if (!this.isWorking) return refuse()

      // The transaction may be rolled back while the branch waits for its connection. `revoke` then rejects this request.
      const branch = this.branches.get(database.name) ?? this.#begin(database, mayDefer)
      if (this.#hasConnectingBranch) this.#waiting.push(refuse)
      branch.then((begun) => resolve(take(begun)), reject)
    })
  }

  /** Rejects pending and later requests for connections, after a rollback while the function is still running. */
  revoke(): void {
    this.#isRevoked = true
    for (const refuse of this.#waiting) refuse()
    this.leaveQueues()
  }

  /** Withdraws the requests for connections that are still waiting for admission. */
  leaveQueues(reason?: unknown): void {
    this.holder.end()
    for (const permit of this.holder.permits.filter(({ isGranted }) => !isGranted))
      permit.cancel(reason ?? txError('TX_OVER', `${this.gid} ended before it got ${permit.label}`))
  }

  /** Says which pool the transaction is waiting for, if any. */
  get poolWait(): string | undefined {
    const isStarting = (name: string): boolean =>
      name === this.#deferredIn || !this.#begun.some(({ database }) => database === name)
    const used = [...this.branches.keys()]
    return poolWaitOf(this.holder, this.#databases.values(), used, used.filter(isStarting))
  }

  onRevoked(listener: () => void): void {
    if (this.#isRevoked) listener()
    else this.#waiting.push(listener)
  }

  /** Aborts the guarded functions of its actions when it is revoked. Created on first use, because most transactions have none. */
  get signal(): AbortSignal {
    if (this.#stepSignal) return this.#stepSignal

    const controller = new AbortController()
    this.#stepSignal = controller.signal
    // Any number of steps may run at once.
    setMaxListeners(0, controller.signal)
    this.onRevoked(() =>
      controller.abort(txError('TX_STEP_OVER', `${this.gid} was rolled back before its step had ended`)),
    )
    return controller.signal
  }

  get timeoutMs(): number {
    return this.#limits.timeoutMs
  }

  get isWorking(): boolean {
    return !this.hasReturned && !this.#isRevoked
  }

  /** Whether the running function holds the write lock of this SQLite file. */
  holds(path: string): boolean {
    const databases = [...this.#databases.values()]
    return this.isWorking && databases.some(({ name, file }) => file === path && this.branches.has(name))
  }

  /** Runs the function of a nested `run`. If it fails, the transaction becomes rollback-only. */
  async join<Result>(work: (tx: Transaction) => Promise<Result>): Promise<Result> {
    if (!this.isWorking) {
      const text = `${this.gid} was rolled back before a run could join it: pass { independent: true } to commit that run separately`
      throw txError('TX_OVER', text)
    }
    this.#joined++
    try {
      return await work(this.view)
    } catch (cause) {
      this.#failure ??= { cause }
      throw cause
    } finally {
      this.#joined--
    }
  }

  /**
   * Runs the application's function. A wrapper that continues after that function calls this again for the function
   * itself.
   */
  async perform<Result>(work: (tx: OpenTransaction) => Promise<Result>): Promise<Result> {
    let result: Result
    this.#deferredIn = undefined
    try {
      result = await work(this)
    } finally {
      this.hasReturned = true
      this.holder.end()
    }

    this.#checkJoined()
    this.hasSucceeded = !this.#isRevoked

    // The function may have requested a database without awaiting it. That branch must be enlisted before the commit.
    if (this.#hasConnectingBranch) await Promise.allSettled(this.branches.values())
    return result
  }

  /** True if `settled` has nothing to wait for. */
  get isSettled(): boolean {
    const begun = this.#begun
    return (
      begun.length === this.branches.size &&
      begun.every(({ hasEnded }) => hasEnded) &&
      !this.#steps.settled(this.gid)
    )
  }

  /** Resolves when all branches are completed and the steps have had their first confirm or cancel. */
  async settled(): Promise<void> {
    if (this.#hasConnectingBranch) await Promise.allSettled(this.branches.values())
    for (const { ended } of this.#begun) await ended
    return this.#steps.settled(this.gid)
  }

  /**
   * Drops references after the commit. Promises created in the transaction refer to this object, and some outlive it;
   * V8 would then allocate all branches in the old generation.
   */
  dropBranches(): void {
    this.branches.clear()
    this.#begun.length = 0
    this.#waiting.length = 0
  }

  /** The databases that had lost their prepared branch at the commit. */
  get heuristicDatabases(): readonly string[] {
    return this.#begun.filter(({ isHeuristic }) => isHeuristic).map(({ database }) => database)
  }

  /** The error of a branch that the application has committed or rolled back itself, bypassing the connection's proxy. */
  get endedWithin(): unknown {
    return this.#begun.find(({ problem }) => isFenbuError(problem, 'TX_ENDED_WITHIN'))?.problem
  }

  /**
   * The last agent, if the transaction has exactly two branches: its saga steps, and the database that they name as their
   * pivot. That database is not prepared, and its commit is the decision.
   */
  get pivot(): LastAgent | undefined {
    const { name } = this.#steps.database
    if (this.#begun.length !== 2 || !this.branches.has(name)) return undefined

    const [steps, other] = this.#begun[0]!.database === name ? this.#begun : this.#begun.toReversed()
    return callsOf(steps!).agentIn(other!.database)
  }

  /** See `StepCalls.loss`. */
  get lossOfSteps(): Error | undefined {
    const branch = this.#begun.find(({ database }) => database === this.#steps.database.name)
    return branch && callsOf(branch).loss
  }

  /** Fails if the transaction cannot have a branch in this database. */
  protected checkMayBegin(database: ResourceManager): void {
    checkNotHeld(database)
    if (this.callers) checkNotBesideHandler(this.callers, database.observer)
  }

  get #hasConnectingBranch(): boolean {
    return this.#begun.length < this.branches.size
  }

  /** Fails if a nested run has failed or is still running, because the commit would include a part of its work. */
  #checkJoined(): void {
    if (this.#failure === undefined && this.#joined === 0) return

    const cause = this.#failure?.cause
    const why = this.#failure ? `failed: ${shownError(cause)}` : 'was not awaited'
    const code = isConflict(cause) ? 'TX_CONFLICT' : 'TX_ABORTED'
    throw new TxAborted(code, this.gid, `${this.gid} was rolled back: a nested run ${why}`, cause)
  }

  #begin(database: ResourceManager, mayDefer: boolean): Promise<Branch> {
    this.checkMayBegin(database)
    const branch = Branch.begin(database, this.#name, this, this.#limits, mayDefer)
    this.branches.set(database.name, branch)

    // If the transaction ends before the branch has begun, `enlist` rolls the branch back.
    branch.then(
      (begun) => {
        this.#begun.push(begun)
        this.#coordinator?.enlist(this.gid, database.name, begun)
      },
      () => {
        this.refusedBy = database.name
        this.branches.delete(database.name)
      },
    )
    return branch
  }
}
