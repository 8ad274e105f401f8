import { randomUUID } from 'node:crypto'
import { runDetached } from '../../platform/async-context/index.ts'
import {
  assert,
  type BackgroundTask,
  invalidOption,
  shownError,
  withTimeout,
} from '../../platform/base/index.ts'
import { nodeTimers } from '../../platform/engines/index.ts'
import { warn } from '../../platform/telemetry/index.ts'
import { closeTask, PollDelay } from '../../transaction/internal.ts'
import { type Run, type RunKey, runLabel, type WorkerWorld } from '../core/index.ts'
import type { Settings } from '../options.ts'
import type { Spans } from '../spans.ts'
import type { Claimable, Due, RunStore } from '../store/run-store.ts'
import { runOf } from '../store/table.ts'
import { workflowTask } from '../tasks.ts'
import type { AttemptTools } from './attempts.ts'
import { Driver } from './driver.ts'
import type { WorkflowFunction } from './running-function.ts'
import { Steps } from './steps.ts'
import { Transactions } from './transactions.ts'

export interface Definition extends Pick<Run, 'name' | 'version'> {
  readonly run: WorkflowFunction
}

export interface WorkerOptions extends Settings {
  readonly spans: Spans | undefined
  readonly isTesting: boolean
  /** Called when an execution has released its run and its slot. `thrown` is the value that its function has thrown. */
  onReleased(claimed: Run, released: Run, thrown: unknown): void
}

/** Time that `close` gives the operations in flight, in ms. */
const CLOSE_MS = 10_000
/** Most runs that one statement claims. */
const CLAIMED_MAX = 100

/** Finds and claims the due runs of this process's definitions, and executes up to `concurrency` of them at once. */
export class Worker {
  /** Number of executions that have begun. */
  executions = 0
  readonly #store: RunStore
  readonly #options: WorkerOptions
  readonly #tools: AttemptTools
  readonly #world: WorkerWorld & { isStopping: boolean }
  readonly #definitions: Definition[] = []
  readonly #drivers = new Set<Driver>()
  readonly #poll: BackgroundTask
  readonly #delay: PollDelay
  readonly #idleListeners: (() => void)[] = []
  /** Slots of the claims and inserts in flight. */
  #reserved = 0
  /** True if due runs may be waiting for a slot. New runs then queue behind them. */
  #hasBacklog = false
  #isPaused = false
  #isClosed = false

