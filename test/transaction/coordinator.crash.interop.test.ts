import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import { withSession } from '../../src/platform/sql/table-database.ts'
import { connect, type DatabaseHandle, listInDoubt } from '../../src/transaction/index.ts'
import { databaseOf } from '../../src/transaction/resource/databases.ts'
import { effort, repeatsInDeepRun } from '../effort.ts'
import { startRealMariaDb } from '../interop/real-mariadb.ts'
import { type Bank, type BankServer, interrupt, poolOf, startBankServer } from './bank.ts'
import { frozen } from './frozen.ts'
import { itSurvivesKilledServices } from './killed-service.ts'
import { itFinishesForAKilledWorker } from './killed-worker.ts'
import { leaveMysqlBranch, mysqlPoolOf, openMixedBank } from './mixed-bank.ts'
import { itTakesPartForCallers, itTakesSeveralCalls } from './services-contract.ts'

let server: BankServer
let mariadb: Awaited<ReturnType<typeof startRealMariaDb>>
beforeAll(async () => {
  ;[server, mariadb] = await Promise.all([startBankServer(), startRealMariaDb()])
})
afterAll(() => Promise.all([server?.stop(), mariadb?.stop()]))

interface CrashPoint {
  /** The events up to that point. */
  readonly after: string
  /** The statement at which the process is killed with -9: before it is sent, at once after that, or after its answer. */
  readonly dies: string
  readonly when: 'before' | 'sent' | 'after'
  /** A statement that is never sent. */
  readonly holds?: string
  readonly lastAgent?: 'left'
  /** The databases whose account stays locked until recovery. */
  readonly locked: readonly ('left' | 'right')[]
  /** The balances that plain reads see until then. */
  readonly seen?: readonly [left: number, right: number]
  readonly ends: 'aborted' | 'committed' | 'either'
}

const DECIDE = 'insert into fenbu_decision'
/** The statements that each database receives, in its dialect. */
const [PREPARE, COMMIT] = [
  { left: 'prepare transaction.*left', right: 'prepare transaction.*right|^xa prepare' },
  { left: '^commit prepared.*left', right: '^commit prepared.*right|^xa commit (?!.*one phase)' },
]
const BOTH = ['left', 'right'] as const

const POINTS: readonly CrashPoint[] = [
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

const LAST = { lastAgent: 'left', dies: '^insert into public.fenbu_decision', locked: ['right'] } as const

const LAST_AGENT_POINTS: readonly CrashPoint[] = [
  { ...LAST, after: 'all but the last agent have prepared', when: 'before', ends: 'aborted' },
  { ...LAST, after: 'the last agent was sent the commit', when: 'sent', seen: [90, 100], ends: 'committed' },
  { ...LAST, after: 'the last agent has committed', when: 'after', seen: [90, 100], ends: 'committed' },
  {
    ...LAST,
    after: 'the other one has followed the last agent',
    dies: COMMIT.right,
    when: 'after',
    locked: [],
    seen: [90, 110],
    ends: 'committed',
  },
]

type AnyBank = Bank<DatabaseHandle>

const POSTGRES_BANK = ['two PostgreSQL databases', (): Promise<AnyBank> => server.open()] as const
const MIXED_BANK = [
  'PostgreSQL and MariaDB',
  (): Promise<AnyBank> => openMixedBank(server, mariadb.url),
] as const

/** For cases that use both databases. The mixed bank has both dialects. */
const BANKS = [MIXED_BANK, ...repeatsInDeepRun(POSTGRES_BANK)]
/** For cases that use only the second database. */
const SECOND_DIALECTS = [MIXED_BANK, POSTGRES_BANK]

describe.each(BANKS)('a coordinator of %s that is killed with -9', (_, open) => {
  const titled = [...POINTS, ...LAST_AGENT_POINTS].map(
    (point) => [`after ${point.after}: ${point.ends}`, point] as const,
  )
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

    await outliveLeases(bank)
    const found = await listInDoubt({
      log: bank.urls.left,
      databases: { left: bank.left, right: bank.right },
    })
    if (point.locked.length > 0 && point.ends !== 'either')
      expect(found).toMatchObject([{ state: point.ends === 'committed' ? 'committed' : 'abandoned' }])
    await recovered(bank)
    const [left, right] = await bank.balances()
    expect(left + right).toBe(200)
    if (point.ends !== 'either') expect(left).toBe(point.ends === 'committed' ? 90 : 100)
    expect((await bank.left.query('select * from fenbu_decision')).rows).toEqual([])
  })

  it('is recovered by a third process if the recovering one is killed too', async () => {
    const bank = await open()
    await crash(bank, { dies: DECIDE, when: 'after' })
    await outliveLeases(bank)
    await crash(bank, { dies: COMMIT.left, when: 'after', holds: COMMIT.right })
    expect(await bank.balances()).toEqual([90, 100])
    await outliveLeases(bank)
    await recovered(bank)
    expect(await bank.balances()).toEqual([90, 110])
  })
})

