import {
  abortable,
  assert,
  BackgroundTask,
  isFenbuError,
  shownError,
  toPromise,
  toWaiter,
  type Waiter,
} from '../../platform/base/index.ts'
import {
  IN_PROBLEM_LIST,
  PollDelay,
  RUN_TIMEOUT_MS,
  type TransactionWorld,
  txError,
} from '../../sql/internal.ts'
import { Relay, type Urgency } from '../core/index.ts'
import { chunksOf } from '../store/event-sql.ts'
import type { LeasedEvent } from '../store/stored-event.ts'
import { BATCH_ADVICE, type BatchLimits } from './batch-limit.ts'
import type { KeyBatch } from './event-batches.ts'

/** Pause between batches under load, in ms. It delays events by at most that, and an idle relay does not pause. */
const PAUSE_MS = 25
/** Least time between two polls that take one round trip for each statement, in ms. */
const CHEAP_PAUSE_MS = 5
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
  /** True if each statement of the relay takes one round trip. It then polls more often under load. */
  readonly isPollCheap?: boolean
}

/** The operations of `RelayHost` on the table. After `signal` has aborted, they must start no statement or publish. */
export interface EventSource extends BatchLimits {
  /** Asked before the poll of an idle relay, which is skipped if the answer is false. */
  mayHaveDue(signal: AbortSignal): Promise<boolean>
  /** Leases no events of `skippedTopics`. For a flush, it also leases those that it would leave to other relays. */
  leaseDue(
    signal: AbortSignal,
    skippedTopics: readonly string[],
    isFlushing: boolean,
  ): Promise<readonly KeyBatch[]>
  hasUntried(dueMs: number, unfinished: readonly KeyBatch[], signal: AbortSignal): Promise<boolean>
  publish(event: KeyBatch, signal: AbortSignal): Promise<void>
  remove(events: readonly KeyBatch[], signal: AbortSignal): Promise<void>
  postpone(events: readonly KeyBatch[], signal: AbortSignal): Promise<void>
  /** See `EventPublisher.destinationOf`. */
  destinationOf(topic: string): string
  /** Called before `postpone` for a publish that has not ended by its deadline. */
  timedOut(event: LeasedEvent, error: Error, startedMs: number): void
}

interface Batch {
  readonly startedMs: number
  readonly signal: AbortSignal
  /** True for the poll of an idle relay, which first asks whether anything is due. */
  readonly isIdlePoll: boolean
}

/**
 * Drives the `Relay` core with a background task. Each run of the task executes one batch: the one that the core has requested,
 * or else a poll. Only a failure of the database or the deadline causes a backoff.
 */
export class RelayTask {
  readonly #source: EventSource
  readonly #world: TransactionWorld
  readonly #relay: Relay<KeyBatch>
  readonly #task: BackgroundTask
  readonly #delay: PollDelay
  /** Least time between the end of a batch and the next poll, in ms. */
  readonly #pauseMs: number
  /** The core's request for a batch that has not started. */
  #request: Urgency | undefined
  /** The batch in flight. */
  #batch: Batch | undefined
  #isPolling = false
  /** Lets the process exit again after a pause. */
  #endPause: (() => void) | undefined