  constructor(client: object, store: RunStore, options: WorkerOptions) {
    const { leaseMs, spans, isTesting } = options
    this.#store = store
    this.#options = options
    this.#tools = {
      store,
      spans,
      leaseMs,
      steps: new Steps(),
      transactions: new Transactions(client, store, leaseMs),
    }
    this.#world = {
      workerId: randomUUID(),
      leaseMs,
      isTesting,
      isStopping: false,
      nowMs: () => store.clock.nowMs(),
      token: randomUUID,
      jitter: Math.random,
    }
    this.#delay = new PollDelay(options.pollMs)
    this.#poll = workflowTask('workflow poll', { run: (signal) => this.poll(signal) })
  }

  /** The runs that this process is executing. */
  get executing(): readonly Run[] {
    return [...this.#drivers].map(({ claimed }) => claimed)
  }

  /** The failure of the last poll, or of a write that is being retried. */
  get problem(): unknown {
    return this.#poll.problem ?? [...this.#drivers].find(({ problem }) => problem !== undefined)?.problem
  }

  get isIdle(): boolean {
    return this.#freeSlots === this.#options.concurrency
  }

  define(where: string, definition: Definition): void {
    if (this.#definitionOf(definition))
      throw invalidOption(where, 'version', definition.version, 'one that is not defined yet for this name')
    this.#definitions.push(definition)
    this.#pollWithin(0)
  }

  /** Claims no run until `resume`. */
  pause(): void {
    this.#isPaused = true
  }

  resume(): void {
    this.#isPaused = false
    this.#pollWithin(0)
  }

  /** Inserts a new run. With a free slot, the same statement claims it. False if its id or its mutex is taken. */
  async start(run: Run, signal: AbortSignal): Promise<boolean> {
    if (this.#freeSlots === 0 || this.#hasBacklog || !this.#canClaim) {
      const isNew = await this.#store.insert(run, signal)
      if (isNew) this.noteDue(run)
      return isNew
    }

    const claimed = { ...run, owner: randomUUID(), dueMs: run.dueMs + this.#options.leaseMs }
    return this.#withSlots(1, async () => {
      const isNew = await this.#store.insert(claimed, signal)
      if (isNew) this.#execute(claimed)
      return isNew
    })
  }

  /** Polls in time for a row that this process has just written. */
  noteDue({ owner, dueMs, record }: Run): void {
    if (owner !== undefined || record.endedMs !== undefined) return
    const delayMs = dueMs - this.#world.nowMs()
    if (delayMs <= 0 && this.#freeSlots === 0) this.#hasBacklog = true
    else if (delayMs < this.#options.pollMs) this.#pollWithin(delayMs)
  }

  /** Polls more often for a while, because most ORMs do not report the commit of a transaction that has started a run. */
  expectCommit(): void {
    if (this.#delay.stored()) this.#pollWithin(this.#delay.ms)
  }

  /** Claims due runs for the free slots. Resolves with the delay before the next poll. */
  async poll(signal: AbortSignal): Promise<number> {
    this.#delay.polled()
    let nextMs = this.#world.nowMs() + this.#delay.ms
    const found = await this.findDue(this.#world.nowMs() + this.#options.pollMs, signal)

    let hasBacklog = false
    for (const { state, dueMs } of found) {
      if (dueMs > this.#world.nowMs()) nextMs = Math.min(nextMs, dueMs)
      else if (this.#freeSlots === 0) hasBacklog = true
      // The next poll finds the time of the following run. If the rows were locked instead, it must not come at once.
      else if (await this.#claim(state, signal)) return 0
    }

    this.#hasBacklog = hasBacklog
    return Math.min(this.#delay.ms, Math.max(0, nextMs - this.#world.nowMs()))
  }

  async findDue(dueByMs: number, signal: AbortSignal): Promise<readonly Due[]> {
    return this.#canClaim ? this.#store.findDue(this.#claimable(dueByMs), signal) : []
  }

  /** Resolves when no run is being claimed or executed. */
  async idle(): Promise<void> {
    if (!this.isIdle) await new Promise<void>((resolve) => this.#idleListeners.push(resolve))
  }

  async close(): Promise<void> {
    this.#world.isStopping = true
    await Promise.all([
      closeTask(nodeTimers, this.#poll),
      withTimeout(nodeTimers, CLOSE_MS, this.idle(), () => {}),
    ])

    this.#isClosed = true
    for (const driver of this.#drivers) {
      const text = `${runLabel(driver.claimed)} was still running ${CLOSE_MS} ms after close(): another process repeats its current work when its lease expires`
      warn(text, { type: 'FenbuWorkflow' })
      driver.abandon()
    }
    this.#tools.transactions.close()
  }

  get #freeSlots(): number {
    return Math.max(0, this.#options.concurrency - this.#drivers.size - this.#reserved)
  }

  get #canClaim(): boolean {
    if (this.#isPaused || this.#world.isStopping) return false
    return this.#options.concurrency > 0 && this.#definitions.length > 0
  }

  #pollWithin(delayMs: number): void {
    if (this.#canClaim) this.#poll.schedule(delayMs)
  }

  #definitionOf({ name, version }: Pick<Run, 'name' | 'version'>): Definition | undefined {
    return this.#definitions.find((each) => each.name === name && each.version === version)
  }

  #claimable(dueByMs: number): Claimable {
    // After a blocked event loop or a busy pool, this process must not take over what it is still executing.
    const expiring = [...this.#drivers].filter(({ leaseEndMs }) => leaseEndMs <= dueByMs)
    return { definitions: this.#definitions, dueByMs, except: expiring.map(({ claimed }) => claimed) }
  }

  /** True if it has claimed a run. */
  async #claim(state: Due['state'], signal: AbortSignal): Promise<boolean> {
    if (!this.#canClaim) return false

    const limit = Math.min(this.#freeSlots, CLAIMED_MAX)
    return this.#withSlots(limit, async () => {
      const claimable = this.#claimable(this.#world.nowMs())
      const rows = await this.#store.claim(claimable, state, limit, this.#options.leaseMs, signal)
      this.#hasBacklog = rows.length === limit
      for (const row of rows) {
        try {
          this.#execute(runOf(row))
        } catch (error) {
          warnOfFailure(row, error)
        }
      }
      return rows.length > 0
    })
  }

  async #withSlots<Result>(slots: number, work: () => Promise<Result>): Promise<Result> {
    this.#reserved += slots
    try {
      return await work()
    } finally {
      this.#reserved -= slots
      this.#onSlotFreed()
    }
  }

  #execute(claimed: Run): void {
    if (this.#isClosed) return
    const definition = this.#definitionOf(claimed)
    assert(definition !== undefined, 'a worker claims only the versions that it defines')

    const driver = new Driver(claimed, definition.run, this.#world, this.#tools)
    this.#drivers.add(driver)
    this.executions++
    runDetached(async () => {
      const running = this.#options.spans?.execution(claimed, () => driver.run()) ?? driver.run()
      const released = await running.catch((error: unknown) => warnOfFailure(claimed, error))

      this.#drivers.delete(driver)
      this.#onSlotFreed()
      if (released === undefined) return
      this.noteDue(released)
      this.#options.onReleased(claimed, released, driver.thrown)
    })
  }

  #onSlotFreed(): void {
    if (this.#hasBacklog && this.#freeSlots > 0) this.#pollWithin(0)
    if (this.isIdle) for (const listener of this.#idleListeners.splice(0)) listener()
  }
}

/** One damaged row must not affect other runs. It is claimed and reported again whenever its lease expires. */
function warnOfFailure(key: RunKey, error: unknown): undefined {
  warn(`${runLabel(key)} cannot be executed: ${shownError(error)}`, { type: 'FenbuWorkflow' })
  return undefined
}
