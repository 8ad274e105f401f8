import { openOutbox } from 'fenbu/transaction'

/** Fills a new outbox with events of `topic`, as if one had been stored in each ms. `key` is an SQL expression of their number `n`. */
export async function storeBacklog(pool, topic, key, count) {
  await pool.query('drop table if exists fenbu_event')
  await storeTemplate(pool, topic)

  const storedMs = `${Date.now() - count} + n`
  const keyText = `(${key ?? 'null'})::text`
  await pool.query(`with template as (delete from fenbu_event returning *)
    insert into fenbu_event (message_id, destination, topic, options, event, stored_ms, due_ms, event_key, key_hash, seq)
    select n || '/1', destination, topic, options, json_build_object('order', n), ${storedMs}, ${storedMs},
      ${keyText}, encode(sha256(${keyText}::bytea), 'hex'), ${key === undefined ? 0 : 'n'}
    from template, generate_series(1, ${count}) as n`)
}

/** Stores one event, from which the backlog takes its destination. */
async function storeTemplate(pool, topic) {
  const outbox = await openOutbox(pool, { service: 'shop', topics: [topic], relay: false })
  const tx = await pool.connect()
  try {
    await tx.query('begin')
    await outbox.publish(tx, topic, {}, topic.ordered ? { key: 'template' } : {})
    await tx.query('commit')
  } finally {
    tx.release()
    await outbox.close()
  }
}
