import { join } from 'node:path'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { readAcceptedList } from '../../examples/shop/src/run/accepted-list.ts'
import { checkRun } from '../../examples/shop/src/run/audit-checks.ts'
import type { Stores } from '../../examples/shop/src/stores/stores.ts'
import { type OpenShop, RUN } from './open-shop.ts'
import { audit } from './shop-process.ts'
import { expectAuditPasses, storesOf } from './stores.ts'

const KEYBOARD = `item = 'HHKB键盘'`
const RIGHT = { missing: 0, duplicates: 0, soldPlusLeftMinusInitial: 0, stuck: 0 }

/** Only the orders that the shop places itself may be in the databases by now: one for each item. */
export function describeAudit(shop: () => OpenShop): void {
  let stores: Stores

  beforeAll(async () => {
    stores = await storesOf(shop().folder, RUN)
  })

  afterAll(() => stores?.close())

  test('passes on untouched data', () => expectAuditPasses(shop().folder, 3))

  test.each([
    ['an order that was deleted', `delete from shop_order where ${KEYBOARD}`, { missing: 1, duplicates: 1 }],
    [
      'an order that is pending again',
      `update shop_order set status = 'pending' where ${KEYBOARD}`,
      { missing: 1, duplicates: 1, stuck: 1 },
    ],
    [
      'an order that differs from the response',
      `update shop_order set number = '1' where ${KEYBOARD}`,
      { duplicates: 1 },
    ],
    ['orders without a delivery', 'delete from shop_delivery', { missing: 3 }],
    [
      'a second delivery',
      `insert into shop_delivery select id from shop_order where ${KEYBOARD}`,
      { duplicates: 1 },
    ],
    [
      'stock that decreased without a sale',
      `update shop_shelf set remaining = remaining - 1 where ${KEYBOARD}`,
      { soldPlusLeftMinusInitial: -1 },
    ],
    [
      'a double stock deduction',
      `insert into shop_taken select '1', request_id, item, quantity from shop_taken where ${KEYBOARD}`,
      { duplicates: 1, soldPlusLeftMinusInitial: 1 },
    ],
    [
      'a sale without a stock deduction',
      `delete from shop_taken where ${KEYBOARD}`,
      { missing: 1, soldPlusLeftMinusInitial: -1 },
    ],
  ])('sees %s', async (_what, statement, found) => {
    await forge(statement)
    const accepted = await readAcceptedList(join(shop().folder, '.fenbu/shop', RUN, 'accepted.jsonl'))
    expect(checkRun(accepted, await stores.snapshot()).result).toMatchObject({ ...RIGHT, ...found })
  })

  test('fails and reports what is missing', async () => {
    await forge(`delete from shop_order where ${KEYBOARD}`)
    expect(await audit(shop().folder)).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('missing: '),
    })
  })

  test('reports an unknown run', async () => {
    const { code, stderr } = await audit(shop().folder, '--run', 'nobody')
    expect(code).toBe(1)
    expect(stderr).toContain(`there is no run "nobody" in .fenbu/shop (known: ${RUN})`)
  })

  /** Corrupts the first table that the statement names, and restores it after the test. */
  async function forge(statement: string): Promise<void> {
    const [table] = /shop_\w+/.exec(statement)!
    const { database } = ['shop_shelf', 'shop_taken'].includes(table) ? stores.stock : stores.orders
    await database.query(`create temp table honest as select * from ${table}`)
    onTestFinished(async () => {
      await database.query(`delete from ${table}`)
      await database.query(`insert into ${table} select * from honest`)
      await database.query('drop table honest')
    })
    await database.query(statement)
  }
}
