import { AsyncResource } from 'node:async_hooks'
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import { connect, type Transactions } from '../../src/transaction/index.ts'
import { type Bank, type BankServer, endBeneath, interrupt, startBankServer } from './bank.ts'
import { crash, DECIDE, recovered } from './killed-coordinator.ts'
import { gate } from './manual-timeout.ts'
import { postgresLogOf } from './test-log.ts'

let server: BankServer
/** Also under a mutant, where tests have little time. */
const SERVER_MS = 180_000
beforeAll(async () => {
  server = await startBankServer()
}, SERVER_MS)
afterAll(() => server?.stop(), SERVER_MS)

const WAIT = { timeout: 30_000 }
const DONE = [90, 110]
const TAKE = 'update account set balance = balance - 10'
const GIVE = 'update account set balance = balance + 10'

interface LoggedBank extends Bank {
  readonly transactions: Transactions
  /** Does this on the left, and adds 10 on the right. */
  move(text?: string): Promise<void>
  /** The balances, once nothing is prepared. */
  settled(): Promise<readonly number[]>
  /** Another process acquires the lease, and recovers its transactions. */
  takeOver(): Promise<void>
}

async function open(): Promise<LoggedBank> {
  const bank = await server.open()
  const { urls, left, right } = bank
  const common = { log: urls.left, databases: { left, right }, leaseMs: 3_600_000, lockTimeoutMs: 60_000 }
  const transactions = await connect({
    ...common,
    keys: { database: left },
    commitTimeoutMs: 60_000,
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

// Release 0.6.0 could commit one unprepared branch together with a decision that lists only the other databases.
describe('a decision that was inserted within a branch', () => {
  /** Leaves an expired lease, `right` prepared, and `left` committed with the decision. */
  async function leaveDecided(databases: string) {
    const opened = await server.open()
    const bank = { ...opened, log: postgresLogOf(opened) }
    await crash(bank, { dies: DECIDE, when: 'before' })
    const { rows } = await bank.left.query(
      'select gid from pg_prepared_xacts where database = current_database()',
    )
    await bank.left.query(`rollback prepared '${rows[0].gid}'`)
    const [transaction] = rows[0].gid.match(/\w+\/\d+\/\d+/)

    await bank.left.query(`${TAKE}; insert into fenbu_decision (transaction, databases, coordinator)
      values ('${transaction}', '${databases}', (select name from fenbu_coordinator))`)
    await bank.log.expireLeases()
    return bank
  }

  it('commits the other branch', async () => {
    const bank = await leaveDecided('{right}')
    expect(await bank.prepared()).toBe(1)

    await recovered(bank)
    expect(await bank.balances()).toEqual(DONE)
  })

  it('is deleted if it lists no database', async () => {
    const bank = await leaveDecided('{}')
    const { rows } = await bank.right.query(
      'select gid from pg_prepared_xacts where database = current_database()',
    )
    await bank.right.query(`rollback prepared '${rows[0].gid}'`)
    expect((await bank.left.query('table fenbu_decision')).rowCount).toBe(1)

    await recovered(bank)
    expect(await bank.balances()).toEqual([90, 100])
  })
})

describe('a log on PostgreSQL', () => {
  it('has its decisions deleted without waiting for a renewal of the lease', async () => {
    const { move, left } = await open()
    const COMMITS = 210
    for (let done = 0; done < COMMITS; done++) await move(GIVE)
    await expect
      .poll(async () => (await left.query('table fenbu_decision')).rowCount, WAIT)
      .toBeLessThan(COMMITS / 2)
  })
})

describe('a key', () => {
  it('reveals the result of nested work whose reply and lease were lost', async () => {
    const { transactions, move, settled, takeOver } = await open()
    const buy = () => transactions.run({ key: 'a' }, ({ gid }) => move().then(() => gid))
    interrupt(new RegExp(DECIDE), 'lost', takeOver)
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
