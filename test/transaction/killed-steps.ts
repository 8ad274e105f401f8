// The contract of a saga step and a TCC step when `dying-coordinator.mjs` is killed, for every SQL log.
import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { expect, it, onTestFinished, vi } from 'vitest'
import { connect } from '../../src/transaction/index.ts'
import { bundledProgram } from '../bundle.ts'
import type { Bank } from './bank.ts'
import type { TestLog } from './test-log.ts'

const PROGRAM = await bundledProgram('test/transaction/dying-coordinator.mjs')

type LoggedBank = Bank & { readonly log: TestLog }

const WAIT = { timeout: 30_000 }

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

export function itEndsTheStepsOfAKilledProcess(open: () => Promise<LoggedBank>): void {
  const titled = POINTS.map((point) => [point.after, point] as const)
  it.each(titled)('leaves steps that another one ends, after %s', async (_, point) => {
    const bank = await open()
    await crash(bank, { ...point, by: 'steps' })
    expect(await bank.balances()).toEqual(point.seen)
    await outliveClaims(bank)
    await ended(bank)
    expect(point.ends).toContainEqual(await bank.balances())
  })

  it('while it undoes what another one has left, leaves the rest to a third', async () => {
    const bank = await open()
    await crash(bank, { dies: DECIDE, when: 'before', by: 'steps' })
    await outliveClaims(bank)
    await crash(bank, { dies: 'set balance', when: 'after', by: 'nobody' })
    await outliveClaims(bank)
    await ended(bank)
    expect(await bank.balances()).toEqual(UNDONE)
  })
}

function start({ urls, log }: LoggedBank, plan: object): ChildProcess {
  return fork(PROGRAM, [urls.left, urls.right, JSON.stringify({ ...plan, log: log.url })])
}

async function crash(bank: LoggedBank, plan: object): Promise<void> {
  const [, signal] = await once(start(bank, plan), 'exit')
  expect(signal).toBe('SIGKILL')
}

/** Expires the leases, so that the test need not wait. */
async function outliveClaims({ log }: LoggedBank): Promise<void> {
  await log.expireLeases()
  await log.query('update fenbu_saga set due_ms = 0 where decision is not null')
}

/** This process ends all that was left: it knows the same steps. */
async function ended({ log, left, right }: LoggedBank): Promise<void> {
  const transactions = await connect({ log: log.url, databases: { left, right } })
  onTestFinished(() => transactions.close())
  const adds = (pool: typeof left, amount: number): (() => Promise<void>) =>
    transactions.guarded(pool, async (tx) => {
      await (await tx.use(pool)).query('update account set balance = balance + $1', [amount])
    })
  transactions.step('give', { action: adds(left, -10), cancel: adds(left, 10) })
  transactions.step('get', { action: adds(right, 0), confirm: adds(right, 10), cancel: adds(right, 0) })
  await vi.waitFor(async () => expect((await log.query('select * from fenbu_saga')).rows).toEqual([]), WAIT)
}
