import { readFileSync } from 'node:fs'
import Libsql from 'libsql'
import { expect, it } from 'vitest'
import { connect } from '../../src/index.ts'
import { openOutbox } from '../../src/transaction/index.ts'
import { closing, openDatabase } from '../sql/clients/databases.ts'
import { fenbu } from '../tools/cli/command-line.ts'
import { openFileBank } from '../transaction/file-bank.ts'
import { OLD_TABLE } from './event-rows.ts'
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
  db.exec(OLD_TABLE)
  await query(ROWS)
  await query(`insert into fenbu_outbox (message_id, topic, event) values ('a/1', 'placed', '"earlier"')`)

  const { stdout } = await fenbu('outbox', 'list', '--topic', 'placed', '--json', '--url', url)
  expect(JSON.parse(stdout).map(({ topic }) => topic)).toEqual(['placed', 'placed', 'placed'])

  await closing(openOutbox(db, { service: 'shop', topics: [topic] }))
  await expect.poll(() => received.toSorted()).toEqual(['earlier', 'plain', 'with headers'])
})

it('any relay of their name publishes the stored rows of version 4, and another one reports them', async () => {
  const db = new Libsql(':memory:')
  const sent = []
  const publish = async (event) => void sent.push(event)
  const { outbox, advance } = await openVirtualOutbox(db, [{ name: 'other', publish }])
  db.exec(`${OLD_TABLE}; ${ROWS}`)
  await advance(10_100)

  expect(sent).toEqual([])
  expect(samplesOf(outbox.metrics, 'fenbu_outbox_events')).toEqual({ other: 0, placed: 2 })
  expect(outbox.problems).toEqual([
    expect.stringMatching(/events of .placed. within .* fenbu outbox redirect/),
  ])

  await (await openVirtualOutbox(db, [{ name: 'placed', publish }])).outbox.flush()
  expect(sent.toSorted()).toEqual(['plain', 'with headers'])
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

it('two outboxes on the same tables may each have a topic of one name, with its own exchange', async () => {
  const app = await closing(connect('embedded:'))
  const db = new Libsql(':memory:')
  const [users, orders] = ['users', 'orders'].map((exchange) => app.topic('created', { ...FANOUT, exchange }))
  const received = [await listen(users), await listen(orders)]

  for (const topic of [users, orders]) {
    const outbox = await closing(openOutbox(db, { topics: [topic] }))
    db.exec('begin')
    await outbox.publish(db, topic, topic === users ? 'user' : 'order')
    db.exec('commit')
  }
  await expect.poll(() => received).toEqual([['user'], ['order']])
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

  expect(db.prepare('select distinct destination, key_hash from fenbu_event').all()).toMatchObject([
    { destination: '{"topic":"placed","exchange":"orders"}' },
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
