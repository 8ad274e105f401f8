import type { Session } from '../../../platform/sql/internal.ts'
import { KEYED_EVENT_COLUMNS, type KeyedEventRow } from '../../../platform/sql/internal.ts'
import { dueRangesSql, dueSql } from '../../log/work-lease.ts'
import type { SizedRow } from '../batch-limit.ts'
import { chunksOf } from '../event-store.ts'
import {
  type EventSql,
  type IdRow,
  type IndexedTable,
  isSelectedSql,
  oldestDueSql,
  type Selection,
  selectionValues,
} from './event-sql.ts'

/** A key with waiting events, or one event without a key. */
export interface WaitingKey {
  readonly hash: string | null
  /** Number of its events that the query has read. */
  readonly events: number
  /** The id of its oldest event, or null if this relay may not lease that now. */
  readonly headId: string | null
}

export interface KeyPage {
  readonly keys: readonly WaitingKey[]
  /** True if the query has stopped at its limit. */
  readonly isFull: boolean
}

/** An event of a key. Its text is null if it is too large to be read before it is known to fit into the batch. */
export interface ListedRow extends Omit<KeyedEventRow, 'event'>, SizedRow {
  readonly event: string | null
}

/** The reads of one batch in `fenbu_event`. They lock nothing: the oldest event of a key remains the oldest until it is deleted. */
export class KeyQueries {
  readonly #sql: EventSql
  readonly #session: Session
  readonly #table: IndexedTable
  readonly #selection: Selection
  readonly #values: readonly unknown[]

  constructor(sql: EventSql, session: Session, table: IndexedTable, selection: Selection) {
    this.#sql = sql
    this.#session = session
    this.#table = table
    this.#selection = selection
    this.#values = selectionValues(sql, selection)
  }

  /** The keys of the `limit` oldest due events. */
  oldestDue(limit: number): Promise<KeyPage> {
    return this.#keysOf(
      oldestDueSql(this.#sql, this.#table, this.#selection, 'message_id, key_hash', limit),
      limit,
    )
  }

  /** The keys of the `limit` events that have become due last. */
  newestDue(limit: number): Promise<KeyPage> {
    const events = `select message_id, key_hash from ${this.#table.by('due_ms')}
  where ${dueRangesSql(this.#sql.nowMs)[0]} and ${isSelectedSql(this.#sql)} order by due_ms desc limit ${limit}`
    return this.#keysOf(events, limit)
  }

  /** Up to `limit` keys that follow the hash `after`, in order, except the `known` ones. */
  keysAfter(after: string, known: readonly string[], limit: number): Promise<KeyPage> {
    const keys = this.#sql.keysAfter(this.#table, limit)
    return this.#page(keys, this.#headSql, limit, [after, this.#sql.list(known)])
  }

  /** The ids of due events without a key. */
  async dueWithoutKey(limit: number): Promise<readonly string[]> {
    // The `case` keeps the planner from the index on `due_ms`, which also has all events with a key.
    const text = `select message_id from ${this.#table.by('key_hash')} where key_hash is null and ${this.#idIfReadySql} is not null
  order by ${this.#sql.orderWithoutKey} limit ${limit}`
    const rows = await this.#sql.query<IdRow>(this.#session, text, this.#values)
    return rows.map((row) => row.message_id)
  }

  /** The oldest events of some keys, in order, with at most `bytesMax` of text. `limits` has the most for each hash. */
  async oldestOf(limits: ReadonlyMap<string, number>, bytesMax: number): Promise<readonly ListedRow[]> {
    const { asText, eventBytes } = this.#sql
    const bytesOfEach = Math.floor(bytesMax / sum([...limits.values()]))
    const columns = `message_id, topic, options, key_hash, seq, ${eventBytes} as bytes,
  case when ${eventBytes} <= ${bytesOfEach} then event end as event`
    const rows = await this.#readOldest<ListedRow & { readonly seq: string }>(
      [...limits],
      columns,
      (oldest) =>
        `select ${KEYED_EVENT_COLUMNS}, ${asText('seq')} as seq, ${asText('bytes')} as bytes from ${oldest}`,
    )
    return rows.toSorted((a, b) => Number(a.seq) - Number(b.seq))
  }

  /** The texts of these events, by id. */
  async textsOf(ids: readonly string[]): Promise<ReadonlyMap<string, string>> {
    type Row = Pick<KeyedEventRow, 'message_id' | 'event'>
    const rows =
      ids.length === 0 ? [] : await this.#sql.find<Row>(this.#session, this.#table, 'message_id, event', ids)
    return new Map(rows.map((row) => [row.message_id, row.event]))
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

  get #idIfReadySql(): string {
    return `case when ${dueSql(this.#sql.nowMs, this.#selection.ageMs)} and ${isSelectedSql(this.#sql)} then message_id end`
  }

  get #headSql(): string {
    return `(select ${this.#idIfReadySql} from ${this.#table.by('key_hash', 'head')}
  where head.key_hash = waiting.key_hash order by head.key_hash, head.seq limit 1)`
  }

  #keysOf(eventsSql: string, limit: number): Promise<KeyPage> {
    const keys = `select key_hash, count(*) as events, min(message_id) as id from (${eventsSql}) as found
  group by key_hash, case when key_hash is null then message_id end`
    return this.#page(keys, `case when key_hash is null then id else ${this.#headSql} end`, limit, [])
  }

  async #page(keysSql: string, headSql: string, limit: number, values: readonly unknown[]): Promise<KeyPage> {
    type Row = { readonly hash: string | null; readonly events: string; readonly head: string | null }
    const text = `select key_hash as hash, ${this.#sql.asText('events')} as events, ${headSql} as head
  from (${keysSql}) as waiting order by key_hash limit ${limit}`
    const rows = await this.#sql.query<Row>(this.#session, text, [...this.#values, ...values])

    const keys = rows.map(({ hash, events, head }) => ({ hash, events: Number(events), headId: head }))
    return { keys, isFull: sum(keys.map(({ events }) => events)) === limit }
  }
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, number) => total + number, 0)
}
