import {
  type Clock,
  describeError,
  type FenbuError,
  LinkedList,
  type ListNode,
  shownError,
  sleep,
} from '../../platform/base/index.ts'
import { log, warn } from '../../platform/telemetry/index.ts'
import type { FieldTable } from '../../protocols/amqp/index.ts'
import type { RecoveringConnection } from '../connection/recovering-connection.ts'
import { queueLimitOf } from '../connection/refusals.ts'
import { mqClientError } from '../errors.ts'
import type { CrashMarker, Evidence, RunKind } from '../failures/crash-marker.ts'
import { CrashMarkers } from '../failures/crash-markers.ts'
import { FailedMessages } from '../failures/failed-messages.ts'
import { Isolation, type IsolationMutex } from '../failures/isolation.ts'
import { type AttemptIdentity, RecentAttempts } from '../failures/recent-attempts.ts'
import { retryDecisionOf } from '../failures/retry-errors.ts'
import { type Failure, type MessageCopy, RetryPolicy } from '../failures/retry-policy.ts'
import type { Publisher } from '../publishing/publisher.ts'
import type { MessageClock } from '../testing/message-clock.ts'
import type { Lifetime } from '../topology/temporary-queues.ts'
import type { MqClientWorld } from '../world.ts'
import type { Delivery } from './delivery.ts'
import { HeldDeliveries } from './held-deliveries.ts'
import { inSubscription } from './running-subscription.ts'
import { SeenMessages } from './seen-messages.ts'

export interface ProcessorSetup {
  readonly queue: string
  /** Maximum number of handlers that run at the same time. */
  concurrency: number
  readonly retryDelaysMs: readonly number[]
  /** Arguments of the dead-letter queue. Default none. */
  readonly deadArguments?: FieldTable
  /** Present for a temporary subscription. */
  readonly lifetime?: Lifetime | undefined
  /** True if a message must keep its position: it is retried in place, and never requeued. */
  readonly isOrdered: boolean
  /** False where no application code handles the messages, so that none can crash the process. */
  readonly countsCrashes: boolean
  /** Returns or resolves when the message is handled; throws or rejects if the attempt failed. */
  readonly handle: (delivery: Delivery) => unknown
  /** The advice for a handler that exceeds the broker's consumer timeout. Default: to split its work. */
  readonly timeoutRemedy?: string | undefined
  /** Called after the message was dead-lettered. */
  readonly onDeadLetter: (delivery: Delivery, failure: Failure) => void
}

/** The parts of a client that its consumers share. */
export interface ConsumerDependencies {
  readonly connection: RecoveringConnection
  readonly publisher: Publisher
  readonly isolation: IsolationMutex
  readonly messageClock: MessageClock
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

/** Share of the consumer timeout that a handler must have run for to be charged with it. */
const TIMEOUT_SHARE = 0.9
/** Longest time that an early message waits in the process, in ms. It covers small differences between clocks. */
const EARLY_WAIT_MS_MAX = 1_000

/**
 * Runs the handler for each delivery of one consumer, and settles the delivery: ack, retry or dead letter.
 *
 * A failure that closes the channel or ends the process cannot be counted when it happens. A `CrashMarker` carries it to
 * the next delivery. A message whose runs stay unfinished runs isolated, and only if that run does not finish either are
 * they counted as attempts. A process that survives a lost connection withdraws the records of its runs (ADR 95).
 */
export class DeliveryProcessor {
  readonly counters: ConsumerCounters = { handled: 0, retried: 0, dead: 0 }
  readonly queue: string
  readonly #setup: ProcessorSetup
  readonly #dependencies: ConsumerDependencies
  readonly #clock: Clock
  readonly #policy: RetryPolicy
  readonly #failed: FailedMessages
  /** Messages near the delivery limit whose copy waits for a blocked broker. */
  readonly #blocked: HeldDeliveries
  readonly #isolation: Isolation
  readonly #onHeld: () => void
  /** Runs whose handler is executing, oldest first. */
  readonly #executing = new LinkedList<Run>()
  /** A redelivery waits for the run that lost its channel, and is not handled again if that one succeeded. */
  readonly #attempts = new RecentAttempts()
  readonly #seen = new SeenMessages()
  readonly #markers: CrashMarkers
  #hasWarnedOfBlocking = false
  #isStopped = false

