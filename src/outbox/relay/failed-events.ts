import {
  backoffMs,
  describeError,
  isFenbuError,
  propertyOf,
  STORED_ERROR_LENGTH_MAX,
} from '../../platform/base/index.ts'
import type { TransactionWorld } from '../../sql/internal.ts'
import { chunksOf, IDS_MAX } from '../store/event-sql.ts'
import type { EventStore, Failure } from '../store/event-store.ts'
import type { LeasedEvent } from '../store/stored-event.ts'
import { isOutage } from './outage.ts'

/** Backoff of an event, in ms. The longest is below the time beyond which `dueSql` assumes that the clock was set back. */
const RETRY_MS = 500
const RETRY_MS_MAX = 60_000
/** Longest backoff after an error of the connection to the broker, in ms, so that events follow soon after an outage. */
const OUTAGE_RETRY_MS_MAX = 5_000
/** Errors that are the broker's answer, which any other relay would get too. */
const REFUSAL_CODES: readonly string[] = ['MQ_NO_ROUTE', 'MQ_NOT_TAKEN']
/** Time after an event's backoff in which the relay that failed leaves it to others, in ms. It is above the default `pollMs`. */
const HANDOVER_MS = 1_200
/** Time for which a failure is reported after its retry was due, in ms, in addition to two poll intervals. */
const REPORT_MS = 10_000
/** Most failed events in memory. */
const REMEMBERED_MAX = 10_000
/** A publish that fails after this time counts as timed out, in ms. Each client has its own error for that. */
const TIMED_OUT_MS = 5_000

interface FailedEvent {
  readonly topic: string
  readonly error: unknown
  /** Monotonic time of its last failure, if that was a timeout. */
  readonly timedOutMs: number | undefined
  /** Monotonic time of the next attempt. */
  retryAtMs: number
}

/** The events that a relay has failed to publish. Their attempts and their backoff are in their rows, which every relay obeys. */
export class FailedEvents {
  readonly #store: EventStore
  readonly #world: TransactionWorld
  readonly #reportMs: number
  /** By message id, in the order of their last failures. */
  readonly #events = new Map<string, FailedEvent>()
  /** Ids of the events whose publishes a closing relay has given up. */
  readonly #abandoned = new Set<string>()

  constructor(store: EventStore, pollMs: number, world: TransactionWorld) {
    this.#store = store
    this.#world = world
    this.#reportMs = REPORT_MS + 2 * pollMs
  }

  /** The error of an event that waits for its retry. The report expires, because another relay may have taken the event. */
  get problem(): unknown {
    for (const [, { error }] of this.#reported()) return error
    return undefined
  }

  /** Whether this is the error of one of several reported events that have timed out. */
  isBatchTimeout(problem: unknown): boolean {
    const timedOut = [...this.#reported()].filter(([, event]) => event.timedOutMs !== undefined)
    return timedOut.length > 1 && timedOut.some(([, { error }]) => error === problem)
  }

  /** The number of waiting events of a topic that have timed out since this monotonic time. */
  timeoutsSince(name: string, sinceMs: number): number {
    return [...this.#events.values()].filter(
      ({ topic, timedOutMs }) => topic === name && timedOutMs !== undefined && timedOutMs > sinceMs,
    ).length
  }

  /** Whether the event has failed or been in a backoff since this monotonic time. */
  hasFailedSince({ messageId: id }: LeasedEvent, sinceMs: number): boolean {
    const event = this.#events.get(id)
    return event !== undefined && event.retryAtMs > sinceMs
  }

  failed({ messageId: id, topic }: LeasedEvent, error: unknown, startedMs: number): void {
    this.#events.delete(id)
    const hasTimedOut =
      this.#nowMs() - startedMs >= TIMED_OUT_MS || propertyOf(error, 'name') === 'TimeoutError'
    this.#events.set(id, {
      topic,
      error,
      timedOutMs: hasTimedOut ? this.#nowMs() : undefined,
      retryAtMs: this.#nowMs(),
    })
    if (this.#events.size > REMEMBERED_MAX) this.#events.delete(this.#events.keys().next().value!)
  }

  published({ messageId: id }: LeasedEvent): void {
    this.#events.delete(id)
  }

  abandoned({ messageId: id }: LeasedEvent): void {
    this.#abandoned.add(id)
  }

  /**
   * The events that other relays should try first, because the cause of their failure may be this process's connection or options.
   * A busy relay polls more often than an idle one, and would otherwise take its own failures again and again.
   */
  leftToOthers(): readonly string[] {
    const nowMs = this.#nowMs()
    const ids: string[] = []
    for (const [id, { error, retryAtMs }] of this.#events) {
      // The period begins before the retry, because a lease may reach the database some time after this call.
      if (Math.abs(nowMs - retryAtMs) >= HANDOVER_MS) continue
      if (!(isFenbuError(error) && REFUSAL_CODES.includes(error.code))) ids.push(id)
    }
    return ids.slice(0, IDS_MAX)
  }

  /** Records the failures of these events, and delays each by its backoff. Abandoned ones become due at once. */
  async postpone(events: readonly LeasedEvent[], signal: AbortSignal): Promise<void> {
    const jitter = this.#world.random.uint32() / 2 ** 32
    const abandoned: string[] = []
    const failures: Failure[] = []
    for (const { messageId, attempts } of events) {
      const failed = this.#events.get(messageId)
      if (this.#abandoned.has(messageId) || failed === undefined) {
        abandoned.push(messageId)
        continue
      }

      const longestMs = isOutage(failed.error) ? OUTAGE_RETRY_MS_MAX : RETRY_MS_MAX
      const delayMs = Math.ceil(backoffMs(RETRY_MS, longestMs, attempts, jitter))
      failed.retryAtMs = this.#nowMs() + delayMs
      failures.push({ messageId, delayMs, error: describeError(failed.error, STORED_ERROR_LENGTH_MAX) })
    }

    for (const ids of chunksOf(abandoned)) await this.#store.makeDue(ids, signal)
    for (const chunk of chunksOf(failures)) await this.#store.recordFailures(chunk, signal)
  }

  /** Forgets some of the events that another process has published or dropped. Reported ones go first. */
  async forgetResolved(signal: AbortSignal): Promise<void> {
    const reported = [...this.#reported()].map(([id]) => id)
    const ids = [...reported, ...this.#events.keys()].slice(0, IDS_MAX)
    for (const id of await this.#store.gone(ids, signal)) this.#events.delete(id)
  }

  *#reported(): Generator<readonly [id: string, event: FailedEvent]> {
    const nowMs = this.#nowMs()
    for (const entry of this.#events) if (nowMs < entry[1].retryAtMs + this.#reportMs) yield entry
  }

  #nowMs(): number {
    return this.#world.clock.monotonicMs()
  }
}
