import {
  backoffMs,
  describeError,
  isFenbuError,
  propertyOf,
  STORED_ERROR_LENGTH_MAX,
} from '../../platform/base/index.ts'
import type { EventRow } from '../../platform/sql/internal.ts'
import { log } from '../../platform/telemetry/index.ts'
import type { TransactionWorld } from '../world.ts'
import { chunksOf, type EventStore, type EventTableName, type Failure, IDS_MAX } from './event-store.ts'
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
/** Time after which a failure of `fenbu_outbox_failure` is followed by another try, in ms. */
const TABLE_RETRY_MS = 60_000
/** A publish that fails after this time counts as timed out, in ms. Each client has its own error for that. */
const TIMED_OUT_MS = 5_000

interface FailedEvent {
  readonly topic: string
  readonly error: unknown
  /** Monotonic time of its last failure, if that was a timeout. */
  readonly timedOutMs: number | undefined
  attempts: number
  /** Monotonic times: the start of the first attempt, and the next attempt. */
  readonly sinceMs: number
  retryAtMs: number
}

/**
 * The events that a relay has failed to publish, and their backoff. Attempts are counted in memory, and shared with other
 * processes through `fenbu_outbox_failure` if that table can be used. The delay itself is in the event's `due_ms`, which
 * every relay obeys.
 */
export class FailedEvents {
  readonly #store: EventStore
  readonly #world: TransactionWorld
  readonly #reportMs: number
  /** By message id, in the order of their last failures. */
  readonly #events = new Map<string, FailedEvent>()
  /** Ids of the events whose publishes a closing relay has given up. */
  readonly #abandoned = new Set<string>()
  #tableFailure: { readonly error: unknown; readonly atMs: number } | undefined
  #hasLoggedFallback = false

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

  /** False if the last use of `fenbu_outbox_failure` has failed. */
  get hasTable(): boolean {
    return this.#tableFailure === undefined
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
  hasFailedSince({ message_id: id }: EventRow, sinceMs: number): boolean {
    const event = this.#events.get(id)
    return event !== undefined && event.retryAtMs > sinceMs
  }

  failed({ message_id: id, topic }: EventRow, error: unknown, startedMs: number): void {
    const { attempts = 0, sinceMs = startedMs } = this.#events.get(id) ?? {}
    this.#events.delete(id)
    const hasTimedOut =
      this.#nowMs() - startedMs >= TIMED_OUT_MS || propertyOf(error, 'name') === 'TimeoutError'
    this.#events.set(id, {
      topic,
      error,
      timedOutMs: hasTimedOut ? this.#nowMs() : undefined,
      attempts: attempts + 1,
      sinceMs,
      retryAtMs: this.#nowMs(),
    })
    if (this.#events.size > REMEMBERED_MAX) this.#events.delete(this.#events.keys().next().value!)
  }

  published({ message_id: id }: EventRow): void {
    this.#events.delete(id)
  }

  abandoned({ message_id: id }: EventRow): void {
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
  async postpone(table: EventTableName, rows: readonly EventRow[], signal: AbortSignal): Promise<void> {
    const all = rows.map(({ message_id }) => message_id)
    for (const ids of chunksOf(all.filter((id) => this.#abandoned.has(id))))
      await this.#store.postpone(table, ids, 0, signal)

    const jitter = this.#world.random.uint32() / 2 ** 32
    for (const ids of chunksOf(all.filter((id) => !this.#abandoned.has(id)))) {
      await this.withTable(() => this.#record(ids, signal), signal)
      this.#logFallback()
      const byDelay = new Map<number, string[]>()
      for (const id of ids) {
        const event = this.#events.get(id)
        const delayMs = this.#delayMsOf(event, jitter)
        if (event) event.retryAtMs = this.#nowMs() + delayMs
        byDelay.set(delayMs, [...(byDelay.get(delayMs) ?? []), id])
      }
      for (const [delayMs, same] of byDelay) await this.#store.postpone(table, same, delayMs, signal)
    }
  }

  /** Forgets some of the events that another process has published or dropped. Reported ones go first. */
  async forgetResolved(tables: readonly EventTableName[], signal: AbortSignal): Promise<void> {
    const reported = [...this.#reported()].map(([id]) => id)
    const ids = [...reported, ...this.#events.keys()].slice(0, IDS_MAX)
    for (const id of await this.#store.gone(tables, ids, signal)) this.#events.delete(id)
  }

  /** The age of the oldest reported event of each topic, in ms. */
  ages(): ReadonlyMap<string, number> {
    const [ages, nowMs] = [new Map<string, number>(), this.#nowMs()]
    for (const [, { topic, sinceMs }] of this.#reported())
      ages.set(topic, Math.max(ages.get(topic) ?? 0, nowMs - sinceMs))
    return ages
  }

  /**
   * Runs statements on `fenbu_outbox_failure`, unless that has failed recently. Undefined after a failure: the table may be
   * missing or not granted, and events must flow without it.
   */
  async withTable<Result>(action: () => Promise<Result>, signal?: AbortSignal): Promise<Result | undefined> {
    if (this.#tableFailure && this.#nowMs() - this.#tableFailure.atMs < TABLE_RETRY_MS) return undefined
    try {
      const result = await action()
      this.#tableFailure = undefined
      return result
    } catch (error) {
      signal?.throwIfAborted()
      this.#tableFailure = { error, atMs: this.#nowMs() }
      return undefined
    }
  }

  async #record(ids: readonly string[], signal: AbortSignal): Promise<void> {
    const recorded = await this.#store.attempts(ids, signal)
    const failures = ids.flatMap((id): Failure | [] => {
      const event = this.#events.get(id)
      if (event === undefined) return []
      event.attempts = Math.max(event.attempts, (recorded.get(id) ?? 0) + 1)
      const ageMs = Math.round(this.#nowMs() - event.sinceMs)
      return {
        id,
        attempts: event.attempts,
        error: describeError(event.error, STORED_ERROR_LENGTH_MAX),
        ageMs,
      }
    })
    if (failures.length > 0) await this.#store.recordFailures(failures, signal)
  }

  #delayMsOf(event: FailedEvent | undefined, jitter: number): number {
    const longestMs = isOutage(event?.error) ? OUTAGE_RETRY_MS_MAX : RETRY_MS_MAX
    // With the memory full, the earlier attempts of an event may have been forgotten.
    const isUncounted = !this.hasTable && this.#events.size >= REMEMBERED_MAX
    const doublings = event === undefined || isUncounted ? Number.POSITIVE_INFINITY : event.attempts - 1
    return Math.ceil(backoffMs(RETRY_MS, longestMs, doublings, jitter))
  }

  #logFallback(): void {
    if (this.#tableFailure && !this.#hasLoggedFallback)
      log('outbox.fallback', { table: this.#store.failureTable, error: this.#tableFailure.error })
    this.#hasLoggedFallback = !this.hasTable
  }

  *#reported(): Generator<readonly [id: string, event: FailedEvent]> {
    const nowMs = this.#nowMs()
    for (const entry of this.#events) if (nowMs < entry[1].retryAtMs + this.#reportMs) yield entry
  }

  #nowMs(): number {
    return this.#world.clock.monotonicMs()
  }
}
