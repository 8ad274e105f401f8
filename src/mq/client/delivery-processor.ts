import {
  type Clock,
  type FenbuError,
  isFenbuError,
  LinkedList,
  type ListNode,
  shownError,
  sleep,
} from '../../base/index.ts'
import { log, warn } from '../../telemetry/index.ts'
import type { FieldTable } from '../core/index.ts'
import { CrashMarker, type RunKind } from './crash-marker.ts'
import type { Delivery } from './delivery.ts'
import { mqClientError } from './errors.ts'
import { FailedMessages } from './failed-messages.ts'
import { Isolation, type IsolationMutex } from './isolation.ts'
import type { Publisher } from './publisher.ts'
import { type AttemptIdentity, RecentAttempts } from './recent-attempts.ts'
import type { RecoveringConnection } from './recovering-connection.ts'
import { type Failure, type MessageCopy, RetryPolicy } from './retry-policy.ts'
import { SeenMessages } from './seen-messages.ts'
import type { MqClientWorld } from './world.ts'

export interface ProcessorSetup {
  readonly queue: string
  /** Maximum number of handlers that run at the same time. */
  concurrency: number
  readonly retryDelaysMs: readonly number[]
  /** Arguments of the dead-letter queue. Default none. */
  readonly deadArguments?: FieldTable
  /** True if a message must keep its position: it is retried in place, and never requeued. */
  readonly isOrdered: boolean
  /** False where no application code handles the messages, so that none can crash the process. */
  readonly countsCrashes: boolean
  /** Returns or resolves when the message is handled; throws or rejects if the attempt failed. */
  readonly handle: (delivery: Delivery) => unknown
  /** Called after the message was dead-lettered. */
  readonly onDeadLetter: (delivery: Delivery, error: unknown) => void
}

/** The parts of a client that its consumers share. */
export interface ConsumerDependencies {
  readonly connection: RecoveringConnection
  readonly publisher: Publisher
  readonly isolation: IsolationMutex
  readonly world: MqClientWorld
}

/** Outcomes of deliveries since the consumer started. */
export interface ConsumerCounters {
  handled: number
  /** Failed attempts that are followed by another one. */
  retried: number
  dead: number
}

/** One delivery on its way through the processor. */
interface Run {
  readonly delivery: Delivery
  marker: CrashMarker | undefined
  /** Monotonic time at which the handler started. */
  startedMs: number
  /** Position among the executing runs; defined once the handler has started. */
  node: ListNode<Run> | undefined
  /** The callback of `#attempt`; defined once the handler has started. */
  attemptEnded: (() => void) | undefined
  /** Defined if the run exceeded the consumer timeout; resolves when the marker says so. */
  timeoutRecorded: Promise<void> | undefined
}

/** `interrupted`: the handler was not started, or was abandoned. */
type Outcome = 'handled' | 'interrupted' | Failure

/**
 * A restarted broker flags its whole backlog as redelivered, and a marker for each message would slow the consumer down.
 * A message that crashed a consumer is among the first that the next one receives, so only those are marked: one for each
 * concurrent handler, up to the maximum, and a few more for lost acknowledgements.
 */
const MARKED_CONCURRENCY_MAX = 256
const MARKED_EXTRA = 16
/** Share of the consumer timeout that a handler must have run for to be charged with it. */
const TIMEOUT_SHARE = 0.9
/** Longest time that an early message waits in the process, in ms. It covers small differences between clocks. */
const EARLY_WAIT_MS_MAX = 1_000

/**
 * Runs the handler for each delivery of one consumer, and settles the delivery: ack, retry or dead letter.
 *
 * A failure that closes the channel or ends the process cannot be counted when it happens. A `CrashMarker` carries it to
 * the next delivery: a redelivered message first runs as usual, then isolated, and only if that run does not finish
 * either are the two counted as attempts. Prefetched and concurrent messages therefore lose none.
 */
export class DeliveryProcessor {
  readonly counters: ConsumerCounters = { handled: 0, retried: 0, dead: 0 }
  readonly #setup: ProcessorSetup
  readonly #dependencies: ConsumerDependencies
  readonly #clock: Clock
  readonly #policy: RetryPolicy
  readonly #failed: FailedMessages
  readonly #isolation: Isolation
  readonly #onHeld: () => void
  /** Runs whose handler is executing, oldest first. */
  readonly #executing = new LinkedList<Run>()
  /** A redelivery waits for the run that lost its channel, and is not handled again if that one succeeded. */
  readonly #attempts = new RecentAttempts()
  readonly #seen = new SeenMessages()
  /** Consecutive redelivered messages that turned out to have no marker. */
  #unsuspected = 0
  #markerProblem: string | undefined
  #hasWarnedOfMarkers = false
  #isStopped = false

