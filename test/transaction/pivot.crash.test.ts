import { readFileSync } from 'node:fs'
import { describe, expect, it } from 'vitest'
import { forgetDatabase, forgetSteps, rollBackUnknown } from '../../src/transaction/coordinator/in-doubt.ts'
import { listInDoubt } from '../../src/transaction/index.ts'
import { fenbu } from '../tools/cli/command-line.ts'
import { itIsAPivotOfAKilledProcess } from './pivot-contract.ts'
import { COMMITTED, COMPENSATED, openFile, openPivotShop, type PivotShop } from './pivot-shop.ts'

async function afterKill(when: 'before' | 'after'): Promise<PivotShop> {
  const shop = await openPivotShop()
  await shop.crash(when)
  await shop.expireLeases()
  return shop
}

/** Logs the provisional cancel, as a process does that cannot reach the pivot. */
async function presumeAbort({ logFile }: PivotShop): Promise<void> {
  await logFile.query(`update fenbu_saga set decision = 'cancel', attempt = 1, due_ms = 0`)
}

describe('a pivot in SQLite', () => {
  itIsAPivotOfAKilledProcess(openFile)

  it.each([
    ['before', { decision: 'cancel', steps: ['reserve', 'charge'] }, COMPENSATED],
    ['after', { decision: 'confirm', steps: ['reserve'] }, COMMITTED],
  ] as const)(
    'is resolved by fenbu tx resolve, for a process with only the steps, after a kill %s the commit',
    async (when, saga, done) => {
      const shop = await afterKill(when)
      await presumeAbort(shop)
      const { stdout } = await fenbu('tx', 'resolve', '--url', shop.log, '--database', `orders=${shop.url}`)
      expect([stdout, await shop.sagas()]).toMatchObject([expect.stringContaining('finished'), [saga]])
      await shop.start({ databases: { stock: (await openFile())[1] } })
      await expect.poll(() => shop.done).toEqual(done)
    },
  )

  it('is settled from the stored steps of version 2, in a copy of its database', async () => {
    const { steps, barrierRows } = JSON.parse(
      readFileSync('test/transaction/fixtures/saga-steps-2.json', 'utf8'),
    )
    const shop = await openPivotShop()
    await (await shop.start()).buy()
    for (const { gid, branch, op } of barrierRows)
      await shop.ask(`insert into fenbu_barrier (gid, branch, op) values ('${gid}', '${branch}', '${op}')`)
    const insert = `insert into fenbu_saga (gid, begun_ms, steps, decision, attempt, due_ms) values ($1, $2, $3, 'cancel', 1, 0)`
    for (const gid of ['c/1/1', 'c/1/2'])
      await shop.logFile.query(insert, [gid, Date.now(), JSON.stringify(steps)])
    await expect.poll(shop.sagas).toEqual([])
    expect(shop.done.slice(3).sort()).toEqual(['cancel charge', 'cancel reserve', 'confirm reserve'])
  })

  it('is left to an operator if another database has replaced its own', async () => {
    const [shop, [url, orders]] = [await afterKill('after'), await openFile()]
    await forgetDatabase(shop.log, 'orders')
    await shop.start({ databases: { orders } })
    const problem = expect.stringContaining('orders is not the database in which')
    await expect.poll(shop.sagas).toMatchObject([{ problem }])
    const targets = { log: shop.log, databases: { orders } }
    const [found] = await listInDoubt(targets)
    expect(found).toMatchObject({ state: 'unknown', pivot: 'orders', steps: ['reserve', 'charge'], problem })
    expect([await rollBackUnknown(targets), shop.done]).toEqual([0, ['reserve', 'charge']])
    const tx = (...words: string[]) => fenbu('tx', ...words, '--url', shop.log, '--database', `orders=${url}`)
    expect((await tx('show', found!.gid)).stdout).toMatch(
      /its commit in orders decides it.*--steps-resolved/s,
    )
    expect((await tx('resolve', '--steps-resolved', found!.gid)).stdout).toBe('1 finished\n')
  })

  it('is listed as the database shows it, and as unknown without that or after its row has expired', async () => {
    const shop = await afterKill('after')
    await presumeAbort(shop)
    const unknown = [{ state: 'unknown', pivot: 'orders' }]
    expect(await listInDoubt(shop.targets)).toMatchObject([{ state: 'committed', steps: ['reserve'] }])
    expect(await listInDoubt({ log: shop.log, databases: {} })).toMatchObject(unknown)
    await shop.logFile.query('update fenbu_saga set begun_ms = 0')
    await shop.ask('delete from fenbu_barrier')
    expect(await listInDoubt(shop.targets)).toMatchObject(unknown)
  })

  it('lets an operator drop its steps once it has committed, and not while it may still commit', async () => {
    const [committed, undecided] = [await afterKill('after'), await afterKill('before')]
    await presumeAbort(undecided)
    const forget = async ({ targets }: PivotShop) =>
      forgetSteps(targets.log, (await listInDoubt(targets))[0]!.gid, targets.databases)
    expect([await forget(committed), await committed.sagas()]).toEqual([true, []])
    await expect(forget(undecided)).rejects.toThrow('is not decided yet')
  })
})
