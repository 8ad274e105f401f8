import { describe, expect, it } from 'vitest'
import { connect } from '../../src/index.ts'
import { openOutbox } from '../../src/transaction/index.ts'
import { openClient } from '../sql/clients/clients.mjs'
import { closing, openDatabase } from '../sql/clients/databases.ts'
import { EXIT, fenbu } from '../tools/cli/command-line.ts'
import { openVirtualOutbox } from './virtual-outbox.ts'

// The MySQL cases use sharedMariaDb, so the deep run repeats this file on MySQL.

const driver = (url) => closing(Promise.resolve(openClient('driver', url)))
const textOf = (rows) => rows.map((row) => Object.values(row).map((value) => value && String(value)))

function recording(name, ordered = false) {
  const sent = []
  return { name, ordered, sent, publish: async (event) => void sent.push(event) }
}

describe.each(['postgres', 'mysql', 'sqlite'])('on %s', (dialect) => {
  it('a relay leaves the events of every other exchange, route, queue and service', async () => {
    const { url, query } = await openDatabase(dialect)
    const { client, transaction } = await driver(url)
    const { mq } = await closing(connect('embedded:'))
    const byHeaders = (routingHeaders) => ({ exchange: 'h', exchangeType: 'headers', routingHeaders })
    const others = [
      [mq.topic('created', { exchange: 'billing' })],
      [mq.topic('created', { exchange: 'shop', routingKey: '新建' })],
      [mq.topic('created', byHeaders({ tenant: 'a', region: 1 }))],
      [mq.queue('created')],
      [recording('created'), 'billing'],
    ]
    for (const [topic, service] of others) {
      const writer = await closing(openOutbox(client, { topics: [topic], service, relay: false }))
      await transaction((tx) => writer.publish(tx, topic, 1))
    }

    const custom = recording('created')
    const own = [
      mq.topic('created', { exchange: 'shop' }),
      mq.topic('created', byHeaders({ tenant: 'b' })),
      custom,
    ]
    for (const topic of own)
      await (await closing(openOutbox(client, { topics: [topic], service: 'shop' }))).flush()

    expect(custom.sent).toEqual([])
    expect(
      textOf(await query('select destination from fenbu_event where leases = 0'))
        .flat()
        .sort(),
    ).toEqual([
      '{"queue":"created"}',
      '{"topic":"created","exchange":"billing"}',
      '{"topic":"created","exchange":"h","routingHeaders":{"region":1,"tenant":"a"}}',
      '{"topic":"created","exchange":"shop","routingKey":"新建"}',
      '{"topic":"created","service":"billing"}',
    ])
  })

  it('has an event, its key, its headers and its failure in plain columns', async () => {
    const { url, query } = await openDatabase(dialect)
    const { client, transaction } = await driver(url)
    const topic = { name: 'steps', ordered: true, publish: () => Promise.reject(new Error('refused')) }
    const outbox = await closing(openOutbox(client, { topics: [topic], service: 'shop', pollMs: 600_000 }))
    await transaction((tx) => outbox.publish(tx, topic, { id: 7 }, { key: '订单', headers: { tenant: 't' } }))
    await outbox.close()

    const text = 'select event, event_key, headers, last_error from fenbu_event where attempts > 0'
    expect(textOf(await query(text))).toEqual([['{"id":7}', '订单', '{"tenant":"t"}', 'Error: refused']])
  })

  it('reports an event that no process serves, and holds back its key until it is redirected', async () => {
    const { url, query } = await openDatabase(dialect)
    const { client, transaction } = await driver(url)
    const topic = recording('steps', true)
    const before = await closing(openOutbox(client, { topics: [topic], service: 'old name', relay: false }))
    const { outbox, advance } = await closing(
      openVirtualOutbox(client, [topic], { pollMs: 600_000 }).then((opened) => ({
        ...opened,
        close: () => opened.outbox.close(),
      })),
    )
    await transaction(async (tx) => {
      await outbox.publish(tx, topic, 1, { key: 'k' })
      await before.publish(tx, topic, 2, { key: 'k' })
      await outbox.publish(tx, topic, 3, { key: 'k' })
      await outbox.publish(tx, topic, 'other key', { key: 'other' })
    })
    await outbox.flush()
    expect(topic.sent.toSorted()).toEqual([1, 'other key'])

    await query('update fenbu_event set stored_ms = 1')
    await advance(10_000)
    const [from, to] = ['old name', 'shop'].map((service) => `{"topic":"steps","service":"${service}"}`)
    await expect
      .poll(() => outbox.problems.join())
      .toContain(
        `fenbu outbox redirect --url URL --destination '${from}' --to DESTINATION; this process publishes that name to ${to}`,
      )

    const redirect = (...args) => fenbu('outbox', 'redirect', '--url', url, ...args)
    expect((await redirect('--to', to)).exitCode).toBe(EXIT.USAGE)
    for (const wrong of [
      'steps',
      '{"topic":"steps"}',
      '{"topic":"steps","service":1}',
      '{"queue":"a","x":"b"}',
    ])
      expect((await redirect('--topic', 'steps', '--to', wrong)).exitCode, wrong).toBe(EXIT.USAGE)
    // The order of the members and the white space do not matter.
    const redirected = await redirect(
      '--destination',
      from,
      '--to',
      '{ "service": "shop", "topic": "steps" }',
    )
    expect(redirected.stdout).toBe('1 redirected\n')

    await outbox.flush()
    expect(topic.sent.slice(2)).toEqual([2, 3])
  })

  it('keeps a key waiting when its topic gets a routing key', async () => {
    const { url, query } = await openDatabase(dialect)
    const { client, transaction } = await driver(url)
    const { mq } = await closing(connect('embedded:'))
    for (const routingKey of [undefined, 'v2']) {
      const topic = mq.topic('steps', { ordered: true, routingKey })
      const outbox = await closing(openOutbox(client, { topics: [topic], relay: routingKey !== undefined }))
      await transaction((tx) => outbox.publish(tx, topic, 1, { key: 'k' }))
      await outbox.flush()
    }
    expect(await query('select 1 from fenbu_event where leases = 0')).toHaveLength(2)
  })
})

