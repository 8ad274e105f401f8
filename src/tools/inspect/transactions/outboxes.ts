import type { WaitingEvent, WaitingEvents } from '../../../outbox/internal.ts'
import type { TableDatabase } from '../../../sql/internal.ts'
import type { OutboxEvent, OutboxList, ProblemCause } from '../types.ts'
import { LOOKAHEAD, shortText, shownValue } from '../values.ts'
import { BUSY_MS, type DatabaseTarget, hasTable, openDatabase } from './targets.ts'

export interface OutboxDatabase {
  /** Looks for the tables. Rejects with `ENGINE_TABLE_MISSING` if the database has no outbox. */
  events(): Promise<WaitingEvents>
  close(): unknown
}

export interface OutboxState extends Pick<OutboxList, 'waiting' | 'failure'> {
  /** Oldest first. Of a large backlog, only a part. */
  readonly events: readonly OutboxEvent[]
  /** The topics with events that have failed or are overdue. */
  readonly topics: readonly Omit<Extract<ProblemCause, { code: 'outbox-stuck' }>, 'code'>[]
}

interface Opened {
  readonly database: TableDatabase
  close(): unknown
}

/** Each poll reads this much of up to 1,000 events. */
const PAYLOAD_BYTES_MAX = 2 * 1024

export async function openOutboxDatabase(
  { name, dialect, url }: DatabaseTarget,
  schema: string | undefined,
  statementMs?: number,
): Promise<OutboxDatabase> {
  const { WaitingEvents } = await import('../../../outbox/internal.ts')
  const { database, close } = await (dialect === 'sqlite'
    ? openFile(name, url)
    : openPool(name, url, statementMs))
  return {
    events: () => WaitingEvents.open(database, dialect === 'postgres' ? schema : undefined),
    close,
  }
}

/** The events that have failed or are overdue. Its cost on the client does not grow with the backlog. */
export async function readOutbox(database: string, events: WaitingEvents): Promise<OutboxState> {
  const topics = await events.count()
  const stuck = topics.filter(({ stuck }) => stuck > 0)
  const found = stuck.length === 0 ? [] : await events.listStuck()

  // With one character more than `shownValue` examines, it knows that the text continues, and keeps a cut secret hidden.
  const previews = await events.previews(found, PAYLOAD_BYTES_MAX + LOOKAHEAD + 1)
  const listed = found.flatMap((event): readonly OutboxEvent[] => {
    const { messageId, topic, key, ageMs, attempts, dueInMs, isBehind, lastError } = event
    const preview = previews.get(messageId)
    // A relay has published it since the list was read.
    if (preview === undefined) return []
    return [
      {
        ...{ database, messageId, topic, ageMs, attempts, dueInMs, isBehind },
        payload: { ...shownValue(preview.text, PAYLOAD_BYTES_MAX), bytes: preview.bytes },
        ...(key !== undefined && { key: shortText(key) }),
        ...(lastError !== undefined && { error: shortText(lastError) }),
      },
    ]
  })

  return {
    events: listed,
    topics: stuck.map(({ topic, stuck: count, ageMs }) => {
      const error = listed.find((event) => event.topic === topic && event.error !== undefined)?.error
      return { database, topic, count, ageMs, ...(error !== undefined && { error }) }
    }),
    waiting: topics.reduce((sum, { events }) => sum + events, 0),
  }
}

/** Ends the backoff of the events. Returns the number of those that wait for no earlier event of their key. */
export async function retryEvents(events: WaitingEvents, selected: readonly WaitingEvent[]): Promise<number> {
  await events.retry(selected.filter(({ dueInMs }) => dueInMs > 0))
  return selected.filter(({ isBehind }) => !isBehind).length
}

async function openPool(name: string, url: string, statementMs: number | undefined): Promise<Opened> {
  const { databaseOf } = await import('../../../transaction/internal.ts')
  const { handle, close } = await openDatabase(url, statementMs)
  return { database: databaseOf(name, handle), close }
}

/** A file of the transaction manager needs `openSqlite`, which respects a prepared branch. That would add a table to an ORM's file. */
async function openFile(name: string, url: string): Promise<Opened> {
  if (await hasTable(url, 'fenbu_prepared')) return await openPool(name, url, undefined)
  const { sqliteOf } = await import('../../../sql/connection/sqlite/index.ts')
  const { TABLE_SQL } = await import('../../../sql/internal.ts')
  const connection = (await sqliteOf(url)).connect()
  connection.exec(`pragma busy_timeout = ${BUSY_MS}`)
  const session = {
    handle: connection,
    query: async <Row>(text: string, values: readonly unknown[] = []) =>
      connection.query<Row>(text, values).rows,
    lend: () => connection,
    release() {},
  }
  const dialect = { tables: TABLE_SQL.sqlite, isRefusal: () => false }
  return { database: { name, dialect, open: async () => session }, close: () => connection.close() }
}
