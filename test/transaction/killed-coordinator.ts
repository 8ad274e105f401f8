// The contracts of XA when `dying-coordinator.mjs` is killed or frozen, for every SQL log.
import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { expect, it, onTestFinished, vi } from 'vitest'
import { withSession } from '../../src/sql/table-database.ts'
import { connect, type DatabaseHandle, listInDoubt } from '../../src/transaction/index.ts'
import { databaseOf } from '../../src/transaction/resource/databases.ts'
import { bundledProgram } from '../bundle.ts'
import { effort } from '../effort.ts'
import type { Bank } from './bank.ts'
import { frozen } from './frozen.ts'
import { leaveMysqlBranch } from './mixed-bank.ts'
import type { TestLog } from './test-log.ts'

const PROGRAM = await bundledProgram('test/transaction/dying-coordinator.mjs')

export type AnyBank = Bank<DatabaseHandle> & { readonly log: TestLog }
type Open = () => Promise<AnyBank>

export interface CrashPoint {
  /** The events up to that point. */
  readonly after: string
  /** The statement at which the process is killed with -9: before it is sent, at once after that, or after its answer. */
  readonly dies: string
  readonly when: 'before' | 'sent' | 'after'
  /** A statement that is never sent. */
  readonly holds?: string
  /** The databases whose account stays locked until recovery. */
  readonly locked: readonly ('left' | 'right')[]
  /** The balances that plain reads see until then. */
  readonly seen?: readonly [left: number, right: number]
  readonly ends: 'aborted' | 'committed' | 'either'
}

export const DECIDE = 'insert into fenbu_decision'
/** The statements that each database receives, in its dialect. */
const PREPARE = { left: 'prepare transaction.*left', right: 'prepare transaction.*right|^xa prepare' }
const COMMIT = {
  left: '^commit prepared.*left',
  right: '^commit prepared.*right|^xa commit (?!.*one phase)',
}
const BOTH = ['left', 'right'] as const

export const POINTS: readonly CrashPoint[] = [
  { after: 'the first write', dies: '^update account', when: 'after', locked: [], ends: 'aborted' },
  { after: 'all writes', dies: PREPARE.left, when: 'before', locked: [], ends: 'aborted' },
  {
    after: 'one database has prepared',
    dies: PREPARE.left,
    when: 'after',
    holds: PREPARE.right,
    locked: ['left'],
    ends: 'aborted',
  },
  { after: 'both have prepared', dies: DECIDE, when: 'before', locked: BOTH, ends: 'aborted' },
  { after: 'the decision was sent', dies: DECIDE, when: 'sent', locked: BOTH, ends: 'either' },
  { after: 'the decision', dies: DECIDE, when: 'after', locked: BOTH, ends: 'committed' },
  {
    after: 'one database has committed',
    dies: COMMIT.left,
    when: 'after',
    holds: COMMIT.right,
    locked: ['right'],
    seen: [90, 100],
    ends: 'committed',
  },
  {
    after: 'both have committed, and the log does not show it yet',
    dies: COMMIT.right,
    when: 'after',
    locked: [],
    seen: [90, 110],
    ends: 'committed',
  },
]

/** `more`: the crash points that only this log has. */
export function itRecoversAKilledCoordinator(open: Open, points: readonly CrashPoint[] = POINTS): void {
  const titled = points.map((point) => [`after ${point.after}: ${point.ends}`, point] as const)
  it.each(titled)('leaves nothing in doubt, %s', async (_, point) => {
    const bank = await open()
    await crash(bank, point)
    // The server may still be at work on what it was sent last.
    await vi.waitFor(async () => {
      expect([await bank.isLocked('left'), await bank.isLocked('right')]).toEqual([
        point.locked.includes('left'),
        point.locked.includes('right'),
      ])
    }, WAIT)
    expect(await bank.balances()).toEqual(point.seen ?? [100, 100])

    await bank.log.expireLeases()
    const found = await listInDoubt({
      log: bank.log.url,
      databases: { left: bank.left, right: bank.right },
    })
    if (point.locked.length > 0 && point.ends !== 'either')
      expect(found).toMatchObject([{ state: point.ends === 'committed' ? 'committed' : 'abandoned' }])
    await recovered(bank)
    const [left, right] = await bank.balances()
    expect(left + right).toBe(200)
    if (point.ends !== 'either') expect(left).toBe(point.ends === 'committed' ? 90 : 100)
    expect((await bank.log.query('select * from fenbu_decision')).rows).toEqual([])
  })
}

export function itRecoversAKilledRecovery(open: Open): void {
  it('is recovered by a third process if the recovering one is killed too', async () => {
    const bank = await open()
    await crash(bank, { dies: DECIDE, when: 'after' })
    await bank.log.expireLeases()
    await crash(bank, { dies: COMMIT.left, when: 'after', holds: COMMIT.right })
    expect(await bank.balances()).toEqual([90, 100])
    await bank.log.expireLeases()
    await recovered(bank)
    expect(await bank.balances()).toEqual([90, 110])
  })
}