describe('a decision', () => {
  it.each([
    ['by itself', { dies: DECIDE }],
    ['with the last agent', LAST],
  ])('is on disk %s also with synchronous_commit = off', async (_, plan) => {
    const bank = await server.open()
    await bank.left.query(`alter database ${bank.urls.left.split('/').at(-1)} set synchronous_commit = off`)
    await crash(bank, { ...plan, when: 'after' })
    await server.restart()
    await outliveLeases(bank)
    await recovered(bank)
    expect(await bank.balances()).toEqual([90, 110])
  })
})

describe.each(BANKS)('a coordinator of %s that is frozen', (_, open) => {
  it('decides nothing when it wakes up, once another has taken over', async () => {
    const bank = await open()
    const slow = start(bank, { dies: DECIDE, when: 'before', signal: 'SIGSTOP' })
    onTestFinished(() => void slow.kill('SIGKILL'))
    const said = once(slow, 'message')
    await frozen(slow)
    expect(await bank.prepared()).toBe(2)
    await outliveConnections(bank)
    await outliveLeases(bank)
    await recovered(bank)
    expect(await bank.balances()).toEqual([100, 100])
    slow.kill('SIGCONT')
    expect(await said).toEqual(['TX_ABORTED', undefined])
    expect(await bank.balances()).toEqual([100, 100])
  })
})

describe.each(BANKS)('a coordinator of %s that is frozen, and whose last agent', (_, open) => {
  it.each([
    ['has not been sent the commit', 'before', [100, 100], ['TX_ABORTED']],
    ['was just sent the commit', 'sent', [90, 110], ['committed', 'TX_OUTCOME_UNKNOWN']],
  ] as const)('%s, does not block a takeover', async (_, when, balances, answers) => {
    const bank = await open()
    const slow = start(bank, { ...LAST, when, signal: 'SIGSTOP' })
    onTestFinished(() => void slow.kill('SIGKILL'))
    const said = once(slow, 'message')
    await frozen(slow)
    await expect.poll(async () => (await bank.balances())[0]).toBe(balances[0])
    await outliveConnections(bank)
    await outliveLeases(bank)
    await recovered(bank)
    slow.kill('SIGCONT')
    expect(answers).toContain((await said)[0])
    expect(await bank.balances()).toEqual(balances)
  })
})

describe.each(BANKS)('a coordinator of %s that lives', (_, open) => {
  it('is not recovered between prepare and decision, despite recovery scans and a clock jump', async () => {
    const { urls, left, right, balances, prepared } = await open()
    const transactions = await connect({ log: urls.left, databases: { left, right } })
    onTestFinished(() => transactions.close())
    const looked = interrupt(new RegExp(DECIDE), 'before', async () => {
      expect(await prepared()).toBe(2)
      vi.setSystemTime(Date.now() + 86_400_000)
      onTestFinished(() => void vi.useRealTimers())
      // Connecting runs a recovery scan.
      for (let i = 0; i < 3; i++)
        await (await connect({ log: urls.left, databases: { left, right } })).close()
    })
    await transactions.run(async (tx) => {
      for (const [pool, amount] of [
        [left, -10],
        [right, 10],
      ] as const) {
        const session = (await tx.use(pool)) as { query(text: string): Promise<unknown> }
        await session.query(`update account set balance = balance + ${amount}`)
      }
    })
    expect(looked.hasHappened).toBe(true)
    expect(await balances()).toEqual([90, 110])
  })
})

