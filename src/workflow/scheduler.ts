import type { BackgroundTask } from '../platform/base/index.ts'
import { nodeTimers } from '../platform/engines/index.ts'
import { closeTask } from '../platform/sql/internal.ts'
import { latestTick, type NextTick, type Run, skipped, workflowError } from './core/index.ts'
import { isMutexLocked } from './store/lock-timeout.ts'
import type { RunStore } from './store/run-store.ts'
import { blockingTickOf } from './store/schedules.ts'
import { workflowTask } from './tasks.ts'
import { newTick, type TickSettings } from './trigger.ts'
import { warnOfSkippedTicks } from './warnings.ts'
import type { Worker } from './worker/worker.ts'

export interface Schedule extends TickSettings {
  readonly catchUpMs: number
  readonly next: NextTick
}

/** A running process starts a tick that is this late even without catch-up, in ms, because no timer is exact. */
const LATE_MS = 60_000
/** Longest time without a look at the clock, in ms, so that a tick is not much delayed by a step of that clock. */
const CHECK_MS = 10_000
/** Number of skipped ticks in a row that cause a warning. */
const SKIPPED_TICKS = 3

/**
 * Starts the ticks of this process's schedules. Every process does so, and the primary key admits one run for
 * each tick.
 *
 * A process that vanishes before its commit leaves a tick locked. That schedule then moves to a second task,
 * which retries with backoff while the others go on. Any number of schedules needs at most two connections.
 */
export class Scheduler {
  readonly #store: RunStore
  readonly #worker: Worker
  readonly #onSkipped: (run: Run) => void
  /** By schedule: the first tick that this process has neither started nor dropped. */
  readonly #pendingMs = new Map<Schedule, number>()
  /** The schedules that `#retry` starts instead of `#task`, in the order of their last attempts. */
  readonly #blocked = new Set<Schedule>()
  readonly #task: BackgroundTask
  readonly #retry: BackgroundTask
  /** By schedule: the last tick that a warning has named. */
  readonly #reported = new Map<Schedule, string>()
  #isPaused = false

  constructor(store: RunStore, worker: Worker, onSkipped: (run: Run) => void) {
    this.#store = store
    this.#worker = worker
    this.#onSkipped = onSkipped
    this.#task = workflowTask('start of scheduled jobs', { run: (signal) => this.startDue(signal) })
    this.#retry = workflowTask('start of blocked ticks', { run: (signal) => this.#startBlocked(signal) })
  }

  get names(): readonly string[] {
    return [...this.#pendingMs.keys()].map(({ name }) => name)
  }

  get problem(): unknown {
    return this.#task.problem ?? this.#retry.problem
  }

  /** Infinity without a schedule. */
  get nextTickMs(): number {
    return Math.min(...this.#pendingMs.values())
  }

  tickSettingsOf(name: string): TickSettings | undefined {
    return [...this.#pendingMs.keys()].find((schedule) => schedule.name === name)
  }

  add(given: Schedule): void {
    // The row of a tick must outlast the latest start of the same tick by another process.
    const schedule = { ...given, retentionMs: Math.max(given.retentionMs, given.catchUpMs + 2 * LATE_MS) }
    this.#pendingMs.set(schedule, schedule.next(this.#store.clock.nowMs() - schedule.catchUpMs))
    if (!this.#isPaused) this.#task.schedule(0)
  }

  /** Starts no tick until `resume`. Call it before the first `add`. */
  pause(): void {
    this.#isPaused = true
  }

  resume(): void {
    this.#isPaused = false
    if (this.#pendingMs.size > 0) this.#task.schedule(0)
  }

  /** Starts the latest due tick of each schedule that is not blocked. Resolves with the delay before the next call. */
  async startDue(signal: AbortSignal): Promise<number> {
    const { clock, database } = this.#store
    if (this.#nextUnblockedMs() <= clock.nowMs()) {
      const nowMs = await database.readTime(signal)
      for (const schedule of this.#pendingMs.keys()) {
        if (this.#blocked.has(schedule) || (await this.#startLatest(schedule, nowMs, signal))) continue
        this.#blocked.add(schedule)
        this.#retry.schedule(0)
      }
    }
    return Math.min(CHECK_MS, Math.max(1, this.#nextUnblockedMs() - clock.nowMs()))
  }

  async close(): Promise<void> {
    await Promise.all([this.#task, this.#retry].map((task) => closeTask(nodeTimers, task)))
  }

  #nextUnblockedMs(): number {
    const unblocked = [...this.#pendingMs].filter(([schedule]) => !this.#blocked.has(schedule))
    return Math.min(...unblocked.map(([, pendingMs]) => pendingMs))
  }

  /** Fails at the first schedule that is still blocked, so that the connection is free during the backoff. */
  async #startBlocked(signal: AbortSignal): Promise<void> {
    const { database } = this.#store
    const nowMs = await database.readTime(signal)
    for (const schedule of [...this.#blocked]) {
      // After a failure, the next run begins with another schedule.
      this.#blocked.delete(schedule)
      this.#blocked.add(schedule)

      const isLocked = await isMutexLocked(database, schedule.name, signal)
      if (isLocked || !(await this.#startLatest(schedule, nowMs, signal))) {
        const text = `the schedule "${schedule.name}" waits for another transaction, which has locked its tick in ${database.table}; if that process is gone, end its database session`
        throw workflowError('WORKFLOW_UNAVAILABLE', text)
      }

      this.#blocked.delete(schedule)
      this.#task.schedule(0)
    }
  }

  /** False if another transaction blocks the tick. */
  async #startLatest(schedule: Schedule, nowMs: number, signal: AbortSignal): Promise<boolean> {
    const pendingMs = this.#pendingMs.get(schedule)
    if (pendingMs === undefined || pendingMs > nowMs) return true

    const oldestMs = Math.max(pendingMs, nowMs - Math.max(schedule.catchUpMs, LATE_MS))
    const tickMs = latestTick(schedule.next, oldestMs - 1, nowMs)
    try {
      if (tickMs !== undefined) await this.#start(schedule, tickMs, signal)
    } catch (error) {
      if (this.#store.database.isConflict(error)) return false
      throw error
    }

    this.#pendingMs.set(schedule, schedule.next(nowMs))
    return true
  }

  async #start(schedule: Schedule, tickMs: number, signal: AbortSignal): Promise<void> {
    const nowMs = this.#store.clock.nowMs()
    const run = newTick(schedule, tickMs, nowMs)
    if ((await this.#worker.start(run, signal, 'insertUnlessLocked')) || schedule.overlap === 'allow') return

    // This row takes no mutex, so its insert fails only if another process has stored the tick.
    const record = skipped(run, nowMs)
    if (!(await this.#store.insertUnlessLocked(record, signal))) return
    this.#onSkipped(record)

    const id = await blockingTickOf(this.#store.database, schedule.name, SKIPPED_TICKS, signal)
    if (id === undefined || id === this.#reported.get(schedule)) return
    this.#reported.set(schedule, id)
    warnOfSkippedTicks({ name: schedule.name, id }, SKIPPED_TICKS)
  }
}
