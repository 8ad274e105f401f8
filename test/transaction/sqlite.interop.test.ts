import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import { connect, listInDoubt } from '../../src/transaction/index.ts'
import { type BankServer, sharedBankServer } from './bank.ts'
import { add, openFileBank } from './file-bank.ts'

let server: BankServer
beforeAll(async () => {
  server = await sharedBankServer()
})
afterAll(() => server.stop())

it.each(['PostgreSQL', 'SQLite'])(
  'PostgreSQL and an SQLite file commit together, with the log in %s',
  async (make) => {
    const [files, { urls, right: pool }] = [await openFileBank(), await server.open()]
    const log = make === 'SQLite' ? files.log : urls.right
    const databases = { file: files.left, pool }
    const transactions = await connect({ log, databases })
    onTestFinished(() => transactions.close())
    const move = (amount: number): Promise<void> =>
      transactions.run(async (tx) => {
        await add(tx, files.left, -amount)
        await (await tx.use(pool)).query('update account set balance = balance + $1', [amount])
      })
    await move(10)
    await expect(move(-1_000)).rejects.toMatchObject({ code: '23514' })
    await expect(move(1_000)).rejects.toThrow('CHECK constraint failed')
    const text = 'select balance from account'
    expect((await files.left.query(text)).rows).toEqual([{ balance: 90 }])
    expect((await pool.query(text)).rows).toEqual([{ balance: 110 }])
    expect(await listInDoubt({ log, databases })).toEqual([])
  },
)
