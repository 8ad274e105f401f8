import { backoffMs } from './backoff.ts'
import type { Clock } from './world/clock.ts'
import type { Random } from './world/random.ts'
import type { Timer, Timers } from './world/timers.ts'

const NEVER = Number.POSITIVE_INFINITY

/** The environment of a background task. Its timers decide whether the task keeps the process alive. */
export interface TaskWorld {
  readonly clock: Pick<Clock, 'monotonicMs'>
  readonly timers: Timers
  readonly random: Pick<Random, 'uint32'>
}

/** Receives the problems of a task. Its methods must not throw. */
export interface TaskReporter {
  /** A run has failed or passed its deadline. `failures` counts the failed runs in a row, from 1. */
  failed(error: unknown, failures: number): void
  /** A run has succeeded after a failure. */
  recovered(): void
}

/** The task reads a setting each time it needs it, so a setting may be a getter. */
export interface TaskOptions {
  /**
   * An async function that does one bounded batch of the work. It may resolve with the delay before the next run in ms,
   * instead of `intervalMs`: 0 if work is left, Infinity if only a wake-up brings more.
   *
   * `signal` aborts at the deadline and on `stop`. The run must then end promptly, because no other starts before it has.
   * It cancels its request or destroys the connection; it may merely stop waiting only if a late effect is harmless.
   */
  run(signal: AbortSignal): Promise<number | undefined> | Promise<void>
  /** Deadline of each run, in ms from its start. */
  readonly timeoutMs: number
  /** Delay between a successful run and the next, in ms. Default: no run until a wake-up. */
  readonly intervalMs?: number
  /** Least time between the starts of two runs, in ms, so that a burst of wake-ups shares a run. Default: 0. */
  readonly gapMs?: number
  /** Delay after the first failure, in ms. It doubles with each further one, and jitter shortens it by up to half. */
  readonly backoffMs: number
  /** Longest delay after a failure, in ms. */
  readonly backoffMsMax: number
  readonly reporter: TaskReporter
}

/**
 * Repeats work that no caller waits for: a relay, a sweep, a renewal, a recovery pass or a re-watch. Runs never overlap,
 * each has a deadline, and a failed one is reported and retried with backoff until one succeeds.
 *
 * A run starts in an empty async context, so it neither sees nor retains the request that woke it.
 *
 * A new task is idle. `wake` or `schedule` starts its first run.
 */
export class BackgroundTask {
  readonly #world: TaskWorld
  readonly #options: TaskOptions
  /** Aborts the run in flight. Undefined between runs. */
  #run: AbortController | undefined
  /** Resolves when the last run has ended or passed its deadline. */
  #ended: Promise<void> = Promise.resolve()
  #timer: Timer | undefined
  /** Monotonic time of the next run. During a run, the earliest time that `schedule` has asked for. */
  #dueMs = NEVER
  #startedMs = Number.NEGATIVE_INFINITY
  /** True if `wake` was called during the run in flight. */
  #isWoken = false
  #isStopped = false
  #failures = 0
  #problem: unknown

  constructor(world: TaskWorld, options: TaskOptions) {
    this.#world = world
    this.#options = options
  }

  /** The error of the last run, or of its deadline. Undefined after a successful run. */
  get problem(): unknown {
    return this.#problem
  }

  /**
   * Requests a run that starts after this call: before it returns, if none is in flight and `gapMs` allows. It ends a
   * backoff, so call it for an event that may have removed the cause of a failure, such as a new connection.
   */
  wake(): void {
    if (this.#run !== undefined) this.#isWoken = true
    else if (this.#gapEndMs() <= this.#nowMs()) this.#start()
    else this.#startBy(this.#nowMs())
  }

  /** Requests a run within `delayMs`, on a timer. It does not shorten a backoff, so call it when new work arrives. */
  schedule(delayMs: number): void {
    const dueMs = this.#nowMs() + delayMs
    if (this.#run !== undefined) this.#dueMs = Math.min(this.#dueMs, dueMs)
    else if (this.#failures === 0) this.#startBy(dueMs)
  }

  /**
   * Prevents further runs, and aborts the one in flight with `reason`. Resolves when that run has ended, at the latest at
   * its deadline. Its failure is not reported.
   */
  stop(reason: unknown = new Error('the background task was stopped')): Promise<void> {
    const ended = this.finish()
    this.#run?.abort(reason)
    return ended
  }

  /** Like `stop`, but lets the run in flight complete. */
  finish(): Promise<void> {
    this.#isStopped = true
    this.#timer?.cancel()
    return this.#ended
  }

  #startBy(wantedMs: number): void {
    const dueMs = Math.max(wantedMs, this.#gapEndMs())
    if (this.#isStopped || dueMs >= this.#dueMs) return
    this.#timer?.cancel()
    this.#dueMs = dueMs
    this.#detach(() => {
      this.#timer = this.#world.timers.after(Math.max(0, dueMs - this.#nowMs()), () => this.#start())
    })
  }

  #start(): void {
    if (this.#isStopped) return
    this.#timer?.cancel()
    this.#dueMs = NEVER
    this.#isWoken = false
    this.#startedMs = this.#nowMs()
    const run = new AbortController()
    this.#run = run
    let onEnd!: () => void
    this.#ended = new Promise((resolve) => {
      onEnd = resolve
    })
    this.#detach(() => void this.#execute(run, onEnd))
  }

  #detach(action: () => void): void {
    const { detach } = this.#world.timers
    if (detach === undefined) action()
    else detach(action)
  }

  async #execute(run: AbortController, onEnd: () => void): Promise<void> {
    const { timeoutMs } = this.#options
    const deadline = this.#world.timers.after(timeoutMs, () => {
      const error = new Error(`a background run did not end within ${timeoutMs} ms`)
      this.#failed(error)
      run.abort(error)
      onEnd()
    })
    let delayMs = NEVER
    try {
      delayMs = (await this.#options.run(run.signal)) ?? this.#options.intervalMs ?? NEVER
      // A run that returns after its deadline may have left work undone, so it remains a failure.
      if (!run.signal.aborted) this.#succeeded()
    } catch (error) {
      if (!run.signal.aborted) this.#failed(error)
    }
    deadline.cancel()
    const nowMs = this.#nowMs()
    const dueMs = this.#failures > 0 ? nowMs + this.#backoffMs() : Math.min(this.#dueMs, nowMs + delayMs)
    this.#run = undefined
    this.#dueMs = NEVER
    onEnd()
    if (this.#isWoken) this.wake()
    else this.#startBy(dueMs)
  }

  #failed(error: unknown): void {
    if (this.#isStopped) return
    this.#problem = error
    this.#options.reporter.failed(error, ++this.#failures)
  }

  #succeeded(): void {
    if (this.#failures === 0) return
    this.#failures = 0
    this.#problem = undefined
    this.#options.reporter.recovered()
  }

  #backoffMs(): number {
    const jitter = this.#world.random.uint32() / 2 ** 32
    return backoffMs(this.#options.backoffMs, this.#options.backoffMsMax, this.#failures - 1, jitter)
  }

  #gapEndMs(): number {
    return this.#startedMs + (this.#options.gapMs ?? 0)
  }

  #nowMs(): number {
    return this.#world.clock.monotonicMs()
  }
}
