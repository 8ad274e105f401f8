import { describe, expect, it } from 'vitest'
import { itIsAPivot } from './pivot-contract.ts'
import { aroundCommit, COMMITTED, COMPENSATED, openFile, openPivotShop, query } from './pivot-shop.ts'

describe('a pivot in SQLite', () => {
  itIsAPivot(openFile)

  it('is settled by a confirm that returns no promise', async () => {
    const shop = await openPivotShop()
    const transactions = await shop.connect()
    const confirm = () => void shop.done.push('confirm')
    const step = transactions.step('plain', { action() {}, confirm, cancel() {} } as never)
    await transactions.run((tx) => tx.call(step, {}))
    await transactions.close()
    expect([shop.done, await shop.sagas()]).toEqual([['confirm'], []])
  })

  it('is not compensated if its commit outlasts commitTimeoutMs', async () => {
    const shop = await openPivotShop()
    const { buy } = await shop.start({ commitTimeoutMs: 300 })
    aroundCommit((commit) => commit().then(() => new Promise(() => {})))
    // A busy machine may not find the outcome within the time limit of `run`.
    expect([undefined, 'TX_OUTCOME_UNKNOWN']).toContain(await buy().catch((error) => error.code))
    await expect.poll(shop.sagas).toEqual([])
    expect([shop.done, await shop.purchases()]).toEqual([COMMITTED, 1])
  })

  it('is compensated if a deferred constraint fails its commit', async () => {
    const shop = await openPivotShop()
    await shop.ask(
      'create table node (id integer primary key, up references node deferrable initially deferred)',
    )
    const { buy } = await shop.start()
    await expect(buy((tx) => query(tx, shop.orders, 'insert into node values (1, 2)'))).rejects.toMatchObject(
      {
        code: 'TX_ABORTED',
        message: expect.stringContaining('FOREIGN KEY'),
      },
    )
    await expect.poll(() => shop.done).toEqual(COMPENSATED)
  })

  it('reports a confirm that failed after the log has lost the saga', async () => {
    const shop = await openPivotShop()
    const { buy } = await shop.start()
    shop.onCall = (call) => call === 'confirm reserve' && Promise.reject(new Error('service is down'))
    await expect(buy(() => shop.logFile.query('delete from fenbu_saga'))).rejects.toMatchObject({
      code: 'TX_PART_FORGOTTEN',
      message: expect.stringMatching(/is committed, .* steps \(reserve\): confirm them/),
    })
  })

  it('is not used with a second database, or without the barrier table', async () => {
    const [shop, [, stock]] = [await openPivotShop(), await openFile()]
    const decisions: unknown[] = []
    shop.onCall = async (call) => call === 'confirm reserve' && decisions.push(...(await shop.sagas()))
    const both = await shop.start({ databases: { orders: shop.orders, stock } })
    await both.buy((tx) => query(tx, stock, 'select 1'))
    await both.transactions.close()
    await shop.ask('drop table fenbu_barrier')
    await (await shop.start({ createTables: false })).buy()
    const confirmed = { decision: 'confirm', steps: ['reserve', 'charge'] }
    expect([decisions, await shop.purchases()]).toMatchObject([[confirmed, confirmed], 2])
  })
})
