import { createHash } from 'node:crypto'
import { isFenbuError } from '../../platform/base/index.ts'
import type { FieldValue } from '../../protocols/amqp/index.ts'
import type { Channel } from './channel.ts'
import type { Delivery } from './delivery.ts'
import { mqClientError } from './errors.ts'
import type { Publisher } from './publisher.ts'

/**
 * A run of a handler that did not settle its message. `shared`: other handlers may have been running, so the message may
 * be innocent. `isolated`: it was running alone. `timeout`: it exceeded the broker's consumer timeout.
 */
export type RunKind = 'shared' | 'isolated' | 'timeout'

/** The conclusions from the runs that a marker has recorded. */
export interface Evidence {
  /** True if the message may have crashed a process, and must therefore run alone. */
  readonly isSuspect: boolean
  /** Number of runs that count as crashes. */
  readonly crashes: number
  readonly timeouts: number
}

/** The services that all markers of one consumer share. */
export interface MarkerOwner {
  readonly publisher: Publisher
  /** Opens a channel to use the marker queue `name`. Rejects with `MQ_…`. */
  openChannel(name: string): Promise<Channel>
  /** Deletes the marker queue `name` as soon as the broker can be reached. */
  deleteLater(name: string): void
  /** Receives the error of a failed read or write, and undefined after a successful one. */
  report(error: unknown): void
}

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
 * Number of unfinished runs that make a message a suspect. One proves nothing: after a lost connection, the broker can
 * redeliver the message before the process that ran it has reconnected and withdrawn its record.
 */
const SUSPECT_RUNS = 2

/**
 * Records in the broker that a handler is about to run a redelivered message, so that the record outlives the process.
 * AMQP's `redelivered` flag cannot count crashes: it is one bit, and it is also set on messages that were only prefetched.
 *
 * The marker is a temporary queue `<queue>.run.<fingerprint>` with one empty message per run. A live consumer holds those
 * messages unacknowledged, so another consumer finds them only after a crash or disconnect. The marked message itself
 * stays in its queue: it keeps its position, and a lost marker costs more crashes, never a message.
 *
 * No method rejects. A failure is reported to the owner, and the message is handled without a marker.
 */
export class CrashMarker {
  readonly #name: string
  readonly #owner: MarkerOwner
  /** The marker has its own channel, so that a refusal by the broker does not close the consumer's. */
  #channel: Channel | undefined
  /** True from a successful `read` until `remove`. */
  #exists = false
  /** True if the last `read` found runs. */
  #hasEarlierRuns = false
  /** True if the marker may hold a record of this process's run. */
  #isRecorded = false
  /** The delivery tag of that record on `#channel`. */
  #recordTag: number | undefined

  constructor(queue: string, delivery: Delivery, owner: MarkerOwner) {
    this.#name = `${queue}.run.${fingerprintOf(delivery)}`
    this.#owner = owner
  }

  /** Creates the marker queue if necessary, and evaluates the runs that it holds now. */
  async read(): Promise<Evidence> {
    const runs: string[] = []
    await this.release()
    await this.#reporting(async () => {
      const channel = await this.#owner.openChannel(this.#name)
      this.#channel = channel
      const fields = { queue: this.#name, durable: true, arguments: MARKER_QUEUE_ARGUMENTS }
      const { messageCount } = await channel.call('queue.declare', fields)
      this.#exists = true

      while (runs.length < messageCount) {
        const run = await channel.get(this.#name)
        if (run === undefined) break
        runs.push(run.properties.type ?? '')
      }
    })
    this.#hasEarlierRuns = runs.length > 0
    return evidenceOf(runs)
  }

  /** Records one more run; call `read` first. */
  async record(kind: RunKind): Promise<void> {
    const channel = this.#channel
    if (!channel?.isOpen) return

    await this.#reporting(async () => {
      const { publisher } = this.#owner
      // A blocked broker needs its consumers to keep draining.
      if (publisher.isBlocked) throw mqClientError('MQ_NOT_TAKEN', 'the broker has blocked publishers')

      this.#isRecorded = true
      const name = `queue ${JSON.stringify(this.#name)}`
      await publisher.send({
        destination: { name, exchange: '', routingKey: this.#name, mandatory: false, steps: [] },
        properties: { type: kind, deliveryMode: 2 },
        body: EMPTY_BODY,
        timeoutMs: PUBLISH_TIMEOUT_MS,
      })
      this.#recordTag = (await channel.get(this.#name))?.method.fields.deliveryTag
    })
  }

  /** Removes only the record of this run, and leaves the earlier ones for the next run of the message. */
  async retract(): Promise<void> {
    if (!this.#hasEarlierRuns) return await this.remove()

    const deliveryTag = this.#recordTag
    if (deliveryTag !== undefined && this.#channel?.isOpen) {
      this.#channel.send('basic.ack', { deliveryTag })
      this.#isRecorded = false
    }
    await this.release()
  }

  /**
   * Withdraws the record of a run that the process has survived without settling the message. That deletes the whole marker,
   * because another consumer may hold its records by now.
   */
  withdraw(): Promise<void> {
    return this.#isRecorded ? this.remove() : this.release()
  }

  /** Deletes the marker, at once or after a reconnect. */
  async remove(): Promise<void> {
    const exists = this.#exists
    this.#exists = false
    this.#isRecorded = false

    try {
      if (exists) await this.#channel!.call('queue.delete', { queue: this.#name })
    } catch {
      this.#owner.deleteLater(this.#name)
    }
    await this.release()
  }

  /** Leaves the recorded runs for the next consumer of the message. */
  async release(): Promise<void> {
    this.#recordTag = undefined
    await this.#channel?.close()
  }

  async #reporting(work: () => Promise<void>): Promise<void> {
    try {
      await work()
      this.#owner.report(undefined)
    } catch (error) {
      const wasWithdrawn = this.#exists && isFenbuError(error, 'MQ_NOT_FOUND')
      if (!wasWithdrawn) this.#owner.report(error)
    }
  }
}

/** Unfinished runs count as crashes only if one of them was isolated: until then, any other handler may be the cause. */
function evidenceOf(runs: readonly string[]): Evidence {
  const timeouts = runs.filter((kind) => kind === 'timeout').length
  const unfinished = runs.length - timeouts
  const crashes = runs.includes('isolated') ? unfinished : 0
  return { isSuspect: crashes > 0 || unfinished >= SUSPECT_RUNS, crashes, timeouts }
}

function fingerprintOf({ messageId, sentAttempt, routingKey, type, key, message }: Delivery): string {
  const fields = [messageId, sentAttempt, routingKey, type, message.properties.timestamp]
  return createHash('sha256')
    .update(JSON.stringify(key === undefined ? fields : [...fields, key]))
    .update(message.body)
    .digest('hex')
    .slice(0, FINGERPRINT_CHARS)
}
