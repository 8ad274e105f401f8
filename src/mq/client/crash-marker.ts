import { createHash } from 'node:crypto'
import type { FieldValue } from '../core/index.ts'
import type { Channel } from './channel.ts'
import type { Delivery } from './delivery.ts'
import { mqClientError } from './errors.ts'
import type { Publisher } from './publisher.ts'
import type { RecoveringConnection } from './recovering-connection.ts'

/**
 * A run of a handler that did not settle its message. `shared`: other handlers may have been running, so the message may
 * be innocent. `isolated`: it was running alone. `timeout`: it exceeded the broker's consumer timeout.
 */
export type RunKind = 'shared' | 'isolated' | 'timeout'

const MARKER_QUEUE_ARGUMENTS = new Map<string, FieldValue>([
  ['x-queue-type', 'classic'],
  // Removes the marker of a message that was purged or handled by another kind of client.
  ['x-expires', 24 * 60 * 60_000],
])
const PUBLISH_TIMEOUT_MS = 5_000
/** With `.run.`, fills the 17 bytes that a queue name leaves for a suffix. */
const FINGERPRINT_CHARS = 12
const EMPTY_BODY = new Uint8Array(0)

/**
 * Records in the broker that a handler is about to run a redelivered message, so that the record outlives the process.
 * AMQP's `redelivered` flag cannot count crashes: it is one bit, and it is also set on messages that were only prefetched.
 *
 * The marker is a temporary queue `<queue>.run.<fingerprint>` with one empty message per run. A live consumer holds those
 * messages unacknowledged, so another consumer finds them only after a crash or disconnect. The marked message itself
 * stays in its queue: it keeps its position, and a lost marker costs one more crash, never a message.
 */
export class CrashMarker {
  readonly #queue: string
  readonly #connection: RecoveringConnection
  readonly #publisher: Publisher
  #channel: Channel | undefined

  constructor(queue: string, delivery: Delivery, connection: RecoveringConnection, publisher: Publisher) {
    this.#queue = `${queue}.run.${fingerprintOf(delivery)}`
    this.#connection = connection
    this.#publisher = publisher
  }

  /** Creates the marker queue if necessary and returns the earlier runs. Rejects with `MQ_…`. */
  async read(): Promise<readonly string[]> {
    const channel = await this.#openChannel()
    const fields = { queue: this.#queue, durable: true, arguments: MARKER_QUEUE_ARGUMENTS }
    const { messageCount } = await channel.call('queue.declare', fields)
    const runs: string[] = []
    for (let left = messageCount; left > 0; left--) {
      const run = await channel.get(this.#queue)
      if (run === undefined) break
      runs.push(run.properties.type ?? '')
    }
    return runs
  }

  /** Records one more run; call `read` first. Rejects with `MQ_…`. */
  async add(kind: RunKind): Promise<void> {
    // A blocked broker needs its consumers to keep draining.
    if (this.#publisher.isBlocked) throw mqClientError('MQ_NOT_TAKEN', 'the broker has blocked publishers')
    const name = `queue ${JSON.stringify(this.#queue)}`
    await this.#publisher.send({
      destination: { name, exchange: '', routingKey: this.#queue, mandatory: false, steps: [] },
      properties: { type: kind, deliveryMode: 2 },
      body: EMPTY_BODY,
      timeoutMs: PUBLISH_TIMEOUT_MS,
    })
    await (await this.#openChannel()).get(this.#queue)
  }

  /** Deletes the marker. Never rejects: a marker that cannot be deleted expires. */
  async remove(): Promise<void> {
    await this.#openChannel()
      .then((channel) => channel.call('queue.delete', { queue: this.#queue }))
      .catch(() => undefined)
    await this.release()
  }

  /** Leaves the recorded runs for the next consumer of the message. */
  async release(): Promise<void> {
    await this.#channel?.close()
  }

  /** The marker has its own channel, so that a refusal by the broker does not close the consumer's. */
  async #openChannel(): Promise<Channel> {
    if (this.#channel?.isOpen) return this.#channel
    const { link } = this.#connection
    if (link === undefined) throw mqClientError('MQ_CONNECTION_LOST', 'the consumer is not connected')
    this.#channel = await link.channel({})
    return this.#channel
  }
}

function fingerprintOf({ messageId, attempt, routingKey, type, key, message }: Delivery): string {
  const fields = [messageId, attempt, routingKey, type, message.properties.timestamp]
  return createHash('sha256')
    .update(JSON.stringify(key === undefined ? fields : [...fields, key]))
    .update(message.body)
    .digest('hex')
    .slice(0, FINGERPRINT_CHARS)
}
