import { type Candidate, chunksOf } from '../store/event-sql.ts'
import { headsOf, type KeyEvent, type KeyQueries, sum } from '../store/key-queries.ts'
import type { LeasedEvent } from '../store/stored-event.ts'
import { type BatchLimits, bytesOf, candidatesAfter } from './batch-limit.ts'

/** Most events of one key in a batch. Each waits for the confirm of the one before, and the batch waits for all. */
const KEY_EVENTS_MAX = 100
/** Most statements in one step of the key scan. On MySQL, a key with a long backlog takes a whole statement. */
const PAGES_MAX = 8
/** Least number of keys that a statement of the scan reads, so that a small batch passes failing keys quickly. */
const PAGE_KEYS_MIN = 100

/** The leased events of a batch, and the room that they leave. */
class Heads {
  readonly events: LeasedEvent[] = []
  spareBytes: number
  readonly #limit: number
  readonly #queries: KeyQueries

  constructor(limit: number, bytesMax: number, queries: KeyQueries) {
    this.spareBytes = bytesMax
    this.#limit = limit
    this.#queries = queries
  }

  get room(): number {
    return this.spareBytes > 0 ? this.#limit - this.events.length : 0
  }

  add(events: readonly LeasedEvent[]): void {
    this.events.push(...events)
    this.spareBytes -= bytesOf(events)
  }

  async lease(candidates: readonly Candidate[]): Promise<void> {
    this.add(await this.#queries.lease(candidates, this.spareBytes))
  }
}

export interface LeasedKeys {
  /** For each key, its oldest events in order. The first holds the lease. An event without a key is alone in its list. */
  readonly eventsOfKeys: readonly (readonly LeasedEvent[])[]
  /** True if the batch has probably left events that the next one can take. */
  readonly hasMore: boolean
}

/**
 * Chooses the events of a batch, without reading the backlog of any key.
 *
 * It reads one batch of the oldest due events, and leases their keys. Normally those are all due events. In a backlog they may
 * belong to a few keys, which may even be failing or leased. The rest of the batch then comes from a scan of the keys in the
 * order of their hashes. Each batch continues that scan, so that all keys get their turn.
 */
export class KeySearch {
  readonly #limits: BatchLimits
  /** See `candidatesAfter`. */
  #candidates: number
  /** The hash after which the scan continues. Empty at its start. */
  #after = ''

  constructor(limits: BatchLimits) {
    this.#limits = limits
    this.#candidates = limits.batchSize
  }

