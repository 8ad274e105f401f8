// The statements that store events in the application's transaction.
import { randomUUID } from 'node:crypto'
import { shown } from '../../platform/base/index.ts'
import { engineError } from '../../platform/engines/index.ts'
import { lacksPrivilege } from '../../sql/index.ts'
import { type Statement, type TableDatabase, tableIn, txError, withSession } from '../../sql/internal.ts'
import type { RoutedTopic } from '../destinations/destination.ts'
import { KEY_COUNTERS } from '../store/key-counters.ts'
import { OLD_COLUMN_VALUES, OLD_COLUMNS } from '../store/old-rows.ts'
import { keyHashOf, type StoredOptions } from '../store/stored-event.ts'
import type { EventTraces } from './event-traces.ts'

export interface NewEvent {
  readonly messageId: string
  /** The event as JSON. */
  readonly text: string
  readonly stored: StoredOptions
}

/** By column. Texts become parameters, numbers become literals, and a missing value is null. */
type Row = Readonly<Record<string, string | number>>

interface StoreSettings {
  /** The result of `TableSql.valueBytesMax`. */
  readonly bytesMax: number
  readonly traces: EventTraces | undefined
  /** False if the role lacks the privileges to delete an event. */
  readonly mayDelete: boolean
}

/** Most rows of one statement. They have up to seven parameters, of which Prisma takes 32,767. */
const ROWS_MAX = 500
/** Most bytes of the values of one statement, unless it has a single row. */
const BYTES_MAX = 1024 * 1024
/** Room for the text around the values of a row, in bytes. */
const ROW_BYTES = 150

const settings = new WeakMap<TableDatabase, StoreSettings>()

/** Prepares `insertsOf` and `checkMayDelete` for a database. It reads the size above which an event is refused, if the database has one. */
export async function configureInserts(
  database: TableDatabase,
  traces: EventTraces | undefined,
  isRelaying: boolean,
): Promise<void> {
  const { valueBytesMax, queryAlone, dialect } = database.dialect.tables!
  const bytesMax = valueBytesMax ? await withSession(database, valueBytesMax) : Number.POSITIVE_INFINITY

  // Only a role that does not relay may lack that privilege, which the catalog of MySQL does not show.
  const probe = `delete from ${tablesIn(database).events} where message_id is null`
  const mayDelete =
    isRelaying ||
    dialect === 'sqlite' ||
    (await withSession(database, (session) => queryAlone(session, probe, [])).then(
      () => true,
      (error) => !lacksPrivilege(error),
    ))
  settings.set(database, { bytesMax, traces, mayDelete })
}

/** Throws `ENGINE_TABLE_MISSING` if an event that fails its asynchronous check could not be deleted again. */
export function checkMayDelete(database: TableDatabase, { topic }: RoutedTopic): void {
  if (settings.get(database)?.mayDelete !== false) return

  const { events } = tablesIn(database)
  const text = `the check of the topic ${shown(topic.name)} is asynchronous, so the role must be able to delete an event that fails it; as the table's owner, run: grant select, delete on ${events} to ROLE, and restart this process`
  throw engineError('ENGINE_TABLE_MISSING', text)
}

/**
 * The inserts that store events of one topic with the active trace context. Run them in order, with no statement of another event
 * between them. Throws `TX_EVENT_TOO_LARGE` if the database cannot take one of the events.
 */
export function insertsOf(
  database: TableDatabase,
  topic: RoutedTopic,
  events: readonly NewEvent[],
): readonly Statement[] {
  const rows = events.map((event) => rowOf(database, topic, event))
  const [first] = rows
  return first !== undefined && rows.length === 1
    ? insertsOfOne(database, first)
    : insertsOfMany(database, rows)
}

function insertsOfOne(database: TableDatabase, row: Row): readonly Statement[] {
  const values: string[] = []
  const columns = Object.keys(row)
  const expressions = expressionsOf(row, columns, values)
  const insert = (seq: string): string =>
    `${intoSql(database, columns)} values (${expressions}, ${OLD_COLUMN_VALUES}, ${seq})`

  const hash = row['key_hash']
  if (typeof hash !== 'string') return [[insert('0'), values]]
  const counters = KEY_COUNTERS[database.dialect.tables!.dialect]
  return counters.append(tablesIn(database), hash, values, insert)
}

/**
 * Each insert after the first stores events only while the row of the first exists. After a rollback between two of them,
 * also to a savepoint, the rest would otherwise commit with the connection's next transaction.
 */