it('refuses a topic of its own without the name of a service, before it creates a table', async () => {
  const { url, query } = await openDatabase('sqlite')
  await expect(
    openOutbox((await driver(url)).client, { topics: [recording('hooks')] }),
  ).rejects.toMatchObject({
    code: 'OPTION_INVALID',
    message: expect.stringContaining("add the option service: 'NAME'"),
  })
  expect(await query('select name from sqlite_schema')).toEqual([])
})

it('takes the name of the service from the application', async () => {
  const { url, query } = await openDatabase('postgres')
  const topic = recording('hooks')
  const databases = { shop: (await driver(url)).client }
  const transactions = { log: url, databases, topics: [topic], relay: false }
  const app = await closing(
    connect('embedded:', { name: 'shop', registry: { cacheFolder: false }, transactions }),
  )
  await app.transactions.run((tx) => tx.publish(topic, 1))
  expect(await query('select destination from fenbu_event')).toEqual([
    { destination: '{"topic":"hooks","service":"shop"}' },
  ])
})

it('reports its events that a process without the option schema has stored after its start', async () => {
  const { url, query } = await openDatabase('postgres')
  const { client, transaction } = await driver(url)
  const topic = recording('placed')
  const open = (service) => closing(openOutbox(client, { topics: [topic], service, relay: false }))
  const [own, other] = [await open('shop'), await open('billing')]
  const { outbox, advance } = await openVirtualOutbox(client, [topic], { schema: 'Fenbu', pollMs: 600_000 })
  await closing(Promise.resolve(outbox))
  await transaction((tx) => Promise.all([own.publish(tx, topic, 1), other.publish(tx, topic, 2)]))
  await query('update public.fenbu_event set stored_ms = 1')

  const problems = () => advance(10_000).then(() => outbox.problems.join())
  await expect.poll(problems).toContain('without the option schema have waited in public.fenbu_event')
  await (await closing(openOutbox(client, { topics: [topic], service: 'shop' }))).flush()
  expect(topic.sent).toEqual([1])
  await expect.poll(problems).toBe('')
})
