import { createHash } from 'node:crypto'
import { isFenbuError } from '../../platform/base/index.ts'
import type { FieldValue } from '../../protocols/amqp/index.ts'
import type { Channel } from '../connection/channel.ts'
import type { Delivery } from '../consuming/delivery.ts'
import { mqClientError } from '../errors.ts'
import type { Publisher } from '../publishing/publisher.ts'
import type { MarkerChannel } from './marker-channel.ts'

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
  /** Returns the channel on which to use the marker queue `name`. Rejects with `MQ_…`. */
  channelFor(name: string): Promise<MarkerChannel>
  /** Deletes the marker queue `name` as soon as the broker can be reached. */
  deleteLater(name: string): void
  /** Receives the error of a failed read or write, and undefined after a successful one. */
  report(error: unknown): void
}

/** The record of a run, which this process has received and not acknowledged. */
interface HeldRecord {
  readonly channel: Channel
  readonly deliveryTag: number
  readonly kind: string
}

const MARKER_QUEUE_ARGUMENTS = new Map<string, FieldValue>([
  ['x-queue-type', 'classic'],
  // Removes the marker of a message that was purged or handled by another kind of client.
  ['x-expires', 24 * 60 * 60_000],
])
const PUBLISH_TIMEOUT_MS = 5_000
/** With `.run.`, fills the 17 bytes that a queue name leaves for a suffix. */
const FINGERPRINT_CHARS = 12
/** Matches the suffix of a marker's name. */
export const MARKER_SUFFIX_PATTERN: string = `\\.run\\.[0-9a-f]{${FINGERPRINT_CHARS}}`
/** Maximum number of records that are read from one marker. No message has as many attempts. */
const RECORDS_MAX = 2_000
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
  /** Defined from a successful `read` until `release`. */
  #shared: MarkerChannel | undefined
  /** Oldest first. */
  #held: HeldRecord[] = []
  /** True from a `read` that may have created the queue until `remove`. */
  #exists = false
  /** True if the last `read` found runs. */
  #hasEarlierRuns = false
  /** True if the marker may hold a record of this process's run. */
  #isRecorded = false
  /** That record, while it is held. */
  #ownRecord: HeldRecord | undefined

  constructor(queue: string, delivery: Delivery, owner: MarkerOwner) {
    this.#name = `${queue}.run.${fingerprintOf(delivery)}`
    this.#owner = owner
  }

  /** Creates the marker queue if necessary, and evaluates the runs that it holds now. */
  async read(): Promise<Evidence> {
    await this.release()
    await this.#reporting(async () => {
      const shared = await this.#owner.channelFor(this.#name)
      const wasStalled = shared.isStalled
      try {
        this.#held = await shared.run(this.#name, async (channel) => {
          const fields = { queue: this.#name, durable: true, arguments: MARKER_QUEUE_ARGUMENTS }
          await channel.call('queue.declare', fields)
          this.#exists = true
          // The reply's message count can lack records that were just released: RabbitMQ counts before it requeues.
          return await this.#receive(channel, RECORDS_MAX)
        })
        this.#shared = shared
      } finally {
        // The broker may still execute the declaration.
        this.#exists ||= shared.isStalled && !wasStalled
      }
    })

    this.#hasEarlierRuns = this.#held.length > 0
    return evidenceOf(this.#held.map(({ kind }) => kind))
  }

  /** Records one more run; call `read` first. */
  async record(kind: RunKind): Promise<void> {
    const shared = this.#shared
    if (shared === undefined || shared.isStalled) return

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

      // If the shared channel has closed since `read`, the earlier records are back in the queue, ahead of this one.
      const earlier = this.#held
      this.#held = await shared.run(this.#name, async (channel) => {
        const kept = earlier.filter((record) => record.channel === channel)
        return [...kept, ...(await this.#receive(channel, earlier.length - kept.length + 1))]
      })
      this.#ownRecord = this.#held[earlier.length]
    })
  }

  /** Removes only the record of this run, and leaves the earlier ones for the next run of the message. */
  async retract(): Promise<void> {
    if (!this.#hasEarlierRuns) return await this.remove()

    const own = this.#ownRecord
    if (own?.channel.isOpen) {
      own.channel.send('basic.ack', { deliveryTag: own.deliveryTag })
      this.#held.pop()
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

    const shared = this.#shared
    // The channel outlives the marker, and an unsettled record would run into the broker's consumer timeout.
    // A rejected one would reach the dead-letter exchange of an operator's policy.
    this.#settleHeld('ack')
    if (!exists) return

    const queue = this.#name
    const later = (): void => this.#owner.deleteLater(queue)
    if (shared) await shared.run(queue, (channel) => channel.call('queue.delete', { queue })).catch(later)
    else later()
  }

  /** Leaves the recorded runs for the next consumer of the message. */
  async release(): Promise<void> {
    this.#settleHeld('requeue')
  }

  #settleHeld(how: 'ack' | 'requeue'): void {
    for (const { channel, deliveryTag } of this.#held) {
      if (!channel.isOpen) continue
      if (how === 'ack') channel.send('basic.ack', { deliveryTag })
      else channel.send('basic.reject', { deliveryTag, requeue: true })
    }
    this.#held = []
    this.#ownRecord = undefined
    this.#shared = undefined
  }

  /** Receives up to `count` records. */
  async #receive(channel: Channel, count: number): Promise<HeldRecord[]> {
    const records: HeldRecord[] = []
    while (records.length < count) {
      const run = await channel.get(this.#name)
      if (run === undefined) break
      records.push({ channel, deliveryTag: run.method.fields.deliveryTag, kind: run.properties.type ?? '' })
    }
    return records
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