describe.each(SECOND_DIALECTS)(
  'a process that works in the second of %s and is killed with -9',
  (_, open) => {
    itFinishesForAKilledWorker(async () => {
      const { urls, right } = await open()
      return [urls.right, right]
    })
  },
)

describe.each(SECOND_DIALECTS)('a remote branch in the second of %s', (_, open) => {
  itTakesPartForCallers(async () => (await open()).right)
  itTakesSeveralCalls(async () => (await open()).right)
  describe('survives kill -9 of', () => {
    itSurvivesKilledServices(async (count) => {
      const url = (await open()).urls.right
      return Array.from({ length: count }, () => [
        url,
        url.startsWith('mysql') ? mysqlPoolOf(url) : poolOf(url),
      ])
    })
  })
})

describe.each(BANKS)('recovery of %s', (_, open) => {
  it('is done once, however many do it at the same time', async () => {
    const bank = await open()
    const names = await leave(bank, 100)
    await outliveLeases(bank)
    await Promise.all([recovered(bank), recovered(bank), recovered(bank)])
    await expectSales(bank, names)
  })

  it('ends many transactions that a process has left, each as it was decided', async () => {
    const bank = await open()
    const names = await leave(bank, Math.min(1_000, 1_000 * effort))
    await outliveLeases(bank)
    await recovered(bank)
    await expectSales(bank, names)
  })
})

const WAIT = { timeout: 120_000 }

/** Transactions that both databases have prepared, and whose process is gone. Returns the half that was committed. */
async function leave(bank: AnyBank, count: number): Promise<readonly string[]> {
  await crash(bank, { dies: '^update account', when: 'before' })
  const { rows } = await bank.left.query('select name, epoch from fenbu_coordinator')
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
  await bank.left.query(
    `insert into fenbu_decision select id, $1, '{left,right}' from unnest($2::text[]) as decided (id)`,
    [rows[0].name, decided],
  )
  return decided
}

async function expectSales(bank: AnyBank, expected: readonly string[]): Promise<void> {
  for (const side of BOTH) {
    const rows = await ask(bank[side], 'select id from sale')
    expect(rows.map(({ id }) => id).sort()).toEqual([...expected].sort())
  }
}

type Plan = Pick<CrashPoint, 'dies' | 'when' | 'holds' | 'lastAgent'> & {
  readonly signal?: 'SIGSTOP'
}

function start({ urls }: AnyBank, plan: Plan): ChildProcess {
  return fork('test/transaction/dying-coordinator.mjs', [urls.left, urls.right, JSON.stringify(plan)])
}

async function crash(bank: AnyBank, plan: Plan): Promise<void> {
  const [, signal] = await once(start(bank, plan), 'exit')
  expect(signal).toBe('SIGKILL')
}

/** Expires the coordinator leases, so that the test need not wait. */
async function outliveLeases({ left }: AnyBank): Promise<void> {
  await left.query(
    `update fenbu_coordinator set lease_ends = now() - interval '1 s' where lease_ends is not null`,
  )
}

/** Nor for the time after which MariaDB ends a connection that is idle within a transaction. */
async function outliveConnections({ urls, right }: AnyBank): Promise<void> {
  if (!urls.right.startsWith('mysql:')) return
  const others =
    'select id from information_schema.processlist where db = database() and id <> connection_id()'
  for (const { id } of await ask(right, others)) await ask(right, `kill ${id}`)
}

function ask(pool: DatabaseHandle, text: string): Promise<readonly { readonly id: string }[]> {
  return withSession(databaseOf('bank', pool), (session) => session.query(text))
}

async function recovered({ urls, left, right, prepared }: AnyBank): Promise<void> {
  const transactions = await connect({ log: urls.left, databases: { left, right }, leaseMs: 1_000 })
  onTestFinished(() => transactions.close())
  await vi.waitFor(async () => expect(await prepared()).toBe(0), WAIT)
  await vi.waitFor(async () => {
    expect((await left.query('select * from fenbu_decision')).rows).toEqual([])
  }, WAIT)
}
