import pg from 'pg'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { closing, openDatabase, openShop } from '../../platform/orm/databases.ts'
import { inCents, openDeliveries, withDefault } from '../../transaction/changed-schemas.ts'
import { expectSharedBacklog } from '../../transaction/shared-backlog.ts'
import { inRequest, startSdk } from '../../transaction/tracing.ts'
import { eventDestinations } from '../stored-state.js'
import { BOTH_WAYS, connect, load } from './versions.ts'

const MODULES = {
  released: await load('released', 'fenbu/transaction'),
  current: await load('current', 'fenbu/transaction'),
}
const refuse = () => Promise.reject(new Error('refused'))

/** Starts a process of a version, whose relay publishes to `topic`. */
function start(version, url, topic) {
  const shop = new pg.Pool({ connectionString: url })
  onTestFinished(() => shop.end())
  return closing(MODULES[version].connect({ log: url, databases: { shop }, topics: [topic] }))
}

describe.each(BOTH_WAYS)('a %s relay after the failures of a %s relay', (second, first) => {
  it('obeys the backoff, continues the count of attempts, and then publishes the event', async () => {
    const { url, query } = await openDatabase('postgres')
    const failuresAbove = (attempts) =>
      query(`select 1 from fenbu_outbox_failure where attempts > ${attempts}`)
    const down = { name: 'placed', publish: refuse }
    const failing = await start(first, url, down)
    await failing.run((tx) => tx.publish(down, 'failed'))
    await expect.poll(() => failuresAbove(0)).toHaveLength(1)
    // The next backoff is the longest.
    await query('update fenbu_outbox_failure set attempts = 20')
    await expect.poll(() => failuresAbove(20)).toHaveLength(1)
    await failing.close()

    const sent = []
    const topic = { name: 'placed', publish: async (event) => void sent.push(event) }
    await (await start(second, url, topic)).run((tx) => tx.publish(topic, 'fresh'))
    await expect.poll(() => query('select 1 from fenbu_outbox')).toHaveLength(1)
    expect(sent).toEqual(['fresh'])

    const { publish } = topic
    topic.publish = refuse
    await query('update fenbu_outbox_failure set attempts = 30')
    await query('update fenbu_outbox set due_ms = 0')
    await expect.poll(() => failuresAbove(30)).toHaveLength(1)

    // The relay stores its backoff after the failure, and may overwrite an earlier update.
    topic.publish = publish
    await expect.poll(() => query('update fenbu_outbox set due_ms = 0').then(() => sent)).toContain('failed')
  })

  it('publishes an event with its headers', async () => {
    const { url, query } = await openDatabase('postgres')
    const down = { name: 'placed', publish: refuse }
    const failing = await start(first, url, down)
    await failing.run((tx) => tx.publish(down, 'failed', { headers: { tenant: '租户' } }))
    await failing.close()

    const sent = []
    const publish = async (event, { headers }) => void sent.push([event, headers.tenant])
    await query('update fenbu_event set due_ms = 0')
    await start(second, url, { ...down, publish })
    await expect.poll(() => sent).toEqual([['failed', '租户']])
  })

  it('publishes the leased events of a key in order, as possible duplicates', async () => {
    const { url, query } = await openDatabase('postgres')
    const down = { name: 'steps', ordered: true, publish: refuse }
    const failing = await start(first, url, down)
    await failing.run(async (tx) => {
      for (const event of [1, 2]) await tx.publish(down, event, { key: 'k' })
    })
    await expect
      .poll(() => query('select options from fenbu_event'))
      .toEqual(Array(2).fill({ options: '{"leased":true,"key":"k"}' }))
    await failing.close()

    const sent = []
    const publish = async (event, { key, mayBeDuplicate }) => void sent.push([key, event, mayBeDuplicate])
    await query('update fenbu_event set due_ms = 0')
    await start(second, url, { ...down, publish })
    await expect.poll(() => sent).toEqual([1, 2].map((event) => ['k', event, true]))
  })
})

describe.each(['postgres', 'mysql', 'sqlite'])('on %s', (dialect) => {
  it.each(BOTH_WAYS)(
    'a %s relay shares its tables and its backlog with a %s relay',
    async (first, second) => {
      const { url } = await openDatabase(dialect)
      await expectSharedBacklog(url, MODULES[first].openOutbox, MODULES[second].openOutbox)
    },
  )
})

describe.each(BOTH_WAYS)('a %s process and a %s relay', (writer, relay) => {
  it.each(['postgres', 'mysql', 'sqlite'])(
    'share the traced events of topics, routes and queues on %s',
    async (dialect) => {
      startSdk()
      const { client, transaction } = await openShop('driver', dialect)
      const destinationsOf = async (version) =>
        eventDestinations(await connect(version, 'fenbu', 'embedded:'))
      const written = await destinationsOf(writer)
      const outbox = await closing(
        MODULES[writer].openOutbox(client, { topics: Object.values(written), relay: false }),
      )
      const traceId = await inRequest(() =>
        transaction(async (tx) => {
          for (const [name, destination] of Object.entries(written))
            await outbox.publish(tx, destination, name, /steps|ordered/.test(name) ? { key: 'k' } : {})
        }),
      )

      // Plain topics of the same names do not take the events of a route or a queue.
      const publish = vi.fn(async () => {})
      const topics = ['routed', 'jobs'].map((name) => ({ name, publish }))
      await (await MODULES[relay].openOutbox(client, { topics })).close()
      expect(publish).not.toHaveBeenCalled()

      const destinations = await destinationsOf(relay)
      const received = new Map()
      for (const [name, destination] of Object.entries(destinations)) {
        const handler = (event, { headers }) =>
          void received.set(name, [event, headers.traceparent.split('-')[1]])
        await (destination.consume?.(handler) ?? destination.subscribe('audit', handler))
      }
      await closing(MODULES[relay].openOutbox(client, { topics: Object.values(destinations) }))
      await expect
        .poll(() => received)
        .toEqual(new Map(Object.keys(written).map((name) => [name, [name, traceId]])))
    },
  )
})

it.each(['postgres', 'mysql', 'sqlite'])(
  'consumers of both versions share an inbox on %s',
  async (dialect) => {
    const { client, another } = await openShop('driver', dialect)
    const work = vi.fn(async () => {})
    // Each inbox gets its messages from a client of its own version.
    async function consumer(version, database) {
      const deliver = await openDeliveries(await load(version, 'fenbu'))
      const handle = (await closing(MODULES[version].openInbox(database))).idempotent('billing', work)
      return (...message) => deliver(handle, ...message)
    }
    const current = await consumer('current', client)
    const old = await consumer('released', (await another()).client)

    const cases = [
      [
        [old, inCents],
        [current, inCents],
        [old, inCents],
      ],
      [
        [current, inCents],
        [old, inCents],
      ],
      [
        [old, (order) => order],
        [current, withDefault],
        [old, (order) => order],
      ],
    ]
    for (const [id, consumers] of cases.entries())
      for (const [deliver, transform] of consumers) {
        expect(await deliver(transform, `m${id}`, { total: 1 })).toBe('done')
        expect(await deliver(transform, `m${id}`, { total: 2 })).toBe('TX_KEY_REUSED')
      }
    expect(work).toHaveBeenCalledTimes(cases.length)
  },
)
