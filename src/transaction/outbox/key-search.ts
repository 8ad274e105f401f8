import type { KeyedEventRow } from '../../platform/sql/internal.ts'
import type { KeyQueries, WaitingKey } from './sql/key-queries.ts'

/** Most events of one key in a batch. Each waits for the confirm of the one before, and the batch waits for all. */
const KEY_EVENTS_MAX = 100
/** Most statements in one step of the key scan. On MySQL, a key with a long backlog takes a whole statement. */
const PAGES_MAX = 8

/** Leases those of the events that are still due. */
type Lease = (ids: readonly string[]) => Promise<readonly KeyedEventRow[]>

export interface LeasedKeys {
  /** For each key, its oldest events in order. The first holds the lease. An event without a key is alone in its list. */
  readonly rowsOfKeys: readonly (readonly KeyedEventRow[])[]
  /** True if the batch has probably left events that the next one can take. */
  readonly hasMore: boolean
}

/**
 * Chooses the events of a batch in `fenbu_event`, without reading the backlog of any key.
 *
 * It reads one batch of the oldest due events, and leases their keys. Normally those are all due events. In a backlog they may
 * belong to a few keys, which may even be failing or leased. The rest of the batch then comes from a scan of the keys in the
 * order of their hashes. Each batch continues that scan, so that all keys get their turn.
 */
export class KeySearch {
  readonly #batchSize: number
  /** The hash after which the scan continues. Empty at its start. */
  #after = ''

  constructor(batchSize: number) {
    this.#batchSize = batchSize
  }

  async lease(queries: KeyQueries, lease: Lease): Promise<LeasedKeys> {
    const { keys, isFull } = await queries.oldestDue(this.#batchSize)
    const counts = new Map(
      keys.flatMap(({ hash, events }) => (hash === null ? [] : [[hash, events] as const])),
    )
    const heads = [...(await lease(headIdsOf(keys)))]

    // Among many failing keys, the scan takes many batches to reach a new event. The newest events get half of the room.
    if (isFull && keys.some(({ headId }) => headId === null)) {
      const newest = await queries.newestDue(Math.ceil((this.#batchSize - heads.length) / 2))
      heads.push(...(await lease(headIdsOf(newest.keys))))
    }
    if (isFull && heads.length < this.#batchSize)
      heads.push(...(await this.#leaseOthers(queries, lease, [...counts.keys()], heads.length)))

    // In a backlog the counts are incomplete, so each key gets at least an equal share of a batch.
    const share = isFull ? Math.floor(this.#batchSize / heads.length) : 1
    const limits = new Map<string, number>()
    for (const { key_hash: hash } of heads) {
      if (hash === null) continue
      const limit = Math.min(KEY_EVENTS_MAX, Math.max(share, counts.get(hash) ?? 1))
      if (limit > 1) limits.set(hash, limit)
    }

    const oldest = new Map(heads.map(({ key_hash }) => [key_hash, [] as KeyedEventRow[]]))
    for (const row of await queries.oldestOf(limits)) oldest.get(row.key_hash)?.push(row)

    // An operator may have dropped the leased event meanwhile, and its lease then covers no others.
    const rowsOfKeys = heads.map((head) => {
      const rows = oldest.get(head.key_hash) ?? []
      return rows[0]?.message_id === head.message_id ? rows : [head]
    })
    return { rowsOfKeys, hasMore: rowsOfKeys.some((rows) => isFull || rows.length === KEY_EVENTS_MAX) }
  }

  /** Takes one step of the scan. While the batch is empty, it goes on until it has seen every key. */
  async #leaseOthers(
    queries: KeyQueries,
    lease: Lease,
    known: readonly string[],
    leased: number,
  ): Promise<readonly KeyedEventRow[]> {
    // Events without a key get half of the room, so that neither kind keeps the other waiting.
    const room = this.#batchSize - leased
    const heads = [...(await lease(await queries.dueWithoutKey(Math.ceil(room / 2))))]

    let hasSeenStart = false
    while (heads.length < room) {
      hasSeenStart ||= this.#after === ''
      heads.push(...(await lease(await this.#step(queries, known, room - heads.length))))
      if (leased + heads.length > 0 || (hasSeenStart && this.#after === '')) break
    }
    return heads
  }

  /** Advances the scan by about one batch of keys, and returns the ids of up to `room` events that can be leased. */
  async #step(queries: KeyQueries, known: readonly string[], room: number): Promise<readonly string[]> {
    const ids: string[] = []
    let seen = 0
    for (let page = 0; page < PAGES_MAX && seen < this.#batchSize; page++) {
      const { keys, isFull } = await queries.keysAfter(this.#after, known, this.#batchSize)
      seen += keys.length
      for (const { hash, headId } of keys) {
        this.#after = hash!
        if (headId !== null) ids.push(headId)
        if (ids.length === room) return ids
      }

      if (!isFull) {
        this.#after = ''
        break
      }
    }
    return ids
  }
}

function headIdsOf(keys: readonly WaitingKey[]): readonly string[] {
  return keys.flatMap(({ headId }) => headId ?? [])
}
