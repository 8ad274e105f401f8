import { describe, expect, it } from 'vitest'
import { openFileBank } from './file-bank.ts'
import { insert, itNestsInnerTransactions, NOTHING, openItems, sendAll } from './proxy-contract.ts'

describe('a lent SQLite file', () => {
  const open = async () => (await openFileBank()).right
  itNestsInnerTransactions(open, ['commit transaction named', 'end transaction named', 'begin read only'])

  it('understands the spellings of SQLite', async () => {
    const { run, committed } = await openItems(await open())
    await run((client) =>
      sendAll(
        client,
        'begin immediate',
        insert(1),
        'end',
        'BEGIN EXCLUSIVE TRANSACTION',
        insert(2),
        'ROLLBACK TRANSACTION',
      ),
    )
    expect(await committed()).toEqual({ ids: [1], transactions: 1 })
  })

  it('runs nothing of a text with several statements, nor after SQLite has rolled back by itself', async () => {
    const { run, committed } = await openItems(await open())
    const failing = run(async (client) => {
      await expect(client.query(`${insert(1)}; commit`)).rejects.toThrow('one statement at a time')
      await sendAll(client, 'begin', insert(1))
      await expect(client.query('insert or rollback into item values (1)')).rejects.toThrow('UNIQUE')
      await client.query('rollback').catch(() => {})
      await expect(client.query(insert(2))).rejects.toThrow('UNIQUE')
    })
    await expect(failing).rejects.toMatchObject({ code: 'TX_ABORTED' })
    expect(await committed()).toEqual(NOTHING)
  })
})
