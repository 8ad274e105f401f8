import { dueRangesSql, dueSql, type Session } from '../../sql/internal.ts'
import { withinBytes } from '../relay/batch-limit.ts'
import {
  type Candidate,
  type Change,
  candidateOf,
  chunksOf,
  type EventSql,
  type IndexedTable,
  type LeaseLimits,
  type OldestLeased,
  oldestDueSql,
} from './event-sql.ts'
import { converted, OLD_COLUMNS, type OldColumns } from './old-rows.ts'
import { DESTINATION_SQL, type EventRow, type LeasedEvent, leasedEventOf } from './stored-event.ts'

/** The events that a relay may lease. */
export interface Selection {
  /** The names of their topics, by the value of `DESTINATION_SQL`. */
  readonly topics: ReadonlyMap<string, string>
  /** The events that it leaves to other relays. */
  readonly skippedIds: readonly string[]
  /** Least time for which they have been due, in ms. Default 0. */
  readonly ageMs?: number
  readonly workLeaseMs: number
}

/** A key with waiting events, or one event without a key. */
export interface WaitingKey {
  readonly hash: string | null
  /** Number of its events that the query has read. */
  readonly events: number
  /** Its oldest event, unless this relay may not lease that now. */
  readonly head: Candidate | undefined
}

export interface KeyPage {
  readonly keys: readonly WaitingKey[]
  /** True if the query has stopped at its limit. */
  readonly isFull: boolean
}

/** One of the oldest events of a key. */
export interface KeyEvent extends Candidate {
  readonly hash: string
  /** False if it belongs to another relay. */
  readonly isSelected: boolean
}

/** The columns of an `EventRow`, with those that `converted` needs. */
export function eventColumns({ asText }: EventSql): readonly string[] {
  const numbers = ['deliver_at_ms', 'leases', 'attempts'].map((column) => `${asText(column)} as ${column}`)
  const texts = ['message_id', 'event_key', 'key_hash', 'headers', 'trace']
  return [...texts, `${DESTINATION_SQL} as destination`, ...numbers, ...OLD_COLUMNS]
}

/** The statements of one batch. Its reads lock nothing: the oldest event of a key remains the oldest until it is deleted. */
export class KeyQueries {
  readonly #sql: EventSql
  readonly #session: Session
  readonly #table: IndexedTable
  readonly #selection: Selection
  /** The parameters of `#isSelectedSql`. */
  readonly #values: readonly unknown[]

  constructor(sql: EventSql, session: Session, table: IndexedTable, selection: Selection) {
    this.#sql = sql
    this.#session = session
    this.#table = table
    this.#selection = selection
    this.#values = [sql.list([...selection.topics.keys()]), sql.list(selection.skippedIds)]
  }

