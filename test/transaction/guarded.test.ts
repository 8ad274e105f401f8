import { describe, expect, it } from 'vitest'
import { add, commitBeneath, openFileBank } from './file-bank.ts'
import { itDoesStepsForOthers } from './market.ts'

describe('a step in the SQLite file of another service', () => {
  itDoesStepsForOthers(async () => {
    const { folder, left, right, start, balances } = await openFileBank()
    return {
      buyer: await start({ databases: { left } }),
      seller: await start({ log: `sqlite:${folder}/other-log.db`, databases: { right } }),
      database: right,
      add: (tx, amount) => add(tx, right, amount),
      balance: async () => (await balances())[1],
    }
  })
})

it('a step may retry a guarded function, but may not call a second one', async () => {
  const { start, left, balances } = await openFileBank()
  const transactions = await start()
  const change = transactions.guarded(left, (tx, amount: number) => add(tx, left, amount))
  const take = transactions.step('take', {
    action: () => change(-1_000).catch(() => change(-10)),
    cancel: () => change(4).then(() => change(6)),
  })
  const run = transactions.run((tx) => tx.call(take, {}).then(() => Promise.reject(new Error('sold out'))))
  await expect(run).rejects.toThrow('sold out')
  await expect.poll(() => transactions.problems).toEqual([expect.stringContaining('TX_STEP_TWICE')])
  expect(await balances()).toEqual([94, 100])
})

it.each(['action', 'cancel'] as const)(
  '%s of a step that was partially committed waits for an operator',
  async (torn) => {
    const { start, left, balances } = await openFileBank()
    const transactions = await start()
    const change = transactions.guarded(left, async (tx, operation: string, half: number) => {
      await add(tx, left, half)
      if (operation === torn) await commitBeneath(left)
      await add(tx, left, half)
    })
    const take = transactions.step('take', {
      action: () => change('action', -5),
      cancel: () => change('cancel', 5).catch(() => change('cancel', 5)),
    })
    const run = transactions.run((tx) => tx.call(take, {}).then(() => Promise.reject(new Error('sold out'))))
    await expect(run).rejects.toThrow(
      torn === 'action' ? 'ended by a commit or rollback within it' : 'sold out',
    )
    await expect
      .poll(() => transactions.problems)
      .toEqual([expect.stringContaining("delete its row 'unfinished'")])
    expect(await balances()).toEqual([95, 100])
  },
)
