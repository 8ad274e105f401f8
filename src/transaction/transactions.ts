import { renewed, type TransactionEnd } from '../atomic-commit/index.ts'
import {
  type AsyncClosable,
  checkFunction,
  invalidOption,
  isFenbuError,
  shownError,
  type Timer,
} from '../base/index.ts'
import type { Client } from '../rpc/index.ts'
import type { Begun, TransactionCoordinator } from './coordinator/coordinator.ts'
import { RecoveryManager } from './coordinator/recovery.ts'
import {
  heuristicRollback,
  isConflict,
  isSerializationFailure,
  TxAborted,
  TxOutcomeUnknown,
  txError,
} from './errors.ts'
import type { DecisionLog } from './log/decision-log.ts'
import { checkRunOptions, type ResolvedTransactionsOptions, type RunOptions } from './options.ts'
import { type EventTopic, Outbox } from './outbox/outbox.ts'
import { type ParticipantMethods, type ParticipantOf, participantOf } from './remote/participant.ts'
import type { Participant } from './remote/protocol.ts'
import { RemoteBranches, type RemoteBranchHost } from './remote/remote-branches.ts'
import { type ParticipatingService, RemoteService } from './remote/remote-service.ts'
import { SubordinateTransaction } from './remote/subordinate-transaction.ts'
import type { Branch } from './resource/branch.ts'
import { openMarkers } from './resource/commit-markers.ts'
import type { DatabaseHandle } from './resource/handle.ts'
import type { ResourceManager } from './resource/resource-manager.ts'
import { locateTables } from './resource/table-names.ts'
import { firstMemberOf } from './run/database-group.ts'
import { IdempotencyKeys } from './run/idempotency-keys.ts'
import { OpenTransaction, type Transaction } from './run/open-transaction.ts'
import { enclose, transactionToJoin } from './run/propagation.ts'
import { Barrier } from './saga/barrier.ts'
import { oncePerDatabase } from './saga/guard.ts'
import { runningStep } from './saga/running-step.ts'
import type { Step, StepFunctions } from './saga/step.ts'
import { Steps } from './saga/steps.ts'
import { type TransactionWorld, within } from './world.ts'

/** What is decided is carried out whatever happens; this long `run` waits to see it, ms. */
export const SETTLE_MS = 2_000
/** How often events are looked for that other processes have left, ms. */
const POLL_MS = 1_000
const BARRIER_ATTEMPTS_MAX = 5
/** Longest wait of `stopRecovery`, ms: a transaction may be waiting for the shutdown to cancel its call. */
const STOP_RECOVERY_MS = 10_000

type Work<Result> = (tx: Transaction) => Promise<Result>

/** Transactions over several databases; see `connect`. */
export class Transactions implements AsyncClosable {
  readonly #log: DecisionLog
  readonly #databases: ReadonlyMap<DatabaseHandle, ResourceManager>
  readonly #options: ResolvedTransactionsOptions
  readonly #world: TransactionWorld
  readonly #recovery: RecoveryManager
  readonly #steps: Steps
  readonly #keys: IdempotencyKeys | undefined
  readonly #topics: ReadonlyMap<string, EventTopic>
  /** By database; none where nothing is published. */
  readonly #outboxes: ReadonlyMap<string, Outbox>
  readonly #remoteBranches: RemoteBranches[] = []
  #poll: Timer | undefined
  #running = new Map<number, Promise<unknown>>()
  #runs = 0
  #closing: Promise<void> | undefined

