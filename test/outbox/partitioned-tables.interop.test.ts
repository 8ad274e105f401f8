// Rows in different partitions of a PostgreSQL table can have the same `ctid`.
import { expect, it } from 'vitest'
import { connect as connectSessions } from '../../src/session/index.ts'
import { openOutbox } from '../../src/transaction/index.ts'
import { sharedPostgres } from '../interop/shared-engines.ts'
import { closing, recordingTopic } from '../sql/clients/databases.ts'
import { openDatabase } from '../workflow/faults/databases.ts'
import { insertEvents } from './event-rows.ts'

async function open() {
  const { url } = await sharedPostgres()
  return { url, ...(await closing(openDatabase(url, 1))) }
}

/** Values of `column` that begin with "a" go to one partition, and later ones to another. */
async function partition(query, table, column) {
  for (const text of [
    `alter table ${table} rename to plain`,
    `create table ${table} (like plain including all) partition by range (${column})`,
    `create table low partition of ${table} for values from (minvalue) to ('b')`,
    `create table high partition of ${table} default`,
  ])
    await query(text)
}

it.each([
  ['without a key', '', ''],
  ['with a key', ', event_key, key_hash, seq', `, 'k', id, 1`],
])('a relay of events %s leaves the other partitions unchanged', async (_, columns, values) => {
  const { client, query } = await open()
  const topic = recordingTopic(columns !== '')
  await (await openOutbox(client, { service: 'shop', topics: [topic] })).close()
  await partition(query, 'fenbu_event', 'message_id')
  for (const [name, ids] of [
    [topic.name, `select 'a'`],
    ['other', `select 'b' || generate_series(1, 9)`],
  ])
    await query(
      insertEvents(
        name,
        `select id || '/1', '1'${values} from (${ids}) as ids (id)`,
        `message_id, event${columns}`,
      ),
    )
  const others = await query('table high')

  await (await closing(openOutbox(client, { service: 'shop', topics: [topic] }))).flush()
  expect([topic.events(), await query('table low'), await query('table high')]).toEqual([[1], [], others])
})

it('a sweep of sessions does not wait for a locked row of another partition', async () => {
  const { url, query } = await open()
  const sessions = await closing(
    connectSessions(url, { namespace: 'shop', sweepIntervalMs: 0, timeoutMs: 30_000 }),
  )
  await sessions.sweep()
  await partition(query, 'fenbu_session', 'id')
  await query(`insert into fenbu_session values ('a', 'v', 'r', null, 1), ('b', 'v', 'r', null, 1)`)

  await query('begin; table high for update')
  expect(await sessions.sweep()).toBe(1)
})
