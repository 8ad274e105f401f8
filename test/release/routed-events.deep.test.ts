import { describe, expect, it } from 'vitest'
import { connect } from '../../src/index.ts'
import * as current from '../../src/transaction/index.ts'
import { openClient } from '../platform/orm/clients.mjs'
import { closing, openDatabase } from '../platform/orm/databases.ts'
import { buildVersions, importFrom } from './released-build.js'

const BUILDS = await buildVersions()
const FANOUT = { exchange: 'orders', exchangeType: 'fanout' }

describe.each(Object.keys(BUILDS))('a %s relay with topics of the same names', (version) => {
  it.each(['postgres', 'mysql', 'sqlite'])(
    'on %s neither publishes, deletes nor waits for the events of a custom route or a queue',
    async (dialect) => {
      const { url, query } = await openDatabase(dialect)
      const { client, transaction } = await closing(Promise.resolve(openClient('driver', url)))
      const app = await closing(connect('embedded:'))
      const plain = app.topic('plain', FANOUT)
      const steps = app.topic('steps', { ...FANOUT, ordered: true })
      const queue = app.queue('steps', { ordered: true })
      const received = []
      await queue.consume((job) => void received.push(job))
      await plain.subscribe('audit', (event) => void received.push(event))

      // A closed outbox still stores events.
      const writer = await current.openOutbox(client, { topics: [plain, steps, queue] })
      await writer.close()
      await transaction(async (tx) => {
        await writer.publish(tx, plain, 'plain')
        await writer.publish(tx, plain, 'with headers', { headers: { tenant: 'a' } })
        for (const event of ['step 1', 'step 2']) await writer.publish(tx, steps, event, { key: 'k' })
        await writer.publish(tx, queue, 'job', { key: 'k' })
      })
      const rows = () =>
        query(
          'select message_id, due_ms from fenbu_outbox union all select message_id, due_ms from fenbu_event order by 1',
        )
      const before = await rows()
      expect(before).toHaveLength(5)

      const sent = []
      const publish = async (event) => void sent.push(event)
      const topics = [
        { name: 'plain', publish },
        { name: 'steps', ordered: true, publish },
      ]
      const released = await importFrom(BUILDS[version], 'fenbu/transaction')
      const log = (await openDatabase('sqlite')).url
      const shop = dialect === 'sqlite' ? await closing(released.openSqlite(url)) : client
      const transactions = await closing(released.connect({ log, databases: { shop }, topics }))
      // 0733f47 has no keys.
      const own = version === '0733f47' ? ['own'] : ['own', 'own step']
      await transactions.run(async (tx) => {
        await tx.publish(topics[0], 'own')
        if (own.includes('own step')) await tx.publish(topics[1], 'own step', { key: 'k' })
      })
      await expect.poll(() => sent.toSorted()).toEqual(own)
      await expect.poll(rows).toEqual(before)
      await transactions.close()
      expect(sent.toSorted()).toEqual(own)

      await closing(current.openOutbox(client, { topics: [plain, steps, queue] }))
      await expect
        .poll(() => received.toSorted())
        .toEqual(['job', 'plain', 'step 1', 'step 2', 'with headers'])
      expect(received.filter((event) => event.startsWith('step'))).toEqual(['step 1', 'step 2'])
    },
  )
})
