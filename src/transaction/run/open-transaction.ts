import type { TransactionId } from '../../atomic-commit/index.ts'
import { invalidOption, isFenbuError, shownError } from '../../base/index.ts'
import type { TransactionCoordinator } from '../coordinator/coordinator.ts'
import { isConflict, TxAborted, txError } from '../errors.ts'
import { type EventTopic, insertEventSql } from '../outbox/outbox.ts'
import { Branch, type Work } from '../resource/branch.ts'
import type { DatabaseHandle, SessionOf } from '../resource/handle.ts'
import type { BranchLimits, ResourceManager } from '../resource/resource-manager.ts'
import { callsOf } from '../saga/saga-resource.ts'
import type { Step } from '../saga/step.ts'
import type { Steps } from '../saga/steps.ts'
import { groupOf } from './database-group.ts'
import { jsonOf } from './json.ts'
import { checkNotHeld } from './propagation.ts'

/** A transaction, as the function that is given to `run` sees it. */
export interface Transaction {
  /** Names it in the table of decisions and in the databases. */
  readonly gid: string
  /**
   * The database within this transaction: for a pool of `pg` a client, for Kysely the same kind of Kysely. It is one of
   * those that `connect` was given, takes part from now on, and fails with `TX_OVER` once the transaction has ended.
   * BEGIN, COMMIT and ROLLBACK on it become savepoints; other statements that would end the transaction fail with
   * `TX_STATEMENT_REFUSED`.
   */
  use<Handle extends DatabaseHandle>(database: Handle): Promise<SessionOf<Handle>>
  /**
   * The event leaves once the transaction has committed, and never if it does not: at least once, each time under the same
   * `messageId`, with the `gid` in the header `fenbu-gid`.
   * The topic is one of those that `connect` was given; the event is what JSON can say.
   */
  publish<Event>(topic: EventTopic<Event>, event: Event): Promise<void>
  /**
   * Does a step, and resolves with what its action returns. That commits at once. If the transaction does not, the step is
   * cancelled, and it never commits if a step has failed. The input is what JSON can say.
   */
  call<Input, Result>(step: Step<Input, Result>, input: Input): Promise<Result>
}

/** What the databases of one transaction have in common until its function has ended. */
export class OpenTransaction implements Transaction, Work {
  readonly gid: TransactionId
  hasReturned = false
  /** Its function has returned in time, after all that have joined it. */
  hasSucceeded = false
  /** By database; also those whose connection is still being made. */
  readonly branches: Map<string, Promise<Branch>> = new Map()
  /** The databases that have events to send when this has committed. */
  readonly publishedIn: Set<string> = new Set()
  /** The last database in which it could not begin. */
  refusedBy: string | undefined
  /** Other services that no longer had their promise when they were told to commit. */
  readonly heuristicServices: string[] = []
  /** Called after the commit, before `run` resolves. */
  readonly commitListeners: (() => void)[] = []
  /** The results of `use` for groups of databases. */
  #groups: Map<DatabaseHandle, Promise<unknown>> | undefined
  /** Names its parts and events. It is not the `gid` where that belongs to a caller. */
  readonly #name: TransactionId
  /** Those of the branches that have their connection. */
  readonly #begun: Branch[] = []
  #events = 0
  readonly #coordinator: TransactionCoordinator | undefined
  readonly #databases: ReadonlyMap<DatabaseHandle, ResourceManager>
  readonly #topics: ReadonlyMap<string, EventTopic>
  readonly #steps: Steps
  readonly #limits: BranchLimits
  #isRevoked = false
  /** Functions of nested runs that have not ended. */
  #joined = 0
  /** What the first of them to fail has thrown. */
  #failure: { readonly cause: unknown } | undefined
  /** Each refuses somebody who may still be waiting for a connection. */
  readonly #waiting: (() => void)[] = []

  constructor(
    gid: TransactionId,
    coordinator: TransactionCoordinator | undefined,
    databases: ReadonlyMap<DatabaseHandle, ResourceManager>,
    topics: ReadonlyMap<string, EventTopic>,
    steps: Steps,
    limits: BranchLimits,
  ) {
    this.gid = gid
    this.#name = gid
    this.#coordinator = coordinator
    this.#databases = databases
    this.#topics = topics
    this.#steps = steps
    this.#limits = limits
  }

  use<Handle extends DatabaseHandle>(handle: Handle): Promise<SessionOf<Handle>> {
    const database = this.#databases.get(handle)
    const group = database ? undefined : groupOf(handle)
    if (group) {
      this.#groups ??= new Map()
      if (!this.#groups.has(handle))
        this.#groups.set(
          handle,
          group.join(this, (listener) => this.commitListeners.push(listener)),
        )
      return this.#groups.get(handle) as Promise<SessionOf<Handle>>
    }
    if (database === undefined)
      return Promise.reject(
        invalidOption('tx.use', 'database', handle, 'what connect() was given under databases'),
      )
    return this.#ofBranch(database, (branch) => branch.handle as SessionOf<Handle>)
  }

