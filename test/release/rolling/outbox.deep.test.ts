import { describe, expect, it, vi } from 'vitest'
import { closing, openShop } from '../../sql/clients/databases.ts'
import { inCents, openDeliveries, withDefault } from '../../transaction/changed-schemas.ts'
import { inRequest, startSdk } from '../../transaction/tracing.ts'
import { eventDestinations } from '../stored-state.js'
import { BOTH_WAYS, connect, load } from './versions.ts'

const MODULES = {
  released: await load('released', 'fenbu/transaction'),
  current: await load('current', 'fenbu/transaction'),
}
const KEYS = 3
const WRITERS = 3
/** Orders that each stage of the deploy takes. */
const STAGE_ORDERS = 150

// The MySQL cases use sharedMariaDb, so the deep run repeats this file on MySQL.
it.each(['postgres', 'mysql'])(
  'a rolling deploy and its rollback under load fail no order, lose no event and keep each key in order on %s',
  async (dialect) => {
    const { query, another } = await openShop('driver', dialect)
    await query('create table stock (sku int primary key, sold int not null)')
    for (let sku = 0; sku < KEYS; sku++) await query(`insert into stock values (${sku}, 0)`)

    const published = { placed: new Set(), steps: new Set() }
    const topics = Object.entries(published).map(([name, events]) => ({
      name,
      ordered: name === 'steps',
      publish: async (event) => void events.add(event),
    }))
    const orders = []

    /** Starts a process whose writers order without a pause. */
    async function start(version, writers = WRITERS) {
      const { client, transaction } = await another()
      const outbox = await closing(MODULES[version].openOutbox(client, { topics, service: 'shop' }))
      const order = (sku) =>
        transaction(async (tx) => {
          // The row lock numbers the orders of a key in the order of their commits.
          await tx.query(`update stock set sold = sold + 1 where sku = ${sku}`)
          const result = await tx.query(`select sold from stock where sku = ${sku}`)
          const event = `${sku} ${(result.rows ?? result[0])[0].sold}`
          await outbox.publish(tx, topics[0], event)
          await outbox.publish(tx, topics[1], event, { key: `${sku}` })
          return event
        })

      let isStopping = false
      const running = Promise.all(
        Array.from({ length: writers }, async (_, first) => {
          for (let at = first; !isStopping; at++) orders.push(await order(at % KEYS))
        }),
      )
      return async () => {
        isStopping = true
        await running
        await outbox.close()
      }
    }

    const stage = () => expect.poll(() => orders.length).toBeGreaterThan(orders.length + STAGE_ORDERS)
    const stops = [await start('released'), await start('released')]
    async function deploy(version) {
      for (const _ of [...stops]) {
        await stage()
        stops.push(await start(version))
        await stage()
        await stops.shift()()
      }
    }
    await deploy('current')
    await deploy('released')
    await stage()
    for (const stop of stops) await stop()

    await start('released', 0)
    for (const events of Object.values(published)) await expect.poll(() => events).toEqual(new Set(orders))
    for (let sku = 0; sku < KEYS; sku++) {
      const ofKey = [...published.steps].filter((event) => event.startsWith(`${sku} `))
      expect(ofKey).toEqual(ofKey.map((_, at) => `${sku} ${at + 1}`))
    }
  },
)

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

      // A topic of the same name does not take the events of a queue.
      const publish = vi.fn(async () => {})
      const topics = [{ name: 'jobs', publish }]
      const other = await MODULES[relay].openOutbox(client, { topics, service: 'shop' })
      await other.flush()
      await other.close()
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
