// Rows of the outbox, as another process would store them.
import { TABLE_SQL } from '../../src/sql/internal.ts'

/** The stored destination of a custom topic of the service `shop`. */
export function destinationOf(topic: string): string {
  return JSON.stringify({ topic, service: 'shop' })
}

/** An insert of events of such a topic. `rows` is a query or a `values` list with these columns. */
export function insertEvents(topic: string, rows: string, columns = 'message_id, event'): string {
  return `insert into fenbu_event (${columns}, destination, topic, options)
    with given (${columns}) as (${rows}) select ${columns}, '${destinationOf(topic)}', '', '{}' from given`
}

/** An insert of one event with the id `a/1`. */
export function insertEvent(topic: string, json = '1'): string {
  return insertEvents(topic, `select 'a/1', '${json}'`)
}

/** The statements that create `fenbu_outbox`, which has the events without options up to version 5 of the rows. */
export function oldTableSql(dialect: string): readonly string[] {
  const { types, nowMs } = TABLE_SQL[dialect]
  return [
    `create table fenbu_outbox (message_id ${types.key} primary key, topic ${types.text} not null, event ${types.text} not null,
      due_ms bigint not null default (${nowMs})${dialect === 'mysql' ? ', taker varbinary(36)' : ''})`,
    'create index fenbu_outbox_index on fenbu_outbox (due_ms)',
  ]
}

/** For SQLite's `exec`. */
export const OLD_TABLE = oldTableSql('sqlite').join(';')

/** A trace as version 3 appends it to an event: the bits of its JSON in UTF-8, the highest first, with a tab for 1. */
export function traceSuffix(trace: object): string {
  const bits = [...Buffer.from(JSON.stringify(trace))].map((byte) => byte.toString(2).padStart(8, '0'))
  return bits.join('').replaceAll('0', ' ').replaceAll('1', '\t')
}
