import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import { connect, type Transaction } from '../../src/transaction/index.ts'
import { PostgresDecisionLog } from '../../src/transaction/log/postgres/decision-log.ts'
import { type Bank, type BankServer, sharedBankServer } from './bank.ts'
import { itDoesStepsForOthers } from './market.ts'
import { itIsASagaLog } from './saga-log-contract.ts'

let server: BankServer
beforeAll(async () => {
  server = await sharedBankServer()
})
afterAll(() => server.stop())

const WAIT = { timeout: 30_000 }

describe('the log of steps in PostgreSQL', () => {
  itIsASagaLog(async () => {
    const { urls, left } = await server.open()
    const decisions = await PostgresDecisionLog.open(urls.left, [], 10_000)
    onTestFinished(() => decisions.close())
    const later = async (ms: number): Promise<void> => {
      await left.query('update fenbu_saga set due_ms = due_ms - $1, begun_ms = begun_ms - $1', [ms])
    }
    return { log: decisions.sagas, later }
  })
})

describe('a step in the PostgreSQL database of another service', () => {
  itDoesStepsForOthers(async () => {
    const { urls, left, right, balances } = await server.open()
    const buyer = await connect({ log: urls.left, databases: { left } })
    onTestFinished(() => buyer.close())
    const seller = await connect({ log: urls.right, databases: { right } })
    onTestFinished(() => seller.close())
    const add = async (tx: Transaction, amount: number): Promise<void> => {
      await (await tx.use(right)).query('update account set balance = balance + $1', [amount])
    }
    return { buyer, seller, database: right, add, balance: async () => (await balances())[1] }
  })
})

interface CrashPoint {
  /** The events up to that point. */
  readonly after: string
  readonly dies: string
  readonly when: 'before' | 'sent' | 'after'
  /** The state that is visible until recovery. */
  readonly seen: readonly [left: number, right: number]
  readonly ends: readonly (readonly [left: number, right: number])[]
}

const DECIDE = 'set decision'
const [UNDONE, DONE] = [
  [100, 100],
  [90, 110],
] as const

const POINTS: readonly CrashPoint[] = [
  { after: 'a step was done', dies: 'set steps', when: 'before', seen: [90, 100], ends: [UNDONE] },
  { after: 'all steps were done', dies: DECIDE, when: 'before', seen: [90, 100], ends: [UNDONE] },
  { after: 'the decision was sent', dies: DECIDE, when: 'sent', seen: [90, 100], ends: [UNDONE, DONE] },
  { after: 'the decision', dies: DECIDE, when: 'after', seen: [90, 100], ends: [DONE] },
]

describe('a process that is killed with -9', () => {
  const titled = POINTS.map((point) => [point.after, point] as const)
  it.each(titled)('leaves steps that another one ends, after %s', async (_, point) => {
    const bank = await server.open()
    await crash(bank, { ...point, by: 'steps' })
    expect(await bank.balances()).toEqual(point.seen)
    await outliveClaims(bank)
    await ended(bank)
    expect(point.ends).toContainEqual(await bank.balances())
  })

  it('while it undoes what another one has left, leaves the rest to a third', async () => {
    const bank = await server.open()
    await crash(bank, { dies: DECIDE, when: 'before', by: 'steps' })
    await outliveClaims(bank)
    await crash(bank, { dies: 'set balance', when: 'after', by: 'nobody' })
    await outliveClaims(bank)
    await ended(bank)
    expect(await bank.balances()).toEqual(UNDONE)
  })
})

function start({ urls }: Bank, plan: object): ChildProcess {
  return fork('test/transaction/dying-coordinator.mjs', [urls.left, urls.right, JSON.stringify(plan)])
}

async function crash(bank: Bank, plan: object): Promise<void> {
  const [, signal] = await once(start(bank, plan), 'exit')
  expect(signal).toBe('SIGKILL')
}

/** Expires the leases, so that the test need not wait. */
async function outliveClaims({ left }: Bank): Promise<void> {
  await left.query(
    `update fenbu_coordinator set lease_ends = now() - interval '1 s' where lease_ends is not null`,
  )
  await left.query('update fenbu_saga set due_ms = 0 where decision is not null')
}

/** This process ends all that was left: it knows the same steps. */
async function ended({ urls, left, right }: Bank): Promise<void> {
  const transactions = await connect({ log: urls.left, databases: { left, right } })
  onTestFinished(() => transactions.close())
  const adds = (pool: typeof left, amount: number): (() => Promise<void>) =>
    transactions.guarded(pool, async (tx) => {
      await (await tx.use(pool)).query('update account set balance = balance + $1', [amount])
    })
  transactions.step('give', { action: adds(left, -10), cancel: adds(left, 10) })
  transactions.step('get', { action: adds(right, 0), confirm: adds(right, 10), cancel: adds(right, 0) })
  await vi.waitFor(async () => expect((await left.query('select * from fenbu_saga')).rows).toEqual([]), WAIT)
}