  async publish<Event>(topic: EventTopic<Event>, event: Event): Promise<void> {
    if (this.#topics.get(topic.name) !== topic)
      throw invalidOption('tx.publish', 'topic', topic.name, 'what connect() was given under topics')
    const text = jsonOf('tx.publish', 'event', event)
    const messageId = `${this.#name}/${++this.#events}`
    const databases = [...this.#databases.values()]
    // If it can be helped, no further database has to take part for the sake of an event.
    const database = databases.find(({ name }) => this.branches.has(name)) ?? databases[0]!
    this.publishedIn.add(database.name)
    await (await this.branch(database)).query(insertEventSql(database), [messageId, topic.name, text])
  }

  async call<Input, Result>(step: Step<Input, Result>, input: Input): Promise<Result> {
    if (!this.#steps.knows(step))
      throw invalidOption('tx.call', 'step', step, 'what step() of the same transactions has returned')
    return callsOf(await this.branch(this.#steps.database)).call(step, input)
  }

  /** The part in a database, which begins when it is first asked for. */
  branch(database: ResourceManager): Promise<Branch> {
    return this.#ofBranch(database, (branch) => branch)
  }

  #ofBranch<Wanted>(database: ResourceManager, take: (branch: Branch) => Wanted): Promise<Wanted> {
    return new Promise((resolve, reject) => {
      const refuse = (): void =>
        reject(txError('TX_OVER', `${this.gid} ended before it got ${database.name}`))
      if (!this.isWorking) return refuse()
      const branch = this.branches.get(database.name) ?? this.#begin(database)
      if (this.#begun.length < this.branches.size) this.#waiting.push(refuse)
      branch.then((begun) => resolve(take(begun)), reject)
    })
  }

  /** It was rolled back while its function is at work, which gets nothing more, nor what it is waiting for. */
  revoke(): void {
    this.#isRevoked = true
    for (const refuse of this.#waiting) refuse()
  }

  get isWorking(): boolean {
    return !this.hasReturned && !this.#isRevoked
  }

  /** Whether its function is at work in the SQLite file of this path. */
  holds(path: string): boolean {
    const databases = [...this.#databases.values()]
    return this.isWorking && databases.some(({ name, file }) => file === path && this.branches.has(name))
  }

  /** Runs the function of a nested `run`. If that fails nothing commits: half of its work cannot be taken back alone. */
  async join<Result>(work: (tx: Transaction) => Promise<Result>): Promise<Result> {
    if (!this.isWorking) {
      const text = `${this.gid} was rolled back before a run could join it: say { independent: true } if that is to commit by itself`
      throw txError('TX_OVER', text)
    }
    this.#joined++
    try {
      return await work(this)
    } catch (cause) {
      this.#failure ??= { cause }
      throw cause
    } finally {
      this.#joined--
    }
  }

  /** Runs the function of the application. A function of ours that goes on after that one calls this again for it. */
  async perform<Result>(work: (tx: OpenTransaction) => Promise<Result>): Promise<Result> {
    let result: Result
    try {
      result = await work(this)
    } finally {
      this.hasReturned = true
    }
    this.#checkJoined()
    this.hasSucceeded = !this.#isRevoked
    // It may have asked for a database, and not waited for it.
    if (this.#begun.length < this.branches.size) await Promise.allSettled(this.branches.values())
    return result
  }

  /** Resolves when all databases and steps have heard how it ended. */
  async settled(): Promise<void> {
    if (this.#begun.length < this.branches.size) await Promise.allSettled(this.branches.values())
    for (const { ended } of this.#begun) await ended
    return this.#steps.settled(this.gid)
  }

  /**
   * After the commit. Every promise that was made within the transaction leads here, and some outlive it: V8 would take all its
   * parts for long-lived, and leave them to major collections from then on.
   */
  dropBranches(): void {
    this.branches.clear()
    this.#begun.length = 0
    this.#waiting.length = 0
  }

  /** The databases that were told to commit, and had lost their part. */
  get heuristicDatabases(): readonly string[] {
    return this.#begun.filter(({ isHeuristic }) => isHeuristic).map(({ database }) => database)
  }

  /** The error of a branch that was committed or rolled back past the lent connection. */
  get endedWithin(): unknown {
    return this.#begun.find(({ problem }) => isFenbuError(problem, 'TX_ENDED_WITHIN'))?.problem
  }

  /** See `StepCalls.loss`. */
  get lossOfSteps(): Error | undefined {
    const branch = this.#begun.find(({ database }) => database === this.#steps.database.name)
    return branch && callsOf(branch).loss
  }

  #checkJoined(): void {
    if (this.#failure === undefined && this.#joined === 0) return
    const cause = this.#failure?.cause
    const why = this.#failure ? `failed: ${shownError(cause)}` : 'was not awaited'
    const code = isConflict(cause) ? 'TX_CONFLICT' : 'TX_ABORTED'
    throw new TxAborted(code, this.gid, `${this.gid} was rolled back: a nested run ${why}`, cause)
  }

  #begin(database: ResourceManager): Promise<Branch> {
    checkNotHeld(database)
    const branch = Branch.begin(database, this.#name, this, this.#limits)
    this.branches.set(database.name, branch)
    // If the transaction has ended meanwhile, the office ends this part too.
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
