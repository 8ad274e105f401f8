import type { TransactionWorld } from '../../sql/internal.ts'
import type { EventStore } from '../store/event-store.ts'
import { KeyQueries, type Selection } from '../store/key-queries.ts'
import type { LeasedEvent } from '../store/stored-event.ts'
import { type BatchLimits, bytesOf } from './batch-limit.ts'
import type { EventPublisher } from './event-publisher.ts'
import type { FailedEvents } from './failed-events.ts'
import { KeySearch } from './key-search.ts'

/** The oldest events of one key, in order, or one event without a key. */
export interface KeyBatch {
  /** The event that holds the work lease. */
  readonly head: LeasedEvent
  /** All events, beginning with `head`. */
  readonly events: readonly LeasedEvent[]
  readonly bytes: number
  /** Monotonic time from which another relay may have leased the events. */
  readonly leaseEndMs: number
  /** The number of the call of `lease` that has returned it. */
  readonly lease: number
  /** Number of events that the broker has confirmed. */
  confirmed: number
}

/** Time after which a batch starts no further event of a key, in ms, so that it ends before its deadline on a slow broker. */
const FOLLOWING_MS = 2_000

/**
 * Leases, publishes and deletes the events of `fenbu_event`. After `signal` has aborted, it starts no statement or publish.
 *
 * Only the oldest event of a key can be leased, and its lease covers the later ones. Each is published after the confirm of
 * the one before. A key's events therefore first reach the broker in order, even if two relays publish them. At most one
 * of the two publishes is unflagged: each lease is counted in the row, and a relay flags all but the first, and one that has ended.
 */
export class EventBatches {
  /** If true, each key ends with the event that is in flight. */
  isClosing = false
  readonly #store: EventStore
  readonly #publisher: EventPublisher
  readonly #failures: FailedEvents
  readonly #search: KeySearch
  readonly #clock: TransactionWorld['clock']
  #leases = 0

  constructor(
    store: EventStore,
    publisher: EventPublisher,
    failures: FailedEvents,
    limits: BatchLimits,
    clock: TransactionWorld['clock'],
  ) {
    this.#store = store
    this.#publisher = publisher
    this.#failures = failures
    this.#search = new KeySearch(limits)
    this.#clock = clock
  }

  async lease(
    selection: Selection,
    signal: AbortSignal,
  ): Promise<{ readonly batches: readonly KeyBatch[]; readonly hasMore: boolean }> {
    const lease = ++this.#leases
    const leaseEndMs = this.#clock.monotonicMs() + selection.workLeaseMs
    const { eventsOfKeys, hasMore } = await this.#query(selection, signal, (each) => this.#search.lease(each))
    const batches = eventsOfKeys.map((events) => ({
      head: events[0]!,
      events,
      bytes: bytesOf(events),
      leaseEndMs,
      lease,
      confirmed: 0,
    }))
    return { batches, hasMore }
  }

  /** See `RelayHost.hasUntried`. */
  hasUntried(
    selection: Selection,
    dueMs: number,
    unfinished: readonly KeyBatch[],
    signal: AbortSignal,
  ): Promise<boolean> {
    // A key that has failed has been tried. In an outage, some of its retries are always pending.
    const topics = new Set(selection.topics.values())
    const hashes = unfinished.flatMap(({ head }) =>
      head.keyHash && topics.has(head.topic) && !this.#failures.hasFailedSince(head, dueMs)
        ? head.keyHash
        : [],
    )
    return this.#query(
      selection,
      signal,
      async (queries) => (await this.#search.hasReady(queries)) || queries.hasDueSuccessor(hashes),
    )
  }

  /** Fails only if no event was confirmed. A later event that failed is the first of its key in the next batch. */
  async publish(batch: KeyBatch, signal: AbortSignal): Promise<void> {
    const clock = this.#clock
    const untilMs = clock.monotonicMs() + FOLLOWING_MS
    try {
      for (const event of batch.events) {
        await this.#publisher.publish(event, !event.isOriginal || clock.monotonicMs() >= batch.leaseEndMs)
        batch.confirmed++
        if (this.isClosing || signal.aborted || clock.monotonicMs() >= untilMs) return
      }
    } catch (error) {
      if (batch.confirmed === 0) throw error
    }
  }

  /** Deletes the confirmed events. Returns true if later events of their keys are known to wait, or a poll may have passed them. */
  async remove(batches: readonly KeyBatch[], signal: AbortSignal): Promise<boolean> {
    const published = batches.flatMap(({ events, confirmed }) => events.slice(0, confirmed))
    // One statement, because the deletion of a key's first event ends the lease of the others.
    const ids = published.map(({ messageId }) => messageId)
    const addresses = published.map(({ address }) => address)
    const store = this.#store
    await store.withTable((session, table) => store.events.remove(session, table, ids, addresses), signal)

    return batches.some(
      ({ head, events, confirmed, lease }) =>
        head.keyHash !== null && (confirmed < events.length || lease !== this.#leases),
    )
  }

  #query<Result>(
    selection: Selection,
    signal: AbortSignal,
    action: (queries: KeyQueries) => Promise<Result>,
  ): Promise<Result> {
    const store = this.#store
    return store.withTable(
      (session, table) => action(new KeyQueries(store.events, session, table, selection)),
      signal,
    )
  }
}
