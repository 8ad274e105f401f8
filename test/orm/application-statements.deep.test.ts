// The MySQL cases use sharedMariaDb, so the deep run repeats this file on MySQL.

import mysql from 'mysql2/promise'
import { describe, expect, it } from 'vitest'
import { openInbox } from '../../src/transaction/index.ts'
import { closing, openShop } from './databases.ts'

const DELIVERY = { messageId: 'm' }

/** Runs `victim`, which must insert the id 2, so that it loses a deadlock. The transaction must have inserted the id 1. */
async function loseDeadlock(url: string, victim: () => Promise<unknown>) {
  const rival = await mysql.createConnection(url)
  await rival.query('begin')
  // InnoDB rolls back the smaller transaction.
  await rival.query(`insert into item values ${Array.from({ length: 100 }, (_, at) => `(${at + 2})`)}`)
  const waiting = rival.query('insert into item values (1)')
  await expect(victim()).rejects.toThrow()
  await waiting
  await rival.query('rollback')
  await rival.end()
}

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
