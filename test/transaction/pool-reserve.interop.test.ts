import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { Kysely } from 'kysely'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { sharded } from '../../src/dal/index.ts'
import { PoolAdmission } from '../../src/sql/internal.ts'
import { connect, currentStep, declarePoolReserve, openInbox } from '../../src/transaction/index.ts'
import { TABLES } from '../dal/sharding.ts'
import { codeBlocks } from '../docs/markdown.ts'
import { repeatsInDeepRun } from '../effort.ts'
import { sharedMariaDb, sharedPostgres } from '../interop/shared-engines.ts'
import { thirdPartyPackage } from '../interop/third-party.ts'
import { openClient } from '../sql/clients/clients.mjs'
import { closing } from '../sql/clients/databases.ts'
import { gate } from './manual-timeout.ts'
import { failuresOf, openShop, provideHere } from './pool-load.ts'
import { openMysqlPool, openPgPool } from './pools.ts'

const INVALID = expect.objectContaining({ code: 'OPTION_INVALID' })

const pgPool = async (max = 10) => openPgPool({ connectionString: (await sharedPostgres()).url, max })

async function ormClient(name) {
  await thirdPartyPackage('kysely')
  return (await closing(openClient(name, (await sharedPostgres()).url))).client
}

describe('declarePoolReserve', () => {
  const orms = [
    'kysely',
    'drizzle',
    ...repeatsInDeepRun('knex', 'typeorm', 'sequelize', 'prisma', 'drizzlePostgresJs'),
  ]

  it.each([
    ['pg', () => pgPool()],
    ['mysql2', async () => openMysqlPool({ uri: (await sharedMariaDb()).url })],
    ...orms.map((name) => [name, () => ormClient(name)]),
  ])('limits the transactions of %s', async (name, open) => {
    const client = await open()
    // The default pool of Sequelize has five connections, and the others have ten.
    declarePoolReserve(client, name === 'sequelize' ? 2 : 7)

    let [running, most] = [0, 0]
    const three = gate()
    const handle = (await closing(openInbox(client))).idempotent('consumer', async () => {
      most = Math.max(most, ++running)
      if (running === 3) setTimeout(three.open, 100)
      await three.opened
      running--
    })
    expect(await failuresOf(20, (at) => handle(at, { messageId: `${at}` }))).toEqual([])
    expect(most).toBe(3)
  })

  it('refuses wrong arguments, a second reserve and a client that is in use', async () => {
    const [pool, drizzle] = [await pgPool(), await ormClient('drizzle')]
    for (const reserve of [-1, 0.5, '1', undefined])
      expect(() => declarePoolReserve(pool, reserve)).toThrow(INVALID)
    for (const client of [{}, 'postgres:', undefined])
      expect(() => declarePoolReserve(client, 1)).toThrow(INVALID)
    await closing(openInbox(pool))
    expect(() => declarePoolReserve(pool, 1)).toThrow(INVALID)

    declarePoolReserve(drizzle, 1)
    declarePoolReserve(drizzle, 1)
    expect(() => declarePoolReserve(drizzle, 2)).toThrow(INVALID)
    declarePoolReserve(drizzle.$client, 2)
    await expect(openInbox(drizzle)).rejects.toEqual(INVALID)
  })

  it('holds for each source of a sharded database', async () => {
    const sources = { ds0: (await sharedPostgres()).url, ds1: (await sharedPostgres()).url }
    const shop = new Kysely({ dialect: sharded({ sources, tables: TABLES }) })
    onTestFinished(() => shop.destroy())
    const declareReserve = vi.spyOn(PoolAdmission.prototype, 'declareReserve')
    onTestFinished(() => declareReserve.mockRestore())

    declarePoolReserve(shop, 3)
    await closing(connect({ log: sources.ds0, databases: { shop } }))
    expect([...new Set(declareReserve.mock.contexts)].map(({ claim }) => claim)).toEqual([4, 4])
  })

  it('works as the guide shows', async () => {
    const pool = await pgPool()
    await pool.query('create table orders (sku text); create table attempts (sku text)')
    const { code } = codeBlocks('docs/guide/sql-pools.md').find(({ language }) => language === 'typescript')
    const program = code
      .replace('process.env.DATABASE_URL!', JSON.stringify(pool.options.connectionString))
      .replaceAll(': string', '')

    const { stderr } = await promisify(execFile)(process.execPath, ['--input-type=module', '--eval', program])
    expect(stderr).not.toContain('Fenbu')
    expect((await pool.query('select from orders union all select from attempts')).rowCount).toBe(200)
  })
})

