// The MySQL cases use sharedMariaDb, so the deep run repeats this file on MySQL.
import { setImmediate } from 'node:timers/promises'
import { describe, expect, it } from 'vitest'
import { openInbox, openOutbox } from '../../src/transaction/index.ts'
import { repeatsInDeepRun } from '../effort.ts'
import { openVirtualOutbox } from '../outbox/virtual-outbox.ts'
import { closing, openShop, recordingTopic } from '../sql/clients/databases.ts'
import { gate } from './manual-timeout.ts'

const on = (...names) => names.flatMap((name) => ['postgres', 'mysql', 'sqlite'].map((each) => [name, each]))

describe.each([
  ...on('driver'),
  ...repeatsInDeepRun(...on('prisma', 'drizzle', 'typeorm', 'kysely', 'knex', 'sequelize'), [
    'drizzlePostgresJs',
    'postgres',
  ]),
])('an asynchronous check with %s on %s', (name, dialect) => {
  it('stores an event whose call is not awaited, if its check ends before the commit', async () => {
    const { client, transaction } = await openShop(name, dialect)
    const checked = gate()
    const topic = { ...recordingTopic(), checkOutboxEvent: () => checked.opened }
    const { outbox } = await openVirtualOutbox(client, [topic])

    let publishing: Promise<void>
    await transaction(async (tx) => {
      publishing = outbox.publish(tx, topic, 'stored')
      await new Promise((resolve) => process.nextTick(resolve))
      checked.open()
      await setImmediate()
      // These clients probe the protocol first, or send an insert in several steps.
      if (['prisma', 'kysely', 'knex', 'sequelize'].includes(name)) await publishing
    })
    await publishing
    await outbox.close()
    expect(topic.events()).toEqual(['stored'])
  })

  it.each([{}, { key: 'k' }])(
    'stores nothing in the next transaction of the connection, and does not fail that: %o',
    async (options) => {
      const { client, transaction, insert, ids } = await openShop(name, dialect)
      const checked = gate()
      const topic = { ...recordingTopic('key' in options), checkOutboxEvent: () => checked.opened }
      const plain = { ...recordingTopic('key' in options), name: 'plain' }
      const { outbox } = await openVirtualOutbox(client, [topic, plain])

      let results: Promise<unknown>
      const failing = transaction(async (tx) => {
        results = Promise.allSettled(
          [topic, plain].map((each) => outbox.publish(tx, each, 'rolled back', options)),
        )
        await insert(tx, 1)
        await setImmediate()
        throw new Error('declined')
      })
      await expect(failing).rejects.toThrow('declined')
      await transaction(async (tx) => {
        await insert(tx, 2)
        checked.open()
        // postgres-js may keep a statement of an ended transaction in its queue for ever.
        await Promise.all([
          name !== 'drizzlePostgresJs' && results,
          outbox.publish(tx, topic, 'committed', options),
        ])
      })

      await outbox.close()
      expect([topic.events(), plain.events(), await ids()]).toEqual([['committed'], [], [2]])
    },
  )

  describe.each([{}, { key: 'k' }])('with the options %o', (options) => {
    /** The check of each event waits for `checked`, and then refuses those that begin with "invalid". */
    async function start() {
      const shop = await openShop(name, dialect)
      const checked = gate()
      const checkOutboxEvent = async (event) => {
        await checked.opened
        if (event.startsWith('invalid')) throw new Error('refused')
      }
      const topic = { ...recordingTopic('key' in options), checkOutboxEvent }
      const { outbox } = await openVirtualOutbox(shop.client, [topic], { relay: false })
      const publish = (tx, event) => outbox.publish(tx, topic, event, options)
      const publishAll = (tx, events) =>
        outbox.publishAll(
          tx,
          topic,
          events.map((event) => ({ event, ...options })),
        )
      const stored = async () =>
        (await shop.query('select event from fenbu_event order by message_id')).map(({ event }) =>
          JSON.parse(event),
        )
      return { ...shop, checked, publish, publishAll, stored }
    }

    it('leaves no row after a failed check, although the caller catches the error and commits', async () => {
      const { transaction, checked, publish, publishAll, stored } = await start()
      checked.open()
      await transaction(async (tx) => {
        await publish(tx, 'before')
        await expect(publish(tx, 'invalid')).rejects.toThrow(/^refused$/)
        await expect(publishAll(tx, ['beside', 'invalid'])).rejects.toThrow(/^refused$/)
        await publish(tx, 'after')
      })
      expect(await stored()).toEqual(['before', 'after'])
    })

    // Some ORMs send an insert in several steps, of which the last may follow the rollback to the savepoint.
    it.each(name === 'driver' ? ['valid', 'invalid'] : [])(
      'leaves no %s event after a rollback to a savepoint during its check',
      async (event) => {
        const { transaction, raw, insert, checked, publish, stored } = await start()
        await transaction(async (tx) => {
          await raw(tx, 'savepoint before_event')
          const result = Promise.allSettled([publish(tx, event)])
          await insert(tx, 1)
          await setImmediate()
          await raw(tx, 'rollback to savepoint before_event')
          checked.open()
          await result
          await publish(tx, 'after')
        })
        expect(await stored()).toEqual(['after'])
      },
    )

    it('does not harm the next transaction of the connection if it fails after a rollback', async () => {
      const { transaction, insert, ids, checked, publish, stored } = await start()
      let result: Promise<unknown>
      const failing = transaction(async (tx) => {
        result = Promise.allSettled([publish(tx, 'invalid')])
        await insert(tx, 1)
        await setImmediate()
        throw new Error('declined')
      })
      await expect(failing).rejects.toThrow('declined')
      await transaction(async (tx) => {
        await insert(tx, 2)
        checked.open()
        await Promise.all([result, publish(tx, 'committed')])
      })
      expect([await stored(), await ids(), await result]).toMatchObject([
        ['committed'],
        [2],
        [{ status: 'rejected' }],
      ])
    })
  })

  it.each(['at once', 'later'])('stores no queued event of a key after a rollback %s', async (when) => {
    const { client, transaction, insert } = await openShop(name, dialect)
    const topic = { ...recordingTopic(true), checkOutboxEvent: async () => {} }
    const { outbox } = await openVirtualOutbox(client, [topic])

    const failing = transaction(async (tx) => {
      void Promise.allSettled(
        Array.from({ length: 10 }, (_, at) => outbox.publish(tx, topic, at, { key: 'k' })),
      )
      if (when === 'later') await insert(tx, 1)
      throw new Error('declined')
    })
    await expect(failing).rejects.toThrow('declined')
    await transaction(async (tx) => {
      for (let id = 0; id < 10; id++) await insert(tx, id)
      await setImmediate()
    })

    await outbox.close()
    expect(topic.events()).toEqual([])
  })

  it('keeps the order of concurrent calls, also in an inbox handler', async () => {
    const { client, transaction } = await openShop(name, dialect)
    const checks = [() => Promise.resolve(), () => setImmediate(), () => undefined]
    const topic = { ...recordingTopic(true), checkOutboxEvent: (event) => checks[event % 3]() }
    const outbox = await closing(openOutbox(client, { service: 'shop', topics: [topic] }))
    const inbox = await closing(openInbox(client))
    const publish = (events, tx) =>
      Promise.all(events.map((event) => outbox.publish(tx, topic, event, { key: 'k' })))

    await transaction((tx) => publish([0, 1, 2, 3, 4], tx))
    await inbox.idempotent('forward', publish)([5, 6, 7, 8], { messageId: 'a' })
    await expect.poll(topic.events).toEqual([0, 1, 2, 3, 4, 5, 6, 7, 8])
  })
})

