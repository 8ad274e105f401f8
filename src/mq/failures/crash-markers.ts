import { BackgroundTask, describeError, isFenbuError } from '../../platform/base/index.ts'
import { TaskLog } from '../../platform/telemetry/index.ts'
import type { RecoveringConnection } from '../connection/recovering-connection.ts'
import type { Delivery } from '../consuming/delivery.ts'
import { mqClientError } from '../errors.ts'
import type { Publisher } from '../publishing/publisher.ts'
import type { MqClientWorld } from '../world.ts'
import { CrashMarker, type MarkerOwner } from './crash-marker.ts'
import type { MarkerChannel } from './marker-channel.ts'

export interface MarkerDependencies {
  readonly connection: RecoveringConnection
  readonly publisher: Publisher
  readonly world: MqClientWorld
}

/**
 * A restarted broker flags its whole backlog as redelivered, and a marker for each message would slow the consumer down.
 * A message that crashed a consumer is among the first that the next one receives, so only those are marked: one for each
 * concurrent handler, up to the maximum, and a few more for lost acknowledgements.
 */
const MARKED_CONCURRENCY_MAX = 256
const MARKED_EXTRA = 16
/** Maximum number of markers that wait to be deleted. Further ones are left to expire. */
const OBSOLETE_MAX = 10_000
const DELETE_TIMEOUT_MS = 60_000
const DELETE_BACKOFF_MS = 500
const DELETE_BACKOFF_MS_MAX = 30_000

/**
 * The crash markers of one consumer. It decides which deliveries get one, and deletes in the background those that could
 * not be deleted at once. That is how a process that has survived a lost connection withdraws the records of its runs.
 */
export class CrashMarkers implements MarkerOwner {
  readonly publisher: Publisher
  /** The broker's refusal of the last marker, if any. */
  problem: string | undefined
  readonly #queue: string
  readonly #connection: RecoveringConnection
  readonly #warn: (problem: string) => void
  /** Names of the markers that wait to be deleted. */
  readonly #obsolete = new Set<string>()
  readonly #deleting: BackgroundTask
  /** Number of redelivered messages since `markNext`. */
  #unsuspected = 0
  /** The channels, by their signal, whose latest message was redelivered. Each partition has its own. */
  readonly #redelivering = new WeakSet<AbortSignal>()
  #mayWarn = true

  constructor(queue: string, dependencies: MarkerDependencies, warn: (problem: string) => void) {
    const { clock, unrefTimers: timers, random } = dependencies.world
    this.publisher = dependencies.publisher
    this.#queue = queue
    this.#connection = dependencies.connection
    this.#warn = warn
    this.#deleting = new BackgroundTask(
      { clock, timers, random },
      {
        run: (signal) => this.#deleteObsolete(signal),
        timeoutMs: DELETE_TIMEOUT_MS,
        backoffMs: DELETE_BACKOFF_MS,
        backoffMsMax: DELETE_BACKOFF_MS_MAX,
        reporter: new TaskLog(`deletion of the crash markers of queue "${queue}"`),
      },
    )
  }

  /** Returns a marker if the delivery may have crashed a consumer that runs `concurrency` handlers. */
  markerIfNeeded(delivery: Delivery, concurrency: number): CrashMarker | undefined {
    if (!delivery.wasDelivered) {
      this.#redelivering.delete(delivery.channelClosed)
      return undefined
    }

    if (!this.#redelivering.has(delivery.channelClosed)) this.markNext()
    this.#redelivering.add(delivery.channelClosed)
    const isAmongFirst = this.#unsuspected++ < Math.min(concurrency, MARKED_CONCURRENCY_MAX) + MARKED_EXTRA
    return isAmongFirst ? this.marker(delivery) : undefined
  }

  marker(delivery: Delivery): CrashMarker {
    return new CrashMarker(this.#queue, delivery, this)
  }

  /** Gives markers to the next redelivered messages again: when a channel begins to redeliver, and after a suspect. */
  markNext(): void {
    this.#unsuspected = 0
  }

  /** Called for each new connection. */
  reconnected(): void {
    if (this.#obsolete.size > 0) this.#deleting.wake()
  }

  /** Starts no further deletion; the remaining markers expire. */
  close(): void {
    this.#mayWarn = false
    void this.#deleting.finish()
  }

  // MarkerOwner

  async channelFor(queue: string): Promise<MarkerChannel> {
    const { link } = this.#connection
    if (link === undefined) throw mqClientError('MQ_CONNECTION_LOST', 'the consumer is not connected')

    // A redelivery must not find the record that this process is about to withdraw.
    if (this.#obsolete.has(queue))
      await this.#deleted(
        queue,
        link.markers.run(queue, (channel) => channel.call('queue.delete', { queue })),
      )
    return link.markers
  }

  deleteLater(name: string): void {
    if (this.#obsolete.size < OBSOLETE_MAX) this.#obsolete.add(name)
    this.#deleting.schedule(0)
  }

  report(error: unknown): void {
    if (error === undefined) this.problem = undefined
    // The connection reports its own loss, and the message is delivered again.
    const isLost = this.#connection.link === undefined || isFenbuError(error, 'MQ_CONNECTION_LOST')
    if (error === undefined || isLost) return

    const problem = `crashes and timeouts of handlers cannot be counted: ${describeError(error)}`
    // Only a refusal persists; other failures may not affect the next message.
    if (isFenbuError(error, 'MQ_ACCESS_REFUSED')) this.problem = problem
    if (this.#mayWarn) this.#warn(problem)
    this.#mayWarn = false
  }

  /** Returns the delay before the next run, if it has to wait. */
  async #deleteObsolete(signal: AbortSignal): Promise<number | undefined> {
    const { link } = this.#connection
    // The next connection wakes the task.
    if (link === undefined) return undefined
    // A declaration that waits on the stalled channel would create its marker again.
    if (link.markers.isStalled) return DELETE_BACKOFF_MS

    // The node of these markers may be down, so their deletion must not block the channel of the others.
    for (const name of this.#obsolete) {
      signal.throwIfAborted()
      await this.#deleted(
        name,
        link.topology.deleteQueue(name, () => this.#obsolete.has(name)),
      )
    }
    return undefined
  }

  /** RabbitMQ refuses while the node of the queue is down. The name then goes last, so that it delays no other. */
  async #deleted(name: string, deletion: Promise<unknown>): Promise<void> {
    try {
      await deletion.finally(() => this.#obsolete.delete(name))
    } catch (error) {
      if (!isFenbuError(error, 'MQ_ACCESS_REFUSED')) this.deleteLater(name)
      throw error
    }
  }
}
