import { expect, it } from 'vitest'
import { runDetached } from '../../../src/platform/async-context/index.ts'
import { openInbox } from '../../../src/transaction/index.ts'
import { closing, openShop } from './databases.ts'

const BUY = { scope: 'ada', key: `键😀 '$1?`, request: ['buy', 1] }
const RESULTS = [
  undefined,
  null,
  '',
  {
    id: 2n ** 63n,
    at: new Date(5),
    text: '键😀\0',
    bytes: Buffer.from([0, 255]),
    lines: new Map([[1, Number.NaN]]),
  },
  'x'.repeat(1_000_000),
]

/** The contract of `inbox.keyed`, for one ORM on one dialect. */
export function itRunsKeyedRequests(name: string, dialect: string): void {
  async function open() {
    const shop = await openShop(name, dialect)
    const inbox = await closing(openInbox(shop.client))
    const keyed = (request, work) => shop.transaction((tx) => inbox.keyed(tx, request, () => work(tx)))
    const buy = (request, id) =>
      keyed(request, async (tx) => {
        await shop.insert(tx, id)
        return id
      })
    return { ...shop, inbox, keyed, buy }
  }

  it('runs a keyed request once in each scope, and frees its key after a rollback', async () => {
    const { keyed, buy, insert, ids } = await open()
    const declined = keyed(BUY, async (tx) => {
      await insert(tx, 9)
      throw new Error('declined')
    })
    await expect(declined).rejects.toThrow('declined')

    expect([await buy(BUY, 1), await buy(BUY, 2), await buy({ ...BUY, scope: 'Ada' }, 3)]).toEqual([1, 1, 3])
    await expect(buy({ ...BUY, request: ['buy', 2] }, 4)).rejects.toMatchObject({ code: 'TX_KEY_REUSED' })
    expect(await ids()).toEqual([1, 3])
  })

  it('gives the repeat of a keyed request exactly the first result', async () => {
    const { keyed } = await open()
    for (const [at, result] of RESULTS.entries())
      for (const work of [async () => result, expect.unreachable])
        expect(await keyed({ ...BUY, key: `${at}` }, work)).toStrictEqual(result)
  })

  // SQLite has one writer, so its transactions are not concurrent.
  if (dialect !== 'sqlite')
    it('lets a concurrent repeat of a keyed request wait, also if it has read before', async () => {
      const { keyed, transaction, raw, inbox, query } = await open()
      const waits =
        dialect === 'postgres'
          ? `select 1 from pg_stat_activity where datname = current_database() and wait_event_type = 'Lock'`
          : `select 1 from information_schema.processlist where db = database() and id <> connection_id() and info like '%insert%fenbu_request%'`
      let repeat: Promise<unknown> | undefined
      const first = await keyed(BUY, async () => {
        repeat = runDetached(() =>
          transaction(async (tx) => {
            await raw(tx, 'select * from item')
            return inbox.keyed(tx, BUY, expect.unreachable)
          }),
        )
        await expect.poll(async () => (await query(waits)).length, { timeout: 4_000 }).toBe(1)
        return 'first'
      })
      expect([first, await repeat]).toEqual(['first', 'first'])
    })
}