  /** `onHeld` is called when a failed message has to stay unacknowledged. */
  constructor(setup: ProcessorSetup, dependencies: ConsumerDependencies, onHeld: () => void) {
    const { publisher, isolation, world } = dependencies
    this.#setup = setup
    this.#dependencies = dependencies
    this.#clock = world.clock
    this.#policy = new RetryPolicy(setup.queue, setup.retryDelaysMs, world.clock, setup.deadArguments)
    this.#failed = new FailedMessages(this.#policy, publisher, world.timers, (problem) => this.#warn(problem))
    this.#isolation = new Isolation(isolation)
    this.#onHeld = onHeld
  }

  get problem(): string | undefined {
    return this.#failed.problem ?? this.#markerProblem
  }

  /** Failed messages that stay unacknowledged because no copy can be published. */
  get held(): readonly Delivery[] {
    return [...this.#failed.held.keys()]
  }

  /**
   * Calls `ended`, never synchronously, when the delivery is settled, held, or lost with its channel. It takes a callback
   * because a chain of promises would cost more than a quick handler does.
   */
  process(delivery: Delivery, ended: () => void): void {
    const { identity } = delivery
    const earlyMs = this.#policy.earlyMs(delivery)
    if (earlyMs > 0) {
      void this.#processEarly(delivery, earlyMs, ended)
      return
    }
    this.#seen.add(delivery)
    if (identity && delivery.mayBeRepeated) void this.#processRepeated(delivery, identity, ended)
    else this.#process(delivery, ended)
  }

  /** Moves a message that was sent to the name of an ordered queue into a partition. Never rejects. */
  forward(delivery: Delivery, partition: string): Promise<void> {
    const copy = delivery.message.undecodable ? undefined : this.#policy.forwarded(delivery, partition)
    return this.#divert(delivery, copy, `the message could not be moved to ${JSON.stringify(partition)}`)
  }

  /** Moves a message to the tail of its queue without using an attempt. Resolves with false if that failed. */
  requeue(delivery: Delivery): Promise<boolean> {
    return this.#failed.requeue(delivery).then(
      () => true,
      (error) => {
        if (delivery.canSettle)
          this.#warn(`a message near the delivery limit cannot be republished: ${shownError(error)}`)
        return false
      },
    )
  }

