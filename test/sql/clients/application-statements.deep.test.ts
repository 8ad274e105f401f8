// The MySQL cases use sharedMariaDb, so the deep run repeats this file on MySQL.

import mysql from 'mysql2/promise'
import { describe, expect, it } from 'vitest'
import { openInbox, openOutbox } from '../../../src/transaction/index.ts'
import { BINARY_ON_MARIADB } from './clients.mjs'
import { closing, expectFailure, openShop, recordingTopic } from './databases.ts'

const DELIVERY = { messageId: 'm' }

/** Runs `victim`, which must insert the id 2, so that it loses a deadlock. The transaction must have inserted the id 1. */
async function loseDeadlock(url: string, victim: () => Promise<unknown>) {
  const rival = await mysql.createConnection(url)
  await rival.query('begin')
  // InnoDB rolls back the smaller transaction.
  await rival.query(`insert into item values ${Array.from({ length: 100 }, (_, at) => `(${at + 2})`)}`)
  const waiting = rival.query('insert into item values (1)')
  await expectFailure(victim(), /Deadlock found/)
  await waiting
  await rival.query('rollback')
  await rival.end()
}

describe.each([
  'prisma',
  ...BINARY_ON_MARIADB,
  'drizzle',
  'typeorm',
  'kysely',
  'knex',
  'sequelize',
  'driver',
])("beside the application's statements: %s on mysql", (name) => {
  async function open() {
    const shop = await openShop(name, 'mysql')
    const topic = recordingTopic()
    return {
      ...shop,
      topic,
      outbox: await closing(openOutbox(shop.client, { service: 'shop', topics: [topic] })),
    }
  }

  it('publish keeps a savepoint that is set while it runs', async () => {
    const { transaction, raw, insert, ids, topic, outbox } = await open()
    for (const before of [0, 1, 2])
      await transaction(async (tx) => {
        const setSavepoint = async () => {
          for (let count = 0; count < before; count++) await raw(tx, 'do 0')
          await raw(tx, 'savepoint own')
        }
        await Promise.all([outbox.publish(tx, topic, before), setSavepoint()])
        await raw(tx, 'release savepoint own')
        await insert(tx, before)
      })
    await outbox.flush()
    expect([await ids(), topic.events().sort()]).toEqual(Array(2).fill([0, 1, 2]))
  })

  it('publish skips no statement that is sent at the same time', async () => {
    const { transaction, insert, ids, topic, outbox } = await open()
    const all = Array.from({ length: 30 }, (_, id) => id)
    const insertLater = async (tx, id) => {
      for (let count = 0; count < id; count++) await null
      await insert(tx, id)
    }
    await transaction((tx) =>
      Promise.all([outbox.publish(tx, topic, 1), ...all.map((id) => insertLater(tx, id))]),
    )
    await outbox.flush()
    expect([await ids(), topic.events()]).toEqual([all, [1]])
  })

  it('publish stores nothing beside a statement that loses a deadlock', async () => {
    const { url, transaction, raw, insert, topic, outbox } = await open()
    for (const isFirst of [true, false]) {
      const failing = transaction(async (tx) => {
        await insert(tx, 1)
        await loseDeadlock(url, async () => {
          const publish = () => outbox.publish(tx, topic, 1).catch(() => {})
          const publishing = isFirst && publish()
          const losing = Promise.resolve(raw(tx, 'insert into item values (2)'))
          await Promise.allSettled([publishing || publish(), losing])
          await losing
        })
        throw new Error('declined')
      })
      await expect(failing).rejects.toThrow('declined')
    }
    await outbox.flush()
    expect(topic.sent).toEqual([])
  })
})

it('publish may be the first statement of a connection without autocommit', async () => {
  const { client, url } = await openShop('driver', 'mysql')
  const topic = recordingTopic()
  const outbox = await closing(openOutbox(client, { service: 'shop', topics: [topic] }))
  const connection = await mysql.createConnection(url)
  await connection.query('set autocommit = 0')
  for (const end of ['rollback', 'commit']) {
    await outbox.publish(connection, topic, end)
    await connection.query(end)
  }
  await connection.end()
  await outbox.flush()
  expect(topic.events()).toEqual(['commit'])
})

describe.each([
  [
    'a nested transaction of Sequelize',
    'sequelize',
    ({ client, insert }, tx, id) => client.transaction({ transaction: tx }, (inner) => insert(inner, id)),
  ],
  [
    'a query of Sequelize with showWarnings',
    'sequelize',
    ({ client }, transaction, id) =>
      client.query(`insert ignore into item values (${id}), (${id})`, {
        transaction,
        showWarnings: true,
      }),
  ],
  [
    'prepare() of mysql2',
    'driver',
    async (_, tx, id) => (await tx.prepare('insert into item values (?)')).execute([id]),
  ],
  [
    'the callback connection of mysql2',
    'driver',
    (_, tx, id) => tx.connection.promise().query(`insert into item values (${id})`),
  ],
])('a handler that writes through %s', (_, name, write) => {
  it('commits nothing after a deadlock that it catches, and everything when it is redelivered', async () => {
    const shop = await openShop(name, 'mysql')
    const inbox = await closing(openInbox(shop.client))
    const handle = inbox.idempotent('c', async (loses, tx) => {
      await write(shop, tx, 1)
      if (loses) await loseDeadlock(shop.url, () => write(shop, tx, 2))
      await shop.insert(tx, 3)
    })
    await expect(handle(true, DELIVERY)).rejects.toMatchObject({ code: 'TX_CONFLICT' })
    expect(await shop.ids()).toEqual([])
    await handle(false, DELIVERY)
    expect(await shop.ids()).toEqual([1, 3])
  })

  it('cannot write after its end', async () => {
    const shop = await openShop(name, 'mysql')
    const inbox = await closing(openInbox(shop.client))
    const kept = []
    await inbox.idempotent('c', async (_, tx) => kept.push(tx))(1, DELIVERY)
    await expect(write(shop, kept[0], 1)).rejects.toThrow(/handler had ended|no longer use it/)
    expect(await shop.ids()).toEqual([])
  })
})
