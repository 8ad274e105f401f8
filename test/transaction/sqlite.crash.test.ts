import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { sqliteOf } from '../../src/sql/connection/sqlite/index.ts'
import { forgetDatabase } from '../../src/transaction/coordinator/in-doubt.ts'
import { connect, listInDoubt, openSqlite } from '../../src/transaction/index.ts'
import type { SqliteFile } from '../../src/transaction/resource/sqlite/sqlite-file.ts'
import { bundledProgram } from '../bundle.ts'
import { type FileBank, move, openFileBank, openFiles } from './file-bank.ts'
import { frozen } from './frozen.ts'
import { itSurvivesKilledServices } from './killed-service.ts'
import { itFinishesForAKilledWorker } from './killed-worker.ts'

const PROGRAM = await bundledProgram('test/transaction/dying-file-coordinator.mjs')

interface CrashPoint {
  /** The events up to that point. */
  readonly after: string
  /** The statements that have been done by then; `prepared` and `ended` stand for those of a file. */
  readonly dies: string
  /** A statement that always finds its file locked. */
  readonly holds?: string
  /** Files that accept no writes until recovery. */
  readonly kept: readonly ('left' | 'right')[]
  /** The balances that plain reads see until then. */
  readonly seen?: readonly [left: number, right: number]
  readonly ends: 'aborted' | 'committed'
}

const prepared = (side: string): string => `${side}: insert into fenbu_prepared.*${side}: commit\n`
const ended = (side: string): string => `${side}: delete from fenbu_prepared.*${side}: commit\n`
const DECIDED = 'log: insert into fenbu_decision.*log: commit\n'
const BOTH = ['left', 'right'] as const

const both = (what: (side: string) => string): string => `^(?=.*${what('left')})(?=.*${what('right')})`

const POINTS: readonly CrashPoint[] = [
  { after: 'the first write', dies: 'left: update account', kept: [], ends: 'aborted' },
  { after: 'all writes', dies: 'right: update account', kept: [], ends: 'aborted' },
  {
    after: 'a file has rolled back the changes that it will prepare',
    dies: 'left: rollback to',
    kept: [],
    ends: 'aborted',
  },
  {
    after: 'one file has prepared',
    dies: prepared('left'),
    kept: ['left'],
    ends: 'aborted',
  },
  { after: 'both have prepared', dies: both(prepared), kept: BOTH, ends: 'aborted' },
  { after: 'half a decision', dies: 'log: insert into fenbu_decision', kept: BOTH, ends: 'aborted' },
  { after: 'the decision', dies: DECIDED, kept: BOTH, ends: 'committed' },
  { after: 'half a commit', dies: '(left|right): delete from fenbu_prepared', kept: BOTH, ends: 'committed' },
  {
    after: 'one file has committed',
    dies: ended('left'),
    holds: 'right: delete from fenbu_prepared',
    kept: ['right'],
    seen: [90, 100],
    ends: 'committed',
  },
  {
    after: 'both have committed, and the log does not show it yet',
    dies: both(ended),
    kept: [],
    seen: [90, 110],
    ends: 'committed',
  },
]

const WAIT = { timeout: 30_000 }

describe('a coordinator of two SQLite files that is killed with -9', () => {
  const titled = POINTS.map((point) => [`after ${point.after}: ${point.ends}`, point] as const)
  it.each(titled)('leaves nothing in doubt, %s', async (_, point) => {
    const { kept, seen = [100, 100], ends } = point
    const bank = await openFileBank()
    await crash(bank, point)
    expect(await bank.balances()).toEqual(seen)
    expect(await keptFiles(bank)).toEqual(kept)
    await outliveLeases(bank)
    const found = await listInDoubt({ log: bank.log, databases: { left: bank.left, right: bank.right } })
    expect(found).toMatchObject(kept.length > 0 ? [{ state: ends === 'committed' ? ends : 'abandoned' }] : [])
    await recovered(bank)
    expect(await bank.balances()).toEqual(ends === 'committed' ? [90, 110] : [100, 100])
    expect(await keptFiles(bank)).toEqual([])
  })

  it('keeps its decision from a start with a wrong file, and the right start can write at once', async () => {
    const bank = await openFileBank()
    await crash(bank, { dies: ended('left'), holds: 'right: delete from fenbu_prepared' })
    const wrong = { log: bank.log, databases: { left: bank.left, right: (await openFileBank()).right } }
    for (const attempt of [listInDoubt, connect])
      await expect(attempt(wrong)).rejects.toMatchObject({ code: 'TX_WRONG_DATABASE' })

    const log = await openSqlite(bank.log)
    onTestFinished(() => log.close())
    await log.query('update fenbu_coordinator set lease_ends_ms = lease_ends_ms + 600000, lease_ms = 600000')
    const seen = bank.start({ leaseMs: 400, commitTimeoutMs: 600_000 }).then(bank.balances)
    // It has created a new coordinator id, since the lease of the dead process has not expired.
    await expect.poll(async () => (await log.query('select * from fenbu_coordinator')).rowCount).toBe(2)
    await outliveLeases(bank)
    expect(await seen).toEqual([90, 110])
  })

  it('is recovered without one of its files once an operator declares that file gone', async () => {
    const bank = await openFileBank()
    await crash(bank, { dies: DECIDED })
    await outliveLeases(bank)
    const databases = { left: bank.left, right: (await openFileBank()).right }
    await expect(bank.start({ databases })).rejects.toThrow('--replaced right')
    await forgetDatabase(bank.log, 'right')
    await bank.start({ databases })
    expect(await bank.balances()).toEqual([90, 100])
  })

  it('is recovered by several processes at once if the recovering one is killed too', async () => {
    const bank = await openFileBank()
    await crash(bank, { dies: DECIDED })
    await outliveLeases(bank)
    await crash(bank, { dies: ended('left'), holds: 'right: delete from fenbu_prepared' })
    expect(await bank.balances()).toEqual([90, 100])
    await Promise.all([recovered(bank), recovered(bank), recovered(bank)])
    expect(await bank.balances()).toEqual([90, 110])
  })
})

