import callbackMysql from 'mysql2'
import pg from 'pg'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { connect, listInDoubt } from '../../../src/transaction/index.ts'
import { sharedMariaDb, sharedPostgres } from '../../interop/shared-engines.ts'
import { load, openClient } from '../../sql/clients/clients.mjs'
import { closing } from '../../sql/clients/databases.ts'
import { commitOf, join, viewOf } from '../decisions-contract.ts'
import { openFileBank } from '../file-bank.ts'
import { openMysqlPool, openPgPool } from '../pools.ts'
import { mysqlLogOf } from '../test-log.ts'
import { CLIENTS } from './clients.ts'
import { stepOf } from './contracts.ts'

const INVALID = { code: 'OPTION_INVALID' }

it.each(CLIENTS)('%s holds leases, decisions and sagas', async (_, logFor) => {
  const { url } = await sharedMariaDb()
  const client = await logFor(url)
  const [log, view] = [await join(client), await viewOf(url)]
  const lease = await log.acquire()
  const commit = commitOf(lease, 1)
  const writes = [await lease.write([commit]), await lease.write([commit])]
  expect([...writes, ...(await Promise.all([1, 2, 3, 4].map(() => lease.renew())))]).not.toContain(false)
  expect(await view.decided(lease.name)).toEqual([commit])

  const steps = [stepOf(1, '"茶 :name ? \\\\"'), stepOf(2)]
  expect([await log.sagas.add('a/1/1', steps.slice(0, 1)), await log.sagas.add('a/1/1', steps)]).toEqual([
    true,
    true,
  ])
  expect(await log.sagas.decide('a/1/1', 'cancel')).toMatchObject({ steps, attempt: 1 })
  expect(await view.sagas.decisionOf('a/1/1')).toBe('cancel')

  // A decision that has not committed may still be rolled back.
  const writer = await (await openMysqlPool({ uri: url })).getConnection()
  await writer.query('begin')
  await writer.query(`insert into fenbu_decision values ('a/1/2', 'a', '[]', 0, 1)`)
  expect(await (await viewOf(client)).committed(['a/1/2'])).toEqual([])
  await writer.query('rollback')

  await mysqlLogOf(url).expireLeases()
  expect(await (await join(client)).acquireExpired([], [])).toMatchObject([
    { records: [{ type: 'epoch' }, commit] },
  ])
  expect([await lease.write([commitOf(lease, 2)]), await lease.renew()]).toEqual([false, false])
})

describe('a pool that is the log and one of the databases', () => {
  it('serves ten times as many callers as it has connections, without a warning', async () => {
    const [orders, stock] = [await openMysqlPool({ connectionLimit: 3 }), await openMysqlPool()]
    for (const pool of [orders, stock]) await pool.query('create table sale (id int primary key)')
    const warn = vi.spyOn(process, 'emitWarning').mockReturnValue()
    onTestFinished(() => warn.mockRestore())
    const transactions = await closing(connect({ log: orders, databases: { orders, stock } }))
    const confirm = vi.fn(async () => {})
    const step = transactions.step('pay', { action: async () => {}, confirm, cancel: async () => {} })

    const sell = (id: number) =>
      transactions.run(async (tx) => {
        await (await tx.use(orders)).query('insert into sale values (?)', [id])
        await tx.call(step, {})
        if (id % 2 === 0) await (await tx.use(stock)).query('insert into sale values (?)', [id])
      })
    await Promise.all(Array.from({ length: 30 }, (_, id) => sell(id)))
    await transactions.close()
    const sales = await Promise.all(
      [orders, stock].map(async (pool) => (await pool.query('select id from sale'))[0].length),
    )
    expect([sales, confirm.mock.calls.length, warn.mock.calls]).toEqual([[30, 15], 30, []])
  })

  it('is refused if it has one connection, also beneath Drizzle', async () => {
    const pool = await openMysqlPool({ connectionLimit: 1 })
    for (const orders of [pool, load('drizzle-orm/mysql2').drizzle(pool)])
      await expect(connect({ log: pool, databases: { orders } })).rejects.toMatchObject({
        ...INVALID,
        message: expect.stringContaining('more than one connection'),
      })
  })
})

describe('a client that cannot hold the log', () => {
  const ended = (client) => ({ client, close: () => (client.promise?.() ?? client).end() })
  const ofMariaDb = (url: string): string => url.replace('mysql:', 'mariadb:')
  it.each([
    ['a pool of mysql2 with callbacks', (url) => ended(callbackMysql.createPool(url))],
    ['a connection of mysql2 with callbacks', (url) => ended(callbackMysql.createConnection(url))],
    ['a pool of mariadb', (url) => ended(load('mariadb').createPool(`${ofMariaDb(url)}?minimumIdle=0`))],
    ['a connection of mariadb', async (url) => ended(await load('mariadb').createConnection(ofMariaDb(url)))],
    ...['knex', 'typeorm', 'sequelize', 'drizzle', 'kysely'].map((orm) => [
      orm,
      (url) => openClient(orm, url),
    ]),
  ])('is refused with the name of the right driver: %s', async (_, open) => {
    const { client: log } = await closing(open((await sharedMariaDb()).url))
    const { left } = await openFileBank()
    const refusal = { ...INVALID, message: expect.stringContaining('mysql2/promise') }
    for (const use of [connect, listInDoubt])
      await expect(use({ log, databases: { left } })).rejects.toMatchObject(refusal)
  })
})

it('a pool and a client of pg hold the log, also with methods that are named like those of mysql2', async () => {
  const { url } = await sharedPostgres()
  const client = new pg.Client(url)
  await client.connect()
  onTestFinished(() => client.end())
  const wrapper = {
    query: client.query.bind(client),
    on: client.on.bind(client),
    beginTransaction() {},
    getConnection() {},
  }
  const { left } = await openFileBank()
  for (const log of [client, wrapper, await openPgPool({ connectionString: url })]) {
    await (await connect({ log, databases: { left } })).close()
    expect(await listInDoubt({ log, databases: { left } })).toEqual([])
  }
})