  /** Called before the handlers' signal aborts. `signal` is the one of the deliveries of that channel. */
  channelClosed(signal: AbortSignal, reason: FenbuError): void {
    this.#unsuspected = 0
    // The only precondition that fails on a consumer's channel is the acknowledgement timeout.
    if (reason.code !== 'MQ_PRECONDITION_FAILED') return
    const nowMs = this.#clock.monotonicMs()
    const unsettled = [...this.#executing.values().map((run) => run.delivery), ...this.held]
    const timeoutMs = unsettled.reduce(
      (longest, one) => (one.signal === signal ? Math.max(longest, nowMs - one.receivedMs) : longest),
      0,
    )
    for (const run of this.#executing.values()) {
      const isStale = run.delivery.signal !== signal
      // Another partition's channel.
      if (isStale && run.delivery.canSettle) continue
      if (isStale || nowMs - run.startedMs >= TIMEOUT_SHARE * timeoutMs)
        run.timeoutRecorded ??= this.#recordTimeout(run)
      // It has ignored its signal for a whole timeout, and would occupy its slot for ever.
      if (isStale) this.#conclude(run, 'interrupted')
    }
  }

  /** Starts no more handlers; deliveries that have not reached theirs are requeued. */
  stop(): void {
    this.#isStopped = true
  }

  /** Stops waiting for running handlers. Their messages lose no attempt: this is an orderly shutdown. */
  abandonAll(): void {
    for (const run of this.#executing.values()) this.#conclude(run, 'interrupted')
  }

  async #processEarly(delivery: Delivery, earlyMs: number, ended: () => void): Promise<void> {
    if (earlyMs > EARLY_WAIT_MS_MAX) {
      const copy = this.#policy.postponed(delivery, earlyMs, this.#setup.isOrdered)
      const why = `the message arrived ${Math.ceil(earlyMs)} ms early and could not be postponed`
      return await this.#divert(delivery, copy, why).then(ended)
    }
    await sleep(this.#dependencies.world.timers, Math.ceil(earlyMs))
    this.process(delivery, ended)
  }

  /**
   * Replaces a message that has not run by a copy. Without one, or if the broker refuses it, the message is dead-lettered
   * with the reason `why`. Resolves as `#settle` does.
   */
  #divert(delivery: Delivery, copy: MessageCopy | undefined, why: string): Promise<void> {
    const error = mqClientError('MQ_MESSAGE_REFUSED', `${this.#where}: ${why}`)
    return new Promise((resolve) => {
      const onHeld = (): void => {
        this.#onHeld()
        resolve()
      }
      const failure = { error, attempts: 0, ...(copy && { copy }) }
      void this.#failed.dispose(delivery, failure, onHeld).then((disposition) => {
        if (disposition === 'dead') {
          this.counters.dead++
          this.#setup.onDeadLetter(delivery, error)
        }
        if (disposition) delivery.ack()
        resolve()
      })
    })
  }

  async #processRepeated(delivery: Delivery, identity: AttemptIdentity, ended: () => void): Promise<void> {
    await this.#attempts.whenEnded(identity)
    if (!this.#attempts.isFinished(identity)) return this.#process(delivery, ended)
    delivery.ack()
    ended()
  }

  #process(delivery: Delivery, ended: () => void): void {
    const running = delivery.identity && this.#attempts.began(delivery.identity)
    const end = (): void => {
      if (running) this.#attempts.ended(running)
      ended()
    }
    const run: Run = {
      delivery,
      marker: undefined,
      startedMs: 0,
      node: undefined,
      attemptEnded: undefined,
      timeoutRecorded: undefined,
    }
    if (delivery.message.undecodable) {
      const { error: cause } = delivery.message.undecodable
      const what = `${this.#where}: the message properties cannot be decoded: ${shownError(cause)}`
      void this.#settle(run, {
        error: mqClientError('MQ_MESSAGE_REFUSED', what, { cause }),
        attempts: 1,
      }).then(end)
    } else if (this.#needsMarker(delivery)) void this.#processMarked(run).then(end)
    else if (this.#isolation.tryShare())
      this.#attempt(run, () => {
        this.#isolation.endShared()
        end()
      })
    else void this.#isolation.shared(() => this.#attempted(run)).then(end)
  }

  #needsMarker(delivery: Delivery): boolean {
    const { countsCrashes, concurrency } = this.#setup
    if (delivery.hasCrashed) return countsCrashes
    if (!delivery.wasDelivered) {
      this.#unsuspected = 0
      return false
    }
    return countsCrashes && this.#unsuspected++ < Math.min(concurrency, MARKED_CONCURRENCY_MAX) + MARKED_EXTRA
  }

  async #processMarked(run: Run): Promise<void> {
    const earlier = await this.#withMarker(run, (marker) => marker.read())
    if (earlier?.length) this.#unsuspected = 0
    const failure = earlier && this.#failureOf(earlier)
    if (failure) return await this.#settle(run, failure)
    const kind: RunKind = earlier?.length || run.delivery.hasCrashed ? 'isolated' : 'shared'
    await this.#isolation[kind](async () => {
      if (earlier && this.#mayStart(run)) await this.#withMarker(run, (marker) => marker.add(kind))
      await this.#attempted(run)
    })
  }

  /** The failure that earlier runs prove, if any. */
  #failureOf(earlier: readonly string[]): Failure | undefined {
    const { isOrdered, retryDelaysMs } = this.#setup
    // Without a copy to carry the count, the marker counts all attempts, and the failure is final.
    if (isOrdered && earlier.length <= retryDelaysMs.length) return undefined
    if (earlier.includes('timeout')) {
      const what = `${this.#where}: the handler exceeded the broker's consumer timeout`
      return { error: mqClientError('MQ_CONSUMER_TIMEOUT', what), attempts: isOrdered ? earlier.length : 1 }
    }
    if (!earlier.includes('isolated')) return undefined
    const what = `${this.#where}: the consumer crashed or lost its connection while it handled only this message`
    return { error: mqClientError('MQ_CONSUMER_CRASHED', what), attempts: earlier.length, isCrash: true }
  }

  #mayStart({ delivery }: Run): boolean {
    return !this.#isStopped && delivery.canSettle
  }

  #attempted(run: Run): Promise<void> {
    return new Promise((resolve) => this.#attempt(run, resolve))
  }

  #attempt(run: Run, ended: () => void): void {
    const { delivery } = run
    if (!this.#mayStart(run)) void this.#skip(run).then(ended)
    else if (this.#policy.isExpired(delivery)) {
      const what = `${this.#where}: the message expired before attempt ${delivery.attempt}`
      void this.#settle(run, { error: mqClientError('MQ_MESSAGE_EXPIRED', what), attempts: 1 }).then(ended)
    } else {
      run.node = this.#executing.add(run)
      run.startedMs = this.#clock.monotonicMs()
      run.attemptEnded = ended
      void this.#execute(run)
    }
  }

  async #skip({ delivery, marker }: Run): Promise<void> {
    await marker?.release()
    if (!this.#setup.isOrdered) delivery.requeue()
  }

  async #execute(run: Run): Promise<void> {
    let outcome: Outcome = 'handled'
    try {
      // Application code must not run while the connection dispatches frames.
      await undefined
      await this.#setup.handle(run.delivery)
    } catch (error) {
      outcome = { error, attempts: 1 }
    }
    this.#conclude(run, outcome)
  }

  /** Only the first outcome of a run counts: an abandoned handler may still return. */
  #conclude(run: Run, outcome: Outcome): void {
    if (!this.#executing.remove(run.node!)) return
    if (outcome === 'handled' && run.marker === undefined && run.timeoutRecorded === undefined) {
      this.counters.handled++
      this.#finish(run.delivery)
      run.attemptEnded!()
    } else void this.#recordOutcome(run, outcome).then(run.attemptEnded)
  }

  async #recordOutcome(run: Run, outcome: Outcome): Promise<void> {
    const { delivery } = run
    if (run.timeoutRecorded) await run.timeoutRecorded
    if (outcome === 'handled') {
      this.counters.handled++
      this.#finish(delivery)
      // Without an id the redelivery cannot be recognised as handled, and only the marker ends the repetition.
      if (run.marker)
        await (delivery.canSettle || delivery.identity ? run.marker.remove() : run.marker.release())
    } else if (outcome !== 'interrupted') await this.#settle(run, outcome)
    else await (delivery.canSettle ? run.marker?.remove() : run.marker?.release())
  }

  /** Resolves when the message is copied and acknowledged, or held: a held message must not occupy a handler's slot. */
  #settle({ delivery, marker }: Run, failure: Failure): Promise<void> {
    const delayMs = this.#setup.isOrdered ? this.#policy.retryDelayMs(delivery, failure) : undefined
    if (delayMs !== undefined && delivery.canSettle) {
      this.counters.retried++
      delivery.retryInPlace(delayMs)
      return marker?.remove() ?? Promise.resolve()
    }
    return new Promise((resolve) => {
      const onHeld = (): void => {
        this.#onHeld()
        resolve()
      }
      void this.#failed.dispose(delivery, failure, onHeld).then(async (disposition) => {
        if (disposition === undefined) return resolve(marker?.release())
        this.counters[disposition]++
        const { messageId, attempt } = delivery
        if (disposition === 'dead') this.#setup.onDeadLetter(delivery, failure.error)
        else log('message.failed', { queue: this.#setup.queue, messageId, attempt, error: failure.error })
        // Not recorded as finished: a dead letter that is put back has the identity of its first attempt, and has to run.
        delivery.ack()
        resolve(marker?.remove())
      })
    })
  }

  #finish(delivery: Delivery): void {
    delivery.ack()
    if (delivery.identity) this.#attempts.finished(delivery.identity)
  }

  async #recordTimeout(run: Run): Promise<void> {
    await this.#withMarker(run, async (marker) => {
      await marker.release()
      await marker.read()
      await marker.add('timeout')
    })
    await run.marker?.release()
  }

  /** A marker that cannot be read or written is reported, and the message is handled without it. */
  async #withMarker<Result>(
    run: Run,
    use: (marker: CrashMarker) => Promise<Result>,
  ): Promise<Result | undefined> {
    const { connection, publisher } = this.#dependencies
    run.marker ??= new CrashMarker(this.#setup.queue, run.delivery, connection, publisher)
    try {
      const result = await use(run.marker)
      this.#markerProblem = undefined
      return result
    } catch (error) {
      if (connection.link === undefined || this.#isStopped) return undefined
      const problem = `crashes and timeouts of handlers cannot be counted: ${shownError(error)}`
      // Only a refusal persists; other failures may not affect the next message.
      if (isFenbuError(error, 'MQ_ACCESS_REFUSED')) this.#markerProblem = problem
      if (!this.#hasWarnedOfMarkers) this.#warn(problem)
      this.#hasWarnedOfMarkers = true
      return undefined
    }
  }

  #warn(problem: string): void {
    warn(`${this.#where}: ${problem}`, { type: 'FenbuConsumer' })
  }

  get #where(): string {
    return `queue ${JSON.stringify(this.#setup.queue)}`
  }
}
