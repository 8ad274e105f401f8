// Converts the event rows of the versions 1 to 5, which docs/reference/formats.md describes. No other file knows them.
//
// The rows of `fenbu_event` are converted as they are read. Those of `fenbu_outbox` are first moved to `fenbu_event`.
import { dueSql, IS_READABLE } from '../../sql/internal.ts'
import { topicNameIn } from '../destinations/destination.ts'
import {
  byIdSql,
  type Candidate,
  candidateOf,
  IDS_MAX,
  type IdRow,
  idsOf,
  oldestDueSql,
} from './event-sql.ts'
import type { EventStore, EventTable } from './event-store.ts'
import { type EventRow, keyHashOf, type StoredOptions } from './stored-event.ts'

/** The columns that `converted` needs. */
export const OLD_COLUMNS: readonly string[] = ['topic', 'options']
/** The values of those columns in a new row. They cannot be null, and the empty topic marks the present version. */
export const OLD_COLUMN_VALUES = `'', '{}'`

export interface OldColumns {
  readonly topic: string
  readonly options: string
}

const HEADERS_PREFIX = '#.headers.'
/** Marks a topic with its own routing key, routing headers or exchange type. The key hash covers this prefix. */
const ROUTE_PREFIX = '#.routed.'
/** Replaces the opening brace of `options` once the row has been leased. */
const LEASED = '{"leased":true,'
/** Moves a rehashed row before those that were stored under its new hash, whose numbers are positive. It can be repeated. */
const EARLIER_SEQ = `case when seq > 0 then seq - ${2 ** 52} else seq end`
/** Most rows that one step of `rehash` reads. */
const SCANNED_MAX = 20_000

/** The values of `DESTINATION_SQL` in the old rows of a topic. Any relay of that name publishes them. */
export function oldDestinationsOf(name: string): readonly string[] {
  return [name, HEADERS_PREFIX + name, ROUTE_PREFIX + name]
}

/** The name of the topic, from the value of `DESTINATION_SQL` in any row. */
export function topicNameOf(destination: string): string {
  const prefix = [HEADERS_PREFIX, ROUTE_PREFIX].find((each) => destination.startsWith(each))
  return topicNameIn(destination) ?? destination.slice(prefix?.length ?? 0)
}

/** Returns a row in its present form. */
export function converted<Row extends EventRow>(row: Row & OldColumns): Row {
  if (row.topic === '') return row

  const { key, atMs, headers } = optionsIn(row.options)
  const event = row.event.trimEnd()
  return {
    ...row,
    event,
    event_key: key ?? null,
    deliver_at_ms: atMs === undefined ? null : String(atMs),
    headers: headers === undefined ? null : JSON.stringify(headers),
    trace: traceIn(row.event.slice(event.length)),
    leases: String(Number(row.leases) + Number(row.options.startsWith(LEASED))),
  }
}

/** With the prefix, empty options are not valid JSON. */
function optionsIn(text: string): StoredOptions {
  return JSON.parse(text.startsWith(LEASED) ? `{${text.slice(LEASED.length)}` : text)
}

/** The white space after an event has the bits of its trace's JSON, with a tab for 1. A row written by hand may have any other. */
function traceIn(suffix: string): string | null {
  const bytes = Buffer.alloc(Math.ceil(suffix.length / 8))
  for (let at = 0; at < suffix.length; at++) if (suffix[at] === '\t') bytes[at >> 3]! |= 0x80 >> (at % 8)

  const text = bytes.toString()
  if (!text.startsWith('{"')) return null
  try {
    return JSON.stringify(JSON.parse(text))
  } catch {
    return null
  }
}

/** The value of each column in a table that lacks it. */
const DEFAULTS: Readonly<Record<string, string>> = {
  ...Object.fromEntries(
    ['destination', 'event_key', 'key_hash', 'deliver_at_ms', 'headers', 'trace', 'last_error'].map(
      (name) => [name, 'null'],
    ),
  ),
  options: `'{}'`,
  seq: '0',
  leases: '0',
  attempts: '0',
  stored_ms: 'due_ms',
}