  constructor(
    decisionLog: DecisionLog,
    databases: ReadonlyMap<DatabaseHandle, ResourceManager>,
    options: ResolvedTransactionsOptions,
    world: TransactionWorld,
  ) {
    this.#log = decisionLog
    this.#databases = databases
    this.#options = options
    this.#world = world
    const all = [...databases.values()]
    this.#steps = new Steps(decisionLog.sagas, options.timeoutMs, world)
    this.#recovery = new RecoveryManager(decisionLog, [...all, this.#steps.database], options, world)
    const { keys, timeoutMs } = options
    this.#keys =
      keys && new IdempotencyKeys(databases.get(keys.database)!, keys.retentionMs, timeoutMs, world.clock)
    this.#topics = new Map(options.topics.map((topic) => [topic.name, topic]))
    const publishing = options.topics.length > 0 ? all : []
    this.#outboxes = new Map(
      publishing.map((database) => [database.name, new Outbox(database, this.#topics, options.leaseMs)]),
    )
  }

  /** Resolves when it can begin transactions, and has looked for what others left behind. */
  async open(): Promise<this> {
    await openMarkers([...this.#databases.values()])
    await Promise.all([...this.#databases.values()].map(locateTables))
    await this.#recovery.open()
    await Promise.all([...this.#outboxes.values()].map((outbox) => outbox.open()))
    this.#pollOutboxes()
    return this
  }

  /** The databases that take part, by name. A sharded database appears as one for each of its sources. */
  get databases(): Readonly<Record<string, DatabaseHandle>> {
    return this.#options.databases
  }

  /** What waits and why, such as events while the broker is away; empty if all is well. */
  get problems(): readonly string[] {
    const problems = new Map([...this.#recovery.problems, ...this.#steps.problems])
    for (const [name, { problem }] of this.#outboxes)
      if (problem !== undefined) problems.set(`events in ${name} wait`, problem)
    return [...problems].map(([what, why]) => `${what}: ${shownError(why)}`)
  }

  /**
   * Runs the function and commits what it has done in all databases, or in none. Resolves with what it returned once all
   * have committed. What the function throws comes back as it is, after everything was rolled back. Within the function of
   * another `run` it joins that transaction, and commits only with it.
   *
   * Fails with `TX_ABORTED` or `TX_CONFLICT` (`TxAborted`: nothing was changed), `TX_OUTCOME_UNKNOWN`
   * (`TxOutcomeUnknown`: all or none, but not known which), `TX_KEY_REUSED`, `TX_NESTED`, `TX_ENDED_WITHIN`,
   * `TX_PART_FORGOTTEN` or `TX_UNAVAILABLE`.
   */
  run<Result>(work: Work<Result>): Promise<Result>
  run<Result>(options: RunOptions, work: Work<Result>): Promise<Result>
  run<Result>(...given: [Work<Result>] | [RunOptions, Work<Result>]): Promise<Result> {
    try {
      return given.length === 1 ? this.#joinOrStart({}, given[0]) : this.#joinOrStart(...given)
    } catch (error) {
      return Promise.reject(error)
    }
  }

  #joinOrStart<Result>(options: RunOptions, work: Work<Result>): Promise<Result> {
    checkFunction('run', 'its last argument', work)
    const { key, request, independent } = checkRunOptions(options)
    const outer = independent ? undefined : transactionToJoin(this, this.#databases, key)
    if (outer) return outer.join(work)
    if (key === undefined) return this.#start(work)
    if (this.#keys === undefined)
      throw invalidOption('run', 'key', key, 'none, unless connect() is given keys: { database }')
    return this.#keys.once(key, request, work, (attempt) => this.#start(attempt))
  }

  #barrierOf(where: string, handle: DatabaseHandle): Barrier {
    return new Barrier(this.#databaseOf(where, handle), this.#world.clock)
  }

  #databaseOf(where: string, handle: DatabaseHandle): ResourceManager {
    const database = this.#databases.get(firstMemberOf(handle))
    if (database) return database
    throw invalidOption(where, 'database', handle, 'what connect() was given under databases')
  }

  #start<Result>(work: (tx: OpenTransaction) => Promise<Result>): Promise<Result> {
    const running = this.#run(work)
    const number = ++this.#runs
    this.#running = renewed(this.#running, number).set(number, running)
    const done = (): void => void this.#running.delete(number)
    running.then(done, done)
    return running
  }

  /**
   * Runs `work` if `pass` calls it. Above READ COMMITTED, a duplicate that waited for the barrier row of the original fails with
   * a serialization error; it is retried with a new snapshot, which shows the row.
   */
  async #behindBarrier<Result>(
    barrier: Barrier,
    pass: (branch: Branch, perform: () => Promise<Result>) => Promise<Result | undefined>,
    work: Work<Result>,
  ): Promise<Result | undefined> {
    let hasStarted = false
    const attempt = async (tx: OpenTransaction) =>
      pass(await tx.branch(barrier.database), () => {
        hasStarted = true
        return tx.perform(work)
      })
    for (let attempts = 1; ; attempts++) {
      try {
        return await this.#start(attempt)
      } catch (error) {
        const isStale = error instanceof TxAborted && isSerializationFailure(error.cause)
        if (hasStarted || !isStale || attempts === BARRIER_ATTEMPTS_MAX) throw error
      }
    }
  }

  /**
   * A handler for the messages of a queue or topic that does its work once, however often a message comes: that it was
   * handled is kept in `database`, in the transaction of the work. `name` is that of the consumer; others have their own.
   * A message is remembered for 30 days; another one under its id fails with `TX_KEY_REUSED`.
   *
   * ```ts
   * await created.subscribe('delivery', transactions.idempotent('delivery', orderPool, async ({ orderId }, tx) => {
   *   await (await tx.use(orderPool)).query('insert into delivery (order_id) values ($1)', [orderId])
   * }))
   * ```
   */
  idempotent<Message, Context extends { readonly messageId: string | undefined }>(
    name: string,
    database: DatabaseHandle,
    handler: (message: Message, tx: Transaction, context: Context) => Promise<void>,
  ): (message: Message, context: Context) => Promise<void> {
    const barrier = this.#barrierOf('idempotent', database)
    return async (message, context) => {
      const { messageId } = context
      if (messageId === undefined)
        throw invalidOption(name, 'messageId', messageId, 'an id that stays when the message is sent again')
      await barrier.table.open()
      await this.#behindBarrier<void>(
        barrier,
        (branch, handle) => barrier.message(branch, messageId, name, message, handle),
        (tx) => handler(message, tx, context),
      )
    }
  }

  /**
   * A part of a transaction that commits at once and can be undone: `tx.call` does it. Every process that is connected to
   * the log and has defined a step of this name tells it how the transaction ended, whoever began that.
   *
   * ```ts
   * const takeStock = transactions.step('take stock', {
   *   action: ({ sku }: Line, call) => stock.with(call).take(sku),
   *   cancel: ({ sku }, call) => stock.with(call).putBack(sku),
   * })
   * await transactions.run((tx) => tx.call(takeStock, { sku: 'HHKB' }))
   * ```
   */
  step<Input, Result>(name: string, functions: StepFunctions<Input, Result>): Step<Input, Result> {
    return this.#steps.define(name, functions)
  }

  /**
   * What a step changes in `database`, in a transaction that remembers it: so it is done once however often it is asked for,
   * an undoing changes nothing if nothing was done, and what comes after that is refused (`TX_STEP_OVER`). For functions of
   * steps in this process, and for methods of services that steps of others call. Each function of a step calls one guarded
   * function in a database; a second one fails with `TX_STEP_TWICE`.
   */
  guarded<Values extends readonly unknown[], Result>(
    database: DatabaseHandle,
    work: (tx: Transaction, ...values: Values) => Promise<Result>,
  ): (...values: Values) => Promise<Result> {
    const barrier = this.#barrierOf('guarded', database)
    return async (...values) => {
      const step = runningStep()
      if (step === undefined) throw txError('TX_NO_STEP', 'a guarded function was called outside of a step')
      await barrier.table.open()
      const result = await oncePerDatabase(step, barrier.database, () =>
        this.#behindBarrier(
          barrier,
          (branch, perform) => barrier.step(branch, step, perform),
          (tx) => work(tx, ...values),
        ),
      )
      // Only `confirm` and `cancel` are skipped, and nobody asks what they return.
      return result as Result
    }
  }

  /**
   * A service whose methods work in `database` within the transactions of their callers (see `service`). What a method has
   * done is prepared before it answers, and stays invisible and locked until the caller commits or rolls back.
   *
   * ```ts
   * await app.provide('stock', transactions.participant(stockPool, {
   *   async take(tx, sku: string) {
   *     await (await tx.use(stockPool)).query('update sku set pieces = pieces - 1 where id = $1', [sku])
   *   },
   * }))
   * ```
   */
  participant<Methods extends ParticipantMethods>(
    database: DatabaseHandle,
    methods: Methods,
  ): ParticipantOf<Methods> {
    const own = this.#databaseOf('participant', database)
    const host: RemoteBranchHost = {
      owner: this,
      open: (name) => {
        if (this.#closing) throw txError('TX_UNAVAILABLE', `${name} was not begun: close() was called`)
        return new SubordinateTransaction(
          own,
          name,
          undefined,
          this.#databases,
          this.#topics,
          this.#steps,
          this.#options,
        )
      },
      run: (work) => this.#start(work),
      sendEvents: () => this.#outboxes.get(own.name)?.wake(),
    }
    const branches = new RemoteBranches(own, host, this.#options, this.#world)
    this.#remoteBranches.push(branches)
    return participantOf(branches, methods)
  }

  /**
   * Lets a `participant` of another process take part: `stock.in(tx).take(sku)`. To be called once, at the start: every
   * process that is connected to the log and has a service of this name tells it how transactions ended, whoever began them.
   */
  service<Service extends Participant>(name: string, client: Client<Service>): ParticipatingService<Service> {
    const participant = client as unknown as Client<Participant>
    return new RemoteService<Service>(name, participant, this.#steps, this.#options, this.#world)
  }

  /**
   * Stops taking over the sagas and outbox events of other processes, as the first step of a shutdown. Transactions can
   * still be run, and their own steps and events are completed. Resolves when those that are running now have ended, or
   * after 10 s.
   */
  async stopRecovery(): Promise<void> {
    this.#poll?.cancel()
    const running = Promise.allSettled([this.#steps.close(), ...this.#running.values()])
    await within<unknown>(this.#world, STOP_RECOVERY_MS, running, () => {})
  }

  /** Waits for the transactions that are running, and for a moment for their events to leave: before a broker is closed. */
  async flush(): Promise<void> {
    await Promise.allSettled(this.#running.values())
    const sent = Promise.all([...this.#outboxes.values()].map((outbox) => outbox.flush()))
    await within<unknown>(this.#world, SETTLE_MS, sent, () => {})
  }

  /** Waits for what is running. The databases that were handed in stay open. */
  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #close(): Promise<void> {
    await Promise.allSettled(this.#running.values())
    await Promise.all(this.#remoteBranches.map((branches) => branches.close()))
    this.#poll?.cancel()
    await Promise.all([...this.#outboxes.values()].map((outbox) => outbox.close()))
    await this.#steps.close()
    await this.#recovery.close()
    await this.#log.close()
  }

  /** Also events of processes that are gone. */
  #pollOutboxes(): void {
    if (this.#outboxes.size === 0) return
    for (const outbox of this.#outboxes.values()) outbox.wake()
    this.#poll = this.#world.timers.after(POLL_MS, () => this.#pollOutboxes())
  }

  async #run<Result>(work: (tx: OpenTransaction) => Promise<Result>): Promise<Result> {
    if (this.#closing) throw txError('TX_UNAVAILABLE', 'no transaction was begun: close() was called')
    const coordinator = this.#recovery.current ?? (await this.#recovery.own())
    const begun = await coordinator.begin()
    const transaction = new OpenTransaction(
      begun.id,
      coordinator,
      this.#databases,
      this.#topics,
      this.#steps,
      this.#options,
    )
    let result: Result
    try {
      result = await this.#work(work, transaction, coordinator, begun)
    } catch (error) {
      throw await this.#abandon(transaction, coordinator, error)
    }
    coordinator.commit(begun.id)
    const end = await this.#endOf(begun, coordinator)
    if (end.type !== 'committed')
      throw (
        (await lossOfSteps(transaction, coordinator)) ??
        errorOf(begun, end, await Promise.all(transaction.branches.values()), coordinator)
      )
    await this.#settled(transaction)
    for (const listener of transaction.commitListeners) listener()
    for (const name of transaction.publishedIn) this.#outboxes.get(name)!.wake()
    const loss = transaction.lossOfSteps && (await lossOfSteps(transaction, coordinator))
    if (loss) throw loss
    if (transaction.heuristicServices.length > 0)
      throw heuristicRollback(begun.id, transaction.heuristicServices, '--steps-resolved')
    const { heuristicDatabases } = transaction
    if (heuristicDatabases.length > 0) throw heuristicRollback(begun.id, heuristicDatabases)
    transaction.dropBranches()
    return result
  }

  /** It is in force in all databases, or will be: what does not answer now cannot be waited for. */
  #settled(transaction: OpenTransaction): Promise<void> {
    return within(this.#world, SETTLE_MS, transaction.settled(), () => {})
  }

  /** Ends when the function does, or when it has taken too long. */
  #work<Result>(
    work: (tx: OpenTransaction) => Promise<Result>,
    transaction: OpenTransaction,
    coordinator: TransactionCoordinator,
    begun: Begun,
  ): Promise<Result> {
    return new Promise((resolve, reject) => {
      let isWorking = true
      // To make an error takes longer than all else that is done here.
      void begun.ended.then((end) => isWorking && reject(errorOf(begun, end, [], coordinator)))
      enclose(this, transaction, () => transaction.perform(work)).then((result) => {
        isWorking = false
        resolve(result)
      }, reject)
    })
  }

  /** Rolls back what has failed at its work, and resolves with what its caller is told. */
  async #abandon(
    transaction: OpenTransaction,
    coordinator: TransactionCoordinator,
    error: unknown,
  ): Promise<unknown> {
    coordinator.abort(transaction.gid)
    // If it is the time that is over, the function may still be at work.
    if (transaction.hasReturned) await this.#settled(transaction)
    else transaction.revoke()
    return (
      (await lossOfSteps(transaction, coordinator)) ??
      transaction.endedWithin ??
      this.#explained(error, transaction)
    )
  }

  /** What the function has thrown, unless it was others or the disk that kept it from its work. */
  #explained(error: unknown, { gid, refusedBy }: OpenTransaction): unknown {
    const aborted = (code: TxAborted['code'], cause: unknown): Error =>
      new TxAborted(code, gid, `${gid} was rolled back: ${shownError(cause)}`, cause)
    if (isFenbuError(error, 'TX_DISK_FULL') || isFenbuError(error, 'TX_FILE_FAILED'))
      return aborted('TX_ABORTED', error)
    if (!isConflict(error)) return error
    // To run it again would not help then.
    const orphan = refusedBy && this.#recovery.orphanIn(refusedBy)
    return orphan ? aborted('TX_ABORTED', orphan) : aborted('TX_CONFLICT', error)
  }

  /** The votes have a limit of their own; then the decision is written, for as long again. */
  #endOf({ ended }: Begun, coordinator: TransactionCoordinator): Promise<TransactionEnd> {
    return within(this.#world, 2 * this.#options.commitTimeoutMs, ended, () => {
      const why = coordinator.problem === undefined ? 'no answer in time' : shownError(coordinator.problem)
      return { type: 'unknown', reason: `the decision could not be written yet (${why})` }
    })
  }
}

/** Steps leave no receipt: those that a successor has told are gone from the log, too. */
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
    ? `; this process was silent for leaseMs, and nothing is changed in ${where}: run it again`
    : ''
  return new TxAborted(code, id, `${id} was rolled back: ${because}${advice}`, problem)
}