it.each(['driver', 'typeorm'])('%s on SQLite stores an event beside a later savepoint', async (name) => {
  const { client, transaction, raw } = await openShop(name, 'sqlite')
  const checked = gate()
  const topic = { ...recordingTopic(), checkOutboxEvent: () => checked.opened }
  const { outbox } = await openVirtualOutbox(client, [topic])

  await transaction(async (tx) => {
    const publishing = outbox.publish(tx, topic, 'stored')
    await raw(tx, 'savepoint later')
    await setImmediate()
    await raw(tx, 'rollback to savepoint later')
    checked.open()
    await publishing
  })
  await outbox.close()
  expect(topic.events()).toEqual(['stored'])
})

it.each(['rollback; begin', 'rollback to savepoint before_event'])(
  'a synchronous driver stores no event if its call is directly followed by %s',
  async (rollback) => {
    const { client, transaction, query } = await openShop('driver', 'sqlite')
    const topic = { ...recordingTopic(true), checkOutboxEvent: () => setImmediate() }
    const { outbox } = await openVirtualOutbox(client, [topic], { relay: false })

    await transaction(async (tx) => {
      tx.exec('savepoint before_event')
      const publishing = [1, 2].map((event) => outbox.publish(tx, topic, event, { key: 'k' }))
      tx.exec(rollback)
      await Promise.all(publishing)
    })
    expect(await query('select 1 from fenbu_event')).toEqual([])
  },
)

describe.each(['driver', 'typeorm', ...repeatsInDeepRun('drizzle', 'drizzlePostgresJs')])(
  '%s on PostgreSQL',
  (name) => {
    it('stores an awaited event whenever its check ends, and wherever its call starts', async () => {
      const { client, transaction } = await openShop(name, 'postgres')
      // TypeORM runs these before each statement of its own.
      client.subscribers?.push({ beforeQuery: () => setImmediate() })
      const checks = [
        async () => {},
        () => new Promise((resolve) => process.nextTick(resolve)),
        () => setImmediate(),
      ]
      const starts = [(call) => call(), process.nextTick, globalThis.setImmediate]
      const topic = { ...recordingTopic(), checkOutboxEvent: (event) => checks[event % 3]() }
      const { outbox } = await openVirtualOutbox(client, [topic])

      const events = [...Array(9).keys()]
      for (const event of events) {
        const start = starts[Math.floor(event / 3)]
        await transaction(
          (tx) => new Promise((resolve) => start(() => resolve(outbox.publish(tx, topic, event)))),
        )
      }
      await outbox.close()
      expect(topic.events().sort()).toEqual(events)
    })
  },
)
