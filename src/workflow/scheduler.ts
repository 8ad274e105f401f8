import type { BackgroundTask } from '../platform/base/index.ts'
import { nodeTimers } from '../platform/host/index.ts'
import { closeTask } from '../sql/internal.ts'
import { latestTick, type NextTick, type Run, skipped, TICK_MS_MIN, workflowError } from './core/index.ts'
import { DURATION_MS_MAX } from './options.ts'
import { isMutexLocked } from './store/lock-timeout.ts'
import type { RunStore } from './store/run-store.ts'
import { blockingTickOf, executingTickMs, latestRegularTickOf, SKIPPED_TICKS } from './store/schedules.ts'
import { workflowTask } from './tasks.ts'
import { newTick, type TickSettings } from './trigger.ts'
import { warnOfSkippedTicks } from './warnings.ts'
import type { Worker } from './worker/worker.ts'

export interface Schedule extends TickSettings {
  readonly catchUpMs: number
  readonly next: NextTick
  /** See `timetableOf`. */
  readonly timetable: string
  readonly timeoutMs: number | undefined
}

/** The position of this process in a schedule. */
interface Position {
  /** The time of `add`. An earlier tick is a missed one. */
  readonly addedMs: number
  /** The first tick that this process has neither started nor dropped. */
  pendingMs: number
  /** The time of the next attempt to start a tick. It is after `pendingMs` while that tick waits for the end of an earlier one. */
  attemptMs: number
}

/** A running process starts a tick that is this late even without catch-up, in ms, because no timer is exact. */
const LATE_MS = 60_000
/** Longest time without a look at the clock, in ms, so that a tick is not much delayed by a step of that clock. */
const CHECK_MS = 10_000
/** Longest wait of a tick for an earlier one that is about to time out, and the interval of its attempts, in ms. */
const HANDOVER_MS = 10_000
const HANDOVER_ATTEMPT_MS = 1_000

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
  readonly #positions = new Map<Schedule, Position>()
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
    return [...this.#positions.keys()].map(({ name }) => name)
  }

  get problem(): unknown {
    return this.#task.problem ?? this.#retry.problem
  }

  /** Infinity without a schedule. */
  get nextTickMs(): number {
    return Math.min(...[...this.#positions.values()].map(({ attemptMs }) => attemptMs))
  }

  tickSettingsOf(name: string): TickSettings | undefined {
    return [...this.#positions.keys()].find((schedule) => schedule.name === name)
  }

  add(given: Schedule): void {
    // The row of a tick must outlast the latest start of the same tick by another process.
    const schedule = { ...given, retentionMs: Math.max(given.retentionMs, given.catchUpMs + 2 * LATE_MS) }
    const addedMs = this.#store.clock.nowMs()
    const pendingMs = schedule.next(addedMs - schedule.catchUpMs)
    this.#positions.set(schedule, { addedMs, pendingMs, attemptMs: pendingMs })
    if (!this.#isPaused) this.#task.schedule(0)
  }

  /** Starts no tick until `resume`. Call it before the first `add`. */
  pause(): void {
    this.#isPaused = true
  }

  resume(): void {
    this.#isPaused = false
    if (this.#positions.size > 0) this.#task.schedule(0)
  }

  /** Starts the latest due tick of each schedule that is not blocked. Resolves with the delay before the next call. */
  async startDue(signal: AbortSignal): Promise<number> {
    const { clock, database } = this.#store
    if (this.#nextUnblockedMs() <= clock.nowMs()) {
      const nowMs = await database.readTime(signal)
      for (const schedule of this.#positions.keys()) {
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
    const unblocked = [...this.#positions].filter(([schedule]) => !this.#blocked.has(schedule))
    return Math.min(...unblocked.map(([, { attemptMs }]) => attemptMs))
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
    const position = this.#positions.get(schedule)
    if (position === undefined || position.attemptMs > nowMs) return true

    const oldestMs = Math.max(position.pendingMs, nowMs - Math.max(schedule.catchUpMs, LATE_MS))
    const tickMs = latestTick(schedule.next, oldestMs - 1, nowMs)
    const isDue =
      tickMs !== undefined && (tickMs > position.addedMs || (await this.#wasInForce(schedule, signal)))
    try {
      if (isDue && !(await this.#start(schedule, tickMs, signal))) {
        position.attemptMs = nowMs + HANDOVER_ATTEMPT_MS
        return true
      }
    } catch (error) {
      if (this.#store.database.isConflict(error)) return false
      throw error
    }

    position.pendingMs = schedule.next(nowMs)
    position.attemptMs = position.pendingMs
    return true
  }

  /** False for a new or moved schedule, whose earlier times were never due. */
  async #wasInForce({ name, timetable, next }: Schedule, signal: AbortSignal): Promise<boolean> {
    const tick = await latestRegularTickOf(this.#store.database, name, signal)
    if (tick === undefined) return false
    if (tick.record.timetable !== undefined) return tick.record.timetable === timetable

    // Only its time shows to which expression such a tick belongs.
    const tickMs = Date.parse(tick.id)
    return next(tickMs - 1) === tickMs
  }

  /** True if this tick ends the unfinished one by the default time limit. It would otherwise be skipped just before that end. */
  async #awaitsTimeout(schedule: Schedule, tickMs: number, signal: AbortSignal): Promise<boolean> {
    const untilMs = Math.min(tickMs + HANDOVER_MS, schedule.next(tickMs)) - HANDOVER_ATTEMPT_MS
    if (schedule.timeoutMs !== undefined || this.#store.clock.nowMs() >= untilMs) return false

    const executingMs = await executingTickMs(this.#store.database, schedule.name, signal)
    return executingMs !== undefined && executingMs <= tickMs - TICK_MS_MIN
  }

  /** False if the tick must be tried again. */
  async #start(schedule: Schedule, tickMs: number, signal: AbortSignal): Promise<boolean> {
    const nowMs = this.#store.clock.nowMs()
    const run = regularTick(schedule, tickMs, nowMs)
    if ((await this.#worker.start(run, signal, 'insertUnlessLocked')) || schedule.overlap === 'allow')
      return true
    if (await this.#awaitsTimeout(schedule, tickMs, signal)) return false

    await this.#skip(schedule, run, nowMs, signal)
    return true
  }

  async #skip(schedule: Schedule, run: Run, nowMs: number, signal: AbortSignal): Promise<void> {
    // This row takes no mutex, so its insert fails only if another process has stored the tick.
    const record = skipped(run, nowMs)
    if (!(await this.#store.insertUnlessLocked(record, signal))) return
    this.#onSkipped(record)

    const id = await blockingTickOf(this.#store.database, schedule.name, signal)
    if (id === undefined || id === this.#reported.get(schedule)) return
    this.#reported.set(schedule, id)
    warnOfSkippedTicks({ name: schedule.name, id }, SKIPPED_TICKS)
  }
}

/** The run is kept until the next tick can no longer be caught up, which depends on it. */
function regularTick(schedule: Schedule, tickMs: number, nowMs: number): Run {
  const { next, catchUpMs, timetable } = schedule
  const neededMs = Math.min(DURATION_MS_MAX, next(tickMs) - tickMs + catchUpMs + LATE_MS)
  const run = newTick({ ...schedule, retentionMs: Math.max(schedule.retentionMs, neededMs) }, tickMs, nowMs)
  return { ...run, record: { ...run.record, timetable } }
}
