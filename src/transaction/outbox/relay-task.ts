import { BackgroundTask, onAbort, type Timer } from '../../base/index.ts'
import { Relay, type Waiter } from '../core/index.ts'
import { txError } from '../errors.ts'
import { IN_PROBLEM_LIST, RUN_TIMEOUT_MS } from '../tasks.ts'
import { toPromise } from '../waiters.ts'
import type { TransactionWorld } from '../world.ts'
import type { EventSource } from './event-source.ts'
import { LatePublishes } from './late-publishes.ts'
import { PollDelay } from './poll-delay.ts'

/** Pause between batches under load, in ms. It delays events by at most that, and an idle relay does not pause. */
const PAUSE_MS = 25
/** Backoff after a failure of the database, in ms. */
const BACKOFF_MS = 200
const BACKOFF_MS_MAX = 5_000
/** Time after which a batch goes on without its pending publishes, in ms. */
const LATE_MS = 1_000
/** Time after which a batch or a publish is reported as a problem, in ms. One attempt may be all that a silent connection costs. */
const STALLED_MS = 10_000

export interface PollOptions {
  /** Poll interval of an idle relay, in ms. */
  readonly pollMs: number
}

/**
 * Drives the `Relay` core with a background task. The core decides whether another batch follows, and each run of the task
 * executes one batch: the requested one, or else a poll. Only a failure of the database or the deadline causes a backoff. An
 * event that the broker refuses or is slow to confirm must not delay the others.
 */
export class RelayTask<Event> {
  readonly #source: EventSource<Event>
  readonly #world: TransactionWorld
  readonly #relay: Relay<Event>
  readonly #task: BackgroundTask
  readonly #delay: PollDelay
  readonly #late: LatePublishes<Event>
  /** The core's request for a batch that has not started. */
  #request: { readonly waiter: Waiter<readonly Event[]>; readonly mayPause: boolean } | undefined
  /** The batch in flight. */
  #batch: Batch<Event> | undefined
  #lateTimer: Timer | undefined
  #isFinishing = false
  #isPolling = false
  #flushes = 0
  /** Lets the process exit again after a pause. */
  #endPause: (() => void) | undefined

