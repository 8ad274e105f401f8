import { engineError } from '../../platform/engines/index.ts'
import { missingTable } from '../../sql/index.ts'
import { locateTables, type TableDatabase } from '../../sql/internal.ts'
import { byTopic, type TopicBacklog } from '../relay/backlog-monitor.ts'
import { chunksOf, IDS_MAX } from './event-sql.ts'
import { EventStore, type EventTable } from './event-store.ts'
import { eventColumns } from './key-queries.ts'
import { converted, type OldColumns, OldRows, tablesOfAnyRelease, topicNameOf } from './old-rows.ts'
import { type EventRow, optionsOf, type StoredOptions } from './stored-event.ts'

/** An event in the outbox, without its body. */
export interface WaitingEvent extends StoredOptions {
  readonly messageId: string
  readonly topic: string
  /** The stored destination. An event that any relay of its topic may publish has none. */
  readonly destination?: string
  /** Time since it was stored. At least that of the later events of its key. */
  readonly ageMs: number
  /** Time until a relay may take it: the rest of its backoff or of a work lease. */
  readonly dueInMs: number
  /** True if it waits for an earlier event of its key. */
  readonly isBehind: boolean
  /** Recorded failures. */
  readonly attempts: number
  readonly lastError?: string
}

export interface EventFilter {
  readonly messageIds?: readonly string[] | undefined
  readonly topic?: string | undefined
  readonly destination?: string | undefined
  /** True for only those with a recorded failure. */
  readonly hasFailed?: boolean | undefined
}

/** The beginning of an event's JSON text. */
export interface EventPreview {
  readonly text: string
  /** Size of the whole text. */
  readonly bytes: number
}

type Row = EventRow &
  OldColumns &
  Record<'age' | 'due' | 'seq' | 'behind', string> &
  Record<'given' | 'last_error', string | null>

/** An event with its number within its key, and its value of `DESTINATION_SQL`. */
type Numbered = WaitingEvent & { readonly seq: number; readonly selector: string }

/** Most event bodies that are read at once. */
const BODIES_MAX = 20

/** An operator's access to the outbox of one database. It creates no table, and may run beside relays. */
export class WaitingEvents {
  readonly #store: EventStore
  readonly #tables: readonly EventTable[]

  private constructor(store: EventStore, tables: readonly EventTable[]) {
    this.#store = store
    this.#tables = tables
  }

  /** Fails with `ENGINE_TABLE_MISSING` if the database has no outbox that this role may read. */
  static async open(database: TableDatabase, schema?: string): Promise<WaitingEvents> {
    await locateTables(database, schema && `"${schema}"`)
    const store = new EventStore(database)
    const tables = await tablesOfAnyRelease(store)
    if (tables.length > 0) return new WaitingEvents(store, tables)

    // Creating the table would hide the likely cause, and leave empty copies beside the application's tables.
    throw engineError(
      'ENGINE_TABLE_MISSING',
      `the database has no table ${store.name} that this role may read: if the application sets the option schema, pass the same name as --schema; otherwise check the URL, and that the application has opened its outbox`,
    )
  }

