import { BackgroundTask, type FenbuError } from '../../platform/base/index.ts'
import { TaskLog } from '../../platform/telemetry/index.ts'
import { mqError } from '../../protocols/amqp/index.ts'
import type { BrokerLink } from '../connection/broker-link.ts'
import { membersName, partitionOf } from '../topology/partitions.ts'
import { flushAcks, UNBUFFERED_ACKS_MAX } from './acknowledgements.ts'
import { BaseConsumer, type BaseConsumerSetup, REQUESTS_TIMEOUT_MS } from './base-consumer.ts'
import { type ConsumerChannel, openConsumerChannel } from './consumer-channel.ts'
import type { Delivery } from './delivery.ts'
import type { ConsumerDependencies } from './delivery-processor.ts'
import { KeyQueues } from './key-queues.ts'

interface Partition {
  readonly queue: string
  readonly keys: KeyQueues
  /** The channel of this process's consumer, active or waiting. */
  current: ConsumerChannel | undefined
  /** The link on which a channel is being opened. */
  opening: BrokerLink | undefined
  /** True once the channel has had a delivery, which shows that its consumer is the active one. */
  isActive: boolean
  /** True from the start of a hand-over until the channel has closed. No handler starts meanwhile. */
  isLeaving: boolean
  /** Number of deliveries on the channel. */
  received: number
  /** Defined while the channel's acknowledgements are flushed before its close. */
  flushing: Promise<void> | undefined
}

/** Interval at which a process checks whether it has its share of the partitions, in ms. */
const BALANCE_MS = 1_000
/** Tag of the second consumer of `<queue>`, with which a process asks for partitions. */
const REQUEST_TAG = 'fenbu-wants-partitions'

/**
 * The consumer of an ordered queue. Every process consumes from every partition, and the broker delivers to one of them (single
 * active consumer), so another one takes over as soon as that process is gone.
 *
 * The broker would leave all partitions with the first process. The processes count themselves as consumers of `<queue>.members`
 * (a quorum queue does not report waiting consumers), so each knows its share.
 * It hands over the excess: it lets the partition's handlers finish, closes the channel and consumes again, as
 * the last in line. It never cancels its consumer or requeues on an open channel, because later messages would overtake the ones that it holds.
 *
 * Shares that are rounded up can leave other processes with nothing. A process with less than the share rounded down therefore
 * consumes `<queue>` twice, and while that queue has more consumers than `<queue>.members`, the others round down too.
 */
export class OrderedConsumer extends BaseConsumer {
  readonly #partitions: readonly Partition[]
  /** The subscription to `<queue>.members`, which comes and goes with those to the partitions. */
  readonly #membership: Partition
  /**
   * The subscription to `<queue>` itself. Its length limit of 0 does not keep all messages out: RabbitMQ's quorum queues
   * overshoot it, and fenbu exempts delayed messages.
   */
  readonly #strays: Partition
  /** The link on which the queues have been declared. */
  #link: BrokerLink | undefined
  /** Number of messages from `#strays` whose copy awaits its confirm. */
  #forwarding = 0
  /** The channel of `#strays`, while it has the consumer that asks for partitions. */
  #requestingOn: ConsumerChannel | undefined
  /** Round-robin cursor over the partitions. */
  #next = 0
  readonly #balancing: BackgroundTask

