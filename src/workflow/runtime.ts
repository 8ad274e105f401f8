import { type BackgroundTask, describeError } from '../platform/base/index.ts'
import { keepAlive, nodeTimers } from '../platform/host/index.ts'
import { isLogging, log } from '../platform/telemetry/index.ts'
import { closeTask } from '../sql/internal.ts'
import { hasFailedUnexpectedly, type Run, stateOf, workflowError } from './core/index.ts'
import { WorkflowMetrics } from './metrics.ts'
import { Monitor } from './monitor.ts'
import { Notifier } from './notifier.ts'
import { resolveOptions, type Settings, type WorkflowsOptions } from './options.ts'
import { Results } from './results.ts'
import { type Schedule, Scheduler } from './scheduler.ts'
import { Spans } from './spans.ts'
import { WorkflowDatabase } from './store/database.ts'
import { RunStore } from './store/run-store.ts'
import {
  deriveConnection,
  needsLeaseClient,
  openLeaseClient,
  type WorkerConnection,
} from './store/worker-connection.ts'
import { workflowTask } from './tasks.ts'
import { loggedErrorOf } from './values.ts'
import { warnOfFailedRun } from './warnings.ts'
import type { Definition } from './worker/running-function.ts'
import { Worker } from './worker/worker.ts'

/** Delay of the first check and the first sweep, in ms, so that the worker can first claim what became due during downtime. */
const START_MS = 1_000
const SWEEP_MS = 60_000

/** The parts behind one `Workflows` object: it connects them, and closes them in order. */
export class Runtime {
  readonly settings: Settings
  readonly store: RunStore
  readonly worker: Worker
  readonly scheduler: Scheduler
  readonly results: Results
  readonly monitor: Monitor
  readonly metrics: WorkflowMetrics = new WorkflowMetrics()
  readonly spans: Spans | undefined = Spans.find()
  readonly #isTesting: boolean
  readonly #connection: WorkerConnection | undefined
  readonly #notifier: Notifier | undefined
  readonly #sweep: BackgroundTask
  #allowExit: (() => void) | undefined
  /** True if this process has a schedule, or a definition whose runs it executes. */
  #hasWork = false
  #isPaused = false
  #draining: Promise<unknown> | undefined
  #closing: Promise<void> | undefined

  private constructor(
    client: object,
    store: RunStore,
    connection: WorkerConnection | undefined,
    settings: Settings,
    isTesting: boolean,
  ) {
    this.settings = settings
    this.store = store
    this.#isTesting = isTesting
    this.#connection = connection
    const isNotifying = store.database.dialect === 'postgres' && !isTesting
    this.#notifier = isNotifying ? new Notifier(store, settings.pollMs) : undefined

    const onReleased = this.#onReleased.bind(this)
    this.worker = new Worker(client, store, {
      ...settings,
      connection,
      notifier: this.#notifier,
      spans: this.spans,
      isTesting,
      onReleased,
    })
    this.scheduler = new Scheduler(store, this.worker, (run) => this.#onFinished(run, undefined))
    this.results = new Results(store, settings.pollMs, () => this.worker.executing)
    this.monitor = new Monitor(store.database, () => this.scheduler.names)
    this.#sweep = workflowTask('workflow sweep', {
      run: async (signal) => ((await store.removeExpired(signal)) ? 0 : SWEEP_MS),
      intervalMs: SWEEP_MS,
    })