it('commits updates of one row in opposite orders', async () => {
  const pools = [await pgPool(5), await pgPool(5)]
  for (const pool of pools) await pool.query('create table item (id int); insert into item values (0)')
  const { transactions, write, first } = await openShop(pools[0].options.connectionString, ...pools)

  const buy = (at) =>
    transactions.run(async (tx) => {
      if (at % 2 === 0) await write(tx, pools[1])
      await (await tx.use(first)).query('update item set id = id + 1')
      if (at % 2 === 1) await write(tx, pools[1])
    })
  expect(await failuresOf(30, buy)).toEqual([])
})

it.each(['manager', 'inbox'])(
  'a guarded function of the %s tells the pool how long it may wait',
  async (kind) => {
    const pool = await pgPool()
    const transactions = await closing(connect({ log: pool.options.connectionString, databases: { pool } }))
    const work = async () => {}
    const guarded =
      kind === 'inbox' ? (await closing(openInbox(pool))).guarded(work) : transactions.guarded(pool, work)
    const service = await provideHere({ guarded })
    const call = () => service.with(currentStep()).guarded()
    const step = transactions.step('step', { action: call, confirm: call, cancel: call })
    const request = vi.spyOn(PoolAdmission.prototype, 'request')
    onTestFinished(() => request.mockRestore())

    await transactions.run((tx) => tx.call(step, null))
    await expect
      .poll(() => request.mock.calls.map(([holder]) => [holder.keepsTurn, holder.callerDeadlineMs]))
      .toEqual(
        expect.arrayContaining([
          [false, expect.any(Number)],
          [true, undefined],
        ]),
      )
  },
)

it.each([
  ['a guarded function', 0, (guarded) => guarded],
  ['any other function', 2, (guarded) => () => guarded()],
])('if %s gets no connection as an action, its cancel writes %i barrier rows', async (_, rows, actionOf) => {
  const pool = await pgPool(1)
  // The action then waits, instead of failing at once.
  declarePoolReserve(pool, 0)
  const transactions = await closing(connect({ log: pool.options.connectionString, databases: { pool } }))
  const work = vi.fn(async () => {})
  const guarded = transactions.guarded(pool, work)
  const step = transactions.step('step', { action: actionOf(guarded), cancel: guarded })
  const barrierRows = async () => (await pool.query('select from fenbu_barrier')).rowCount
  const failure = new Error('given up')
  const failAfter = (begin) =>
    expect(transactions.run((tx) => begin(tx).then(() => Promise.reject(failure)))).rejects.toBe(failure)

  await failAfter((tx) => tx.call(step, null))
  await expect.poll(() => work).toHaveBeenCalledTimes(2)
  const before = await barrierRows()

  const request = vi.spyOn(PoolAdmission.prototype, 'request')
  onTestFinished(() => request.mockRestore())
  await failAfter(async (tx) => {
    await tx.use(pool)
    const called = tx.call(step, null)
    await expect.poll(() => request.mock.results.at(-1).value.isGranted).toBe(false)
    request.mock.results.at(-1).value.cancel(failure)
    await expect(called).rejects.toThrow('given up')
  })
  await transactions.close()

  expect(work).toHaveBeenCalledTimes(2)
  expect(await barrierRows()).toBe(before + rows)
})
