import { AsyncResource } from 'node:async_hooks'
import pg from 'pg'
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import {
  connect,
  listInDoubt,
  type Transactions,
  type TransactionsOptions,
} from '../../src/transaction/index.ts'
import { type Bank, type BankServer, endBeneath, interrupt, poolOf, startBankServer } from './bank.ts'
import { openFileBank } from './file-bank.ts'
import { gate } from './manual-timeout.ts'

let server: BankServer
/** Also under a mutant, where tests have little time. */
const SERVER_MS = 180_000
beforeAll(async () => {
  server = await startBankServer()
}, SERVER_MS)
afterAll(() => server?.stop(), SERVER_MS)

const WAIT = { timeout: 30_000 }
const DECIDE = /^insert into public.fenbu_decision/
const [UNDONE, DONE] = [
  [100, 100],
  [90, 110],
]
const TAKE = 'update account set balance = balance - 10'
const GIVE = 'update account set balance = balance + 10'
const RENEW = `update fenbu_coordinator set lease_ends = now() + interval '1 h'`

interface AgentBank extends Bank {
  readonly transactions: Transactions
  /** Does this on the left, and adds 10 on the right. */
  move(text?: string): Promise<void>
  /** The balances, once nothing is prepared. */
  settled(): Promise<readonly number[]>
  /** Another process acquires the lease, and recovers its transactions. */
  takeOver(): Promise<void>
}

async function open(options: Partial<TransactionsOptions> = {}): Promise<AgentBank> {
  const bank = await server.open()
  const { urls, left, right } = bank
  const common = { log: urls.left, databases: { left, right }, leaseMs: 3_600_000, lockTimeoutMs: 60_000 }
  const transactions = await connect({
    ...common,
    keys: { database: left },
    lastAgent: 'left',
    commitTimeoutMs: 60_000,
    ...options,
  })
  onTestFinished(() => transactions.close())
  const settled = (): Promise<readonly number[]> =>
    vi.waitUntil(async () => (await bank.prepared()) === 0 && bank.balances(), WAIT)
  return {
    ...bank,
    transactions,
    settled,
    move: (text = TAKE) =>
      transactions.run(async (tx) => {
        await (await tx.use(left)).query(text)
        await (await tx.use(right)).query(GIVE)
      }),
    async takeOver() {
      await left.query(`update fenbu_coordinator set lease_ends = now() - interval '1 s'`)
      const other = await connect({ ...common, leaseMs: 400 })
      onTestFinished(() => other.close())
      await settled()
      await vi.waitUntil(async () => (await left.query('table fenbu_decision')).rowCount === 0, WAIT)
    },
  }
}

