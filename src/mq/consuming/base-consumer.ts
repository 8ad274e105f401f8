import { runDetached } from '../../platform/async-context/index.ts'
import {
  BackgroundTask,
  describeProblem,
  type FenbuError,
  isFenbuError,
  onAbort,
  shownError,
  withTimeout,
} from '../../platform/base/index.ts'
import { warnOfDrainTimeout } from '../../platform/telemetry/index.ts'
import type { FieldTable } from '../../protocols/amqp/index.ts'
import type { BrokerLink } from '../connection/broker-link.ts'
import { type ConnectionListener, closedError } from '../connection/recovering-connection.ts'
import { mqClientError } from '../errors.ts'
import { ConsumerTopology } from '../topology/consumer-topology.ts'
import type { SubscriptionClaim } from '../topology/subscription-claim.ts'
import type { Declaration } from '../topology/topology.ts'
import type { Delivery } from './delivery.ts'
import {
  type ConsumerCounters,
  type ConsumerDependencies,
  DeliveryProcessor,
  type ProcessorSetup,
} from './delivery-processor.ts'

export interface BaseConsumerSetup extends ProcessorSetup {
  /** The queues, exchanges and bindings to declare before consuming. */
  readonly declaration: Declaration
  /** Arguments that the application declares the queue with, if any. */
  readonly queueArguments?: FieldTable
  /** Maximum number of unacknowledged deliveries on a channel (`basic.qos`). */
  prefetch: number
  /** Present for a subscription to a topic. */
  readonly claim?: SubscriptionClaim
  /** Called whenever the consumer has lost a channel, or has failed to subscribe. */
  readonly onInterrupted?: (() => void) | undefined
  /** Called whenever the consumer has subscribed, also after an interruption. */
  readonly onSubscribed?: (() => void) | undefined
}

/** The arguments of `BaseConsumer.run`. */
interface Start {
  readonly delivery: Delivery
  readonly ended: (() => void) | undefined
}

/** Time that `close` allows for copies and markers after the handlers have finished or were abandoned, in ms. */
export const SETTLE_TIMEOUT_MS = 2_000
/** Delay before consuming again after the broker closed the channel or refused the consumer, in ms. */
const RESUBSCRIBE_DELAY_MS = 1_000
/**
 * Time limit for a consumer's requests to a broker that still sends heartbeats, in ms. It is long, because
 * RabbitMQ takes over a minute to refuse a queue whose node is down.
 */
export const REQUESTS_TIMEOUT_MS = 300_000

/**
 * The life cycle that `QueueConsumer` and `OrderedConsumer` share: start, pause, resize and close. They decide which delivery
 * runs next, and `DeliveryProcessor` runs the handler and settles the delivery.
 */
export abstract class BaseConsumer implements ConnectionListener {
  readonly queue: string
  /** Settles with the first attempt to consume. */
  readonly started: Promise<void>
  /** Number of deliveries that are being processed. */
  running = 0
  isPaused = false
  readonly setup: BaseConsumerSetup
  protected readonly dependencies: ConsumerDependencies
  protected readonly processor: DeliveryProcessor
  /** The broker's last refusal, until a consumer has been accepted again. */
  protected refusal: FenbuError | undefined
  readonly #topology: ConsumerTopology
  readonly #subscription: BackgroundTask
  /** Retries the bindings that the broker has refused. */
  readonly #rebinding: BackgroundTask
  /** Deliveries that have a slot, and start in the next microtask. */
  #starting: Start[] = []
  #wasAccepted = false
  /** The link on which the consumer has subscribed, until an interruption. */
  #subscribedOn: BrokerLink | undefined
  #closing: Promise<void> | undefined
  #isClosing = false
  /** Number of promises given to `track` that are pending. */
  #pending = 0
  /** Called whenever a delivery or a tracked promise has ended. */
  readonly #idleChecks: (() => void)[] = []
  #started!: (error?: unknown) => void

