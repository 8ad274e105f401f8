import type { IdempotentContext } from '../inbox/index.ts'
import {
  Barrier,
  type ExpiringTable,
  limitsOf,
  markGuarded,
  oncePerDatabase,
  retryKeyOf,
  subscriptionOf,
} from '../inbox/internal.ts'
import { trackSubscriptions } from '../mq/shared.ts'
import { outboxMetrics, problemMetric, TableRelay } from '../outbox/internal.ts'
import { currentScopes } from '../platform/async-context/internal.ts'
import {
  type AsyncClosable,
  type BackgroundTask,
  checkFunction,
  checkOptions,
  describeError,
  invalidOption,
  subscribed,
  TIMER_MS_MAX,
  wholeNumberOption,
  withTimeout,
} from '../platform/base/index.ts'
import { valueFor } from '../platform/frameworks/index.ts'
import { runningStep, signalOf } from '../platform/step/index.ts'
import { type MetricSource, warnOfDrainTimeout } from '../platform/telemetry/index.ts'
import { renewed } from '../protocols/atomic-commit/index.ts'
import type { Client } from '../rpc/index.ts'
import {
  AbandonedAttempts,
  isSerializationFailure,
  locateTables,
  stuckWorkTask,
  type TransactionWorld,
  txError,
  type WorkLimits,
} from '../sql/internal.ts'
import { OverdueWork, type WatchedLog } from './coordinator/overdue-work.ts'
import { RecoveryManager } from './coordinator/recovery.ts'
import { TxAborted } from './errors.ts'
import type { DecisionLog } from './log/decision-log.ts'
import { InDoubtBranches } from './metrics.ts'
import { checkRunOptions, type ResolvedTransactionsOptions, type RunOptions } from './options.ts'
import { type ParticipantMethods, type ParticipantOf, participantOf } from './remote/participant.ts'
import type { Participant } from './remote/protocol.ts'
import { RemoteBranches, type RemoteBranchHost } from './remote/remote-branches.ts'
import { type ParticipatingService, RemoteService } from './remote/remote-service.ts'
import { SubordinateTransaction } from './remote/subordinate-transaction.ts'
import type { Branch } from './resource/branch.ts'
import type { DatabaseHandle } from './resource/handle.ts'
import { openMarkers } from './resource/operations.ts'
import type { ResourceManager } from './resource/resource-manager.ts'
import { firstMemberOf } from './run/database-group.ts'
import { IdempotencyKeys } from './run/idempotency-keys.ts'
import { OpenTransaction } from './run/open-transaction.ts'
import { awaitTransactions, refuseBypass, transactionToJoin } from './run/propagation.ts'
import { Runner, SETTLE_MS } from './run/runner.ts'
import type { Transaction } from './run/transaction.ts'
import { Pivots } from './saga/pivot.ts'
import type { Step, StepFunctions } from './saga/step.ts'
import { Steps } from './saga/steps.ts'

/** Poll interval for outbox events that other processes have left, in ms. */
const POLL_MS = 1_000
/** Shortest interval at which `problems` is checked for the log, in ms. */
const LOG_MS_MIN = 1_000
const BARRIER_ATTEMPTS_MAX = 5
/** Default limit of `stopRecovery`, ms: a transaction may be waiting for the shutdown to cancel its call. */
const STOP_RECOVERY_MS = 10_000

type Work<Result> = (tx: Transaction) => Promise<Result>

/**
 * The transaction manager that `connect` returns. It runs XA, saga and TCC transactions, and recovers those of dead
 * processes.
 */
export class Transactions implements AsyncClosable {
  readonly #log: DecisionLog
  readonly #databases: ReadonlyMap<DatabaseHandle, ResourceManager>
  readonly #options: ResolvedTransactionsOptions
  readonly #world: TransactionWorld
  readonly #recovery: RecoveryManager
  readonly #inDoubt: InDoubtBranches
  readonly #overdue: OverdueWork
  readonly #logging: BackgroundTask
  readonly #abandoned = new AbandonedAttempts()
  readonly #runner: Runner
  readonly #barriers: ReadonlyMap<ResourceManager, Barrier<ResourceManager>>
  readonly #pivots: Pivots
  readonly #steps: Steps
  readonly #keys: IdempotencyKeys | undefined
  /** By database. Empty if no topics are configured. */
  readonly #outboxes: ReadonlyMap<string, TableRelay>
  readonly #remoteBranches: RemoteBranches[] = []
  #stopRefusing: (() => void) | undefined
  #running = new Map<number, Promise<unknown>>()
  #runs = 0
  #finishing: Promise<void> | undefined
  #closing: Promise<void> | undefined

