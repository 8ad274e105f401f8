import type { BackgroundTask } from '../platform/base/index.ts'
import { nodeTimers } from '../platform/engines/index.ts'
import { closeTask } from '../platform/sql/internal.ts'
import { latestTick, type NextTick, type Run, skipped } from './core/index.ts'
import type { RunStore } from './store/run-store.ts'
import { workflowTask } from './tasks.ts'
import { newTick, type TickSettings } from './trigger.ts'
import type { Worker } from './worker/worker.ts'

export interface Schedule extends TickSettings {
  readonly catchUpMs: number
  readonly next: NextTick
}

/** A running process starts a tick that is this late even without catch-up, in ms, because no timer is exact. */
const LATE_MS = 60_000
/** Longest time without a look at the clock, in ms, so that a tick is not much delayed by a step of that clock. */
const CHECK_MS = 10_000

/** Starts the ticks of this process's schedules. Every process does so, and the primary key admits one run for each tick. */
export class Scheduler {
  readonly #store: RunStore
  readonly #worker: Worker
  readonly #onSkipped: (run: Run) => void
  /** By schedule: the first tick that this process has neither started nor dropped. */
  readonly #pendingMs = new Map<Schedule, number>()
  readonly #task: BackgroundTask
  #isPaused = false

  constructor(store: RunStore, worker: Worker, onSkipped: (run: Run) => void) {
    this.#store = store
    this.#worker = worker
    this.#onSkipped = onSkipped
    this.#task = workflowTask('start of scheduled jobs', { run: (signal) => this.startDue(signal) })
  }

  get names(): readonly string[] {
    return [...this.#pendingMs.keys()].map(({ name }) => name)
  }

  get problem(): unknown {
    return this.#task.problem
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

  /** Starts the latest due tick of each schedule. Resolves with the delay before the next call. */
  async startDue(signal: AbortSignal): Promise<number> {
    const { clock, database } = this.#store
    if (this.nextTickMs <= clock.nowMs()) {
      const nowMs = await database.readTime(signal)
      for (const [schedule, pendingMs] of this.#pendingMs) {
        if (pendingMs > nowMs) continue
        const oldestMs = Math.max(pendingMs, nowMs - Math.max(schedule.catchUpMs, LATE_MS))
        const tickMs = latestTick(schedule.next, oldestMs - 1, nowMs)
        if (tickMs !== undefined) await this.#start(schedule, tickMs, signal)
        this.#pendingMs.set(schedule, schedule.next(nowMs))
      }
    }
    return Math.min(CHECK_MS, Math.max(1, this.nextTickMs - clock.nowMs()))
  }

  close(): Promise<void> {
    return closeTask(nodeTimers, this.#task)
  }

  async #start(schedule: Schedule, tickMs: number, signal: AbortSignal): Promise<void> {
    const nowMs = this.#store.clock.nowMs()
    const run = newTick(schedule, tickMs, nowMs)
    if ((await this.#worker.start(run, signal)) || schedule.overlap === 'allow') return

    // This row takes no mutex, so its insert fails only if another process has stored the tick.
    const record = skipped(run, nowMs)
    if (await this.#store.insert(record, signal)) this.#onSkipped(record)
  }
}
