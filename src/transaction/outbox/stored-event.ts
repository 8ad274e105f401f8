import { createHash } from 'node:crypto'
import { checkKnownOptions, shown } from '../../base/index.ts'
import {
  KEY_AND_DELAY_OPTIONS,
  type KeyAndDelayOptions,
  resolveKeyAndDelay,
} from '../../mq/client/internal.ts'
import { txError } from '../errors.ts'
import { withSession } from '../resource/operations.ts'
import type { TableDatabase } from '../resource/resource-manager.ts'
import { tableIn } from '../resource/table-names.ts'
import type { EventRow, KeyedTableNames, Statement } from '../resource/tables.ts'

/** Options of `tx.publish`. A delay counts from that call, not from the commit. */
export type PublishOptions = KeyAndDelayOptions

/** The column `options` of `fenbu_event`, which is stored as JSON. */
export interface StoredOptions {
  readonly key?: string
  /** Earliest time of delivery, in ms since 1970. */
  readonly atMs?: number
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

/** Validates the options of an event; undefined if it has neither a key nor a delay. Throws `OPTION_…`. */
export function storedOptionsOf(
  where: string,
  topic: { readonly ordered?: boolean },
  options: PublishOptions,
): StoredOptions | undefined {
  checkKnownOptions(where, options, KEY_AND_DELAY_OPTIONS)
  const nowMs = Date.now()
  const { key, delayMs } = resolveKeyAndDelay(where, options, topic.ordered === true, nowMs)
  if (key !== undefined) return { key }
  return delayMs > 0 ? { atMs: nowMs + delayMs } : undefined
}

/**
 * The statements that store an event. Run them in order, with no statement of another event between them.
 *
 * An event with options goes to `fenbu_event`: the released relay reads `fenbu_outbox`, and would publish it early or out of
 * order. Throws `TX_EVENT_TOO_LARGE` if the database cannot take the event.
 */
export function storeEventStatements(
  database: TableDatabase,
  row: EventRow,
  options: StoredOptions | undefined,
): readonly Statement[] {
  const values = [row.message_id, row.topic, row.event]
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
