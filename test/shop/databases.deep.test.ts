import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { isMySql, type RealMariaDb, startRealMariaDb } from '../interop/real-mariadb.ts'
import { type RealPostgres, startRealPostgres } from '../interop/real-postgres.ts'
import { audit, lastLine, runShop, shopFolder } from './shop-process.ts'
import { expectAuditPasses, storesOf } from './stores.ts'

describe('the shop with its orders in PostgreSQL and its stock in MariaDB', () => {
  let postgres: RealPostgres
  let mariaDb: RealMariaDb
  let folder: Awaited<ReturnType<typeof shopFolder>>

  beforeAll(async () => {
    folder = await shopFolder()
    postgres = await startRealPostgres(['max_prepared_transactions=100'])
    mariaDb = await startRealMariaDb()
  })

  afterAll(async () => {
    await Promise.all([postgres?.stop(), mariaDb?.stop()])
    await folder?.remove()
  })

  test('sells while every process is killed and some are frozen, and both databases agree on what was sold', async () => {
    const run = ['--run', 'killed', '--mode', 'xa', '--engines', `${postgres.url},${mariaDb.url}`]
    const ended = await runShop(folder.path, ...run, '--orders', '60', '--exit', '--chaos').ended
    expect(ended.code, ended.stdout).toBe(0)
    // One of each kind.
    for (const name of ['server', 'stock-1', 'order-1', 'gateway', 'buyer', 'shipper', 'notifier'])
      expect(ended.stdout).toMatch(new RegExp(`${name} \\(pid \\d+\\) was killed with kill -9`))
    expect(lastLine(ended)).toMatchObject({
      mode: 'xa',
      engines: {
        databases: expect.stringMatching(
          isMySql ? /^PostgreSQL 15.*, MySQL 9\./ : /^PostgreSQL 15.*, 10\..*MariaDB/,
        ),
      },
    })
    await expectAuditPasses(folder.path, 60)
  }, 300_000)

  test('fails its audit if the two databases disagree', async () => {
    const stores = await storesOf(folder.path, 'killed')
    await stores.stock.database.query('delete from shop_taken limit 1').finally(() => stores.close())
    expect(await audit(folder.path)).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('has no stock deduction'),
    })
  })
})
