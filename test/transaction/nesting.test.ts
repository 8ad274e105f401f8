import { describe, expect, it } from 'vitest'
import { add, move, openFileBank } from './file-bank.ts'
import { connectWithManualTimeout, gate } from './manual-timeout.ts'

const refuse = (): Promise<never> => Promise.reject(new Error('sold out'))

describe('a run within a transaction', () => {
  it('joins it: both commit, or neither', async () => {
    const bank = await openFileBank()
    const transactions = await bank.start()
    await expect(transactions.run(() => move(transactions, bank).then(refuse))).rejects.toThrow('sold out')
    await transactions.run(async (tx) => {
      await add(tx, bank.left, 1)
      await move(transactions, bank)
      expect(await bank.balances()).toEqual([100, 100])
    })
    expect(await bank.balances()).toEqual([91, 110])
  })

  it('lets nothing commit if it fails and that is caught, or if it is not awaited', async () => {
    const { start, left, balances } = await openFileBank()
    const transactions = await start()
    const caught = transactions.run(() =>
      transactions.run((tx) => add(tx, left, -10).then(refuse)).catch(() => {}),
    )
    await expect(caught).rejects.toMatchObject({ code: 'TX_ABORTED', cause: { message: 'sold out' } })
    const half = gate()
    const hasty = transactions.run(() => {
      void transactions.run((tx) =>
        add(tx, left, -10)
          .then(half.open)
          .then(() => gate().opened),
      )
      return half.opened
    })
    await expect(hasty).rejects.toThrow('a nested run was not awaited')
    expect(await balances()).toEqual([100, 100])
  })

  it.each([
    ['has returned is on its own', 'returns', 'committed', [90, 110]],
    ['has failed is refused', 'throws', 'TX_OVER', [100, 100]],
    ['has run out of time is refused', 'hangs', 'TX_OVER', [100, 100]],
  ])('that comes when the function %s', async (_, how, end, balances) => {
    const bank = await openFileBank()
    const { transactions, timeOut } = await connectWithManualTimeout({ left: bank.left, right: bank.right })
    const over = gate()
    let late: Promise<string> | undefined
    const outer = transactions.run(async () => {
      late = over.opened
        .then(() => move(transactions, bank))
        .then(
          () => 'committed',
          ({ code }) => code,
        )
      if (how === 'throws') await refuse()
      if (how === 'hangs') await Promise.all([late, timeOut()])
    })
    await outer.then(over.open, over.open)
    expect([await late, await bank.balances()]).toEqual([end, balances])
  })

  it('is refused if it has another log, or a key', async () => {
    const { start, folder, left, right, balances } = await openFileBank()
    const outer = await start({ databases: { left }, keys: { database: left } })
    const other = await start({ log: `sqlite:${folder}/other-log.db`, databases: { right } })
    await outer.run(async ({ gid }) => {
      await expect(other.run((tx) => add(tx, right, 10))).rejects.toMatchObject({
        code: 'TX_NESTED',
        message: expect.stringMatching(`over right cannot join ${gid}: .*Pass all databases to one connect`),
      })
      await expect(outer.run({ key: 'a' }, (tx) => add(tx, left, 10))).rejects.toMatchObject({
        code: 'TX_NESTED',
        message: expect.stringContaining('Pass that to the outermost run'),
      })
    })
    expect(await balances()).toEqual([100, 100])
  })

  it('commits by itself if it is independent, or in a step', async () => {
    const { start, right, balances } = await openFileBank()
    const transactions = await start()
    const tip = transactions.step('tip', {
      action: () => transactions.run((tx) => add(tx, right, 10)),
      cancel: () => transactions.run((tx) => add(tx, right, -8)),
    })
    const run = transactions.run(async (outer) => {
      await transactions.run({ independent: true }, (tx) => add(tx, right, 1))
      await outer.call(tip, {})
      await refuse()
    })
    await expect(run).rejects.toThrow('sold out')
    await expect.poll(balances).toEqual([100, 103])
  })

  it('does not wait for an SQLite file that the enclosing transaction holds', async () => {
    const { start, left, balances } = await openFileBank()
    const transactions = await start()
    const change = (by: number) => transactions.guarded(left, (tx) => add(tx, left, by))
    const take = transactions.step('take', { action: change(-10), cancel: change(10) })
    const run = transactions.run(async (outer) => {
      await add(outer, left, 1)
      const held = {
        code: 'TX_NESTED',
        message: expect.stringMatching(`^left .* ${outer.gid} holds: do this before`),
      }
      await expect(transactions.run({ independent: true }, (tx) => tx.use(left))).rejects.toMatchObject(held)
      await expect(outer.call(take, {})).rejects.toMatchObject(held)
    })
    await expect(run).rejects.toMatchObject({ code: 'TX_ABORTED' })
    expect(await balances()).toEqual([100, 100])
  })
})

describe('a step within a transaction', () => {
  it('lets nothing commit if its input was refused and that is caught', async () => {
    const { start, left, balances } = await openFileBank()
    const transactions = await start()
    const step = transactions.step('pay', { action: async () => {}, cancel: async () => {} })
    const run = transactions.run(async (tx) => {
      await add(tx, left, 10)
      await tx.call(step, 10n).catch(() => {})
    })
    await expect(run).rejects.toMatchObject({ code: 'TX_ABORTED' })
    await expect.poll(balances).toEqual([100, 100])
  })
})