  async lease(queries: KeyQueries): Promise<LeasedKeys> {
    const heads = new Heads(this.#candidates, this.#limits.batchBytes, queries)
    const { rows, counts } = await queries.leaseOldest({ events: this.#candidates, bytes: heads.spareBytes })
    heads.add(rows)
    const isFull = sum(counts.values()) === this.#candidates
    const known = [...counts.keys()].flatMap((hash) => hash ?? [])

    if (isFull && known.length > 0) {
      // Among many failing keys, the scan takes many batches to reach a new event. The newest events get half of the room.
      const hasBlockedKey = rows.filter(({ keyHash }) => keyHash !== null).length < known.length
      if (heads.room > 0 && hasBlockedKey)
        await heads.lease(headsOf((await queries.newestDue(Math.ceil(heads.room / 2))).keys))
      if (heads.room > 0) await this.#leaseOthers(queries, heads, known)
    }
    // Events without a key were due, so another relay has leased them first, and more may follow them.
    if (heads.events.length === 0) return { eventsOfKeys: [], hasMore: isFull && known.length === 0 }

    // In a backlog the counts are incomplete, so each key gets at least an equal share of a batch.
    const share = isFull ? Math.floor(this.#candidates / heads.events.length) : 1
    const limits = new Map<string, number>()
    for (const { keyHash: hash } of heads.events) {
      if (hash === null || heads.spareBytes <= 0) continue
      const limit = Math.min(KEY_EVENTS_MAX, Math.max(share, counts.get(hash) ?? 1))
      if (limit > 1) limits.set(hash, limit)
    }

    const { eventsOfKeys, hasMore } = await withSuccessors(queries, heads, limits)
    this.#candidates = candidatesAfter(eventsOfKeys.flat(), this.#limits)
    return { eventsOfKeys, hasMore: hasMore || isFull || heads.room === 0 }
  }

  /** Whether a batch would find an event to lease. */
  async hasReady(queries: KeyQueries): Promise<boolean> {
    const { keys, isFull } = await queries.oldestDue(Math.min(this.#candidates, PAGE_KEYS_MIN))
    if (headsOf(keys).length > 0) return true
    if (!isFull) return false
    if ((await queries.dueWithoutKey(1)).length > 0) return true

    // A scan of its own, which does not make the batches skip a key.
    const scan = new KeySearch(this.#limits)
    const known = keys.flatMap(({ hash }) => hash ?? [])
    do {
      if ((await scan.#step(queries, known, 1)).length > 0) return true
    } while (scan.#after !== '')
    return false
  }

  /** Takes one step of the scan. While the batch is empty, it goes on until it has seen every key. */
  async #leaseOthers(queries: KeyQueries, heads: Heads, known: readonly string[]): Promise<void> {
    // Events without a key get half of the room, so that neither kind keeps the other waiting.
    await heads.lease(await queries.dueWithoutKey(Math.ceil(heads.room / 2)))

    let hasSeenStart = false
    while (heads.room > 0) {
      hasSeenStart ||= this.#after === ''
      await heads.lease(await this.#step(queries, known, heads.room))
      if (heads.events.length > 0 || (hasSeenStart && this.#after === '')) break
    }
  }

  /** Advances the scan by about one batch of keys, and returns up to `room` events that can be leased. */
  async #step(queries: KeyQueries, known: readonly string[], room: number): Promise<readonly Candidate[]> {
    const heads: Candidate[] = []
    const pageKeys = Math.max(this.#candidates, PAGE_KEYS_MIN)
    let seen = 0
    for (let page = 0; page < PAGES_MAX && seen < pageKeys; page++) {
      const { keys, isFull } = await queries.keysAfter(this.#after, known, pageKeys)
      seen += keys.length
      for (const { hash, head } of keys) {
        this.#after = hash!
        if (head !== undefined) heads.push(head)
        if (heads.length === room) return heads
      }

      if (!isFull) {
        this.#after = ''
        break
      }
    }
    return heads
  }
}

/** Adds the following events of the keys in `limits`. Each of these keys gets an equal share of the spare bytes. */
async function withSuccessors(
  queries: KeyQueries,
  heads: Heads,
  limits: ReadonlyMap<string, number>,
): Promise<LeasedKeys> {
  if (limits.size === 0) return { eventsOfKeys: heads.events.map((head) => [head]), hasMore: false }

  const oldest = new Map<string | null, KeyEvent[]>([...limits.keys()].map((hash) => [hash, []]))
  for (const event of await queries.oldestOf(limits)) oldest.get(event.hash)?.push(event)

  const chosen = heads.events.map(({ keyHash, messageId }) => {
    const [first, ...later] = oldest.get(keyHash) ?? []
    // An operator may have dropped the leased event meanwhile, and its lease then covers no others.
    if (first?.message_id !== messageId) return []

    let spareBytes = heads.spareBytes / limits.size
    return takeWhile(later, ({ bytes, isSelected }) => {
      spareBytes -= bytes
      return isSelected && spareBytes >= 0
    })
  })

  const taken = new Map<string, LeasedEvent>()
  for (const chunk of chunksOf(chosen.flat()))
    for (const event of await queries.takeSuccessors(chunk)) taken.set(event.messageId, event)

  // A row that was not taken may still wait, so none of its successors is published.
  const eventsOfKeys = heads.events.map((head, at) => [
    head,
    ...takeWhile(chosen[at] ?? [], ({ message_id: id }) => taken.has(id)).flatMap(
      ({ message_id: id }) => taken.get(id) ?? [],
    ),
  ])
  const isCut = (events: readonly LeasedEvent[]): boolean =>
    events.length === KEY_EVENTS_MAX || events.length < (oldest.get(events[0]!.keyHash)?.length ?? 0)
  return { eventsOfKeys, hasMore: eventsOfKeys.some(isCut) }
}

function takeWhile<Item>(items: readonly Item[], holds: (item: Item) => boolean): readonly Item[] {
  const end = items.findIndex((item) => !holds(item))
  return end < 0 ? items : items.slice(0, end)
}
