import { createHash } from 'node:crypto'
import { checkKnownOptions, shown } from '../../base/index.ts'
import type { SendOptions } from '../../mq/client/index.ts'
import {
  KEY_AND_DELAY_OPTIONS,
  type KeyAndDelayOptions,
  resolveKeyAndDelay,
} from '../../mq/client/internal.ts'
import { isConflict, txError } from '../errors.ts'
import { withSession } from '../resource/operations.ts'
import type { TableDatabase } from '../resource/resource-manager.ts'
import { tableIn } from '../resource/table-names.ts'
import type { EventRow, KeyedTableNames, Statement } from '../resource/tables.ts'
import { type StoredHeaders, storedHeadersOf, topicWithHeaders } from './event-headers.ts'
import type { EventTraces, TraceHeaders } from './event-traces.ts'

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
  /** The trace context of the `publish` call. */
  readonly trace?: TraceHeaders
  /** Added by a relay before it publishes the event, so that the next one flags its copy. */
  readonly leased?: true
}

/** By database: the result of `TableSql.valueBytesMax`. */
const sizeLimits = new WeakMap<TableDatabase, number>()

/** Reads the size above which `storeEventStatements` refuses an event, if the database has one. */
export async function readSizeLimit(database: TableDatabase): Promise<void> {
  const valueBytesMax = database.dialect.tables!.valueBytesMax
  if (valueBytesMax) sizeLimits.set(database, await withSession(database, valueBytesMax))
}

/** The databases whose events carry their trace. */
const tracedDatabases = new WeakMap<TableDatabase, EventTraces>()

/** Lets `withTrace` add the trace context to the events of a database. It must have the table `fenbu_event`. */
export function storeTracesIn(database: TableDatabase, traces: EventTraces): void {
  tracedDatabases.set(database, traces)
}

/** Adds the active trace context, if there is one, to the options of an event. */
export function withTrace(
  database: TableDatabase,
  options: StoredOptions | undefined,
): StoredOptions | undefined {
  const trace = tracedDatabases.get(database)?.current()
  return trace === undefined ? options : { ...options, trace }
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
 * The statements that store an event. Run them in order, with no statement of another event between them.
 *
 * An event with options goes to `fenbu_event`, because `fenbu_outbox` has no column for them, and adding one would wait for
 * prepared branches. Throws `TX_EVENT_TOO_LARGE` if the database cannot take the event.
 */
export function storeEventStatements(
  database: TableDatabase,
  row: EventRow,
  options: StoredOptions | undefined,
): readonly Statement[] {
  const topic = options?.headers ? topicWithHeaders(row.topic) : row.topic
  const values = [row.message_id, topic, row.event]
  if (options !== undefined) values.push(JSON.stringify(options))
  checkSize(database, row, values)
  if (options === undefined) {
    const table = tableIn(database, 'fenbu_outbox')
    return [[`insert into ${table} (message_id, topic, event) values ($1, $2, $3)`, values]]
  }
  const tables = keyedTablesIn(database)
  if (options.key === undefined)
    return [
      [`insert into ${tables.events} (message_id, topic, event, options) values ($1, $2, $3, $4)`, values],
    ]
  const keyHash = createHash('sha256')
    .update(JSON.stringify([row.topic, options.key]))
    .digest('hex')
  return database.dialect.tables!.keyedEvents.append(tables, values, keyHash)
}

/**
 * Adds the event's key to the message of a conflict over its counter, which the database reports without naming a row. The error
 * remains the driver's or the ORM's own object, by which the application's retry logic recognises it.
 */
export function withKeyNamed(
  error: unknown,
  database: TableDatabase,
  { topic }: EventRow,
  options: StoredOptions | undefined,
): unknown {
  const hasCounter = options?.key !== undefined && database.dialect.tables!.keyedEvents.counterColumns
  if (!hasCounter || !(error instanceof Error) || !isConflict(error)) return error

  const { message, stack } = error
  const explained = `${message} (a concurrent transaction has also published to ${shown(topic)} with the key ${shown(options.key)}: retry this transaction)`
  Reflect.set(error, 'message', explained)
  // Node prints the stack, which has a copy of the message.
  Reflect.set(
    error,
    'stack',
    stack?.replace(message, () => explained),
  )
  return error
}

export function keyedTablesIn(database: TableDatabase): KeyedTableNames {
  return { events: tableIn(database, 'fenbu_event'), keys: tableIn(database, 'fenbu_event_key') }
}

function checkSize(database: TableDatabase, { topic }: EventRow, values: readonly string[]): void {
  const bytesMax = sizeLimits.get(database)
  if (bytesMax === undefined) return
  const bytes = values.reduce((sum, value) => sum + Buffer.byteLength(value), 0)
  if (bytes <= bytesMax) return
  throw txError(
    'TX_EVENT_TOO_LARGE',
    `the event for ${shown(topic)} has ${bytes} bytes with its id, topic and key, and ${database.name} takes ${bytesMax}, about half of its max_allowed_packet: publish a reference to the data, or raise that setting and restart this process`,
  )
}
