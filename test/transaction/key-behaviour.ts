import { expect, it, vi } from 'vitest'
import type {
  DatabaseHandle,
  Transaction,
  Transactions,
  TransactionsOptions,
} from '../../src/transaction/index.ts'
import { rowsIn } from './committed-rows.ts'
import { gate } from './manual-timeout.ts'

/** Two accounts of 100 in two databases, one of which has the keys. */
export interface KeyedBank {
  /** One more process. */
  start(options?: Partial<TransactionsOptions>): Promise<Transactions>
  /** 10 from left to right. */
  move(tx: Transaction): Promise<unknown>
  balances(): Promise<readonly number[]>
  /** The database of the keys. */
  readonly database: DatabaseHandle
  /** A statement in that database. */
  query(text: string): Promise<unknown>
}

/** The contract of idempotency keys, for every dialect. */
export function itKeepsKeys(open: () => Promise<KeyedBank>): void {
  it('takes effect once and gives all the first result, however many processes get it at a time', async () => {
    const { start, move, balances } = await open()
    const processes = [await start(), await start()]
    const receipt = { number: 2n ** 60n, at: new Date(0), item: 'HHKB键盘'.repeat(10_000) }
    const work = vi.fn((tx: Transaction) => move(tx).then(() => ({ ...receipt, gid: tx.gid })))
    const ask = (each: Transactions) => each.run({ key: '订单 1', request: { amount: 10 } }, work)
    const results = await Promise.all([...processes, ...processes].map(ask))
    results.push(await ask(processes[1]!))
    expect(work).toHaveBeenCalledOnce()
    expect(results).toEqual(Array(5).fill({ ...receipt, gid: work.mock.calls[0]![0].gid }))
    expect(await balances()).toEqual([90, 110])
  })

  it('is free again after a rollback, refused for another request, and expires after a day', async () => {
    const { start, move, balances, database, query } = await open()
    const work = (tx: Transaction): Promise<string> => move(tx).then(() => tx.gid)
    const transactions = await start()
    const failing = transactions.run({ key: 'a' }, (tx) =>
      move(tx).then(() => Promise.reject(new Error('no'))),
    )
    await expect(failing).rejects.toThrow('no')
    const gid = await transactions.run({ key: 'a', request: 10 }, work)
    await expect(transactions.run({ key: 'a', request: 20 }, work)).rejects.toMatchObject({
      code: 'TX_KEY_REUSED',
      outcome: 'not-executed',
      message: expect.stringMatching(`^${gid} .* the key a: give this request a unique key`),
    })
    for (const key of ['A', 'a ', '😀'.repeat(200)])
      expect(await transactions.run({ key }, async () => key)).toBe(key)

    await query(`update fenbu_key set made_ms = made_ms - ${23 * 3_600_000}`)
    expect(await (await start()).run({ key: 'a', request: 10 }, work)).toBe(gid)
    expect(await balances()).toEqual([90, 110])
    await query(`update fenbu_key set made_ms = made_ms - ${2 * 3_600_000}`)
    const later = await start()
    // Another key starts the sweep, which would skip this one while a retry has locked it.
    await later.run({ key: 'b' }, async () => {})
    await expect.poll(() => rowsIn(database, 'fenbu_key')).toBe(1)
    expect(await later.run({ key: 'a', request: 10 }, work)).not.toBe(gid)
  })

  it('is awaited beyond the lock timeout, and has an unknown outcome while another transaction holds it', async () => {
    const { start } = await open()
    const [waiting, hasty] = [
      await start({ lockTimeoutMs: 20 }),
      await start({ lockTimeoutMs: 20, timeoutMs: 200 }),
    ]
    const [claimed, end] = [gate(), gate()]
    const first = waiting.run({ key: 'a' }, async () => {
      claimed.open()
      await end.opened
      return 'first'
    })
    await claimed.opened
    const second = waiting.run({ key: 'a' }, async () => 'second')
    await expect(hasty.run({ key: 'a' }, async () => 'third').finally(end.open)).rejects.toMatchObject({
      code: 'TX_OUTCOME_UNKNOWN',
      message: expect.stringContaining('retry with the same key'),
    })
    expect(await Promise.all([first, second])).toEqual(['first', 'first'])
  })
}
