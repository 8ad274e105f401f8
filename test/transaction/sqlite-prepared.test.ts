import { expect, it, onTestFinished, vi } from 'vitest'
import type { TransactionId } from '../../src/protocols/atomic-commit/index.ts'
import { SqliteConnection, sqliteOf } from '../../src/sql/connection/sqlite/sqlite.ts'
import { databaseOf } from '../../src/transaction/resource/databases.ts'
import { Wal } from '../../src/transaction/resource/sqlite/wal.ts'
import { add, openFileBank } from './file-bank.ts'

/** Waits until all pending callbacks, and those that they cause, have run. */
async function settled(): Promise<void> {
  for (let turns = 0; turns < 20; turns++) await new Promise(setImmediate)
}

it('a file with a prepared branch refuses outside writers, and makes transactions wait', async () => {
  const { left } = await openFileBank()
  const { dialect, open } = databaseOf('left', left)
  const session = await open()
  const part = { transaction: 'c/1/1' as TransactionId, database: 'left' }
  await dialect.begin(session, part, { lockTimeoutMs: 1_000, timeoutMs: 1_000 })
  await session.query('update account set balance = 90')
  await dialect.inspect(session, part)
  await dialect.prepare(session, part)

  const outsider = (await sqliteOf(`sqlite:${left.path}`)).connect()
  onTestFinished(() => outsider.close())
  for (const change of [
    'update account set balance = 0',
    'delete from account',
    'insert into account values (2, 0)',
  ])
    expect(() => outsider.exec(change)).toThrow(
      'a transaction over several databases is being committed; try again',
    )
  const waiting = left.query('update account set balance = balance + 1')
  await left.query('create table if not exists account (id)')
  const migrating = left.query('alter table account rename column id to number')
  await dialect.complete(session, part, 'commit')
  session.release(false)
  await Promise.all([waiting, migrating])
  expect((await left.query('select balance from account')).rows).toEqual([{ balance: 91 }])
  outsider.exec('delete from account')
})

it('nothing is acknowledged before it is on disk', async () => {
  const bank = await openFileBank()
  const transactions = await bank.start({ leaseMs: 60_000 })
  const said: string[] = []
  const query = SqliteConnection.prototype.query
  const listening = vi.spyOn(SqliteConnection.prototype, 'query').mockImplementation(function (
    this: SqliteConnection,
    text: string,
    values?: readonly unknown[],
  ) {
    const [what] = /^(?:insert into|delete from) fenbu_(?:prepared|decision)/.exec(text) ?? []
    if (what !== undefined) said.push(what)
    return query.call(this, text, values) as never
  })
  onTestFinished(() => listening.mockRestore())
  let disks: (() => void)[] = []
  const sync = vi.spyOn(Wal.prototype, 'sync').mockImplementation(
    () =>
      new Promise((resolve) => {
        disks.push(resolve)
      }),
  )
  onTestFinished(() => sync.mockRestore())
  /** Completes the pending syncs of all files. */
  const write = (): void => {
    for (const written of disks) written()
    disks = []
  }

  const running = transactions.run(async (tx) => {
    await add(tx, bank.left, -10)
    await add(tx, bank.right, 10)
  })
  const prepared = ['insert into fenbu_prepared', 'insert into fenbu_prepared']
  await vi.waitFor(() => expect(said).toEqual(prepared))
  await settled()
  expect(said).toEqual(prepared)
  write()
  const decided = [...prepared, 'insert into fenbu_decision']
  await vi.waitFor(() => expect(said).toEqual(decided))
  await settled()
  expect(said).toEqual(decided)
  write()
  await running
  const ended = [...decided, 'delete from fenbu_prepared', 'delete from fenbu_prepared']
  expect(said).toEqual(ended)
  // The decision is needed until both files would show after a loss of power what they show now.
  const closing = transactions.close()
  await settled()
  expect(said).toEqual(ended)
  sync.mockRestore()
  write()
  await closing
})

it('a duplicate message is not reported as handled before the effect of the first is on disk', async () => {
  const bank = await openFileBank()
  const transactions = await bank.start({ leaseMs: 600_000 })
  const handle = transactions.idempotent('pay', bank.left, (amount: number, tx) => add(tx, bank.left, amount))
  await handle(0, { messageId: 'makes the table' })
  let write = (): void => {}
  const written = new Promise<void>((resolve) => {
    write = resolve
  })
  const sync = vi.spyOn(Wal.prototype, 'sync').mockReturnValue(written)
  onTestFinished(() => sync.mockRestore())
  const handled = vi.fn()
  const copies = [1, 2].map(() => handle(10, { messageId: 'twice' }).then(handled))
  await settled()
  write()
  expect(handled).not.toHaveBeenCalled()
  await Promise.all(copies)
  expect(await bank.balances()).toEqual([110, 100])
})