/**
 * The tables in which events wait, for an operator, also before their migration. They have the attempts that
 * `fenbu_outbox_failure` has recorded, which a relay does not read: it counts from its own first failure.
 */
export async function tablesOfAnyRelease(store: EventStore): Promise<readonly EventTable[]> {
  const found = [await tableOf(store, 'fenbu_event'), await tableOf(store, 'fenbu_outbox')].flatMap(
    (table) => table ?? [],
  )
  if ((await store.columnsOf('fenbu_outbox_failure')).length === 0) return found

  const columns = `own.message_id, destination, event, event_key, key_hash, seq, deliver_at_ms, headers, trace, due_ms, leases, ${OLD_COLUMNS},
  own.attempts + coalesce(f.attempts, 0) as attempts, coalesce(last_error, f.error) as last_error, coalesce(f.since_ms, stored_ms) as stored_ms`
  const join = `left join ${store.nameOf('fenbu_outbox_failure')} f on f.message_id = own.message_id`
  return found.map(({ name, source }) => ({ name, source: `(select ${columns} from ${source} own ${join})` }))
}

async function tableOf(
  store: EventStore,
  table: string,
  signal?: AbortSignal,
): Promise<EventTable | undefined> {
  const found = await store.columnsOf(table, signal)
  return found.length === 0 ? undefined : withAllColumns(store.nameOf(table), found)
}

/** The event tables that a process without the option `schema` uses, if this one has that option. */
export async function tablesWithoutSchema(
  store: EventStore,
  signal: AbortSignal,
): Promise<readonly EventTable[]> {
  if (store.schema === undefined) return []

  const text = `select relnamespace::regnamespace || '.' || relname as name,
  (select string_agg(attname::text, ',') from pg_attribute where attrelid = pg_class.oid) as columns
from pg_class where relname in ('fenbu_event', 'fenbu_outbox') and pg_table_is_visible(oid) and ${IS_READABLE}
  and relnamespace <> to_regnamespace(quote_ident($1))`
  const rows = await store.query<Record<'name' | 'columns', string>>(text, [store.schema], signal)
  return rows.map(({ name, columns }) => withAllColumns(name, columns.split(',')))
}

function withAllColumns(name: string, found: readonly string[]): EventTable {
  const columns = Object.entries(DEFAULTS).map(([column, value]) =>
    found.includes(column) ? column : `${value} as ${column}`,
  )
  return { name, source: `(select message_id, topic, event, due_ms, ${columns} from ${name})` }
}

/** The conversions that write. They need no right to DDL, and each step can be repeated after a crash. */
export class OldRows {
  readonly #store: EventStore
  /** `fenbu_outbox`, once it has been found. It has the events without options. */
  #table: EventTable | undefined
  /** The id after which `rehash` continues. Undefined once it has seen all rows. */
  #rehashedId: string | undefined = ''

  constructor(store: EventStore) {
    this.#store = store
  }