export function itFencesAFrozenCoordinator(open: Open): void {
  it('decides nothing when it wakes up, once another has taken over', async () => {
    const bank = await open()
    const slow = start(bank, { dies: DECIDE, when: 'before', signal: 'SIGSTOP' })
    onTestFinished(() => void slow.kill('SIGKILL'))
    const said = once(slow, 'message')
    await frozen(slow)
    expect(await bank.prepared()).toBe(2)
    await outliveConnections(bank)
    await bank.log.expireLeases()
    await recovered(bank)
    expect(await bank.balances()).toEqual([100, 100])
    slow.kill('SIGCONT')
    expect(await said).toEqual(['TX_ABORTED', undefined])
    expect(await bank.balances()).toEqual([100, 100])
  })
}

export function itRecoversManyTransactions(open: Open): void {
  it('is done once, however many do it at the same time', async () => {
    const bank = await open()
    const names = await leave(bank, 100)
    await bank.log.expireLeases()
    await Promise.all([recovered(bank), recovered(bank), recovered(bank)])
    await expectSales(bank, names)
  })

  it('ends many transactions that a process has left, each as it was decided', async () => {
    const bank = await open()
    const names = await leave(bank, Math.min(1_000, 1_000 * effort))
    await bank.log.expireLeases()
    await recovered(bank)
    await expectSales(bank, names)
  })
}

const WAIT = { timeout: 120_000 }

/** Transactions that both databases have prepared, and whose process is gone. Returns the half that was committed. */
async function leave(bank: AnyBank, count: number): Promise<readonly string[]> {
  await crash(bank, { dies: '^update account', when: 'before' })
  const { rows } = await bank.log.query('select name, epoch from fenbu_coordinator')
  const ids = Array.from({ length: count }, (_, i) => `${rows[0].name}/${rows[0].epoch}/${i + 1}`)
  for (const side of BOTH) {
    await ask(bank[side], 'create table sale (id text)')
    const uri = bank.urls[side]
    for (const id of ids) {
      const sale = `insert into sale values ('${id}')`
      if (uri.startsWith('mysql:')) await leaveMysqlBranch(uri, id, side, sale)
      else await ask(bank[side], `begin; ${sale}; prepare transaction 'fenbu:${id}:${side}'`)
    }
  }
  expect(await bank.prepared()).toBe(2 * count)
  const decided = ids.filter((_, i) => i % 2 === 0)
  await bank.log.decide(rows[0].name, decided)
  return decided
}

async function expectSales(bank: AnyBank, expected: readonly string[]): Promise<void> {
  for (const side of BOTH) {
    const rows = await ask(bank[side], 'select id from sale')
    expect(rows.map(({ id }) => id).sort()).toEqual([...expected].sort())
  }
}

type Plan = Pick<CrashPoint, 'dies' | 'when' | 'holds'> & {
  readonly signal?: 'SIGSTOP'
  readonly leaseMs?: number
}

export function start({ urls, log }: AnyBank, plan: Plan): ChildProcess {
  return fork(PROGRAM, [urls.left, urls.right, JSON.stringify({ ...plan, log: log.url })])
}

export async function crash(bank: AnyBank, plan: Plan): Promise<void> {
  const [, signal] = await once(start(bank, plan), 'exit')
  expect(signal).toBe('SIGKILL')
}

/** Saves the wait until MariaDB ends a connection that is idle within a transaction. */
async function outliveConnections({ urls, right }: AnyBank): Promise<void> {
  if (!urls.right.startsWith('mysql:')) return
  const others =
    'select id from information_schema.processlist where db = database() and id <> connection_id()'
  for (const { id } of await ask(right, others)) await ask(right, `kill ${id}`)
}

function ask(pool: DatabaseHandle, text: string): Promise<readonly { readonly id: string }[]> {
  return withSession(databaseOf('bank', pool), (session) => session.query(text))
}

export async function recovered({ log, left, right, prepared }: AnyBank): Promise<void> {
  const transactions = await connect({ log: log.url, databases: { left, right }, leaseMs: 1_000 })
  onTestFinished(() => transactions.close())

  // The time limit applies to each half, so that a busy machine may take longer for thousands of branches.
  for (let remaining = await prepared(); remaining > 0; ) {
    remaining = Math.floor(remaining / 2)
    await vi.waitFor(async () => expect(await prepared()).toBeLessThanOrEqual(remaining), WAIT)
  }
  await vi.waitFor(async () => {
    expect((await log.query('select * from fenbu_decision')).rows).toEqual([])
  }, WAIT)
}