  /** The committed events that match, oldest first, and those of a key in their order. */
  async list({ messageIds, topic, destination, hasFailed }: EventFilter): Promise<readonly WaitingEvent[]> {
    const events: Numbered[] = []
    const failed = hasFailed ? 'attempts > 0 and ' : ''
    const keep = (page: readonly Numbered[]): void => {
      for (const event of page)
        if ((topic ?? event.topic) === event.topic && (destination ?? event.selector) === event.selector)
          events.push(event)
    }
    for (const table of this.#tables) {
      if (messageIds)
        for (const ids of chunksOf([...new Set(messageIds)]))
          keep(await this.#read(table, `${failed}message_id in ${listOf(ids)}`, 'message_id', ids))
      else
        for (let after: string | undefined = ''; after !== undefined; ) {
          const page = await this.#read(table, `${failed}message_id > $1`, 'message_id', [after])
          keep(page)
          after = page[IDS_MAX - 1]?.messageId
        }
    }
    return oldestFirst(events)
  }

  async count(): Promise<readonly TopicBacklog[]> {
    return byTopic(await this.#store.backlog(this.#tables))
  }

  /** Up to `IDS_MAX` of the stuck events of each table, oldest first. Those that have failed are chosen first. */
  async listStuck(): Promise<readonly WaitingEvent[]> {
    const events: Numbered[] = []
    const order = 'case when e.attempts > 0 then 0 else 1 end, coalesce(stored_ms, due_ms), message_id'
    for (const table of this.#tables)
      events.push(...(await this.#read(table, this.#store.isStuckSql, order, [])))
    return oldestFirst(events)
  }

  /** The first `length` characters of those events that still wait, by message id. The database cuts them. */
  async previews(
    events: readonly WaitingEvent[],
    length: number,
  ): Promise<ReadonlyMap<string, EventPreview>> {
    const previews = new Map<string, EventPreview>()
    for (const ids of idChunksOf(events, IDS_MAX))
      for (const [id, preview] of await this.#texts(ids, `substr(event, 1, ${length})`))
        previews.set(id, preview)
    return previews
  }

  /** Makes the events due now. One that a relay is publishing may then be published twice. */
  async retry(events: readonly WaitingEvent[]): Promise<void> {
    for (const ids of idChunksOf(events, IDS_MAX))
      for (const { name } of this.#tables) await this.#store.makeDue(ids, undefined, name)
  }

  /** Gives the events another destination, from `parseDestination`. Those of a key keep their order. */
  async redirect(events: readonly WaitingEvent[], destination: string): Promise<void> {
    if (!(await this.#store.columnsOf('fenbu_event')).includes('destination'))
      throw missingTable(this.#store.name, 'outbox')

    const oldRows = new OldRows(this.#store)
    await oldRows.find()
    for (const ids of idChunksOf(events, IDS_MAX)) {
      await oldRows.move(ids)
      await this.#store.redirect(ids, destination)
    }
  }

  /** Deletes those of the events that still wait, in order, each after `keep` has resolved for its JSON text. Returns their number. */
  async drop(
    events: readonly WaitingEvent[],
    keep: (event: WaitingEvent, json: string) => Promise<void>,
  ): Promise<number> {
    let dropped = 0
    for (const chunk of chunksOf(events, BODIES_MAX)) {
      const ids = chunk.map(({ messageId }) => messageId)
      const bodies = await this.#texts(ids, 'event')
      for (const event of chunk) {
        const body = bodies.get(event.messageId)
        if (body) await keep(event, body.text)
      }
      for (const { name } of this.#tables.toReversed()) await this.#store.remove(ids, undefined, name)
      dropped += bodies.size
    }
    return dropped
  }

  /** Reads an expression of the column `event`, for those of the events that still wait. */
  async #texts(ids: readonly string[], expression: string): Promise<ReadonlyMap<string, EventPreview>> {
    const store = this.#store
    const columns = [
      ...eventColumns(store.events),
      `${expression} as event`,
      `${store.events.eventBytes} as bytes`,
    ]
    const texts = new Map<string, EventPreview>()
    for (const { source } of this.#tables.toReversed()) {
      const select = `select ${columns} from ${source} e where message_id in ${listOf(ids)}`
      for (const row of await store.query<Row & { readonly bytes: unknown }>(select, ids)) {
        const { event: text } = converted(row)
        const isWhole = text !== row.event && isJson(text)
        texts.set(row.message_id, { text, bytes: isWhole ? Buffer.byteLength(text) : Number(row.bytes) })
      }
    }
    return texts
  }

  async #read(
    { source }: EventTable,
    condition: string,
    order: string,
    values: readonly string[],
  ): Promise<readonly Numbered[]> {
    const store = this.#store
    const earlier = `select 1 from ${source} earlier where earlier.key_hash = e.key_hash and earlier.seq < e.seq`
    const columns = [
      ...eventColumns(store.events),
      `'' as event, e.destination as given, last_error, seq, ${store.ageSql} as age, due_ms - ${store.sql.nowMs} as due`,
      `case when exists (${earlier}) then 'yes' else 'no' end as behind`,
    ]
    const text = `select ${columns} from ${source} e where ${condition} order by ${order} limit ${IDS_MAX}`
    return (await store.query<Row>(text, values)).map(converted<Row>).map((row) => ({
      messageId: row.message_id,
      topic: topicNameOf(row.destination),
      ...(row.given !== null && { destination: row.given }),
      seq: Number(row.seq),
      selector: row.destination,
      ...optionsOf(row),
      ageMs: Math.max(0, Number(row.age)),
      dueInMs: Math.max(0, Number(row.due)),
      isBehind: row.behind === 'yes',
      attempts: Number(row.attempts),
      ...(row.last_error !== null && { lastError: row.last_error }),
    }))
  }
}

/** `($1, $2, …)` for these values. */
function listOf(values: readonly string[]): string {
  return `(${values.map((_, at) => `$${at + 1}`)})`
}

function idChunksOf(events: readonly WaitingEvent[], size: number): Iterable<readonly string[]> {
  return chunksOf(
    events.map(({ messageId }) => messageId),
    size,
  )
}

function isJson(text: string): boolean {
  try {
    JSON.parse(text)
    return true
  } catch {
    return false
  }
}

/**
 * Sorts events by age, but keeps the events of a key in their order. A transaction that began first may commit last, so an
 * event is given at least the age of the later events of its key.
 */
function oldestFirst(events: readonly Numbered[]): readonly WaitingEvent[] {
  // Goes through each key from its last event to its first, and carries the greatest age along.
  const greatestAges = new Map<string, number>()
  const lastFirst = events
    .toSorted((a, b) => a.seq - b.seq)
    .reverse()
    .map(({ seq: _, selector: __, ...event }) => {
      if (event.key === undefined) return event
      const name = JSON.stringify([event.topic, event.key])
      const ageMs = Math.max(event.ageMs, greatestAges.get(name) ?? 0)
      greatestAges.set(name, ageMs)
      return { ...event, ageMs }
    })

  // The sort is stable, so the events of a key that now have equal ages stay in their order.
  return lastFirst.reverse().sort((a, b) => b.ageMs - a.ageMs)
}