  /** `fenbu_event`, and `fenbu_outbox` if `find` has found it. */
  get tables(): readonly EventTable[] {
    const { name } = this.#store
    return [{ name, source: name }, ...(this.#table ? [this.#table] : [])]
  }

  /** Looks for `fenbu_outbox`. An operator may restore or drop it at any time. */
  async find(signal?: AbortSignal): Promise<void> {
    this.#table = await tableOf(this.#store, 'fenbu_outbox', signal)
  }

  /** Repeats `find` if work on `fenbu_outbox` fails, so that a drop of that table fails only one batch. */
  async findAfterFailure<Result>(work: Promise<Result>, signal: AbortSignal): Promise<Result> {
    try {
      return await work
    } catch (error) {
      if (this.#table) await this.find(signal).catch(() => {})
      throw error
    }
  }

  /**
   * Moves a batch of due events of these topics out of `fenbu_outbox`, and returns whether more may be left. It leases them
   * first, so that no other relay publishes them from there. The events of other topics stay for the relays that have them.
   */
  async moveDue(topics: readonly string[], workLeaseMs: number, signal: AbortSignal): Promise<boolean> {
    if (this.#table === undefined || topics.length === 0) return false

    const { events: sql } = this.#store
    let due: readonly Candidate[] = []
    const leased = await this.#store.withTable(
      async (session, table) => {
        const columns = [`${sql.candidate} as candidate`]
        const text = oldestDueSql(sql, table, sql.isIn('topic', '$1'), { columns, limit: IDS_MAX })
        const values = [sql.list(topics.flatMap(oldDestinationsOf))]
        due = (await sql.query<{ candidate: string }>(session, text, values)).map(({ candidate }) =>
          candidateOf(candidate),
        )
        return sql.take<IdRow>(session, table, due, {
          assignments: `due_ms = ${sql.nowMs} + ${workLeaseMs}`,
          condition: dueSql(sql.nowMs),
          returning: ['message_id'],
        })
      },
      signal,
      this.#table.name,
    )
    await this.move(idsOf(leased), signal)
    return due.length === IDS_MAX
  }

  /** Moves those of these events that are in `fenbu_outbox`. They stay in the database meanwhile, however large they are. */
  async move(ids: readonly string[], signal?: AbortSignal): Promise<void> {
    if (this.#table === undefined || ids.length === 0) return

    const store = this.#store
    await store.withTable(
      async (session, table) => {
        // They become the oldest due events, so the same batch publishes them.
        const text = `insert into ${store.name} (message_id, topic, event, options, stored_ms, due_ms)
  select message_id, topic, event, '{}', ${store.sql.nowMs}, 0 from ${store.events.withIds(table)} ${store.events.orSkip}`
        await store.sql.queryAlone(session, text, [store.events.list(ids) as string])
        await store.events.remove(session, table, ids)
      },
      signal,
      this.#table.name,
    )
  }

  /**
   * Gives a batch of the routed events of these ordered topics their present key hash, and returns whether more may be left.
   * Until then a relay must lease nothing, because a later event of their keys would overtake them.
   */
  async rehash(topics: readonly string[], signal: AbortSignal): Promise<boolean> {
    if (this.#rehashedId === undefined || topics.length === 0) return false

    const { events: sql } = this.#store
    const after = this.#rehashedId
    this.#rehashedId = await this.#store.withTable(async (session, table) => {
      // The topic has no index, so each step reads a bounded range of ids.
      const range = `select max(message_id) as last_id, count(*) as found from (
  select message_id from ${table.by('message_id')} where message_id > $1 order by message_id limit ${SCANNED_MAX}) as ids`
      const [scanned] = await sql.query<{ last_id: string | null; found: unknown }>(session, range, [after])
      const lastId = scanned?.last_id
      if (typeof lastId !== 'string') return undefined

      const text = `select message_id, key_hash, ${OLD_COLUMNS} from ${table.by('message_id')}
  where ${sql.isIn('topic', '$1')} and message_id > $2 and message_id <= $3 order by message_id limit ${IDS_MAX}`
      const values = [sql.list(topics.map((name) => ROUTE_PREFIX + name)), after, lastId]
      const found = await sql.query<IdRow & OldColumns & Pick<EventRow, 'key_hash'>>(session, text, values)

      const hashes = new Map<string, string>()
      for (const { message_id: id, key_hash: stored, topic, options } of found) {
        const { key } = optionsIn(options)
        const hash = key === undefined ? null : keyHashOf(topicNameOf(topic), key)
        if (hash !== null && hash !== stored) hashes.set(id, hash)
      }
      const parameters: string[] = []
      const assignments = `key_hash = ${byIdSql(hashes, parameters)}, seq = ${EARLIER_SEQ}`
      if (hashes.size > 0) await sql.update(session, table, [...hashes.keys()], assignments, parameters)
      return found[IDS_MAX - 1]?.message_id ?? (Number(scanned?.found) === SCANNED_MAX ? lastId : undefined)
    }, signal)
    return this.#rehashedId !== undefined
  }
}
