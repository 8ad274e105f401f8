// Applications whose only engine, or whose engine of locks or ids, is MySQL or MariaDB.
import mysql from 'mysql2/promise'
import { expect, it, onTestFinished } from 'vitest'
import { connect as connectIds } from '../../src/id/index.ts'
import { connect } from '../../src/index.ts'
import { startProxySql } from '../interop/proxy-sql.ts'
import { sharedMariaDb } from '../interop/shared-engines.ts'

const PATIENT = { timeoutMs: 60_000 }

async function open(to, options = {}) {
  const app = await connect(to, { ...PATIENT, ...options })
  onTestFinished(() => app.close())
  return app
}

function poolOn(url) {
  const pool = mysql.createPool(url)
  onTestFinished(() => pool.end())
  return pool
}

it.each([
  ['mysql:', async (url) => url],
  ['mariadb: behind a proxy', async (url) => (await startProxySql(url)).url.replace('mysql:', 'mariadb:')],
])('has RPC, locks, ids, sessions and sagas with one URL of %s', async (_, route) => {
  const direct = (await sharedMariaDb()).url
  const url = await route(direct)
  const orders = poolOn(direct)
  await orders.query('create table orders (id varchar(20))')
  const shop = await open(url, { transactions: { log: url, databases: { orders } } })
  const warehouse = await open(url)

  let pieces = 2
  await warehouse.provide('stock', { change: (by) => (pieces += by) })
  const stock = shop.service('stock', PATIENT)
  expect(await stock.change(0)).toBe(2)

  const first = await warehouse.lock('sku')
  await expect(shop.lock('sku', { timeoutMs: 0 })).rejects.toMatchObject({ code: 'LOCK_TIMEOUT' })
  await first.close()
  const second = await shop.lock('sku')
  expect(second.token.value).toBeGreaterThan(first.token.value)
  await second.close()

  const [one, other] = [await shop.ids('order'), await warehouse.ids('order')]
  expect(one.inspect(one.next()).worker).not.toBe(other.inspect(other.next()).worker)

  const session = await (await shop.sessions({ namespace: 'shop' })).create({ userId: 'ada' })
  expect((await (await warehouse.sessions({ namespace: 'shop' })).load(session.id)).data).toEqual({
    userId: 'ada',
  })

  const takeOne = shop.transactions.step('take one', {
    action: () => stock.change(-1),
    cancel: () => stock.change(1),
  })
  const buy = (id) =>
    shop.transaction(async (tx) => {
      await tx.call(takeOne, id)
      await (await tx.use(orders)).query('insert into orders values (?)', [id])
      if (id === 'unpaid') throw new Error('no money')
    })
  await expect(buy('unpaid')).rejects.toThrow('no money')
  await buy('paid')
  expect(pieces).toBe(1)
  expect((await orders.query('select id from orders'))[0]).toEqual([{ id: 'paid' }])
  expect([shop.status.notes, warehouse.status.notes]).toEqual([[], []])
})

it('continues a sequence of fenbu/id, whether the URL is given as ids, also as lock, or alone', async () => {
  const { url } = await sharedMariaDb()
  const sources = connectIds(url)
  const taken = [await sources.strict('invoice').take()]
  await sources.close()

  for (const to of [{ ids: url }, { lock: url, ids: url }, url, { lock: 'embedded:', ids: new URL(url) }])
    taken.push(await (await open(to)).idSources.strict('invoice').take())
  expect(taken).toEqual([1n, 2n, 3n, 4n, 5n])
})