  constructor(source: EventSource, options: PollOptions, world: TransactionWorld) {
    this.#source = source
    this.#world = world
    this.#delay = new PollDelay(options.pollMs, options.isPollCheap)
    this.#pauseMs = options.isPollCheap ? CHEAP_PAUSE_MS : PAUSE_MS
    this.#relay = new Relay<KeyBatch>({
      batchSize: source.batchSize,
      batchBytes: source.batchBytes,
      lateMs: LATE_MS,
      publishTimeoutMs: RUN_TIMEOUT_MS,
      nowMs: () => world.clock.monotonicMs(),
      after: (delayMs, callback) => world.timers.after(delayMs, callback),
      idOf: (event) => event.head.messageId,
      topicOf: (event) => event.head.topic,
      bytesOf: (event) => event.bytes,
      requestBatch: (urgency) => this.#requested(urgency),
      leaseDue: (skipped, waiter) => this.#query(waiter, (signal) => this.#lease(skipped, signal)),
      hasUntried: (dueMs, unfinished, waiter) =>
        this.#query(waiter, (signal) => source.hasUntried(dueMs, unfinished, signal)),
      publish: (event, waiter) => toWaiter(waiter, source.publish(event, this.#running.signal)),
      timedOut: (event, startedMs) => this.#timedOut(event, startedMs),
      remove: (events, waiter) => this.#query(waiter, (signal) => this.#remove(events, signal)),
      postpone: (events, waiter) => this.#query(waiter, (signal) => source.postpone(events, signal)),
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
    const { problem } = this.#relay
    if (problem !== undefined) {
      // Only the database fails the task. A driver's error, such as ECONNREFUSED, could be mistaken for one of the broker.
      const isOfDriver = problem === this.#task.problem && !isFenbuError(problem)
      if (!isOfDriver) return problem
      return txError('TX_UNAVAILABLE', `a request to the database failed: ${shownError(problem)}`, {
        cause: problem,
      })
    }

    const isStalled = (startedMs: number | undefined): boolean =>
      startedMs !== undefined && this.#world.clock.monotonicMs() - startedMs >= STALLED_MS
    const silent = (what: string, advice = ''): Error =>
      txError('TX_UNAVAILABLE', `${what} has not answered for ${STALLED_MS} ms${advice}`)
    if (isStalled(this.#batch?.startedMs)) return silent('the database')
    const oldest = this.#relay.oldestPublish
    if (oldest === undefined || !isStalled(oldest.startedMs)) return undefined
    return silent(this.#source.destinationOf(oldest.topic), oldest.count > 1 ? `; ${BATCH_ADVICE}` : '')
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
    this.#relay.wake()
  }

  /** See `Relay.expectMore`. */
  expectMore(): void {
    this.#relay.expectMore()
  }

  /** Polls early for an event whose commit will not be reported. */
  expectEvent(): void {
    if (this.#delay.stored()) this.#task.schedule(this.#delay.ms)
  }

  /** See `Relay.flush`. It ends a pause or a backoff. */
  flush(): Promise<void> {
    return toPromise((waiter) => this.#relay.flush(waiter))
  }

  /** Requests a batch, and flushes. */
  flushDue(): Promise<void> {
    return toPromise((waiter) => this.#relay.flushDue(waiter))
  }

  /** Leases no more events. Resolves when the batch in flight and all publishes have ended, at the latest at their deadlines. */
  async finish(): Promise<void> {
    await toPromise((waiter) => this.#relay.close(waiter))
    await this.#task.finish()
  }

  /** Like `finish`, but aborts the batch in flight. Its events are published again after their work lease. */
  stop(): Promise<void> {
    const stopped = this.#task.stop()
    this.#relay.stop()
    this.#takeRequest()
    return stopped
  }

  #requested(urgency: Urgency): void {
    this.#request = urgency
    if (urgency === 'now') this.#task.wake()
    // The run in flight decides at its end, when it knows whether it has failed.
    else if (this.#batch !== undefined) return
    else if (this.#task.problem === undefined) this.#task.wake()
    else this.#task.schedule(0)
  }

  async #run(signal: AbortSignal): Promise<number | undefined> {
    const startedMs = this.#world.clock.monotonicMs()
    const isPoll = this.#takeRequest() === undefined
    if (isPoll && !this.#isPolling) return undefined

    this.#batch = { startedMs, signal, isIdlePoll: isPoll && this.#delay.isIdle }
    if (isPoll || this.#delay.hasRecentEvents) this.#delay.polled()
    try {
      await toPromise((waiter) => this.#relay.runBatch(waiter))
    } finally {
      this.#batch = undefined
    }

    if (this.#request === 'soon') this.#task.wake()
    if (this.#request === 'after-pause') this.#endPause = this.#world.keepAlive()
    if (this.#request !== undefined) return PAUSE_MS

    // The interval counts from the start of the batch.
    const { ms } = this.#delay
    return Math.max(startedMs + ms - this.#world.clock.monotonicMs(), Math.min(ms, this.#pauseMs))
  }

  get #running(): Batch {
    assert(this.#batch !== undefined, 'the core uses its host only within a batch')
    return this.#batch
  }

  /** The deadline of the batch fails the call, and a later result of the database is ignored. */
  #query<Value>(waiter: Waiter<Value>, start: (signal: AbortSignal) => Promise<Value>): void {
    const { signal } = this.#running
    if (signal.aborted) waiter.reject(signal.reason)
    else toWaiter(waiter, abortable(start(signal), signal))
  }

  async #lease(skippedTopics: readonly string[], signal: AbortSignal): Promise<readonly KeyBatch[]> {
    if (this.#running.isIdlePoll && !(await this.#source.mayHaveDue(signal))) return []
    return this.#source.leaseDue(signal, skippedTopics, this.#relay.isFlushing)
  }

  /** With the results of late publishes, there can be more events than one statement takes. */
  async #remove(events: readonly KeyBatch[], signal: AbortSignal): Promise<void> {
    for (const chunk of chunksOf(events, this.#source.batchSize)) await this.#source.remove(chunk, signal)
  }

  #timedOut({ head }: KeyBatch, startedMs: number): void {
    const text = `the publish to ${head.topic} did not end within ${RUN_TIMEOUT_MS} ms`
    this.#source.timedOut(head, txError('TX_UNAVAILABLE', text), startedMs)
  }

  #takeRequest(): Urgency | undefined {
    const request = this.#request
    this.#request = undefined
    this.#endPause?.()
    this.#endPause = undefined
    return request
  }
}
