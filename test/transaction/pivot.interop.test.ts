import { randomUUID } from 'node:crypto'
import { describe, expect, it } from 'vitest'
import { sharedMariaDb, sharedPostgres } from '../interop/shared-engines.ts'
import { FENCED, itIsAPivot, itIsAPivotOfAKilledProcess } from './pivot-contract.ts'
import {
  aroundCommit,
  COMMITTED,
  COMPENSATED,
  type OpenDatabase,
  openPivotShop,
  type PivotShop,
  query,
} from './pivot-shop.ts'
import { openMysqlPool, openPgPool } from './pools.ts'

function postgres(options = {}): OpenDatabase {
  return async () => {
    const { url } = await sharedPostgres()
    return [url, await openPgPool({ connectionString: url, ...options })]
  }
}

function mariaDb(options = {}): OpenDatabase {
  return async () => {
    const { url } = await sharedMariaDb()
    return [url, await openMysqlPool({ uri: url, ...options })]
  }
}

describe.each([
  ['PostgreSQL', postgres],
  ['MariaDB', mariaDb],
])('a pivot in %s', (_, opener) => {
  itIsAPivot(opener(), opener(opener === postgres ? { max: 1 } : { connectionLimit: 1 }))
  itIsAPivotOfAKilledProcess(opener())
})

describe('a pivot that is frozen with an open branch', () => {
  it.each([
    ['PostgreSQL', postgres()],
    ['PostgreSQL at SERIALIZABLE', postgres({ options: '-c default_transaction_isolation=serializable' })],
    ['MariaDB', mariaDb()],
  ])('is fenced in %s', async (_, open) => {
    const shop = await openPivotShop(open)
    const { buy } = await shop.start()
    aroundCommit((commit) => shop.recover().then(commit))
    await expect(buy()).rejects.toMatchObject(FENCED)
    expect([shop.done, await shop.purchases()]).toEqual([COMPENSATED, 0])
  })
})

describe('two-phase commit replaces the pivot', () => {
  /** A shop with all its tables, and a role that has the privileges of two-phase commit alone. */
  async function openWithRole() {
    const shop = await openPivotShop(postgres())
    await (await shop.start()).transactions.close()
    const role = `buyer_${randomUUID().slice(0, 8)}`
    await shop.ask(
      `create role ${role} login; grant select, insert, delete on purchase, fenbu_receipt to ${role}`,
    )
    return { shop, role }
  }

  async function expectTwoPhases(shop: PivotShop, buy: () => Promise<void>): Promise<void> {
    let sagas: unknown
    shop.onCall = async () => {
      sagas = await shop.sagas()
    }
    await buy()
    expect([sagas, await shop.purchases()]).toMatchObject([[{ decision: 'confirm' }], 1])
    expect(shop.done.slice(-3)).toEqual(COMMITTED)
  }

  it('for a role without privileges on the barrier table', async () => {
    const { shop, role } = await openWithRole()
    const orders = await openPgPool({ connectionString: shop.url, options: `-c role=${role}` })
    const { buy, transactions } = await shop.start({ databases: { orders } })
    await expectTwoPhases(shop, buy)
    expect(transactions.problems).toEqual([])
  })

  it('in a transaction that cannot return to the role of its connection', async () => {
    const { shop, role } = await openWithRole()
    const { buy } = await shop.start()
    await expectTwoPhases(shop, () =>
      buy((tx) => query(tx, shop.orders, `set local session authorization ${role}`)),
    )
  })

  it.each([
    ['PostgreSQL', postgres()],
    ['MariaDB', mariaDb()],
  ])('after %s has refused a barrier row', async (_, open) => {
    const shop = await openPivotShop(open)
    const { buy } = await shop.start()
    await expect(buy(() => shop.ask('drop table fenbu_barrier'))).rejects.toMatchObject({
      code: 'TX_ABORTED',
    })
    await expect.poll(shop.sagas).toEqual([])
    expect(shop.done).toEqual(COMPENSATED)
    await expectTwoPhases(shop, buy)
  })
})