  constructor(
    decisionLog: DecisionLog & WatchedLog,
    databases: ReadonlyMap<DatabaseHandle, ResourceManager>,
    options: ResolvedTransactionsOptions,
    world: TransactionWorld,
  ) {
    this.#log = decisionLog
    this.#databases = databases
    this.#options = options
    this.#world = world
    const all = [...databases.values()]
    const admissions = all.flatMap(({ pool }) => pool?.admission ?? [])
    for (const admission of admissions) admission.link(admissions[0]!)
    this.#barriers = new Map(all.map((database) => [database, new Barrier(database, world)]))
    this.#pivots = new Pivots(
      [...this.#barriers.values()],
      (database, work) => this.#runner.run(async (tx) => work(await tx.branch(database))),
      options.timeoutMs,
      world,
    )
    this.#steps = new Steps(decisionLog.sagas, this.#pivots, options.timeoutMs, world)
    this.#recovery = new RecoveryManager(decisionLog, [...all, this.#steps.database], options, world)
    this.#inDoubt = new InDoubtBranches(world.clock)
    this.#recovery.onPrepared = (database, branches) => this.#inDoubt.scanned(database, branches)
    this.#logging = stuckWorkTask(() => this.#problems(), world, Math.max(LOG_MS_MIN, options.leaseMs / 4))
    const { keys, timeoutMs, leaseMs, batchSize, batchBytes, relay } = options
    this.#overdue = new OverdueWork(
      {
        log: decisionLog,
        branches: this.#inDoubt,
        databases: all.map(({ name }) => name),
        leaseMs,
        timeoutMs,
        canSettle: (step) => this.#steps.canSettle(step),
      },
      world,
    )
    this.#keys =
      keys && new IdempotencyKeys(valueFor(databases, keys.database)!, keys.retentionMs, timeoutMs, world)
    const publishing = options.topics.size > 0 ? all : []
    this.#outboxes = new Map(
      publishing.map((database) => [
        database.name,
        new TableRelay(
          database,
          options.topics,
          { pollMs: POLL_MS, leaseMs, batchSize, batchBytes, relay },
          world,
        ),
      ]),
    )
    this.#runner = new Runner({
      owner: this,
      recovery: this.#recovery,
      outboxes: this.#outboxes,
      commitTimeoutMs: options.commitTimeoutMs,
      timers: world.timers,
      open: (gid, coordinator) =>
        new OpenTransaction(gid, coordinator, databases, options.topics, this.#steps, options),
    })
  }

  /** Acquires a coordinator lease and runs the first recovery scan. `connect` calls it. */
  async open(): Promise<this> {
    await openMarkers([...this.#databases.values()])
    await Promise.all([...this.#databases.values()].map((database) => locateTables(database)))
    await this.#recovery.open()
    await Promise.all([...this.#outboxes.values()].map((outbox) => outbox.open()))
    for (const outbox of this.#outboxes.values()) outbox.startPolling()
    this.#overdue.start()
    this.#logging.schedule(LOG_MS_MIN)
    return this
  }

  /**
   * Brings the existing barrier tables to their present form.
   *
   * @internal
   */
  async upgradeBarriers(): Promise<void> {
    await Promise.all([...this.#barriers.values()].map(({ table }) => table.upgrade()))
  }

  /**
   * Starts to refuse writes on these handles that bypass an open transaction.
   *
   * @internal
   */
  refuseBypass(handles: readonly DatabaseHandle[]): void {
    this.#stopRefusing = refuseBypass(this, handles, this.#databases)
  }

  /**
   * Resolves the pivots that other processes have left, for `fenbu tx resolve`, which defines no steps.
   *
   * @internal
   */
  resolvePivots(): Promise<void> {
    return this.#steps.resolvePivots()
  }

  /**
   * Resolves when it is known which databases can be pivots. Transactions wait only briefly for that.
   *
   * @internal
   */
  get pivotsOpened(): Promise<void> | undefined {
    return this.#pivots.opened
  }

  /** The databases that take part, by name. A sharded database appears as one for each of its sources. */
  get databases(): Readonly<Record<string, DatabaseHandle>> {
    return this.#options.databases
  }

  /** Blocked work and its causes, such as events while the broker is down. Empty when healthy. */
  get problems(): readonly string[] {
    return [...this.#problems()].map(([what, why]) => `${what}: ${describeError(why)}`)
  }

  /** Transactions in doubt and waiting events, for `prometheusText` or the option `metrics` of a server. */
  readonly metrics: MetricSource = () => [
    ...this.#inDoubt.metrics([...this.#databases.values()].map(({ name }) => name)),
    ...outboxMetrics([...this.#outboxes].map(([name, outbox]) => [name, outbox.readBacklog()])),
    problemMetric(this.#problems().size),
  ]

  #problems(): ReadonlyMap<string, unknown> {
    const sweeps = this.#expiringTables.flatMap(({ problems }) => problems)
    // For a saga that is in both lists, the error of this process's own attempt says more.
    const problems = new Map([
      ...this.#overdue.problems,
      ...this.#recovery.problems,
      ...this.#steps.problems,
      ...sweeps,
    ])
    for (const [name, { problem, sweepProblem }] of this.#outboxes) {
      if (problem !== undefined) problems.set(`events in ${name} wait`, problem)
      if (sweepProblem !== undefined)
        problems.set(`expired rows of fenbu_event_key in ${name} pile up`, sweepProblem)
    }
    return problems
  }

  get #expiringTables(): readonly ExpiringTable[] {
    const owners = [...this.#barriers.values(), ...this.#remoteBranches, this.#keys]
    return owners.flatMap((owner) => owner?.table ?? [])
  }

  /**
   * Runs the function in a transaction, and commits its changes in all databases or in none. Resolves with the
   * function's result after the commit. If the function throws, the transaction is rolled back and the error is
   * rethrown. Inside another `run`, it joins the enclosing transaction.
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
    if (outer) return outer.join((tx) => subscribed(work(tx)))

    const callers = independent || key !== undefined ? undefined : currentScopes()
    const withView = (tx: OpenTransaction): Promise<Result> => {
      tx.callers = callers
      return subscribed(work(tx.view))
    }
    if (key === undefined) return this.#start(withView)
    if (this.#keys === undefined)
      throw invalidOption('run', 'key', key, 'none, unless connect() is given keys: { database }')
    return this.#keys.once(key, request, withView, (attempt) => this.#start(attempt))
  }

  #barrierOf(where: string, handle: DatabaseHandle): Barrier<ResourceManager> {
    return this.#barriers.get(this.#databaseOf(where, handle))!
  }

  #databaseOf(where: string, handle: DatabaseHandle): ResourceManager {
    const database = valueFor(this.#databases, firstMemberOf(handle))
    if (database) return database
    throw invalidOption(where, 'database', handle, 'one of the databases passed to connect()')
  }

  #start<Result>(work: (tx: OpenTransaction) => Promise<Result>, signal?: AbortSignal): Promise<Result> {
    let running: Promise<Result>
    if (this.#closing)
      running = Promise.reject(txError('TX_UNAVAILABLE', 'no transaction was begun: close() was called'))
    else
      running =
        this.#pivots.opening?.then(() => this.#runner.run(work, signal)) ?? this.#runner.run(work, signal)

    // `close` waits for the transactions in this map.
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
    barrier: Barrier<ResourceManager>,
    pass: (branch: Branch, perform: () => Promise<Result>) => Promise<Result | undefined>,
    work: Work<Result>,
    limits: WorkLimits,
  ): Promise<Result | undefined> {
    const { signal, outlivesCaller } = limits
    const { database } = barrier
    let hasStarted = false
    let reportEnd: (() => void) | undefined
    const attempt = async (tx: OpenTransaction) => {
      tx.holder.calledWith(limits)
      const branch = tx.beginWithStatement(database)
      reportEnd = database.pool?.reportToCaller(signal, tx.holder, () => tx.poolWait)
      return pass(await branch, () => {
        hasStarted = true
        return tx.perform(() => subscribed(work(tx.view)))
      })
    }

    for (let attempts = 1; ; attempts++) {
      try {
        return await this.#start(attempt, outlivesCaller ? undefined : signal)
      } catch (error) {
        const isStale = error instanceof TxAborted && isSerializationFailure(error.cause)
        if (hasStarted || !isStale || attempts === BARRIER_ATTEMPTS_MAX) throw error
      } finally {
        reportEnd?.()
      }
    }
  }

  /**
   * Creates an idempotent message handler. The message id is recorded in `database`, in the same transaction as the
   * handler's changes, so redeliveries are skipped. `name` identifies the consumer; each consumer has its own records.
   * An id is kept for 30 days. It fails with `TX_KEY_REUSED` in a different message, or from another subscription. When
   * `context.signal` aborts, the transaction is rolled back without waiting for the handler.
   *
   * ```ts
   * await created.subscribe(
   *   'delivery',
   *   transactions.idempotent('delivery', orderPool, async ({ orderId }, tx) => {
   *     await (await tx.use(orderPool)).query(
   *       'insert into delivery (order_id) values ($1)',
   *       [orderId],
   *     )
   *   }),
   * )
   * ```
   */
  idempotent<Message, Context extends { readonly messageId: string | undefined } = IdempotentContext>(
    name: string,
    database: DatabaseHandle,
    handler: (message: Message, tx: Transaction, context: Context) => Promise<void>,
  ): (message: Message, context: Context) => Promise<void> {
    const barrier = this.#barrierOf('idempotent', database)
    trackSubscriptions()
    return async (message, context) => {
      const { messageId } = context
      if (messageId === undefined)
        throw invalidOption(
          name,
          'messageId',
          messageId,
          'an id that stays the same when the message is resent',
        )
      const delivery = { consumer: name, messageId, message, subscription: subscriptionOf(context) }
      await barrier.table.open()
      await this.#behindBarrier<void>(
        barrier,
        (branch, handle) => barrier.message(branch, delivery, handle),
        (tx) => handler(message, tx, context),
        { signal: signalOf(context) },
      )
    }
  }

  /**
   * Defines a saga or TCC step for `tx.call`: an action that commits at once, and its compensation. Any process that
   * uses the same log and has defined a step of this name can confirm or compensate it.
   *
   * ```ts
   * const takeStock = transactions.step('take stock', {
   *   action: ({ sku }: OrderItem, call) => stock.with(call).take(sku),
   *   cancel: ({ sku }, call) => stock.with(call).putBack(sku),
   * })
   * await transactions.run((tx) => tx.call(takeStock, { sku: 'HHKB' }))
   * ```
   */
  step<Input, Result>(name: string, functions: StepFunctions<Input, Result>): Step<Input, Result> {
    return this.#steps.define(name, functions)
  }

  /**
   * Puts a step's changes to `database` behind the sub-transaction barrier (TCC fence): they are made once despite
   * retries, a compensation without an action is skipped, and an action after its compensation fails with
   * `TX_STEP_OVER`. Use it in the functions of local steps, and in service methods that remote steps call. Each
   * function of a step may call one guarded function per database; a second fails with `TX_STEP_TWICE`.
   */
  guarded<Values extends readonly unknown[], Result>(
    database: DatabaseHandle,
    work: (tx: Transaction, ...values: Values) => Promise<Result>,
  ): (...values: Values) => Promise<Result> {
    const barrier = this.#barrierOf('guarded', database)
    return markGuarded(async (...values: Values) => {
      const step = runningStep()
      if (step === undefined) throw txError('TX_NO_STEP', 'a guarded function was called outside of a step')
      await barrier.table.open()

      const limits = limitsOf(step)
      const attempt = () =>
        this.#behindBarrier(
          barrier,
          (branch, perform) => barrier.step(branch, step, perform),
          (tx) => work(tx, ...values),
          limits,
        )
      const key = `${barrier.database.name} ${retryKeyOf(step)}`
      const result = await oncePerDatabase(step, barrier.database, () =>
        limits.outlivesCaller ? this.#abandoned.after(key, limits.signal, attempt) : attempt(),
      )
      // Only `confirm` and `cancel` are skipped, and their results are not used.
      return result as Result
    })
  }

  /**
   * Creates a service whose methods run as XA branches of their callers' transactions (see `service`). A method's
   * changes to `database` are prepared before it replies, and stay invisible and locked until the caller commits or
   * rolls back.
   *
   * ```ts
   * await app.provide(
   *   'stock',
   *   transactions.participant(stockPool, {
   *     async take(tx, sku: string) {
   *       await (await tx.use(stockPool)).query(
   *         'update sku set pieces = pieces - 1 where id = $1',
   *         [sku],
   *       )
   *     },
   *   }),
   * )
   * ```
   */
  participant<Methods extends ParticipantMethods>(
    database: DatabaseHandle,
    methods: Methods,
  ): ParticipantOf<Methods> {
    const own = this.#databaseOf('participant', database)
    const host: RemoteBranchHost = {
      owner: this,
      open: (name, holder) => {
        if (this.#closing) throw txError('TX_UNAVAILABLE', `${name} was not begun: close() was called`)
        return new SubordinateTransaction(
          own,
          name,
          undefined,
          this.#databases,
          this.#options.topics,
          this.#steps,
          this.#options,
          holder,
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
   * Lets a remote `participant` take part in transactions: `stock.in(tx).take(sku)`. Call it once, at startup. Any
   * process that uses the same log and has a service of this name can complete its branches.
   */
  service<Service extends Participant>(name: string, client: Client<Service>): ParticipatingService<Service> {
    const participant = client as unknown as Client<Participant>
    return new RemoteService<Service>(name, participant, this.#steps, this.#options, this.#world)
  }

  /**
   * Stops taking over the sagas and outbox events of other processes, as the first step of a shutdown. Transactions can
   * still be run, and their own steps and events are completed. Resolves when those that are running now have ended, or
   * after `timeoutMs` (default 10,000).
   */
  async stopRecovery(options?: {
    /** Longest wait, in ms. Default 10,000. */
    readonly timeoutMs?: number | undefined
  }): Promise<void> {
    checkOptions('stopRecovery', options || {}, ['timeoutMs'])
    const timeoutMs = wholeNumberOption(
      'stopRecovery',
      'timeoutMs',
      options?.timeoutMs,
      STOP_RECOVERY_MS,
      0,
      TIMER_MS_MAX,
    )
    for (const outbox of this.#outboxes.values()) outbox.stopPolling()
    const running = awaitTransactions([this.#steps.close(), ...this.#running.values()])
    await withTimeout<unknown>(this.#world.timers, timeoutMs, running, () => {
      if (this.#running.size > 0)
        warnOfDrainTimeout(
          'a transaction',
          timeoutMs,
          'the closing goes on: raise its timeoutMs to let the transaction finish first',
        )
    })
  }

  /**
   * Waits for running transactions, and up to 2 s for their events to be published. Call it before closing the broker
   * client.
   */
  async flush(): Promise<void> {
    await awaitTransactions(this.#running.values())
    const sent = Promise.all([...this.#outboxes.values()].map((outbox) => outbox.flush()))
    await withTimeout<unknown>(this.#world.timers, SETTLE_MS, sent, () => {})
  }

  /** Waits as `flush` does, and releases the leases. The application's pools and files stay open. */
  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  /** After `close`: settles when no more of the application's code runs, and only the cleanup is left. @internal */
  get workFinished(): Promise<void> | undefined {
    return this.#finishing
  }

  async #finishWork(): Promise<void> {
    await (this.#outboxes.size > 0 ? this.flush() : awaitTransactions(this.#running.values()))
    this.#stopRefusing?.()
    await Promise.all(this.#remoteBranches.map((branches) => branches.close()))
    await Promise.all([...this.#outboxes.values()].map((outbox) => outbox.close()))
    await this.#steps.close()
  }

  async #close(): Promise<void> {
    this.#finishing = this.#finishWork()
    await this.#finishing

    await Promise.all([
      ...this.#expiringTables.map((table) => table.close()),
      this.#overdue.close(),
      this.#logging.stop(),
      this.#recovery.close(),
    ])
    for (const { abandoned } of this.#databases.values()) abandoned?.close()
    await this.#log.close()
  }
}