  /** Takes a work lease on the oldest due events without a key, and on the first events of the others' keys. */
  async leaseOldest(limits: LeaseLimits): Promise<OldestLeased<LeasedEvent>> {
    const { leaseOldest } = this.#sql
    if (!leaseOldest || this.#session.crashesOnDisconnect) {
      const { keys } = await this.oldestDue(limits.events)
      const counts = new Map<string | null, number>()
      for (const { hash, events } of keys) counts.set(hash, events + (counts.get(hash) ?? 0))
      const rows = await this.lease(headsOf(keys), limits.bytes)

      // If all candidates stay locked, each search would find the same ones, and never the events behind them.
      if (!leaseOldest || rows.length > 0 || counts.get(null) !== limits.events) return { rows, counts }
    }

    const search = { isSelected: this.#isSelectedSql, values: this.#values }
    const { rows, counts } = await leaseOldest<Row>(this.#session, this.#table, search, limits, this.#lease)
    return { rows: this.#eventsOf(rows), counts }
  }

  /** Takes a work lease on those of these events that are still due. It ends with the one that reaches `bytesMax`. */
  lease(candidates: readonly Candidate[], bytesMax: number): Promise<readonly LeasedEvent[]> {
    return this.#take(withinBytes(candidates, bytesMax), this.#lease)
  }

  /** Reads events that the lease of their key's first event covers, and counts that lease in their rows. */
  takeSuccessors(candidates: readonly Candidate[]): Promise<readonly LeasedEvent[]> {
    return this.#take(candidates, { ...this.#lease, assignments: COUNT_LEASE, condition: '1 = 1' })
  }

  /** The keys of the `limit` oldest due events, oldest first. */
  oldestDue(limit: number): Promise<KeyPage> {
    const search = { columns: this.#searchColumns, limit, ageMs: this.#selection.ageMs }
    return this.#keysOf(oldestDueSql(this.#sql, this.#table, this.#isSelectedSql, search), limit)
  }

  /** The keys of the `limit` events that have become due last. */
  newestDue(limit: number): Promise<KeyPage> {
    const events = `select ${this.#searchColumns} from ${this.#table.by('due_ms')}
  where ${dueRangesSql(this.#sql.nowMs)[0]} and ${this.#isSelectedSql} order by due_ms desc limit ${limit}`
    return this.#keysOf(events, limit)
  }

  /** Up to `limit` keys that follow the hash `after`, in order, except the `known` ones. */
  keysAfter(after: string, known: readonly string[], limit: number): Promise<KeyPage> {
    const keys = this.#sql.keysAfter(this.#table, limit)
    return this.#page(keys, this.#headSql, 'key_hash', limit, [after, this.#sql.list(known)])
  }

  /** Due events without a key. */
  async dueWithoutKey(limit: number): Promise<readonly Candidate[]> {
    // The `case` keeps the planner from the index on `due_ms`, which also has all events with a key.
    const text = `select ${this.#sql.candidate} as candidate from ${this.#table.by('key_hash')}
  where key_hash is null and ${this.#ifReadySql('1')} is not null order by ${this.#sql.orderWithoutKey} limit ${limit}`
    const rows = await this.#sql.query<{ candidate: string }>(this.#session, text, this.#values)
    return rows.map(({ candidate }) => candidateOf(candidate))
  }

  /** The oldest events of some keys, in order. `limits` has the most for each hash. */
  async oldestOf(limits: ReadonlyMap<string, number>): Promise<readonly KeyEvent[]> {
    const rows = await this.#readOldest<Record<'key_hash' | 'seq' | 'destination' | 'candidate', string>>(
      [...limits],
      `key_hash, seq, ${DESTINATION_SQL} as destination, ${this.#sql.candidate} as candidate`,
      (oldest) => `select key_hash, ${this.#sql.asText('seq')} as seq, destination, candidate from ${oldest}`,
    )
    return rows
      .toSorted((a, b) => Number(a.seq) - Number(b.seq))
      .map(({ key_hash: hash, destination, candidate }) => ({
        ...candidateOf(candidate),
        hash,
        isSelected: this.#selection.topics.has(destination),
      }))
  }

  /** Whether a due event follows the leased one in any of these keys. */
  async hasDueSuccessor(hashes: readonly string[]): Promise<boolean> {
    const rows = await this.#readOldest(
      hashes.map((hash) => [hash, 2]),
      'message_id, due_ms',
      (oldest) => `select message_id from ${oldest} where ${dueSql(this.#sql.nowMs, this.#selection.ageMs)}`,
    )
    return rows.length > 0
  }

  get #lease(): Change {
    const { nowMs, address } = this.#sql
    return {
      // On MySQL, an assignment sees the results of the earlier ones.
      assignments: `${COUNT_LEASE}, due_ms = ${nowMs} + ${this.#selection.workLeaseMs}`,
      condition: dueSql(nowMs),
      returning: [...eventColumns(this.#sql), 'event', ...(address ? [`${address} as address`] : [])],
    }
  }

  async #take(candidates: readonly Candidate[], change: Change): Promise<readonly LeasedEvent[]> {
    return this.#eventsOf(await this.#sql.take<Row>(this.#session, this.#table, candidates, change))
  }

  /** An operator may have given an event another destination since the search. Its lease then expires unused. */
  #eventsOf(rows: readonly Row[]): readonly LeasedEvent[] {
    return rows.flatMap((row) => {
      const topic = this.#selection.topics.get(row.destination)
      return topic === undefined ? [] : leasedEventOf(converted(row), topic)
    })
  }

  /** Runs `select` on the oldest rows of some keys. A `union all` of SQLite takes up to 500 operands. */
  async #readOldest<Row>(
    limits: readonly (readonly [hash: string, events: number])[],
    columns: string,
    select: (oldest: string) => string,
  ): Promise<readonly Row[]> {
    const rows: Row[] = []
    for (const chunk of chunksOf(limits)) {
      const hashes = chunk.map(([hash]) => hash)
      const counts = chunk.map(([, events]) => events)
      const oldest = `(${this.#sql.oldestOfKeys(this.#table, columns, counts)}) as oldest`
      rows.push(
        ...(await this.#sql.query<Row>(this.#session, `${select(oldest)} limit ${sum(counts)}`, hashes)),
      )
    }
    return rows
  }

  /** With `not in`, MySQL could choose to read the ranges between the ids. */
  get #isSelectedSql(): string {
    const { isIn } = this.#sql
    return `${isIn(DESTINATION_SQL, '$1')} and (${isIn('message_id', '$2')}) is not true`
  }

  #ifReadySql(value: string): string {
    return `case when ${dueSql(this.#sql.nowMs, this.#selection.ageMs)} and ${this.#isSelectedSql} then ${value} end`
  }

  get #headSql(): string {
    return `(select ${this.#ifReadySql(this.#sql.candidate)} from ${this.#table.by('key_hash', 'head')}
  where head.key_hash = waiting.key_hash order by head.key_hash, head.seq limit 1)`
  }

  get #searchColumns(): readonly string[] {
    return ['key_hash', 'due_ms', `case when key_hash is null then ${this.#sql.candidate} end as keyless`]
  }

  #keysOf(eventsSql: string, limit: number): Promise<KeyPage> {
    const keys = `select key_hash, keyless, count(*) as events, min(due_ms) as first_ms from (${eventsSql}) as found
  group by key_hash, keyless`
    return this.#page(keys, `coalesce(keyless, ${this.#headSql})`, 'first_ms', limit, [])
  }

  async #page(
    keysSql: string,
    headSql: string,
    order: string,
    limit: number,
    values: readonly unknown[],
  ): Promise<KeyPage> {
    type Row = { readonly hash: string | null; readonly events: string; readonly head: string | null }
    const text = `select key_hash as hash, ${this.#sql.asText('events')} as events, ${headSql} as head
  from (${keysSql}) as waiting order by ${order} limit ${limit}`
    const rows = await this.#sql.query<Row>(this.#session, text, [...this.#values, ...values])

    const keys = rows.map(({ hash, events, head }) => ({
      hash,
      events: Number(events),
      head: head === null ? undefined : candidateOf(head),
    }))
    return { keys, isFull: sum(keys.map(({ events }) => events)) === limit }
  }
}

type Row = EventRow & OldColumns

/** Until its first lease, a row has the time of its insert in `due_ms`. */
const COUNT_LEASE = 'leases = leases + 1, stored_ms = coalesce(stored_ms, due_ms)'

export function headsOf(keys: readonly WaitingKey[]): readonly Candidate[] {
  return keys.flatMap(({ head }) => head ?? [])
}

export function sum(numbers: Iterable<number>): number {
  return [...numbers].reduce((total, number) => total + number, 0)
}
