import { open, rm, writeFile } from 'node:fs/promises'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import type { TransactionId } from '../../src/protocols/atomic-commit/index.ts'
import { commitUnknown, rollBackUnknown } from '../../src/transaction/coordinator/in-doubt.ts'
import { openSqlite, type SqliteClient, TxAborted } from '../../src/transaction/index.ts'
import { databaseOf } from '../../src/transaction/resource/databases.ts'
import type { SqliteFile } from '../../src/transaction/resource/sqlite/sqlite-file.ts'
import { add, type FileBank, move, openFileBank } from './file-bank.ts'
import { itDetectsHeuristicRollbacks } from './heuristic-contract.ts'

const WAIT = { timeout: 30_000 }
/** Nothing happens by itself while a test runs. */
const LONG_TIMEOUTS = { leaseMs: 600_000, commitTimeoutMs: 600_000 }
const LARGE = 'insert into note values (zeroblob(100000))'

/** For this connection the file cannot grow: SQLite says and does what it would on a full disk. */
const fill = (client: SqliteClient): Promise<unknown> => client.query('pragma max_page_count = 1')
const makeRoom = (client: SqliteClient): Promise<unknown> => client.query('pragma max_page_count = 1000000')

async function openBank(): Promise<FileBank> {
  const bank = await openFileBank()
  await bank.right.query('create table note (bytes blob)')
  return bank
}

async function openLog({ log }: FileBank): Promise<SqliteFile> {
  const file = await openSqlite(log)
  onTestFinished(() => file.close())
  return file
}

async function expectAborted(
  bank: FileBank,
  run: Promise<unknown>,
  code: string,
  file: string,
): Promise<void> {
  const error = (await run.catch((thrown) => thrown)) as TxAborted
  expect(error).toBeInstanceOf(TxAborted)
  expect(error).toMatchObject({ code: 'TX_ABORTED', cause: { code } })
  expect(error.message).toContain(error.gid)
  expect(error.message).toContain(file)
  expect(await bank.balances()).toEqual([100, 100])
}

describe('a full disk', () => {
  it.each([
    ['at a statement', (right: SqliteClient) => fill(right).then(() => right.query(LARGE))],
    ['at the prepare', (right: SqliteClient) => right.query(LARGE).then(() => fill(right))],
  ])('%s rolls back everywhere, and names the file', async (_, overflow) => {
    const bank = await openBank()
    const transactions = await bank.start(LONG_TIMEOUTS)
    const run = transactions.run(async (tx) => {
      await add(tx, bank.left, -10)
      await overflow(await tx.use(bank.right))
    })
    await expectAborted(bank, run, 'TX_DISK_FULL', bank.right.path)
    await vi.waitFor(async () => expect(await bank.prepared()).toBe(0), WAIT)
  })

  it('after the decision keeps the branch prepared until there is room', async () => {
    const bank = await openBank()
    const transactions = await bank.start(LONG_TIMEOUTS)
    // These take more space than deleting the redo record frees.
    for (const name of 'abcd') await bank.right.query(`create index ${name} on note (bytes)`)
    const run = transactions.run(async (tx) => {
      await add(tx, bank.left, -10)
      await add(tx, bank.right, 10)
      await (await tx.use(bank.right)).query(LARGE)
      await fill(bank.right)
    })
    await vi.waitFor(() => expect(transactions.problems).toEqual([expect.stringContaining('is full')]), WAIT)
    await makeRoom(bank.right)
    await run
    await vi.waitFor(async () => expect(await bank.balances()).toEqual([90, 110]), WAIT)
  })

  it('under the log blocks all commits until there is room for the decision', async () => {
    const bank = await openBank()
    const log = await openLog(bank)
    const transactions = await bank.start({ ...LONG_TIMEOUTS, log })
    await log.query('create table note (bytes blob)')
    await log.query(`create trigger large after insert on fenbu_decision begin ${LARGE}; end`)
    await fill(log)
    await expect(log.query(LARGE)).rejects.toMatchObject({ code: 'TX_DISK_FULL', outcome: 'not-executed' })
    const run = move(transactions, bank)
    await vi.waitFor(
      () => expect(transactions.problems).toEqual([expect.stringContaining(`${log.path} is full`)]),
      WAIT,
    )
    expect(await bank.balances()).toEqual([100, 100])
    await makeRoom(log)
    await run
    await vi.waitFor(async () => expect(await bank.balances()).toEqual([90, 110]), WAIT)
  })

  it('that shows only at a sync ends the use of the file', async () => {
    const bank = await openBank()
    const transactions = await bank.start(LONG_TIMEOUTS)
    const handle = await open(import.meta.filename)
    await handle.close()
    const sync = vi.spyOn(Object.getPrototypeOf(handle), 'datasync').mockRejectedValue(new Error('ENOSPC'))
    onTestFinished(() => sync.mockRestore())
    await expect(bank.right.query(LARGE)).rejects.toMatchObject({
      code: 'TX_FILE_FAILED',
      outcome: 'unknown',
    })
    sync.mockRestore()
    await expectAborted(bank, move(transactions, bank), 'TX_FILE_FAILED', bank.right.path)
    await vi.waitFor(async () => expect(await bank.prepared()).toBe(0), WAIT)
  })
})

