import { copyFile, readFile, symlink } from 'node:fs/promises'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { forgetDatabase } from '../../src/transaction/coordinator/in-doubt.ts'
import { openSqlite, type Transactions } from '../../src/transaction/index.ts'
import type { SqliteFile } from '../../src/transaction/resource/sqlite/sqlite-file.ts'
import { insertEvents } from '../outbox/event-rows.ts'
import { type FileBank, move, openFileBank } from './file-bank.ts'
import { gate } from './manual-timeout.ts'

const HOUR_MS = 3_600_000
const WAIT = { timeout: 30_000 }

async function open(url: string): Promise<SqliteFile> {
  const file = await openSqlite(url)
  onTestFinished(() => file.close())
  return file
}

describe('two coordinators never have one identity: a copy of the log', () => {
  async function copyLog({ folder }: FileBank): Promise<string> {
    for (const end of ['db', 'db-wal']) await copyFile(`${folder}/log.${end}`, `${folder}/copy.${end}`)
    return `sqlite:${folder}/copy.db`
  }
  const coordinatorOf = (transactions: Transactions) => transactions.run(async ({ gid }) => gid.split('/')[0])

  it('is refused until an operator declares the original gone; another path to the original is not', async () => {
    const bank = await openFileBank()
    const original = await bank.start({ leaseMs: 600_000 })
    const name = await coordinatorOf(original)
    await symlink(bank.folder, `${bank.folder}/mount`)
    await (await bank.start({ log: `sqlite:${bank.folder}/mount/log.db` })).close()
    const log = await copyLog(bank)
    await (await open(log)).query('update fenbu_coordinator set lease_ends_ms = 0 where name = $1', [name])
    await expect(bank.start({ log })).rejects.toMatchObject({
      code: 'TX_LOG_COPIED',
      message: expect.stringMatching(`${name}/[0-9]+/… in left, right .* --replaced :log`),
    })
    await original.close()
    await forgetDatabase(log, ':log')
    await move(await bank.start({ log }), bank)
  })

  it('gives other names if it was made when all had closed', async () => {
    const bank = await openFileBank()
    await (await bank.start({ log: await open(bank.log) })).close()
    const copy = await bank.start({ log: await copyLog(bank) })
    expect(await coordinatorOf(copy)).not.toBe(await coordinatorOf(await bank.start()))
  })
})

// Earlier timestamps are then an hour in the future.
describe('a clock that is set back by an hour', () => {
  it('does not delay the recovery of what a silent process has left', async () => {
    const bank = await openFileBank()
    const log = await open(bank.log)
    const silent = await bank.start({ log, leaseMs: 600_000, commitTimeoutMs: 600_000 })
    const [decided, disk] = [gate(), gate()]
    onTestFinished(disk.open)
    log.sync = async () => {
      if ((await log.query('select 1 from fenbu_decision')).rowCount === 0) return
      decided.open()
      await disk.opened
    }
    const moved = move(silent, bank)
    await decided.opened
    const text = 'update fenbu_coordinator set lease_ms = 100, lease_ends_ms = $1'
    await (await open(bank.log)).query(text, [Date.now() + 100 + HOUR_MS])
    await bank.start({ leaseMs: 400 })
    await expect.poll(bank.balances, WAIT).toEqual([90, 110])
    disk.open()
    await moved
  })

  it('does not delay events and steps that wait', async () => {
    const bank = await openFileBank()
    const [publish, cancel] = [vi.fn(async () => {}), vi.fn(async () => {})]
    const transactions = await bank.start({ service: 'shop', topics: [{ name: 'moved', publish }] })
    transactions.step('take', { action: async () => {}, cancel })
    const dueMs = Date.now() + HOUR_MS
    await bank.left.query(
      insertEvents('moved', `select 'a/1/1/1', '1', ${dueMs}`, 'message_id, event, due_ms'),
    )
    const steps = JSON.stringify([{ number: 1, name: 'take', input: '1', hasConfirm: false }])
    await (await open(bank.log)).query(
      `insert into fenbu_saga values ('a/1/2', $1, $2, 'cancel', 1, $1, null)`,
      [dueMs, steps],
    )
    await expect.poll(() => [publish.mock.calls.length, cancel.mock.calls.length], WAIT).toEqual([1, 1])
  })
})

it('uses a stored coordinator id of version 2 again, with a later epoch', async () => {
  const bank = await openFileBank()
  await (await open(bank.log)).make(
    await readFile(new URL('fixtures/coordinator-2.sql', import.meta.url), 'utf8'),
  )
  const [name, epoch] = await (await bank.start()).run(async ({ gid }) => gid.split('/'))
  expect(name).toBe('5f1c9a0be27d4438')
  expect(Number(epoch)).toBeGreaterThan(1_700_000_000_001)
})