  constructor(setup: BaseConsumerSetup, dependencies: ConsumerDependencies) {
    this.queue = setup.queue
    this.setup = setup
    this.dependencies = dependencies
    this.processor = new DeliveryProcessor(setup, dependencies, () => this.held())
    this.started = new Promise((resolve, reject) => {
      this.#started = (error) => {
        // Every delivery calls it, and Node tracks each repeated `resolve` at some cost.
        this.#started = () => {}
        if (error === undefined) resolve()
        else reject(error)
      }
    })
    this.started.catch(() => undefined)
    this.#topology = new ConsumerTopology(setup.declaration)
    this.#subscription = this.#linkTask((link) => this.#subscribe(link))
    this.#rebinding = this.#linkTask((link) => this.#topology.retryRefused(link))
  }

  get counters(): ConsumerCounters {
    return this.processor.counters
  }

  /** The reason why messages are not received or not settled; undefined if there is none. */
  get problem(): string | undefined {
    const { link, problem } = this.dependencies.connection
    const stalled = link?.topology.problem(this.setup.declaration)
    if (stalled) return stalled
    if (this.refusal) return describeProblem(this.refusal)
    if (link) return this.processor.problem ?? this.#topology.problem
    return problem ? `not connected: ${problem}` : 'not connected'
  }

  /** True while the consumer should receive messages, but has yet to subscribe on the current connection. */
  get isSubscribing(): boolean {
    return !this.#isClosing && !this.isPaused && (this.#subscribedOn?.isClosed ?? true)
  }

  opened(): void {
    this.processor.reconnected()
    this.#subscription.wake()
  }

  refused(reason: FenbuError): void {
    this.refusal = reason
    this.#started(reason)
  }

  async setPaused(isPaused: boolean): Promise<void> {
    if (this.#isClosing) throw closedError()
    if (this.isPaused === isPaused) return
    this.isPaused = isPaused
    await this.renew()
  }

  async resize(concurrency: number, prefetch: number): Promise<void> {
    if (this.#isClosing) throw closedError()
    const renews = prefetch !== this.setup.prefetch
    Object.assign(this.setup, { concurrency, prefetch })
    this.dispatch()
    if (renews) await this.renew()
  }

  /** Starts no more handlers and waits for the running ones; after `timeoutMs` their signal aborts. Idempotent. */
  close(timeoutMs: number): Promise<void> {
    this.#isClosing = true
    this.#closing ??= this.#close(timeoutMs)
    return this.#closing
  }

  protected get isClosing(): boolean {
    return this.#isClosing
  }

  /** True if another delivery may start. */
  protected get hasFreeSlot(): boolean {
    return !this.#isClosing && !this.isPaused && this.running < this.setup.concurrency
  }

  /** Consumes from the queues, which have been declared. Rejects with `MQ_…`. */
  protected abstract subscribe(link: BrokerLink): Promise<void>
  /** Starts as many deliveries as there are free slots. */
  protected abstract dispatch(): void
  /** Applies `isPaused` and the prefetch limit at the broker. Never rejects: a new channel applies them too. */
  protected abstract renew(): Promise<void>
  /** The first step of `close`, before it waits for handlers. */
  protected abstract stop(): Promise<void>
  protected abstract abortHandlers(reason: FenbuError): void
  protected abstract closeChannels(): Promise<void>
  /** Called when a message has to stay unacknowledged. */
  protected held(): void {}

  /** Reports that the broker has accepted the consumer. */
  protected accepted(): void {
    this.refusal = undefined
    this.#wasAccepted = true
    this.#started()
  }

  /** Handles a channel that has closed, or a consumer that the broker has refused. */
  protected resubscribeLater(link: BrokerLink, reason: FenbuError): void {
    this.setup.onInterrupted?.()
    if (link.isClosed || this.#isClosing) return
    this.#subscribedOn = undefined
    link.topology.forget(this.setup.declaration)
    this.refused(reason)
    this.#subscription.schedule(RESUBSCRIBE_DELAY_MS)
  }

  /** Drops the link at the deadline of a background run, because AMQP cannot cancel a request. */
  protected dropOnAbort(link: BrokerLink, signal: AbortSignal): void {
    onAbort(signal, (reason) => link.drop(this.#unanswered(reason)))
  }

  /** Processes a delivery in a free slot, and calls `ended` before the next one starts. */
  protected run(delivery: Delivery, ended?: () => void): void {
    this.running++
    // Application code must not run while the connection dispatches frames. One microtask serves all their deliveries.
    if (this.#starting.push({ delivery, ended }) === 1) void Promise.resolve().then(() => this.#startAll())
  }

  /** Makes `close` wait for work that never rejects. */
  protected track(work: Promise<void>): void {
    this.#pending++
    void work.then(() => {
      this.#pending--
      for (const check of this.#idleChecks) check()
    })
  }

  #startAll(): void {
    const starting = this.#starting
    this.#starting = []

    for (const { delivery, ended } of starting) {
      const processed = (): void => {
        this.running--
        ended?.()
        for (const check of this.#idleChecks) check()
        this.dispatch()
      }
      runDetached(() => this.processor.process(delivery, processed))
    }
  }

  async #subscribe(link: BrokerLink): Promise<void> {
    await (this.#wasAccepted ? this.#topology.restore(link) : this.#topology.declare(link))
    await this.subscribe(link)
    this.#subscribedOn = link
    this.accepted()
    if (!this.#isClosing) this.setup.onSubscribed?.()
  }

  /** A task that makes requests on the current link, and is repeated until the broker accepts them. */
  #linkTask(request: (link: BrokerLink) => Promise<void>): BackgroundTask {
    return new BackgroundTask(this.dependencies.world, {
      run: (signal) => this.#onLink(request, signal),
      timeoutMs: REQUESTS_TIMEOUT_MS,
      backoffMs: RESUBSCRIBE_DELAY_MS,
      backoffMsMax: 2 * RESUBSCRIBE_DELAY_MS,
      reporter: {
        failed: (error) => this.refused(isFenbuError(error) ? error : this.#unanswered(error)),
        recovered: () => undefined,
      },
    })
  }

  async #onLink(request: (link: BrokerLink) => Promise<void>, signal: AbortSignal): Promise<void> {
    const { link } = this.dependencies.connection
    if (link === undefined || link.isClosed) return
    this.dropOnAbort(link, signal)
    try {
      await request(link)
    } catch (error) {
      this.setup.onInterrupted?.()
      // The connection reports its own loss, and the next one wakes the subscription.
      if (!link.isClosed) throw error
    }
    if (this.#topology.problem !== undefined) this.#rebinding.schedule(RESUBSCRIBE_DELAY_MS)
  }

  #unanswered(cause: unknown): FenbuError {
    const what = `queue "${this.queue}": a request of the consumer got no answer: ${shownError(cause)}`
    return mqClientError('MQ_CONNECTION_LOST', what, { cause })
  }

  async #close(timeoutMs: number): Promise<void> {
    void this.#subscription.finish()
    void this.#rebinding.finish()
    this.processor.stop()
    this.dependencies.connection.removeListener(this)
    this.#started(closedError())
    await this.#awaitBroker(this.stop())
    // A blocked copy can still arrive, and would be a duplicate if its original were returned.
    await this.#drain(timeoutMs, () => this.processor.whenPublished())
    if (this.running > 0)
      warnOfDrainTimeout(
        `the handling of a message of "${this.queue}"`,
        timeoutMs,
        'the message is delivered again: raise drainTimeoutMs to let the handler finish',
      )
    this.processor.abandonAll()
    if (this.running > 0) runDetached(() => this.abortHandlers(closedError()))
    await this.#drain(SETTLE_TIMEOUT_MS)
    await this.#awaitBroker(this.closeChannels())
    this.processor.close()
  }

  /** A broker that has not answered requeues the consumer's messages when the connection ends. */
  #awaitBroker(cleanup: Promise<void>): Promise<void> {
    return this.dependencies.connection.link?.closeDeadline.wait(cleanup) ?? cleanup
  }

  /** Resolves when no delivery is being processed. For a consumer that is closing. */
  whenIdle(): Promise<void> {
    return new Promise((resolve) => {
      const check = (): void => {
        if (this.running + this.#pending === 0) resolve()
      }
      this.#idleChecks.push(check)
      check()
    })
  }

  /** Resolves when no delivery is being processed and `remaining` has ended, or after `timeoutMs`. */
  #drain(timeoutMs: number, remaining?: () => Promise<unknown>): Promise<unknown> {
    return withTimeout(
      this.dependencies.world.timers,
      timeoutMs,
      this.whenIdle().then(remaining),
      () => undefined,
    )
  }
}
