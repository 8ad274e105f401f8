import { expect, it, onTestFinished, vi } from 'vitest'
import { listInDoubt } from '../../src/transaction/index.ts'
import { Branch } from '../../src/transaction/resource/branch.ts'
import {
  aroundCommit,
  COMMITTED,
  COMPENSATED,
  type OpenDatabase,
  type OpenLog,
  openPivotShop,
} from './pivot-shop.ts'

export const FENCED = {
  code: 'TX_ABORTED',
  message: expect.stringContaining('another process has recovered'),
}

/** The contract of a pivot in every dialect. `openSingle` makes a pool of one connection. */
export function itIsAPivot(open: OpenDatabase, openSingle = open, openLog?: OpenLog): void {
  it('commits without a prepare, and with no decision in the log', async () => {
    const shop = await openPivotShop(open, openLog)
    const { buy, transactions } = await shop.start()
    const phases = [vi.spyOn(Branch.prototype, 'prepare'), vi.spyOn(Branch.prototype, 'commit')]
    for (const spy of phases) onTestFinished(() => spy.mockRestore())
    let logged: unknown
    shop.onCall = async () => {
      logged = [await shop.sagas(), (await shop.logFile.query('select * from fenbu_decision')).rows]
    }
    await buy()
    for (const { mock } of phases)
      expect(new Set(mock.contexts.map((branch) => (branch as Branch).database))).toEqual(
        new Set(['(steps)']),
      )
    await transactions.close()
    const saga = { decision: null, problem: null, steps: ['(commit in orders)', 'reserve', 'charge'] }
    expect(logged).toEqual([[saga], []])
    expect([shop.done, await shop.purchases(), await shop.sagas()]).toEqual([COMMITTED, 1, []])
    expect(await shop.ask('select * from fenbu_receipt')).toEqual([])
  })

  it('cannot commit after another process has recovered the transaction', async () => {
    const shop = await openPivotShop(open, openLog)
    const { buy } = await shop.start()
    await expect(buy(shop.recover)).rejects.toMatchObject(FENCED)
    expect([shop.done, await shop.purchases()]).toEqual([COMPENSATED, 0])
  })

  it('is confirmed by a process that recovers it after its commit', async () => {
    const shop = await openPivotShop(open, openLog)
    const { buy } = await shop.start({ commitTimeoutMs: 600_000 })
    aroundCommit((commit) => commit().then(shop.recover))
    await buy()
    // The frozen owner repeats the confirm when it resumes.
    expect([shop.done, await shop.purchases()]).toEqual([[...COMMITTED, 'confirm reserve'], 1])
  })

  it.each([
    ['the commit', true, undefined, COMMITTED],
    ['a commit that never arrived', false, 'TX_ABORTED', COMPENSATED],
  ])('finds the outcome after the reply to %s was lost', async (_, arrives, code, done) => {
    const shop = await openPivotShop(openSingle, openLog)
    const { buy } = await shop.start()
    aroundCommit(async (commit) => {
      if (arrives) await commit()
      throw Object.assign(new Error('the connection was reset'), { code: 'ECONNRESET' })
    })
    expect(await buy().catch((error) => error.code)).toBe(code)
    await expect.poll(shop.sagas).toEqual([])
    expect([shop.done, await shop.purchases()]).toEqual([done, Number(arrives)])
  })

  it('logs the decision if a confirm must be retried', async () => {
    const shop = await openPivotShop(open, openLog)
    const { buy } = await shop.start()
    shop.onCall = (call) => call === 'confirm reserve' && Promise.reject(new Error('service is down'))
    await buy()
    await expect.poll(shop.sagas).toMatchObject([{ decision: 'confirm', steps: ['reserve'] }])
    expect(await listInDoubt(shop.targets)).toMatchObject([{ state: 'committed', steps: ['reserve'] }])
  })
}

/** The contract of a pivot whose process is killed. */
export function itIsAPivotOfAKilledProcess(open: OpenDatabase, openLog?: OpenLog): void {
  it.each([
    ['before', 'abandoned', COMPENSATED, 0],
    ['after', 'committed', COMMITTED, 1],
  ] as const)('is recovered after a kill just %s the commit', async (when, state, done, purchases) => {
    const shop = await openPivotShop(open, openLog)
    await shop.crash(when)
    await shop.expireLeases()
    expect(await listInDoubt(shop.targets)).toMatchObject([{ state, databases: [] }])
    await shop.start()
    await expect.poll(shop.sagas).toEqual([])
    expect([shop.done, await shop.purchases()]).toEqual([done, purchases])
  })
}
