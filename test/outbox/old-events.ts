// The outbox tables and rows of the event rows 1 to 5, written with plain SQL in any number.
import { createHash } from 'node:crypto'
import { oldTableSql } from './event-rows.ts'

/** Adds `fenbu_outbox` to a database that has the present tables. */
export async function createOldTable(query, dialect) {
  for (const text of oldTableSql(dialect)) await query(text)
}

async function insert(query, table, columns, numbers, rowOf) {
  for (let at = 0; at < numbers; at += 2_000) {
    const rows = Array.from(
      { length: Math.min(2_000, numbers - at) },
      (_, offset) => `(${rowOf(at + offset)})`,
    )
    await query(`insert into ${table} (${columns}) values ${rows}`)
  }
}

/** Stores the events 0 to `count` - 1 without options. */
export function storePlain(query, topic, count) {
  return insert(
    query,
    'fenbu_outbox',
    'message_id, topic, event',
    count,
    (n) => `'${topic}-${n}/1', '${topic}', '${n}'`,
  )
}

/** Stores the events 0 to `count` - 1 of a topic with a custom route. The key of each is its remainder by `keys`. */
export function storeRouted(query, topic, count, keys) {
  const stored = `#.routed.${topic}`
  return insert(query, 'fenbu_event', 'message_id, topic, event, options, key_hash, seq', count, (n) => {
    const hash = createHash('sha256')
      .update(JSON.stringify([stored, `${n % keys}`]))
      .digest('hex')
    return `'${topic}-${n}/1', '${stored}', '${n}', '{"key":"${n % keys}"}', '${hash}', ${n + 1}`
  })
}
