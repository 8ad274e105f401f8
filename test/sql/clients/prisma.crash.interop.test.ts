import { createRequire } from 'node:module'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { openInbox, openOutbox } from '../../../src/transaction/index.ts'
import { closing, openShop, recordingTopic } from './databases.ts'
import { itFailsAfterServerRollback, itWorksInLocalTransactions } from './local-contract.ts'
import { itJoinsDistributedTransactions } from './xa-contract.ts'

describe('Prisma on PostgreSQL', () => {
  itWorksInLocalTransactions('prisma', 'postgres')
  itJoinsDistributedTransactions('prisma', 'postgres')

  it('adds one statement to the transaction for each event', async () => {
    const { client } = await openShop('prisma', 'postgres')
    const topic = recordingTopic(true)
    const plain = { ...recordingTopic(), name: 'plain' }
    const outbox = await closing(openOutbox(client, { service: 'shop', topics: [topic, plain] }))
    const adapter = createRequire(new URL('../../interop/package.json', import.meta.url)).resolve(
      '@prisma/adapter-pg',
    )
    const query = vi.spyOn(createRequire(adapter)('pg').Client.prototype, 'query')
    onTestFinished(() => query.mockRestore())
    const statements = await client.$transaction(async (tx) => {
      await tx.$queryRawUnsafe('select 1 as start')
      await outbox.publish(tx, plain, 1)
      await outbox.publish(tx, topic, 2, { key: 'k' })
      const sent = query.mock.calls.map(([{ text }], at) => ({ text, on: query.mock.contexts[at] }))
      const start = sent.findIndex(({ text }) => text === 'select 1 as start')
      return sent.filter(({ on }, at) => at > start && on === sent[start].on).map(({ text }) => text)
    })
    expect(statements).toEqual([
      expect.stringMatching(/^insert into/),
      expect.stringContaining('insert into'),
    ])
  })

  it('keeps its tables in a schema of their own', async () => {
    const { client, transaction, query } = await openShop('prisma', 'postgres')
    const topic = recordingTopic()
    const outbox = await closing(openOutbox(client, { service: 'shop', topics: [topic], schema: 'Fenbu-1' }))
    const inbox = await closing(openInbox(client, { schema: 'Fenbu-1' }))
    await transaction((tx) =>
      inbox.once(tx, { consumer: 'c', messageId: '1' }, () => outbox.publish(tx, topic, 1)),
    )
    await expect.poll(topic.events).toEqual([1])
    expect(await query(`select distinct schemaname from pg_tables where tablename like 'fenbu%'`)).toEqual([
      { schemaname: 'Fenbu-1' },
    ])
  })
})

describe('Drizzle on MySQL', () => itFailsAfterServerRollback('drizzle', 'mysql'))

it('recognises the transaction of a pg client', async () => {
  const { client: pool } = await openShop('driver', 'postgres')
  const topic = recordingTopic()
  const outbox = await closing(openOutbox(pool, { service: 'shop', topics: [topic] }))
  const client = await pool.connect()
  await expect(outbox.publish(client, topic, 1)).rejects.toMatchObject({ code: 'TX_NOT_IN_TRANSACTION' })
  await client.query('begin')
  await outbox.publish(client, topic, 2)
  await client.query('commit').finally(() => client.release())
  await expect.poll(topic.events).toEqual([2])
})
