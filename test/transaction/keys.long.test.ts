import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { openSqlite, type RunOptions, type Transaction } from '../../src/transaction/index.ts'
import { add, commitBeneath, openFileBank } from './file-bank.ts'
import { itKeepsKeys, type KeyedBank } from './key-behaviour.ts'
import { gate } from './manual-timeout.ts'

async function openBank(): Promise<KeyedBank & { readonly log: string }> {
  const { log, left, right, start, balances } = await openFileBank()
  return {
    log,
    balances,
    start: (options) => start({ keys: { database: left }, ...options }),
    move: (tx) => add(tx, left, -10).then(() => add(tx, right, 10)),
    database: left,
    query: (text) => left.query(text),
  }
}

describe('a key in an SQLite file', () => {
  itKeepsKeys(openBank)

  it('reveals the result of a transaction whose outcome was unknown', async () => {
    const bank = await openBank()
    const log = await openSqlite(bank.log)
    onTestFinished(() => log.close())
    const [first, second] = [await bank.start({ log, commitTimeoutMs: 1_000 }), await bank.start()]
    const disk = gate()
    const work = vi.fn(async (tx: Transaction) => {
      log.sync = () => disk.opened
      await bank.move(tx)
      return tx.gid
    })
    // On a busy machine the votes may take too long, too.
    const code = () => first.run({ key: 'a' }, work).catch((error) => error.code)
    await expect.poll(code).toBe('TX_OUTCOME_UNKNOWN')
    const { gid } = work.mock.lastCall![0]
    const again = second.run({ key: 'a' }, work)
    disk.open()
    expect(await again).toBe(gid)
    await expect.poll(bank.balances).toEqual([90, 110])
  })

  it('does not report a partially committed function as done', async () => {
    const { start, left } = await openFileBank()
    const transactions = await start({ keys: { database: left } })
    const buy = () => transactions.run({ key: 'a' }, () => commitBeneath(left))
    await expect(buy()).rejects.toMatchObject({ code: 'TX_ENDED_WITHIN' })
    await expect(buy()).rejects.toMatchObject({ code: 'TX_ENDED_WITHIN' })
  })

  it('does not call a function again that has met a conflict', async () => {
    const transactions = await (await openBank()).start()
    const work = vi.fn(async () => {}).mockRejectedValueOnce({ code: '40P01' })
    await expect(transactions.run({ key: 'a' }, work)).rejects.toMatchObject({ code: 'TX_CONFLICT' })
  })

  it('changes nothing if it, its request or its result could not be kept', async () => {
    const { start, move, balances } = await openBank()
    const transactions = await start()
    const invalid = { code: 'OPTION_INVALID' }
    const keys = [undefined, 7, '', 'a'.repeat(201), 'a\0', '\ud800'].map((key) => ({ key }))
    for (const options of [...keys, { request: 1 }, { key: 'a', request: move }])
      await expect(transactions.run(options as RunOptions, move)).rejects.toMatchObject(invalid)
    for (const result of [move, new Uint8Array(2 ** 20)])
      await expect(transactions.run({ key: 'a' }, (tx) => move(tx).then(() => result))).rejects.toMatchObject(
        invalid,
      )
    expect(await balances()).toEqual([100, 100])

    const other = await openFileBank()
    await expect(start({ keys: { database: other.left } })).rejects.toMatchObject(invalid)
    await expect((await other.start()).run({ key: 'a' }, move)).rejects.toThrow('keys: { database }')
  })
})