  constructor(source: EventSource<Event>, options: PollOptions, world: TransactionWorld) {
    this.#source = source
    this.#world = world
    this.#delay = new PollDelay(options.pollMs)
    this.#late = new LatePublishes(source, world, () => this.wake())
    this.#relay = new Relay<Event>({
      batchSize: source.batchSize,
      leaseDue: (waiter, mayPause) => {
        this.#request = { waiter, mayPause }
      },
      publish: (event, waiter) => this.#publish(event, waiter),
      remove: (events, waiter) => {
        const sent = events.filter((event) => !this.#batch!.late.has(event))
        if (sent.length === 0) waiter.resolve()
        else this.#batch!.query(waiter, (signal) => source.remove(sent, signal))
      },
      postpone: (events, waiter) => this.#batch!.query(waiter, (signal) => source.postpone(events, signal)),
    })
    this.#task = new BackgroundTask(world, {
      run: (signal) => this.#run(signal),
      timeoutMs: RUN_TIMEOUT_MS,
      backoffMs: BACKOFF_MS,
      backoffMsMax: BACKOFF_MS_MAX,
      reporter: IN_PROBLEM_LIST,
    })
  }

  /** Error of the last batch if it failed, or of a database or broker that does not answer. */
  get problem(): unknown {
    if (this.#relay.problem !== undefined) return this.#relay.problem
    const isStalled = (startedMs: number | undefined): boolean =>
      startedMs !== undefined && this.#world.clock.monotonicMs() - startedMs >= STALLED_MS
    const silent = (what: string): Error =>
      txError('TX_UNAVAILABLE', `${what} has not answered for ${STALLED_MS} ms`)
    if (isStalled(this.#batch?.startedMs))
      return silent(this.#batch!.isPublishing ? 'the broker' : 'the database')
    return isStalled(this.#late.oldestMs) ? silent('the broker') : undefined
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
    if (this.#late.oldestMs !== undefined) {
      if (this.#request) this.#task.wake()
      await this.#late.ended()
    }
    if (this.#request) this.#task.wake()
    await toPromise((waiter) => this.#relay.flush(waiter))
    this.#flushes--
  }

  /** Prevents further batches. Resolves when the one in flight and all publishes have ended, at the latest at their deadlines. */
  async finish(): Promise<void> {
    this.#isFinishing = true
    const finished = this.#task.finish()
    const closed = toPromise((waiter) => this.#relay.close(waiter))
    this.#takeRequest()?.resolve([])
    await Promise.all([finished, closed])
    await this.#late.finish()
  }

  /** Like `finish`, but aborts the batch in flight. Its events are published again after their work lease. */
  async stop(): Promise<void> {
    this.#late.stop()
    await Promise.all([this.finish(), this.#task.stop()])
  }

  async #run(signal: AbortSignal): Promise<number | undefined> {
    const startedMs = this.#world.clock.monotonicMs()
    const isIdle = this.#request === undefined && this.#delay.isIdle
    if (this.#request === undefined) {
      if (!this.#isPolling) return undefined
      this.#delay.polled()
      this.#relay.wake()
    }
    const batch = new Batch<Event>(signal, startedMs)
    this.#batch = batch
    batch.query(this.#takeRequest()!, () => this.#lease(signal, isIdle))
    await batch.ended
    this.#lateTimer?.cancel()
    this.#lateTimer = undefined
    this.#batch = undefined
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

  async #lease(signal: AbortSignal, isIdle: boolean): Promise<readonly Event[]> {
    const late = this.#late
    if (late.hasResults) await late.storeResults(signal)
    if (isIdle && !(await this.#source.mayHaveDue(signal))) return []
    return late.without(await this.#source.leaseDue(signal, late.saturatedTopics))
  }

  #publish(event: Event, waiter: Waiter): void {
    const batch = this.#batch!
    if (this.#lateTimer === undefined) {
      const startedMs = this.#world.clock.monotonicMs()
      this.#lateTimer = this.#world.timers.after(LATE_MS, () => {
        if (this.#flushes > 0 || this.#isFinishing) return
        batch.leavePublishes((late, result) => this.#late.add(late, result, startedMs))
      })
    }
    batch.publish(waiter, event, this.#source.publish(event, batch.signal))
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
class Batch<Event> {
  readonly startedMs: number
  /** The events whose publishes the batch has left. The core takes them for sent. */
  readonly late = new Set<Event>()
  readonly signal: AbortSignal
  readonly ended: Promise<void>
  /** Errors of the database, and the reason of an abort. */
  readonly errors: unknown[] = []
  readonly #pending = new Set<Waiter<never>>()
  readonly #publishes = new Map<
    Waiter<never>,
    readonly [waiter: Waiter, event: Event, result: Promise<void>]
  >()
  #end!: () => void

  constructor(signal: AbortSignal, startedMs: number) {
    this.startedMs = startedMs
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
    this.#track(waiter, result)
  }

  get isPublishing(): boolean {
    return this.#publishes.size > 0
  }

  publish(waiter: Waiter, event: Event, result: Promise<void>): void {
    this.#publishes.set(waiter, [waiter, event, result])
    this.#track(waiter, result)
  }

  /** Hands the pending publishes to `take`, and goes on without them. */
  leavePublishes(take: (event: Event, result: Promise<void>) => void): void {
    for (const [waiter, event, result] of this.#publishes.values()) {
      take(event, result)
      this.late.add(event)
      this.#settle(waiter, waiter.resolve, undefined)
    }
  }

  #track<Value>(waiter: Waiter<Value>, result: Promise<Value>): void {
    this.#pending.add(waiter)
    result.then(
      (value) => this.#settle(waiter, waiter.resolve, value),
      (error: unknown) => this.#settle(waiter, waiter.reject, error),
    )
  }

  #settle<Result>(waiter: Waiter<never>, method: (result: Result) => void, result: Result): void {
    if (!this.#pending.delete(waiter)) return
    this.#publishes.delete(waiter)
    method.call(waiter, result)
    if (this.#pending.size === 0) this.#end()
  }
}