function insertsOfMany(database: TableDatabase, rows: readonly Row[]): readonly Statement[] {
  const sql = database.dialect.tables!
  const counters = KEY_COUNTERS[sql.dialect]
  const tables = tablesIn(database)
  const bytesMax = Math.min(BYTES_MAX, settings.get(database)?.bytesMax ?? BYTES_MAX)
  const statements: Statement[] = []
  let isStored = 'true'
  const add = (text: string, values: readonly string[], table: string, column: string): void => {
    // The first value is one of fenbu's ids, which need no escaping.
    if (statements.push([text, values]) === 1)
      isStored = `exists (select 1 from ${table} earlier where earlier.${column} = '${values[0]}')`
  }

  const counts = new Map<string, number>()
  let countMax = 0
  const keyed = rows.flatMap((row) => {
    const hash = row['key_hash']
    if (typeof hash !== 'string') return []
    const position = (counts.get(hash) ?? 0) + 1
    counts.set(hash, position)
    countMax = Math.max(countMax, position)
    return { ...row, position }
  })

  // All counters are locked first and in one order, so two calls with common keys cannot deadlock. One more counter, of no
  // key, gives `isStored` a row that only this call has written. The sweep deletes it like any other.
  const hashes = counts.size === 0 ? [] : [randomUUID(), ...[...counts.keys()].sort()]
  for (const batch of batchesOf(
    hashes.map((hash) => ({ hash })),
    bytesMax,
  )) {
    const values = batch.map(({ hash }) => hash)
    const parameters = values.map((_, at) => `$${at + 1}`)
    const text = counters.reserve?.(tables, parameters, countMax, isStored)
    if (text !== undefined) add(text, values, tables.keys, 'key_hash')
  }

  const keyless = rows.filter((row) => row['key_hash'] === undefined)
  for (const batch of [...batchesOf<Row>(keyed, bytesMax), ...batchesOf(keyless, bytesMax)]) {
    const values: string[] = []
    const given = [...new Set(batch.flatMap(Object.keys))]
    const columnOf = (name: string): string => `column${given.indexOf(name) + 1}`
    const columns = given.filter((name) => name !== 'position')
    const seq = given.includes('position')
      ? `${counters.reservedAfter(tables, columnOf('key_hash'), countMax)} + ${columnOf('position')}`
      : '0'
    const source = sql.givenRows(
      batch.map((row) => expressionsOf(row, given, values)),
      isStored,
    )
    const text = `${intoSql(database, columns)} select ${columns.map(columnOf)}, ${OLD_COLUMN_VALUES}, ${seq} from ${source}`
    add(text, values, tables.events, 'message_id')
  }
  return statements
}

function rowOf(database: TableDatabase, { topic, destination }: RoutedTopic, event: NewEvent): Row {
  const { key, atMs, headers } = event.stored
  const row = {
    message_id: event.messageId,
    destination,
    event: event.text,
    ...(key !== undefined && { event_key: key, key_hash: keyHashOf(topic.name, key) }),
    ...(atMs !== undefined && { deliver_at_ms: atMs }),
    ...(headers && { headers: JSON.stringify(headers) }),
  }
  const { bytesMax = Number.POSITIVE_INFINITY, traces } = settings.get(database) ?? {}
  const bytes = Number.isFinite(bytesMax) ? bytesOf(row) : 0
  if (bytes > bytesMax)
    throw txError(
      'TX_EVENT_TOO_LARGE',
      `the event for ${shown(topic.name)} has ${bytes} bytes with its id, destination and key, and ${database.name} takes ${bytesMax}, about half of its max_allowed_packet: publish a reference to the data, or raise that setting and restart this process`,
    )

  // A trace that does not fit is dropped, so that it never fails the event.
  const current = traces?.current()
  const trace = current && JSON.stringify(current)
  return trace && bytes + Buffer.byteLength(trace) <= bytesMax ? { ...row, trace } : row
}

function intoSql(database: TableDatabase, columns: readonly string[]): string {
  return `insert into ${tablesIn(database).events} (${columns}, ${OLD_COLUMNS}, seq)`
}

/** Appends the parameters to `values`. */
function expressionsOf(row: Row, columns: readonly string[], values: string[]): readonly string[] {
  return columns.map((column) => {
    const value = row[column]
    return typeof value === 'string' ? `$${values.push(value)}` : String(value ?? null)
  })
}

function tablesIn(database: TableDatabase): { readonly events: string; readonly keys: string } {
  return { events: tableIn(database, 'fenbu_event'), keys: tableIn(database, 'fenbu_event_key') }
}

function bytesOf(row: Row): number {
  return Object.values(row).reduce<number>((sum, value) => sum + Buffer.byteLength(String(value)), 0)
}

function* batchesOf<Each extends Row>(rows: readonly Each[], bytesMax: number): Generator<readonly Each[]> {
  let batch: Each[] = []
  let bytes = 0
  for (const row of rows) {
    const rowBytes = ROW_BYTES + bytesOf(row)
    if (batch.length === ROWS_MAX || (batch.length > 0 && bytes + rowBytes > bytesMax)) {
      yield batch
      batch = []
      bytes = 0
    }
    batch.push(row)
    bytes += rowBytes
  }
  if (batch.length > 0) yield batch
}
