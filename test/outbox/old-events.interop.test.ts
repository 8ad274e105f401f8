// The conversion of old rows in numbers. `release/events.interop` has each form, as the releases have stored it.
import { describe, expect, it } from 'vitest'
import { openOutbox } from '../../src/transaction/index.ts'
import { openClient } from '../sql/clients/clients.mjs'
import { closing, openDatabase } from '../sql/clients/databases.ts'
import { fenbu } from '../tools/cli/command-line.ts'
import { createOldTable, storePlain, storeRouted } from './old-events.ts'

// The MySQL cases use sharedMariaDb, so the deep run repeats this file on MySQL.

const upTo = (count) => Array.from({ length: count }, (_, n) => n)

describe.each(['postgres', 'mysql', 'sqlite'])('on %s', (dialect) => {
  async function open(name, ordered = false) {
    const { url, query } = await openDatabase(dialect)
    const { client, transaction } = await closing(Promise.resolve(openClient('driver', url)))
    const sent = []
    const topic = { name, ordered, publish: async (event) => void sent.push(event) }
    const start = (options) => closing(openOutbox(client, { topics: [topic], service: 'shop', ...options }))
    const writer = await start({ relay: false })
    await createOldTable(query, dialect)
    return {
      url,
      query,
      sent,
      start,
      publish: (...args) => transaction((tx) => writer.publish(tx, topic, ...args)),
    }
  }

  it('two relays publish each event of fenbu_outbox once, and leave those of other topics there', async () => {
    const { query, sent, start } = await open('placed')
    await storePlain(query, 'placed', 1_700)
    await storePlain(query, 'other', 3)

    await Promise.all([start(), start()].map(async (outbox) => (await outbox).flush()))
    await expect.poll(() => query('select 1 from fenbu_event')).toEqual([])
    expect(sent.sort((a, b) => a - b)).toEqual(upTo(1_700))
    expect(await query('select 1 from fenbu_outbox')).toHaveLength(3)
  })

  it('finishes a move that ended between its insert and its delete', async () => {
    const { query, sent, start } = await open('placed')
    await storePlain(query, 'placed', 2)
    await query(
      `insert into fenbu_event (message_id, topic, event, options) values ('placed-0/1', 'placed', '0', '{}')`,
    )

    await (await start()).flush()
    expect(sent.sort()).toEqual([0, 1])
    expect(await query('select 1 from fenbu_outbox union all select 1 from fenbu_event')).toEqual([])
  })

  it('publishes a new event of a key after the old ones that had the hash of a custom route', async () => {
    const { query, sent, start, publish } = await open('steps', true)
    await storeRouted(query, 'steps', 1_200, 3)
    await publish(1_200, { key: '0' })

    await (await start()).flush()
    for (const key of upTo(3)) {
      const ofKey = (n) => n % 3 === key
      expect(sent.filter(ofKey)).toEqual(upTo(1_201).filter(ofKey))
    }
  })

  it('lets an operator redirect and drop the events of fenbu_outbox', async () => {
    const { url, query, sent, start } = await open('placed')
    await storePlain(query, 'renamed', 2)

    const dropped = await fenbu('outbox', 'drop', '--url', url, 'renamed-0/1', '--yes')
    expect(JSON.parse(dropped.stdout)).toMatchObject({ topic: 'renamed', json: '0' })
    const to = '{"topic":"placed","service":"shop"}'
    await fenbu('outbox', 'redirect', '--url', url, '--destination', 'renamed', '--to', to)

    await (await start()).flush()
    expect(sent).toEqual([1])
  })
})
