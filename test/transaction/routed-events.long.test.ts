import { readFileSync } from 'node:fs'
import Libsql from 'libsql'
import { expect, it } from 'vitest'
import { connect } from '../../src/index.ts'
import { openOutbox } from '../../src/transaction/index.ts'
import { closing, openDatabase } from '../platform/orm/databases.ts'
import { fenbu } from '../tools/cli/command-line.ts'
import { openFileBank } from './file-bank.ts'
import { openVirtualOutbox, samplesOf } from './virtual-outbox.ts'

const FANOUT = { exchange: 'orders', exchangeType: 'fanout', routingKey: '' }
const ROWS = readFileSync(new URL('fixtures/event-rows-4.sql', import.meta.url), 'utf8')

/** Returns the list to which each event is added. */
async function listen(topic) {
  const received = []
  await topic.subscribe('audit', (event) => void received.push(event))
  return received
}

it('tx.publish reaches the fanout exchange that transactions.topics names', async () => {
  const { log, left } = await openFileBank()
  const transactions = { log, databases: { left }, topics: [{ name: 'placed', ...FANOUT }] }
  const app = await closing(connect('embedded:', { transactions }))
  const received = await listen(app.topic('other name', FANOUT))

  await app.transactions.run((tx) => tx.publish(app.topic('placed'), 1))
  await expect.poll(() => received).toEqual([1])
})

it('lists and publishes the stored rows of version 4, and those from before the topic had its route', async () => {
  const { url, query } = await openDatabase('sqlite')
  const db = new Libsql(url.slice('sqlite:'.length))
  const topic = (await closing(connect('embedded:'))).topic('placed', FANOUT)
  const received = await listen(topic)
  await (await openOutbox(db, { service: 'shop', topics: [topic] })).close()
  await query(ROWS)
  await query(`insert into fenbu_outbox (message_id, topic, event) values ('a/1', 'placed', '"earlier"')`)

  const { stdout } = await fenbu('outbox', 'list', '--topic', 'placed', '--json', '--url', url)
  expect(JSON.parse(stdout).map(({ topic }) => topic)).toEqual(['placed', 'placed', 'placed'])

  await closing(openOutbox(db, { service: 'shop', topics: [topic] }))
  await expect.poll(() => received.toSorted()).toEqual(['earlier', 'plain', 'with headers'])
})

it('a relay whose topic has no custom route leaves the events of one alone, and reports them', async () => {
  const db = new Libsql(':memory:')
  const sent = []
  const topic = { name: 'placed', publish: async (event) => void sent.push(event) }
  const { outbox, advance } = await openVirtualOutbox(db, [topic])
  db.exec(ROWS)
  await advance(10_100)

  expect(sent).toEqual([])
  expect(samplesOf(outbox.metrics, 'fenbu_outbox_events')).toEqual({ placed: 2 })
  expect(outbox.problems).toEqual([expect.stringMatching(/events of .placed. within .* routing options/)])
})

it('refuses topics that share a name and differ only in their exchange', async () => {
  const app = await closing(connect('embedded:'))
  const db = new Libsql(':memory:')
  const options = ['internal', 'partners'].map((exchange) => ({ exchange }))
  const [internal, partners] = options.map((each) => app.topic('placed', each))
  const duplicate = /a different one for each exchange/
  await expect(openOutbox(db, { service: 'shop', topics: [partners, internal] })).rejects.toThrow(duplicate)

  const { log, left } = await openFileBank()
  const topics = options.map((each) => ({ name: 'placed', ...each }))
  const transactions = { log, databases: { left }, topics }
  await expect(connect('embedded:', { transactions })).rejects.toThrow(duplicate)

  const outbox = await closing(
    openOutbox(db, { service: 'shop', topics: [internal, app.topic('placed', options[0])] }),
  )
  db.exec('begin')
  await expect(outbox.publish(db, partners, 1)).rejects.toThrow(/exchange and routing options/)
  db.exec('rollback')
})

it('refuses a second outbox on the same tables whose topic of the same name has another route', async () => {
  const app = await closing(connect('embedded:'))
  const db = new Libsql(':memory:')
  const on = (exchange) => ({ topics: [app.topic('created', { ...FANOUT, exchange })] })

  const users = await openOutbox(db, on('users'))
  await expect(openOutbox(db, on('orders'))).rejects.toThrow(/a different one for each exchange/)
  await closing(openOutbox(new Libsql(':memory:'), on('orders')))

  await users.close()
  await closing(openOutbox(db, on('orders')))
})

it('stores the events of a key in one order, with and without declareExchange', async () => {
  const app = await closing(connect('embedded:'))
  const db = new Libsql(':memory:')
  for (const declareExchange of [true, false]) {
    const topic = app.topic('placed', { exchange: 'orders', ordered: true, declareExchange })
    const outbox = await openOutbox(db, { service: 'shop', topics: [topic] })
    await outbox.close()
    db.exec('begin')
    await outbox.publish(db, topic, 1, { key: 'k' })
    db.exec('commit')
  }

  expect(db.prepare('select distinct topic, key_hash from fenbu_event').all()).toMatchObject([
    { topic: 'placed' },
  ])
})

it('outbox.publish refuses a handle with another route, and headers that contradict the route', async () => {
  const app = await closing(connect('embedded:'))
  const db = new Libsql(':memory:')
  const topic = app.topic('placed', { exchange: 'x', exchangeType: 'headers', routingHeaders: { kind: 'a' } })
  const outbox = await closing(openOutbox(db, { service: 'shop', topics: [topic] }))

  db.exec('begin')
  for (const other of [app.topic('placed'), app.topic('placed', FANOUT)])
    await expect(outbox.publish(db, other, 1)).rejects.toThrow(/routing options/)
  await expect(outbox.publish(db, topic, 1, { headers: { kind: 'b' } })).rejects.toThrow(/headers\.kind/)
  db.exec('rollback')
})