  constructor(setup: BaseConsumerSetup, dependencies: ConsumerDependencies, partitions: readonly string[]) {
    super(setup, dependencies)
    const idle = (queue: string): Partition => ({
      queue,
      keys: new KeyQueues(queue, dependencies.messageClock, () => this.dispatch()),
      current: undefined,
      opening: undefined,
      isActive: false,
      isLeaving: false,
      received: 0,
      flushing: undefined,
    })
    this.#partitions = partitions.map(idle)
    this.#membership = idle(membersName(setup.queue))
    this.#strays = idle(setup.queue)
    const { clock, unrefTimers: timers, random } = dependencies.world
    this.#balancing = new BackgroundTask(
      { clock, timers, random },
      {
        run: (signal) => this.#balance(signal),
        timeoutMs: REQUESTS_TIMEOUT_MS,
        backoffMs: BALANCE_MS,
        backoffMsMax: 2 * BALANCE_MS,
        reporter: new TaskLog(`balancing of the partitions of queue "${setup.queue}"`),
      },
    )
  }

  protected async subscribe(link: BrokerLink): Promise<void> {
    this.#link = link
    await Promise.all(this.#all.map((partition) => this.#subscribe(link, partition)))
  }

  protected dispatch(): void {
    const partitions = this.#partitions
    for (let empty = 0; this.hasFreeSlot && empty < partitions.length; ) {
      const partition = partitions[this.#next]!
      this.#next = (this.#next + 1) % partitions.length
      const delivery =
        partition.isLeaving || !partition.current?.channel.isOpen ? undefined : partition.keys.take()
      if (delivery === undefined) empty++
      else {
        empty = 0
        this.run(delivery, () => {
          partition.keys.ended(delivery)
          if (partition.isLeaving) void this.#leave(partition)
        })
      }
    }
  }

  protected async renew(): Promise<void> {
    const leaves = this.isPaused || this.isClosing
    await Promise.all(this.#all.map((one) => (leaves ? this.#leave(one) : this.#rejoin(one))))
  }

  protected stop(): Promise<void> {
    void this.#balancing.finish()
    return this.renew()
  }

  protected abortHandlers(reason: FenbuError): void {
    for (const { current } of this.#partitions) current?.handlers.abort(reason)
  }

  protected async closeChannels(): Promise<void> {
    await Promise.all(this.#all.map((partition) => this.#closeChannel(partition)))
  }

  async #subscribe(link: BrokerLink, partition: Partition): Promise<void> {
    if (partition.current || partition.opening === link || this.isPaused || this.isClosing) return
    partition.opening = link
    const { queue } = partition
    const current = await openConsumerChannel(link, queue, this.dependencies, this.processor, {
      received: (delivery) =>
        partition === this.#strays ? this.#forward(delivery) : this.#received(partition, delivery),
      closed: (reason) => this.#closed(link, partition, reason),
    }).finally(() => {
      if (partition.opening === link) partition.opening = undefined
    })
    if (!current.channel.isOpen) return
    partition.current = current
    if (this.isPaused || this.isClosing) return await this.#leave(partition)
    await Promise.all([
      current.channel.call('basic.qos', { prefetchCount: this.setup.prefetch }),
      current.channel.call('basic.consume', { queue, consumerTag: 'fenbu' }),
    ])
    if (partition === this.#strays) this.#balancing.schedule(BALANCE_MS)
  }

  async #rejoin(partition: Partition): Promise<void> {
    const link = this.#link
    if (link === undefined || link.isClosed) return
    await this.#subscribe(link, partition).catch((error: FenbuError) => this.resubscribeLater(link, error))
  }

  /** Starts or continues a hand-over. The end of the partition's last handler calls it again. */
  async #leave(partition: Partition): Promise<void> {
    if (partition.current === undefined) return
    partition.isLeaving = true
    // `close` waits for the copies of held messages, and closes their channels afterwards.
    const { signal } = partition.current.handlers
    if (this.isClosing && this.processor.held.some((delivery) => delivery.signal === signal)) return

    const running = partition === this.#strays ? this.#forwarding : partition.keys.running
    if (running === 0) await this.#closeChannel(partition)
  }

  async #closeChannel(partition: Partition): Promise<void> {
    const channel = partition.current?.channel
    const isQuorum = this.setup.queueArguments?.get('x-queue-type') === 'quorum'
    if (channel?.isOpen && isQuorum && partition.received > UNBUFFERED_ACKS_MAX) {
      // A failure closes the channel, which is handled there.
      partition.flushing ??= flushAcks(channel, partition.queue).catch(() => undefined)
      await partition.flushing
    }
    await channel?.close()
  }

  #closed(link: BrokerLink, partition: Partition, reason: FenbuError): void {
    const { isLeaving, isActive } = partition
    if (isActive) this.#balancing.schedule(BALANCE_MS)
    Object.assign(partition, {
      current: undefined,
      isActive: false,
      isLeaving: false,
      received: 0,
      flushing: undefined,
    })
    partition.keys.dropLost()
    if (isLeaving && reason.code === 'MQ_CLOSED') void this.#rejoin(partition)
    else this.resubscribeLater(link, reason)
  }

  #received(partition: Partition, delivery: Delivery): void {
    const { keys, queue } = partition
    // Running deliveries may be acknowledged already, or belong to an earlier channel.
    if (keys.size - keys.running >= this.setup.prefetch)
      throw mqError(
        'MQ_UNEXPECTED_FRAME',
        `queue "${queue}": the broker delivered more messages than the prefetch limit of ${this.setup.prefetch}`,
      )
    keys.add(delivery)
    partition.received++
    if (!partition.isActive) this.#balancing.schedule(BALANCE_MS)
    partition.isActive = true
    this.dispatch()
  }

  /** Messages without a key go to the first partition. */
  #forward(delivery: Delivery): void {
    const at = delivery.key === undefined ? 0 : partitionOf(delivery.key, this.#partitions.length)
    this.#forwarding++
    const forwarded = this.processor.forward(delivery, this.#partitions[at]!.queue)
    this.track(
      forwarded.then(() => {
        this.#forwarding--
        if (this.#strays.isLeaving) void this.#leave(this.#strays)
      }),
    )
  }

  /**
   * Hands over the partitions beyond this process's share, or asks for more. Returns the delay before the next check, if it
   * needs one.
   */
  async #balance(signal: AbortSignal): Promise<number | undefined> {
    const count = this.#partitions.length
    const [members, strays] = [this.#membership.current, this.#strays.current]
    // The subscription to `#strays` schedules the next check.
    if (count === 1 || strays === undefined || this.#strays.isLeaving) return undefined
    if (members === undefined) return BALANCE_MS
    this.dropOnAbort(this.#link!, signal)

    // Without a partition the share does not matter, and the first delivery schedules the next check.
    if (this.#active.length === 0) {
      await this.#setRequesting(strays, true)
      return undefined
    }

    const processes = Math.max(1, await consumersOf(members, this.#membership.queue))
    const lowerShare = Math.max(1, Math.floor(count / processes))
    await this.#setRequesting(strays, this.#active.length < lowerShare)

    const upperShare = Math.ceil(count / processes)
    const mayOwe = lowerShare < upperShare && this.#active.length > lowerShare
    const isRequested = mayOwe && (await consumersOf(members, this.#strays.queue)) > processes
    const share = isRequested ? lowerShare : upperShare
    const busiestFirst = this.#active.sort((a, b) => b.keys.running - a.keys.running)
    for (const partition of busiestFirst.slice(share)) void this.#leave(partition)
    return BALANCE_MS
  }

  async #setRequesting(strays: ConsumerChannel, isRequesting: boolean): Promise<void> {
    if (!strays.channel.isOpen || isRequesting === (this.#requestingOn === strays)) return
    this.#requestingOn = isRequesting ? strays : undefined
    const consumerTag = REQUEST_TAG
    if (isRequesting) await strays.channel.call('basic.consume', { queue: this.#strays.queue, consumerTag })
    else await strays.channel.call('basic.cancel', { consumerTag })
  }

  get #all(): readonly Partition[] {
    return [...this.#partitions, this.#membership, this.#strays]
  }

  get #active(): Partition[] {
    return this.#partitions.filter(({ isActive, isLeaving }) => isActive && !isLeaving)
  }
}

async function consumersOf({ channel }: ConsumerChannel, queue: string): Promise<number> {
  return (await channel.call('queue.declare', { queue, passive: true })).consumerCount
}