describe('the last agent', () => {
  it.each([
    [
      undefined,
      ['prepare transaction', 'prepare transaction', 'insert into', 'commit prepared', 'commit prepared'],
    ],
    ['left', ['prepare transaction', 'insert into', 'commit prepared']],
  ])('saves two of five forced writes: lastAgent is %s', async (lastAgent, forced) => {
    const { move, settled, transactions, left } = await open({ lastAgent })
    const query = vi.spyOn(pg.Client.prototype, 'query')
    onTestFinished(() => query.mockRestore())
    await move()
    expect(await settled()).toEqual(DONE)
    const sent = JSON.stringify(query.mock.calls.map(([statement]) => statement))
    expect(sent.match(/prepare transaction|insert into(?! \S*fenbu_receipt)|commit prepared/g)).toEqual(
      forced,
    )
    await transactions.close()
    expect((await left.query('table fenbu_decision')).rows).toEqual([])
  })

  it('is not reported as a heuristic rollback, nor is a read-only database', async () => {
    const { transactions, move, takeOver, urls, left, right } = await open()
    await move()
    await transactions.run(async (tx) => {
      await (await tx.use(left)).query(TAKE)
      await (await tx.use(right)).query('table account')
    })
    expect((await left.query('table fenbu_decision')).rowCount).toBe(2)
    expect(await listInDoubt({ log: urls.left, databases: { left, right } })).toEqual([])
    await takeOver()
  })

  it('rolls the others back if it cannot commit, and is rolled back if one of them cannot', async () => {
    const { transactions, move, left, right, settled } = await open()
    for (const [pool, balance] of [
      [left, 90],
      [right, 110],
    ] as const) {
      await pool.query(`alter table account add constraint once unique (balance) deferrable initially deferred;
        create function twin() returns trigger language plpgsql as 'begin insert into account values (2, ${balance}); return new; end';
        create trigger twin after update on account execute function twin()`)
      await expect(move()).rejects.toMatchObject({ code: 'TX_ABORTED', cause: { constraint: 'once' } })
      expect(await settled()).toEqual(UNDONE)
      await pool.query('drop trigger twin on account')
    }
    const rolledBack = transactions.run(async (tx) => {
      await move()
      await endBeneath(await tx.use(left), 'rollback')
    })
    await expect(rolledBack).rejects.toMatchObject({ code: 'TX_ENDED_WITHIN' })
    expect(await settled()).toEqual(UNDONE)
  })

  it('finds the log from any search_path, and leaves the decision to it where it has only read', async () => {
    const { move, settled } = await open()
    await move(`${TAKE}; set local search_path = ''`)
    await move('set transaction read only')
    expect(await settled()).toEqual([90, 120])
  })

  it.each(['read committed', 'repeatable read', 'serializable'])(
    'commits after a renewal of the lease, and not after a takeover: %s',
    async (level) => {
      const { move, left, settled, takeOver } = await open()
      for (const client of await Promise.all(Array.from({ length: 10 }, () => left.connect()))) {
        await client.query(`set default_transaction_isolation = '${level}'`)
        client.release()
      }
      const renewal = interrupt(DECIDE, 'before', async () => {
        await left.query(`begin isolation level read committed; ${RENEW}; commit`)
      })
      await move()
      expect([renewal.hasHappened, await settled()]).toEqual([true, DONE])
      vi.restoreAllMocks()
      interrupt(DECIDE, 'before', takeOver)
      await expect(move()).rejects.toMatchObject({
        code: 'TX_ABORTED',
        message: expect.stringMatching(/another coordinator has taken over(?!:)/),
      })
      expect(await settled()).toEqual(DONE)
    },
  )

  it.each([
    ['before', 'TX_ABORTED', UNDONE],
    ['lost', 'committed', DONE],
  ] as const)(
    'is asked how it ended when its server was killed with -9 (%s): %s',
    async (when, end, balances) => {
      // The other branch loses its connection too, and is completed by the next recovery scan.
      const { move, settled } = await open({ leaseMs: 1_000 })
      const killed = interrupt(DECIDE, when, server.restart)
      expect(
        await move().then(
          () => 'committed',
          ({ code }) => code,
        ),
      ).toBe(end)
      expect([killed.hasHappened, await settled()]).toEqual([true, balances])
    },
  )

  it('is waited for while an unanswered commit is still in flight', async () => {
    const { move, left, transactions, settled, prepared } = await open({ commitTimeoutMs: 2_000 })
    const obstacle = await left.connect()
    onTestFinished(() => obstacle.release(true))
    await obstacle.query('begin; lock fenbu_decision in exclusive mode')
    const moved = move().then(
      () => 'committed',
      ({ code }) => code,
    )
    await expect.poll(() => transactions.problems.join()).toContain('in left is still open')
    expect(await prepared()).toBe(1)
    await obstacle.query('rollback')
    expect(await settled()).toEqual(DONE)
    expect(['committed', 'TX_OUTCOME_UNKNOWN']).toContain(await moved)
    expect(transactions.problems).toEqual([])
  })

  it('is not reported as rolled back after another process has completed and deleted the decision', async () => {
    const { move, settled, takeOver } = await open()
    interrupt(DECIDE, 'lost', takeOver)
    await expect(move()).rejects.toMatchObject({ code: 'TX_OUTCOME_UNKNOWN' })
    expect(await settled()).toEqual(DONE)
  })

  it('decides for steps, too', async () => {
    const { urls, left, right, balances } = await server.open()
    // The steps name the first database as their pivot, and this transaction uses the other.
    const transactions = await connect({ log: urls.left, databases: { right, left }, lastAgent: 'left' })
    onTestFinished(() => transactions.close())
    const [action, confirm, cancel] = [vi.fn(async () => {}), vi.fn(async () => {}), vi.fn(async () => {})]
    const step = transactions.step('pay', { action, confirm, cancel })
    const decision = interrupt(DECIDE, 'lost', async () => {})
    await transactions.run(async (tx) => {
      await tx.call(step, {})
      await (await tx.use(left)).query(TAKE)
    })
    await vi.waitFor(() => expect(confirm).toHaveBeenCalled(), WAIT)
    expect([decision.hasHappened, await balances()]).toEqual([true, [90, 100]])
  })

  it('is refused unless the log lies in it, and its role may write there', async () => {
    const { urls, left, right } = await server.open()
    const options = { log: urls.left, databases: { left, right }, lastAgent: 'left' }
    await expect(connect({ ...options, lastAgent: 'middle' })).rejects.toThrow('one of left, right')
    for (const log of [urls.right, (await openFileBank()).log])
      await expect(connect({ ...options, log })).rejects.toThrow('that holds the log')
    const file = (await openFileBank()).left
    await expect(connect({ ...options, databases: { left: file } })).rejects.toThrow('PostgreSQL database')
    await left.query('create role clerk login')
    const asClerk = { ...options, databases: { left: poolOf(urls.left.replace('postgres@', 'clerk@')) } }
    await expect(connect(asClerk)).rejects.toThrow('whose role may insert into fenbu_decision')
    await left.query(
      'grant insert on fenbu_decision to clerk; grant select, update on fenbu_coordinator to clerk',
    )
    await (await connect(asClerk)).close()
  })

  it('has its decisions deleted without waiting for a renewal of the lease', async () => {
    const { move, left } = await open()
    const COMMITS = 210
    for (let done = 0; done < COMMITS; done++) await move(GIVE)
    await expect
      .poll(async () => (await left.query('table fenbu_decision')).rowCount, WAIT)
      .toBeLessThan(COMMITS / 2)
  })

  it('takes over in a log from before leases had a length, once its owner has connected', async () => {
    const { urls, left } = await server.open()
    await left.query(`create table fenbu_coordinator (
      name text primary key, epoch bigint not null, databases text[] not null, lease_ends timestamptz
    ); insert into fenbu_coordinator values ('old', 7, '{left}', now()); create role guest login`)
    const options = { log: urls.left, databases: { left }, lastAgent: 'left' }
    const asGuest = connect({ ...options, log: urls.left.replace('postgres@', 'guest@') })
    await expect(asGuest).rejects.toThrow('connect once with a role that')
    const transactions = await connect(options)
    onTestFinished(() => transactions.close())
    expect((await left.query(`select epoch from fenbu_coordinator where name = 'old'`)).rows).toEqual([
      { epoch: '8' },
    ])
  })
})

