/** Inserts events of the topic `placed` as if one had been stored in each ms. `key` is an SQL expression of their number `n`. */
export function backlogSql(key, count) {
  const columns = 'message_id, topic, event, due_ms'
  const values = `n || '/1', 'placed', json_build_object('order', n), ${Date.now() - count} + n`
  const series = `from generate_series(1, ${count}) as n`
  if (key === undefined) return `insert into fenbu_outbox (${columns}) select ${values} ${series}`

  return `insert into fenbu_event (${columns}, options, key_hash, seq)
    select ${values}, '{"key":"' || ${key} || '"}', encode(sha256((${key})::text::bytea), 'hex'), n ${series}`
}