it('a transaction that SQLite has rolled back by itself changes nothing, whatever it still does', async () => {
  const bank = await openBank()
  const run = (await bank.start(LONG_TIMEOUTS)).run(async (tx) => {
    await add(tx, bank.left, -10)
    await (await tx.use(bank.right)).query('insert or rollback into account values (1, 0)').catch(() => {})
    await add(tx, bank.right, 10).catch(() => {})
  })
  await expect(run).rejects.toMatchObject({ code: 'TX_ABORTED', message: expect.stringContaining('UNIQUE') })
  expect(await bank.balances()).toEqual([100, 100])
})

describe('a log that is lost', () => {
  it.each(['log.db', 'log.db-wal'])('while it is open gets no more decisions: %s', async (name) => {
    const bank = await openBank()
    const transactions = await bank.start(LONG_TIMEOUTS)
    await rm(`${bank.folder}/${name}`)
    await expectAborted(bank, move(transactions, bank), 'TX_FILE_FAILED', 'log.db')
    expect(await bank.prepared()).toBe(0)
  })

  it('fails its sync', async () => {
    const log = await openLog(await openBank())
    await rm(log.path)
    await expect(log.sync()).rejects.toMatchObject({ code: 'TX_FILE_FAILED' })
  })

  it('is not taken for an empty one if it is damaged', async () => {
    const bank = await openBank()
    await writeFile(`${bank.folder}/log.db`, 'no database'.repeat(1_000))
    await expect(bank.start()).rejects.toMatchObject({ code: 'TX_FILE_FAILED' })
  })

  const gid = 'lost/1/1' as TransactionId
  it.each([
    ['commit', commitUnknown, 120],
    ['roll back', rollBackUnknown, 110],
  ])('leaves prepared branches until an operator decides to %s', async (_, resolve, balance) => {
    const bank = await openBank()
    const { log, left, right } = bank
    const database = databaseOf('right', right)
    const session = await database.open()
    const part = { transaction: gid, database: 'right' }
    await database.dialect.begin(session, part, { lockTimeoutMs: 1_000, timeoutMs: 1_000 })
    await session.query('update account set balance = 110')
    await database.dialect.prepare(session, part)
    session.release(false)

    const transactions = await bank.start({ ...LONG_TIMEOUTS, lockTimeoutMs: 1 })
    expect(transactions.problems).toEqual([expect.stringContaining(`fenbu tx show ${gid}`)])
    await expectAborted(bank, move(transactions, bank), 'TX_LOG_LOST', `right has prepared ${gid}`)
    await resolve({ log, databases: { left, right } }, gid)
    await move(transactions, bank)
    expect(await bank.balances()).toEqual([90, balance])
  })
})

describe('a prepared branch that is gone after the decision', () => {
  async function moveWith(
    bank: FileBank,
    afterDecision: (log: SqliteFile) => Promise<unknown>,
  ): Promise<void> {
    const log = await openLog(bank)
    const transactions = await bank.start({ ...LONG_TIMEOUTS, log })
    const sync = log.sync.bind(log)
    log.sync = async () => {
      if ((await bank.prepared()) < 2) return sync()
      log.sync = sync
      await afterDecision(log)
    }
    await move(transactions, bank)
  }

  itDetectsHeuristicRollbacks(async () => {
    const { log, left, right } = await openBank()
    return { log, databases: { left, right } }
  })

  it('is not reported as a success', async () => {
    const bank = await openBank()
    await expect(moveWith(bank, () => bank.right.query('delete from fenbu_prepared'))).rejects.toMatchObject({
      code: 'TX_PART_FORGOTTEN',
      message: expect.stringMatching(/\w+\/\d+\/\d+ is committed, but its branch in right was lost/),
    })
  })

  it('is noticed while the log is out of reach', async () => {
    const bank = await openBank()
    const moved = moveWith(bank, async (log) => {
      const away = () => Promise.reject(new Error('the log is away'))
      Object.assign(log, { query: away, write: away })
      await bank.right.query('delete from fenbu_prepared')
    })
    await expect(moved).rejects.toMatchObject({ code: 'TX_PART_FORGOTTEN' })
  })

  it('is a success if another process has taken over, committed it and compacted its marker', async () => {
    const bank = await openBank()
    await moveWith(bank, async (log) => {
      await log.query('update fenbu_coordinator set lease_ends_ms = 0')
      await bank.start({ ...LONG_TIMEOUTS, leaseMs: 400 })
      const markers = async () =>
        (await bank.right.query('select low < high as merged from fenbu_receipt')).rows
      await expect.poll(markers, WAIT).toEqual([{ merged: 1 }])
    })
    expect(await bank.balances()).toEqual([90, 110])
  })
})