    this.monitor.checkWithin(START_MS)
    this.#sweep.schedule(START_MS)
  }

  static async open(
    where: string,
    client: object,
    options: WorkflowsOptions,
    isTesting = false,
  ): Promise<Runtime> {
    const settings = resolveOptions(where, options)
    const database = await WorkflowDatabase.open(where, client, options)

    let connection: WorkerConnection | undefined
    if (options.leaseClient !== undefined)
      connection = await openLeaseClient(where, database, options, settings)
    else if (needsConnection(database, settings, isTesting))
      connection = await deriveConnection(where, database, settings)
    return new Runtime(client, new RunStore(database), connection, settings, isTesting)
  }

  get problems(): readonly string[] {
    const failures = Object.entries({
      'runs cannot be claimed or stored': this.worker.problem,
      'the worker has no connection of its own': this.#connection?.problem,
      'ticks cannot be started': this.scheduler.problem,
      'stuck runs cannot be checked': this.monitor.problem,
      'expired runs cannot be deleted': this.#sweep.problem,
    })
    const failed = failures.filter(([, error]) => error !== undefined)
    return [...failed.map(([what, error]) => `${what}: ${describeError(error)}`), ...this.monitor.problems]
  }

  define(where: string, definition: Definition, schedule?: Schedule): void {
    if (this.#draining) throw workflowError('WORKFLOW_CLOSED', `${where} was called after close()`)
    const { database } = this.store
    if (!this.#connection && needsConnection(database, this.settings, this.#isTesting))
      throw needsLeaseClient(where, database)

    this.worker.define(where, definition)
    this.metrics.define(definition.name)

    // With catch-up, the result of a test would depend on the time of day.
    if (schedule) this.scheduler.add(this.#isTesting ? { ...schedule, catchUpMs: 0 } : schedule)
    if (schedule || this.settings.concurrency > 0) this.#hasWork = true
    this.#prepareForWork()
  }

  /** Executes no run, starts no tick and lets the process exit, until `resume`. Call it before the first `define`. */
  pause(): void {
    this.#isPaused = true
    this.worker.pause()
    this.scheduler.pause()
  }

  resume(): void {
    if (this.#draining) return
    this.#isPaused = false
    this.worker.resume()
    this.scheduler.resume()
    this.#prepareForWork()
  }

  /** The first part of `close`. It ends the watches, but `result` still waits for the runs that other processes finish. */
  async drain(timeoutMs: number = this.settings.drainTimeoutMs): Promise<void> {
    this.#draining ??= Promise.all([
      this.scheduler.close(),
      this.worker.close(timeoutMs).finally(() => this.#connection?.close()),
      this.monitor.close(),
      closeTask(nodeTimers, this.#sweep),
    ]).finally(() => this.results.closeWatches())
    await this.#draining
  }

  close(drainTimeoutMs?: number): Promise<void> {
    this.#closing ??= this.#close(drainTimeoutMs)
    return this.#closing
  }

  async #close(drainTimeoutMs: number | undefined): Promise<void> {
    await this.drain(drainTimeoutMs)

    // Runs that have finished during the drain have delivered their results by now.
    await Promise.all([this.results.close(), this.#notifier?.close()])
    this.store.database.local.stopPolling()
    this.#allowExit?.()
  }

  #prepareForWork(): void {
    if (!this.#hasWork || this.#isPaused) return
    this.#allowExit ??= keepAlive()
    this.#connection?.start()
  }

  #onReleased(claimed: Run, released: Run, thrown: unknown): void {
    const { record } = released
    if (claimed.record.problem?.code !== record.problem?.code || stateOf(record) === 'unread')
      this.monitor.checkWithin(0)
    if (record.endedMs === undefined) this.results.changed(released)
    else this.#onFinished(released, thrown)
  }

  #onFinished(run: Run, thrown: unknown): void {
    const { name: workflow, id, record } = run
    const { outcome } = record
    const isTick = record.overlap !== undefined
    this.metrics.countFinished(run)
    this.results.finished(run)
    this.monitor.noteFinished(run)

    if (outcome?.type === 'skipped') log('schedule.skipped', { workflow, id })
    if (outcome?.type !== 'failed') return

    // No caller may be waiting for the run, so its failure must be visible even without a logger.
    const error = thrown ?? loggedErrorOf(outcome.error)
    if ((isTick || hasFailedUnexpectedly(record)) && !isLogging()) warnOfFailedRun(run, outcome.error, thrown)
    else log(isTick ? 'schedule.failed' : 'workflow.failed', { workflow, id, error })
  }
}

/** SQLite has one writer, and a test has no other worker that could take a run over. */
function needsConnection(
  { dialect }: WorkflowDatabase,
  { concurrency }: Settings,
  isTesting: boolean,
): boolean {
  return dialect !== 'sqlite' && concurrency > 0 && !isTesting
}
