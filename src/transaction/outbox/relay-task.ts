import { type BackgroundTask, onAbort } from '../../base/index.ts'
import { Relay, type Waiter } from '../core/index.ts'
import { createTask, IN_PROBLEM_LIST, RUN_TIMEOUT_MS } from '../tasks.ts'
import { toPromise } from '../waiters.ts'
import type { TransactionWorld } from '../world.ts'
import { PollDelay } from './poll-delay.ts'

/** Pause between batches under load, in ms. It delays events by at most that, and an idle relay does not pause. */
const PAUSE_MS = 25
/** Backoff after a failure of the database, in ms. */
const BACKOFF_MS = 200
const BACKOFF_MS_MAX = 5_000

/** The operations of `RelayHost` on one table. After `signal` has aborted, they must start no statement or publish. */
export interface EventSource<Event> {
  readonly batchSize: number
  leaseDue(signal: AbortSignal): Promise<readonly Event[]>
  publish(event: Event, signal: AbortSignal): Promise<void>
  remove(events: readonly Event[], signal: AbortSignal): Promise<void>
  postpone(events: readonly Event[], signal: AbortSignal): Promise<void>
}

export interface PollOptions {
  /** Poll interval of an idle relay, in ms. */
  readonly pollMs: number
  /** Called at the start of each batch. */
  readonly onBatch?: () => void
}

/**
 * Drives the `Relay` core with a background task. The core decides whether another batch follows, and each run of the task
 * executes one batch: the requested one, or else a poll. Only a failure of the database or the deadline causes a backoff. An
 * event that the broker refuses is postponed, and must not delay the others.
 */
export class RelayTask<Event> {
  readonly #source: EventSource<Event>
  readonly #options: PollOptions
  readonly #world: TransactionWorld
  readonly #relay: Relay<Event>
  readonly #task: BackgroundTask
  readonly #delay: PollDelay
  /** The core's request for a batch that has not started. */
  #request: { readonly waiter: Waiter<readonly Event[]>; readonly mayPause: boolean } | undefined
  #batch: Batch | undefined
  #isPolling = false
  #flushes = 0
  /** Lets the process exit again after a pause. */
  #endPause: (() => void) | undefined

  constructor(source: EventSource<Event>, options: PollOptions, world: TransactionWorld) {
    this.#source = source
    this.#options = options
    this.#world = world
    this.#delay = new PollDelay(options.pollMs)
    this.#relay = new Relay<Event>({
      batchSize: source.batchSize,
      leaseDue: (waiter, mayPause) => {
        this.#request = { waiter, mayPause }
      },
      publish: (event, waiter) => this.#batch!.track(waiter, source.publish(event, this.#batch!.signal)),
      remove: (events, waiter) => this.#batch!.query(waiter, (signal) => source.remove(events, signal)),
      postpone: (events, waiter) => this.#batch!.query(waiter, (signal) => source.postpone(events, signal)),
    })
    this.#task = createTask(world, {
      run: (signal) => this.#run(signal),
      timeoutMs: RUN_TIMEOUT_MS,
      backoffMs: BACKOFF_MS,
      backoffMsMax: BACKOFF_MS_MAX,
      reporter: IN_PROBLEM_LIST,
    })
  }

  /** Error of the last batch, if it failed. */
  get problem(): unknown {
    return this.#relay.problem
  }

  /** Polls after `delayMs`, and from then on at intervals. */
  startPolling(delayMs: number): void {
    this.#isPolling = true
    if (delayMs === 0) this.wake()
    else this.#task.schedule(delayMs)
  }

  /** From now on only `wake` starts a batch. */
  stopPolling(): void {
    this.#isPolling = false
  }

  /** Requests a batch after a commit. It does not shorten a pause or a backoff. */
  wake(): void {
    const wasRequested = this.#request !== undefined
    this.#relay.wake()
    if (wasRequested || this.#request === undefined) return
    if (this.#task.problem === undefined) this.#task.wake()
    else this.#task.schedule(0)
  }

  /** Polls early for an event whose commit will not be reported. */
  expectEvent(): void {
    if (this.#delay.stored()) this.#task.schedule(this.#delay.ms)
  }

  /** Resolves when every batch requested by `wake` has been attempted. It ends a pause or a backoff. */
  async flush(): Promise<void> {
    this.#flushes++
    if (this.#request) this.#task.wake()
    await toPromise((waiter) => this.#relay.flush(waiter))
    this.#flushes--
  }

  /** Prevents further batches. Resolves when the one in flight has ended, at the latest at its deadline. */
  async finish(): Promise<void> {
    const finished = this.#task.finish()
    const closed = toPromise((waiter) => this.#relay.close(waiter))
    this.#takeRequest()?.resolve([])
    await Promise.all([finished, closed])
  }

  /** Like `finish`, but aborts the batch in flight. Its events are published again after their work lease. */
  async stop(): Promise<void> {
    await Promise.all([this.finish(), this.#task.stop()])
  }

  async #run(signal: AbortSignal): Promise<number | undefined> {
    const startedMs = this.#world.clock.monotonicMs()
    if (this.#request === undefined) {
      if (!this.#isPolling) return undefined
      this.#delay.polled()
      this.#relay.wake()
    }
    this.#options.onBatch?.()
    const batch = new Batch(signal)
    this.#batch = batch
    batch.query(this.#takeRequest()!, () => this.#source.leaseDue(signal))
    await batch.ended
    const request = this.#request
    const hasFailed = batch.errors.length > 0
    if (request && (this.#flushes > 0 || !(hasFailed || request.mayPause))) this.#task.wake()
    else if (request && !hasFailed) this.#endPause = this.#world.keepAlive()
    if (hasFailed) throw batch.errors[0]
    if (request) return PAUSE_MS
    // The interval counts from the start of the batch.
    const { ms } = this.#delay
    return Math.max(startedMs + ms - this.#world.clock.monotonicMs(), Math.min(ms, PAUSE_MS))
  }

  #takeRequest(): Waiter<readonly Event[]> | undefined {
    const request = this.#request
    this.#request = undefined
    this.#endPause?.()
    this.#endPause = undefined
    return request?.waiter
  }
}

/**
 * The calls that the core makes for one batch. The core makes each next call before its waiter returns, so the batch has
 * ended when no call is pending. An abort fails all pending calls, and their late results are ignored.
 */
class Batch {
  readonly signal: AbortSignal
  readonly ended: Promise<void>
  /** Errors of the database, and the reason of an abort. */
  readonly errors: unknown[] = []
  readonly #pending = new Set<Waiter<never>>()
  #end!: () => void

  constructor(signal: AbortSignal) {
    this.signal = signal
    this.ended = new Promise((resolve) => {
      this.#end = resolve
    })
    onAbort(signal, (reason) => {
      this.errors.push(reason)
      for (const waiter of this.#pending) this.#settle(waiter, waiter.reject, reason)
    })
  }

  query<Value>(waiter: Waiter<Value>, start: (signal: AbortSignal) => Promise<Value>): void {
    const result = start(this.signal)
    result.catch((error: unknown) => this.errors.push(error))
    this.track(waiter, result)
  }

  track<Value>(waiter: Waiter<Value>, result: Promise<Value>): void {
    this.#pending.add(waiter)
    result.then(
      (value) => this.#settle(waiter, waiter.resolve, value),
      (error: unknown) => this.#settle(waiter, waiter.reject, error),
    )
  }

  #settle<Result>(waiter: Waiter<never>, method: (result: Result) => void, result: Result): void {
    if (!this.#pending.delete(waiter)) return
    method.call(waiter, result)
    if (this.#pending.size === 0) this.#end()
  }
}