describe('a key in the last agent', () => {
  it('reveals the result of nested work whose reply and lease were lost', async () => {
    const { transactions, move, settled, takeOver } = await open()
    const buy = () => transactions.run({ key: 'a' }, ({ gid }) => move().then(() => gid))
    interrupt(DECIDE, 'lost', takeOver)
    const { code, gid } = await buy().catch((error) => error)
    expect([code, await buy(), await settled()]).toEqual(['TX_OUTCOME_UNKNOWN', gid, DONE])
  })

  it('does not report a partially committed function as done', async () => {
    const { transactions, move, settled, left } = await open()
    const buy = () =>
      transactions.run({ key: 'a' }, async (tx) => {
        await move()
        await endBeneath(await tx.use(left), 'commit')
      })
    await expect(buy()).rejects.toMatchObject({ code: 'TX_ENDED_WITHIN' })
    await expect(buy()).rejects.toMatchObject({ code: 'TX_ENDED_WITHIN' })
    expect(await settled()).toEqual([90, 100])
  })

  it('is not joined by a run that comes while its result is written', async () => {
    const { transactions, move, settled } = await open()
    const returned = gate()
    let late: Promise<void> | undefined
    interrupt(/^update \S*fenbu_key/, 'after', async () => {
      returned.open()
      await returned.opened
    })
    await transactions.run({ key: 'a' }, async () => {
      late = returned.opened.then(() => move())
    })
    await late
    expect(await settled()).toEqual(DONE)
  })

  it('leaves no connection in the pool that calls back within its transaction', async () => {
    const { transactions, left } = await open()
    const callbacks: (() => Promise<string>)[] = []
    const lend = left.connect.bind(left)
    vi.spyOn(left, 'connect').mockImplementationOnce(() => {
      callbacks.push(AsyncResource.bind(() => transactions.run(async () => 'by itself')))
      return lend()
    })
    await expect(transactions.run({ key: 'a' }, () => Promise.reject(new Error('no')))).rejects.toThrow('no')
    expect(await callbacks[0]!()).toBe('by itself')
  })
})

it('a message whose handler has sent a commit is not treated as handled until an operator repairs it', async () => {
  const { transactions, left } = await open()
  let calls = 0
  const handle = transactions.idempotent('pay', left, async (_, tx) => {
    calls++
    await endBeneath(await tx.use(left), 'commit')
  })
  const deliver = () => handle(1, { messageId: 'a' })
  await expect(deliver()).rejects.toMatchObject({ code: 'TX_ENDED_WITHIN' })
  await expect(deliver()).rejects.toMatchObject({ code: 'TX_ENDED_WITHIN' })
  await left.query("delete from fenbu_barrier where op = 'unfinished'")
  await deliver()
  expect(calls).toBe(1)
})
