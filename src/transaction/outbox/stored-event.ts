import { createHash } from 'node:crypto'
import type { SendOptions } from '../../mq/index.ts'
import { KEY_AND_DELAY_OPTIONS, type KeyAndDelayOptions, resolveKeyAndDelay } from '../../mq/shared.ts'
import { checkKnownOptions, shown } from '../../platform/base/index.ts'
import type { EventRow, KeyedTableNames, Statement, TableDatabase } from '../../platform/sql/internal.ts'
import { rowSql, tableIn, txError, withSession } from '../../platform/sql/internal.ts'
import { type StoredHeaders, storedHeadersOf } from './event-headers.ts'
import type { EventTopic } from './event-topic.ts'
import type { EventTraces } from './event-traces.ts'
import { storedTopicOf } from './stored-topic.ts'
import { traceSuffix } from './stored-trace.ts'

/** Options of `tx.publish` and `outbox.publish`. A delay counts from that call, not from the commit. */
export interface PublishOptions extends KeyAndDelayOptions {
  /**
   * Headers of the message: strings, finite numbers, booleans and null, with up to 16 KiB as JSON. Those that are `undefined` or
   * describe a delivery are left out, so a handler can forward its own. The relay sets `fenbu-gid`.
   */
  readonly headers?: SendOptions['headers']
}

const PUBLISH_OPTIONS: readonly string[] = [...KEY_AND_DELAY_OPTIONS, 'headers']

/** The column `options` of `fenbu_event`, which is stored as JSON. */
export interface StoredOptions {
  readonly key?: string
  /** Earliest time of delivery, in ms since 1970. */
  readonly atMs?: number
  readonly headers?: StoredHeaders
}

interface StoreSettings {
  /** The result of `TableSql.valueBytesMax`. */
  readonly bytesMax: number
  readonly traces: EventTraces | undefined
}

const settings = new WeakMap<TableDatabase, StoreSettings>()

/** Prepares `storeEventStatements` for a database. It reads the size above which an event is refused, if the database has one. */
export async function configureStore(
  database: TableDatabase,
  traces: EventTraces | undefined,
): Promise<void> {
  const { valueBytesMax } = database.dialect.tables!
  const bytesMax = valueBytesMax ? await withSession(database, valueBytesMax) : Number.POSITIVE_INFINITY
  settings.set(database, { bytesMax, traces })
}

/** Validates the options of an event; undefined if it has no key, delay or header. Throws `OPTION_…`. */
export function storedOptionsOf(
  where: string,
  topic: { readonly ordered?: boolean },
  options: PublishOptions,
): StoredOptions | undefined {
  checkKnownOptions(where, options, PUBLISH_OPTIONS)
  const nowMs = Date.now()
  const { key, delayMs } = resolveKeyAndDelay(where, options, topic.ordered === true, nowMs)
  const headers = options.headers === undefined ? undefined : storedHeadersOf(where, options.headers)

  if (key === undefined && delayMs === 0 && headers === undefined) return undefined
  return {
    ...(key !== undefined && { key }),
    ...(delayMs > 0 && { atMs: nowMs + delayMs }),
    ...(headers && { headers }),
  }
}

/**
 * The statements that store an event with the active trace context. Run them in order, with no statement of another event between them.
 *
 * An event with options goes to `fenbu_event`, because `fenbu_outbox` has no column for them, and adding one would wait for
 * prepared branches. Throws `TX_EVENT_TOO_LARGE` if the database cannot take the event.
 * With a `condition`, there is one statement, which stores the event only if that holds.
 */
export function storeEventStatements(
  database: TableDatabase,
  eventTopic: EventTopic,
  row: EventRow,
  options: StoredOptions | undefined,
  condition?: string,
): readonly Statement[] {
  const values = columnValuesOf(database, eventTopic, row, options)
  if (options === undefined) {
    const table = tableIn(database, 'fenbu_outbox')
    return [[`insert into ${table} (message_id, topic, event) ${rowSql('$1, $2, $3', condition)}`, values]]
  }
  const tables = keyedTablesIn(database)
  if (options.key === undefined)
    return [
      [
        `insert into ${tables.events} (message_id, topic, event, options) ${rowSql('$1, $2, $3, $4', condition)}`,
        values,
      ],
    ]
  return database.dialect.tables!.keyedEvents.append(
    tables,
    values,
    keyHashOf(eventTopic, options.key),
    condition,
  )
}

/** The message id, the topic, the event with the active trace context, and any options. Throws `TX_EVENT_TOO_LARGE`. */
export function columnValuesOf(
  database: TableDatabase,
  eventTopic: EventTopic,
  row: EventRow,
  options: StoredOptions | undefined,
): readonly string[] {
  const topic = storedTopicOf(eventTopic, options?.headers !== undefined)
  const optionValues = options === undefined ? [] : [JSON.stringify(options)]
  const spareBytes = checkSize(database, row, [row.message_id, topic, row.event, ...optionValues])

  // A trace that does not fit is dropped, so that it never fails the event.
  const trace = settings.get(database)?.traces?.current()
  const suffix = trace === undefined ? '' : traceSuffix(trace)
  const event = suffix.length <= spareBytes ? row.event + suffix : row.event
  return [row.message_id, topic, event, ...optionValues]
}

/** The keys of a custom route have their own order, so that a relay that leaves these events alone does not wait behind them. */
export function keyHashOf(topic: EventTopic, key: string): string {
  return createHash('sha256')
    .update(JSON.stringify([storedTopicOf(topic, false), key]))
    .digest('hex')
}

/** The most bytes that the values of one statement may have. */
export function valueBytesMaxOf(database: TableDatabase): number {
  return settings.get(database)?.bytesMax ?? Number.POSITIVE_INFINITY
}

export function keyedTablesIn(database: TableDatabase): KeyedTableNames {
  return { events: tableIn(database, 'fenbu_event'), keys: tableIn(database, 'fenbu_event_key') }
}

/** Returns the number of further bytes that the database would take. */
function checkSize(database: TableDatabase, { topic }: EventRow, values: readonly string[]): number {
  const bytesMax = valueBytesMaxOf(database)
  if (bytesMax === Number.POSITIVE_INFINITY) return bytesMax
  const bytes = values.reduce((sum, value) => sum + Buffer.byteLength(value), 0)
  if (bytes <= bytesMax) return bytesMax - bytes
  throw txError(
    'TX_EVENT_TOO_LARGE',
    `the event for ${shown(topic)} has ${bytes} bytes with its id, topic and key, and ${database.name} takes ${bytesMax}, about half of its max_allowed_packet: publish a reference to the data, or raise that setting and restart this process`,
  )
}