describe('a coordinator of two SQLite files that is frozen', () => {
  it('decides nothing when it wakes up, once another has taken over', async () => {
    const bank = await openFileBank()
    const slow = start(bank, {
      dies: both(prepared),
      signal: 'SIGSTOP',
    })
    onTestFinished(() => void slow.kill('SIGKILL'))
    await frozen(slow)
    expect(await bank.prepared()).toBe(2)
    await recovered(bank)
    const said = once(slow, 'message')
    slow.kill('SIGCONT')
    expect(await said).toEqual(['TX_ABORTED', undefined])
    expect(await bank.balances()).toEqual([100, 100])
  })
})

describe('a coordinator of two SQLite files that lives', () => {
  it('is not recovered between prepare and decision, despite recovery scans and a clock jump', async () => {
    const bank = await openFileBank()
    const transactions = await bank.start({ leaseMs: 600_000, commitTimeoutMs: 600_000 })
    const databases = await openFiles(bank.folder)
    const right = bank.right as SqliteFile
    const sync = vi.spyOn(right, 'sync').mockImplementationOnce(async () => {
      await expect.poll(bank.prepared).toBe(2)
      vi.setSystemTime(Date.now() + 86_400_000)
      onTestFinished(() => void vi.useRealTimers())
      // It scans repeatedly while it waits for the files.
      await (await bank.start({ databases, leaseMs: 100, commitTimeoutMs: 200 })).close()
      expect(await bank.prepared()).toBe(2)
      await right.sync()
    })
    await move(transactions, bank)
    expect(sync).toHaveBeenCalled()
    expect(await bank.balances()).toEqual([90, 110])
  })
})

describe('a process that works in an SQLite file and is killed with -9', () => {
  itFinishesForAKilledWorker(async () => {
    const { right } = await openFileBank()
    return [`sqlite:${right.path}`, right]
  })
})

describe('kill -9 in transactions across services with SQLite files, of', () => {
  itSurvivesKilledServices(async (count) => {
    const banks = await Promise.all(Array.from({ length: count }, openFileBank))
    return banks.map(({ right }) => [`sqlite:${right.path}`, right])
  })
})

interface Plan {
  readonly dies: string
  readonly holds?: string | undefined
  readonly signal?: 'SIGSTOP'
}

function start({ folder }: FileBank, plan: Plan): ChildProcess {
  return fork(PROGRAM, [folder, JSON.stringify(plan)])
}

async function crash(bank: FileBank, { dies, holds }: Plan): Promise<void> {
  const [, signal] = await once(start(bank, { dies, holds }), 'exit')
  expect(signal).toBe('SIGKILL')
}

/** The files that refuse writes from outside of fenbu's transactions. */
async function keptFiles({ left, right }: FileBank): Promise<readonly string[]> {
  const kept = []
  for (const [side, file] of Object.entries({ left, right })) {
    const { connect: open } = await sqliteOf(`sqlite:${file.path}`)
    const connection = open()
    try {
      connection.exec('update account set balance = balance')
    } catch (error) {
      expect(String(error)).toContain('a transaction over several databases is being committed')
      kept.push(side)
    } finally {
      connection.close()
    }
  }
  return kept
}

/** Expires the coordinator leases, so that the test need not wait. */
async function outliveLeases({ log }: FileBank): Promise<void> {
  const file = await openSqlite(log)
  await file.query('update fenbu_coordinator set lease_ends_ms = 0 where lease_ends_ms is not null')
  await file.close()
}

async function recovered(bank: FileBank): Promise<void> {
  await outliveLeases(bank)
  const { log, left, right, prepared } = bank
  const transactions = await connect({ log, databases: { left, right }, leaseMs: 1_000 })
  await vi.waitFor(async () => expect(await prepared()).toBe(0), WAIT)
  const decisions = await openSqlite(log)
  await vi.waitFor(async () => {
    expect((await decisions.query('select * from fenbu_decision')).rows).toEqual([])
  }, WAIT)
  await decisions.close()
  await transactions.close()
}