  /** `onHeld` is called when a message has to stay unacknowledged. */
  constructor(setup: ProcessorSetup, dependencies: ConsumerDependencies, onHeld: () => void) {
    const { publisher, isolation, world } = dependencies
    this.queue = setup.queue
    this.#setup = setup
    this.#dependencies = dependencies
    this.#clock = world.clock
    this.#policy = new RetryPolicy(
      setup.queue,
      setup.retryDelaysMs,
      dependencies.messageClock,
      setup.deadArguments,
      setup.lifetime,
    )
    this.#failed = new FailedMessages(this.#policy, publisher, world.timers, (problem) => this.#warn(problem))
    this.#blocked = new HeldDeliveries(
      'message(s) near the delivery limit cannot be republished',
      publisher,
      (problem) => this.#warn(problem),
    )
    this.#markers = new CrashMarkers(setup.queue, dependencies, (problem) => this.#warn(problem))
    this.#isolation = new Isolation(isolation)
    this.#onHeld = onHeld
  }

  get problem(): string | undefined {
    return this.#failed.held.problem ?? this.#blocked.problem ?? this.#markers.problem
  }

  /** Messages that stay unacknowledged because their copy cannot be published. */
  get held(): readonly Delivery[] {
    return [...this.#failed.held.deliveries, ...this.#blocked.deliveries]
  }

  /** Resolves when the copies that the broker has blocked so far are confirmed or have failed. */
  whenPublished(): Promise<unknown> {
    return Promise.all([this.#failed.held.whenPublished(), this.#blocked.whenPublished()])
  }

  /**
   * May start the handler before it returns. Calls `ended`, never synchronously, when the delivery is settled, held, or lost with
   * its channel. It takes a callback because a chain of promises would cost more than a quick handler does.
   */
  process(delivery: Delivery, ended: () => void): void {
    const { identity } = delivery
    const earlyMs = this.#policy.earlyMs(delivery, this.#setup.isOrdered)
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
    return this.#blocked.holdIfBlocked(delivery, this.#failed.requeue(delivery), this.#onHeld).then(
      () => true,
      (error) => {
        if (delivery.canSettle)
          this.#warn(`a message near the delivery limit cannot be republished: ${describeError(error)}`)
        return false
      },
    )
  }

  /** Called for each new connection. */
  reconnected(): void {
    this.#markers.reconnected()
  }

  /** Called before the handlers' signal aborts. `signal` is the one of the deliveries of that channel. */
  channelClosed(signal: AbortSignal, reason: FenbuError): void {
    // The only precondition that fails on a consumer's channel is the acknowledgement timeout.
    if (reason.code === 'MQ_PRECONDITION_FAILED') this.#chargeTimeout(signal)

    // Not only when the handlers end: the next consumers of their messages would count these runs meanwhile.
    for (const run of this.#executing.values()) if (run.delivery.signal === signal) void this.#withdraw(run)
  }

  /** Warns, once, that the connection was lost after the event loop had been blocked. */
  warnOfBlocking(): void {
    if (this.#hasWarnedOfBlocking) return
    this.#hasWarnedOfBlocking = true
    this.#warn(
      'the connection was lost because the event loop was blocked for longer than the heartbeat, so running messages are delivered again; compute in a worker thread, or raise mq.heartbeatSeconds',
    )
  }

  /** Starts no more handlers; deliveries that have not reached theirs are requeued. */
  stop(): void {
    this.#isStopped = true
  }

  /** Stops waiting for running handlers. Their messages lose no attempt: this is an orderly shutdown. */
  abandonAll(): void {
    for (const run of this.#executing.values()) this.#conclude(run, 'interrupted')
  }

  /** Called last, when no delivery is being processed any more. */
  close(): void {
    this.#markers.close()
  }

  /** Records a timeout for the runs that made the broker close the channel whose deliveries have `signal`. */
  #chargeTimeout(signal: AbortSignal): void {
    const nowMs = this.#clock.monotonicMs()
    const unsettled = [...this.#executing.values().map((run) => run.delivery), ...this.held]
    const timeoutMs = unsettled.reduce(
      (longest, one) => (one.signal === signal ? Math.max(longest, nowMs - one.receivedMs) : longest),
      0,
    )

    let isCharged = false
    for (const run of this.#executing.values()) {
      const isStale = run.delivery.signal !== signal
      // Another partition's channel.
      if (isStale && run.delivery.canSettle) continue
      if (isStale || nowMs - run.startedMs >= TIMEOUT_SHARE * timeoutMs)
        run.timeoutRecorded ??= this.#recordTimeout(run)
      isCharged ||= run.timeoutRecorded !== undefined
      // It has ignored its signal for a whole timeout, and would occupy its slot for ever.
      if (isStale) this.#conclude(run, 'interrupted')
    }

    if (isCharged) {
      this.#warn(
        `a handler exceeded the broker's consumer timeout, so its message is delivered again; ${this.#timeoutRemedy}`,
      )
    }
  }

  get #timeoutRemedy(): string {
    const { timeoutRemedy = 'split the work into shorter messages' } = this.#setup
    return `${timeoutRemedy}, or raise that timeout in the broker`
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
      const failure = { error, ...(copy && { copy }) }
      void this.#failed.dispose(delivery, failure, onHeld).then((disposition) => {
        if (disposition === 'dead') {
          this.counters.dead++
          this.#setup.onDeadLetter(delivery, failure)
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
    const { countsCrashes, concurrency } = this.#setup
    const run: Run = {
      delivery,
      marker: countsCrashes ? this.#markers.markerIfNeeded(delivery, concurrency) : undefined,
      startedMs: 0,
      node: undefined,
      attemptEnded: undefined,
      timeoutRecorded: undefined,
    }
    if (delivery.message.undecodable) {
      const { error: cause } = delivery.message.undecodable
      const what = `${this.#where}: the message properties cannot be decoded: ${shownError(cause)}`
      void this.#settle(run, { error: mqClientError('MQ_MESSAGE_REFUSED', what, { cause }) }).then(end)
    } else if (run.marker) void this.#processMarked(run, run.marker).then(end)
    else if (this.#isolation.tryShare())
      this.#attempt(run, () => {
        this.#isolation.endShared()
        end()
      })
    else void this.#isolation.shared(() => this.#attempted(run)).then(end)
  }

  async #processMarked(run: Run, marker: CrashMarker): Promise<void> {
    const attempt = async (kind: RunKind): Promise<void> => {
      run.delivery.runsAlone ||= kind === 'isolated'
      if (this.#mayStart(run)) await marker.record(kind)
      await this.#attempted(run)
    }

    const evidence = await marker.read()
    const failure = this.#charge(run.delivery, evidence)
    if (failure) return await this.#settle(run, failure)

    if (evidence.isSuspect) {
      this.#markers.markNext()
      const hasRun = await this.#isolation.isolated(async () => {
        // The records may have been withdrawn while the message waited for its turn.
        const isSuspect = this.#mayStart(run) && (await marker.read()).isSuspect
        if (isSuspect) await attempt('isolated')
        return isSuspect
      })
      if (hasRun) return
      run.delivery.recordedAttempts = evidence.timeouts
    }
    await this.#isolation.shared(() => attempt('shared'))
  }

  /** Counts the recorded crashes and timeouts as attempts. Returns the failure of the last one, unless the next may run now. */
  #charge(delivery: Delivery, { crashes, timeouts }: Evidence): Failure | undefined {
    const { isOrdered, retryDelaysMs } = this.#setup
    delivery.recordedAttempts = crashes + timeouts
    if (crashes + timeouts === 0) return undefined

    // After a timeout, the message leaves the head of a plain queue: its next attempt may take as long.
    const staysInPlace = isOrdered || timeouts === 0
    if (staysInPlace && delivery.attempt <= retryDelaysMs.length + 1) return undefined

    delivery.recordedAttempts--
    if (timeouts > 0) {
      const what = `${this.#where}: the handler exceeded the broker's consumer timeout; ${this.#timeoutRemedy}`
      return { error: mqClientError('MQ_CONSUMER_TIMEOUT', what) }
    }
    const what = `${this.#where}: the consumer crashed, or blocked its event loop beyond the heartbeat, while it handled only this message`
    return { error: mqClientError('MQ_CONSUMER_CRASHED', what) }
  }

  #mayStart({ delivery }: Run): boolean {
    return !this.#isStopped && delivery.canSettle
  }

  #attempted(run: Run): Promise<void> {
    return new Promise((resolve) => this.#attempt(run, resolve))
  }

  #attempt(run: Run, ended: () => void): void {
    if (!this.#mayStart(run)) void this.#skip(run).then(ended)
    else {
      run.node = this.#executing.add(run)
      run.startedMs = this.#clock.monotonicMs()
      run.attemptEnded = ended
      void this.#execute(run)
    }
  }

  async #skip({ delivery, marker }: Run): Promise<void> {
    await marker?.withdraw()
    if (!this.#setup.isOrdered) delivery.requeue()
  }

  async #execute(run: Run): Promise<void> {
    let outcome: Outcome = 'handled'
    try {
      await inSubscription(this.queue, () => this.#setup.handle(run.delivery))
    } catch (error) {
      const decision = retryDecisionOf(error)
      outcome = decision ? { error: decision.error, decision } : { error }
    }
    this.#conclude(run, outcome)
  }

  /** Only the first outcome of a run counts: an abandoned handler may still return. */
  #conclude(run: Run, outcome: Outcome): void {
    if (!this.#executing.remove(run.node!)) return
    if (outcome === 'handled' && run.marker === undefined && run.timeoutRecorded === undefined) {
      this.#finish(run.delivery)
      run.attemptEnded!()
    } else void this.#recordOutcome(run, outcome).then(run.attemptEnded)
  }

  async #recordOutcome(run: Run, outcome: Outcome): Promise<void> {
    const { delivery } = run
    if (run.timeoutRecorded) await run.timeoutRecorded
    if (outcome === 'handled' && delivery.rejection?.requeue) {
      this.counters.handled++
      // The redelivery follows at once, and would take the record of this run for a crash.
      await run.marker?.remove()
      delivery.settle()
    } else if (outcome === 'handled') {
      this.#finish(delivery)
      // Without an id the redelivery cannot be recognised as handled, and only the marker ends the repetition.
      const mayRepeat = delivery.identity === undefined && this.#isCauseOfLoss(run)
      await (mayRepeat ? run.marker?.release() : run.marker?.remove())
    } else if (outcome === 'interrupted') await this.#withdraw(run)
    else await this.#settle(run, outcome)
  }

  /** Withdraws the record of a run that cannot settle its message, unless the run may be the cause of that. */
  async #withdraw(run: Run): Promise<void> {
    // That marker is being written.
    if (run.timeoutRecorded) return
    await (this.#isCauseOfLoss(run) ? run.marker?.release() : run.marker?.withdraw())
  }

  /**
   * True if the channel closes because of this run, which will then happen on each redelivery too: the run has exceeded the
   * consumer timeout, or the event loop was blocked beyond the heartbeat during it.
   */
  #isCauseOfLoss({ delivery, node, startedMs, timeoutRecorded }: Run): boolean {
    return timeoutRecorded !== undefined || (node !== undefined && delivery.wasBlockedSince(startedMs))
  }

  /** Resolves when the message is copied and acknowledged, or held: a held message must not occupy a handler's slot. */
  #settle(run: Run, failure: Failure): Promise<void> {
    const { delivery, marker } = run
    const delayMs = this.#setup.isOrdered ? this.#policy.retryDelayMs(delivery, failure) : undefined
    if (delayMs !== undefined && delivery.canSettle) {
      this.counters.retried++
      delivery.retryInPlace(delayMs)
      if (marker === undefined) return Promise.resolve()
      return this.#isCauseOfLoss(run) ? marker.release() : marker.retract()
    }
    return new Promise((resolve) => {
      const onHeld = (): void => {
        // The marker is a queue too, and may be the one that keeps the broker at its limit.
        if (queueLimitOf(this.#failed.held.reasonOf(delivery)) !== undefined) void marker?.remove()
        this.#onHeld()
        resolve()
      }
      void this.#failed.dispose(delivery, failure, onHeld).then(async (disposition) => {
        if (disposition === undefined) return resolve(this.#withdraw(run))
        this.counters[disposition]++
        const { messageId, attempt } = delivery
        if (disposition === 'dead') this.#setup.onDeadLetter(delivery, failure)
        else log('message.failed', { queue: this.#setup.queue, messageId, attempt, error: failure.error })
        // Not recorded as finished: a dead letter that is put back has the identity of its first attempt, and has to run.
        delivery.settle()
        resolve(marker?.remove())
      })
    })
  }

  #finish(delivery: Delivery): void {
    if (!delivery.isSkipped) this.counters.handled++
    delivery.settle()
    // The redelivery of a rejected message must not be acknowledged without a run.
    if (delivery.rejection) return
    if (delivery.identity) this.#attempts.finished(delivery.identity)
  }

  /** Replaces the record of the run, if it has one, by that of a timeout. */
  async #recordTimeout(run: Run): Promise<void> {
    run.marker ??= this.#markers.marker(run.delivery)
    await run.marker.retract()
    await run.marker.read()
    await run.marker.record('timeout')
    await run.marker.release()
  }

  #warn(problem: string): void {
    warn(`${this.#where}: ${problem}`, { type: 'FenbuConsumer' })
  }

  get #where(): string {
    return `queue ${JSON.stringify(this.#setup.queue)}`
  }
}
