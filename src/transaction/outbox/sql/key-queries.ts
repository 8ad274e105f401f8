import type { Session } from '../../../platform/sql/internal.ts'
import { KEYED_EVENT_COLUMNS, type KeyedEventRow } from '../../../platform/sql/internal.ts'
import { dueRangesSql, dueSql } from '../../log/work-lease.ts'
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

/** The reads of one batch in `fenbu_event`. They lock nothing: the oldest event of a key remains the oldest until it is deleted. */
export class KeyQueries {
  readonly #sql: EventSql
  readonly #session: Session
  readonly #table: IndexedTable
  readonly #selection: readonly unknown[]

  constructor(sql: EventSql, session: Session, table: IndexedTable, selection: Selection) {
    this.#sql = sql
    this.#session = session
    this.#table = table
    this.#selection = selectionValues(sql, selection)
  }

  /** The keys of the `limit` oldest due events. */
  oldestDue(limit: number): Promise<KeyPage> {
    return this.#keysOf(oldestDueSql(this.#sql, this.#table, 'message_id, key_hash', limit), limit)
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
    const rows = await this.#sql.query<IdRow>(this.#session, text, this.#selection)
    return rows.map((row) => row.message_id)
  }

  /** The oldest events of some keys, in order. `limits` has the most events for each hash. */
  async oldestOf(limits: ReadonlyMap<string, number>): Promise<readonly KeyedEventRow[]> {
    if (limits.size === 0) return []

    const sql = this.#sql
    const counts = [...limits.values()]
    const text = `select ${KEYED_EVENT_COLUMNS}, ${sql.asText('seq')} as seq
  from (${sql.oldestOfKeys(this.#table, counts)}) as oldest limit ${sum(counts)}`
    const rows = await sql.query<KeyedEventRow & { readonly seq: string }>(this.#session, text, [
      ...limits.keys(),
    ])
    return rows.toSorted((a, b) => Number(a.seq) - Number(b.seq))
  }

  get #idIfReadySql(): string {
    return `case when ${dueSql(this.#sql.nowMs)} and ${isSelectedSql(this.#sql)} then message_id end`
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
    const rows = await this.#sql.query<Row>(this.#session, text, [...this.#selection, ...values])

    const keys = rows.map(({ hash, events, head }) => ({ hash, events: Number(events), headId: head }))
    return { keys, isFull: sum(keys.map(({ events }) => events)) === limit }
  }
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, number) => total + number, 0)
}
