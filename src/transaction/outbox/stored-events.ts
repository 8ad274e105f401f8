// The statements of `publishAll`.
import { randomUUID } from 'node:crypto'
import {
  type EventRow,
  KEYED_EVENT_COLUMNS,
  type Statement,
  type TableDatabase,
  tableIn,
  valuesSql,
} from '../../platform/sql/internal.ts'
import type { EventTopic } from './event-topic.ts'
import {
  columnValuesOf,
  keyedTablesIn,
  keyHashOf,
  type StoredOptions,
  valueBytesMaxOf,
} from './stored-event.ts'

export interface NewEvent {
  readonly row: EventRow
  readonly stored: StoredOptions | undefined
}

/** Texts become parameters, and numbers become literals. */
type Row = readonly (string | number)[]

/** The rows of one insert. */
interface Batch {
  readonly rows: readonly Row[]
  /** An SQL condition that holds after the insert, until that is rolled back. */
  readonly isStored: string
  textOf(expressions: readonly (readonly string[])[], condition: string | undefined): string
}

/** Most rows of one statement. They have up to five parameters, of which Prisma takes 32,767. */
const ROWS_MAX = 500
/** Most bytes of the values of one statement, unless it has a single row. */
const BYTES_MAX = 1024 * 1024
/** Room for the text around the values of a row, in bytes. */
const ROW_BYTES = 100

/**
 * The inserts that store events of one topic. Run them in order, with no statement of another event between them.
 * Throws `TX_EVENT_TOO_LARGE` if the database cannot take one of the events.
 *
 * The first has the `condition`, and the others store events only while its row exists. After a rollback between two of them,
 * also to a savepoint, the rest would otherwise commit with the connection's next transaction.
 */
export function insertsOfEvents(
  database: TableDatabase,
  topic: EventTopic,
  events: readonly NewEvent[],
  condition: string | undefined,
): readonly Statement[] {
  const plain: Row[] = []
  const withoutKey: Row[] = []
  const withKey: Row[] = []
  const counts = new Map<string, number>()
  let countMax = 0
  for (const { row, stored } of events) {
    const values = columnValuesOf(database, topic, row, stored)
    if (stored === undefined) plain.push(values)
    else if (stored.key === undefined) withoutKey.push(values)
    else {
      const hash = keyHashOf(topic, stored.key)
      const position = (counts.get(hash) ?? 0) + 1
      counts.set(hash, position)
      countMax = Math.max(countMax, position)
      withKey.push([...values, hash, position])
    }
  }

  const sql = database.dialect.tables!
  const { reserve, reservedAfter } = sql.keyedEvents
  const tables = keyedTablesIn(database)
  const bytesMax = Math.min(BYTES_MAX, valueBytesMaxOf(database))
  const into = (table: string, columns: string, rows: readonly Row[], selected?: string): Batch[] =>
    [...batchesOf(rows, bytesMax)].map((batch) => ({
      rows: batch,
      isStored: hasRowSql(table, 'message_id', batch),
      textOf: (expressions, condition) =>
        selected === undefined && condition === undefined
          ? `insert into ${table} (${columns}) ${valuesSql(expressions)}`
          : `insert into ${table} (${columns}) select ${selected ?? '*'} from ${sql.givenRows(expressions, condition ?? 'true')}`,
    }))

  // All counters are locked first and in one order, so two calls with common keys cannot deadlock. One more counter, of no
  // key, gives `isStored` a row that only this call has written. The sweep deletes it like any other.
  const hashes = counts.size === 0 ? [] : [randomUUID(), ...[...counts.keys()].sort()].map((hash) => [hash])
  const counters: Batch[] = reserve
    ? [...batchesOf(hashes, bytesMax)].map((batch) => ({
        rows: batch,
        isStored: hasRowSql(tables.keys, 'key_hash', batch),
        textOf: (expressions, condition) => reserve(tables, expressions.flat(), countMax, condition),
      }))
    : []

  const numbered = `column1, column2, column3, column4, column5, ${reservedAfter(tables, 'column5', countMax)} + column6`
  const batches = [
    ...counters,
    ...into(tables.events, `${KEYED_EVENT_COLUMNS}, seq`, withKey, numbered),
    ...into(tables.events, 'message_id, topic, event, options', withoutKey),
    ...into(tableIn(database, 'fenbu_outbox'), 'message_id, topic, event', plain),
  ]
  return batches.map((batch, at) => statementOf(batch, at === 0 ? condition : batches[0]?.isStored))
}

/** The condition that the first of the rows is stored. Its first value is one of fenbu's ids, which need no escaping. */
function hasRowSql(table: string, column: string, [first]: readonly Row[]): string {
  return `exists (select 1 from ${table} earlier where earlier.${column} = '${first?.[0]}')`
}

function statementOf({ rows, textOf }: Batch, condition: string | undefined): Statement {
  const values: string[] = []
  const expressionOf = (value: string | number): string =>
    typeof value === 'number' ? String(value) : `$${values.push(value)}`
  const expressions = rows.map((row) => row.map(expressionOf))
  return [textOf(expressions, condition), values]
}

function* batchesOf(rows: readonly Row[], bytesMax: number): Generator<readonly Row[]> {
  let batch: Row[] = []
  let bytes = 0
  for (const row of rows) {
    const rowBytes = row.reduce<number>((sum, value) => sum + Buffer.byteLength(String(value)), ROW_BYTES)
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
