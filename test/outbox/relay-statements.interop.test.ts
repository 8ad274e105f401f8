import pg from 'pg'
import { expect, it, onTestFinished } from 'vitest'
import { openOutbox } from '../../src/transaction/index.ts'
import { startRealPgBouncer } from '../interop/real-pgbouncer.ts'
import { openDatabase, recordingTopic } from '../sql/clients/databases.ts'
import { insertEvent } from './event-rows.ts'
import { expectSharedBacklog } from './shared-backlog.ts'
import { openVirtualOutbox } from './virtual-outbox.ts'

function openPool(url: string) {
  const pool = new pg.Pool({ connectionString: url })
  onTestFinished(() => pool.end())
  return pool
}

it('two relays share a backlog behind PgBouncer, and leave its connection with the default planner settings', async () => {
  const pooler = await startRealPgBouncer((await openDatabase('postgres')).url, ['default_pool_size = 1'])
  onTestFinished(() => pooler.stop())
  const open = (client, options) => openOutbox(client, { service: 'shop', ...options })
  await expectSharedBacklog(pooler.url, open, open)
  expect((await openPool(pooler.url).query('show enable_seqscan')).rows).toEqual([{ enable_seqscan: 'on' }])
})

it.each([{}, { key: 'k' }])(
  'with pg, the relay needs one round trip before it publishes an event with the options %o',
  async (options) => {
    const pool = openPool((await openDatabase('postgres')).url)
    const texts = []
    pool.on('connect', (client) => {
      const query = client.query.bind(client)
      client.query = (statement, ...rest) =>
        texts.push(statement.text ?? statement) && query(statement, ...rest)
    })
    const before = []
    const topic = { ...recordingTopic('key' in options), publish: async () => void before.push(...texts) }
    const { outbox } = await openVirtualOutbox(pool, [topic])
    // The first batch also looks for old rows.
    await outbox.flush()
    const tx = await pool.connect()
    await tx.query('begin')
    await outbox.publish(tx, topic, 1, options)
    await tx.query('commit').finally(() => tx.release())

    texts.length = 0
    await outbox.close()
    expect(before.filter((text) => text.includes('fenbu_'))).toEqual([
      expect.stringMatching(/^begin.*commit$/s),
    ])
  },
)

it('on PostgreSQL, the relay deletes a published event that another transaction updates meanwhile', async () => {
  const { url, query } = await openDatabase('postgres')
  const pool = openPool(url)
  const other = await pool.connect()
  onTestFinished(() => other.release())
  const publish = () => other.query('begin; update fenbu_event set due_ms = due_ms + 1')
  const { outbox } = await openVirtualOutbox(pool, [{ name: 'placed', publish }])
  await query(insertEvent('placed'))

  const flushed = outbox.flush()
  const waiting = `select from pg_stat_activity where datname = current_database() and wait_event_type = 'Lock'`
  await expect.poll(() => query(waiting)).toHaveLength(1)
  await other.query('commit')
  await flushed
  expect(await query('select from fenbu_event')).toEqual([])
})
