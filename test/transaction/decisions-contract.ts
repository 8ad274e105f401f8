import { expect, it, onTestFinished, vi } from 'vitest'
import type { CoordinatorRecord, TransactionId } from '../../src/protocols/atomic-commit/index.ts'
import type { NodeId } from '../../src/protocols/consensus/index.ts'
import type { TransactionsOptions } from '../../src/transaction/index.ts'
import type {
  CoordinatorLease,
  DecisionLog,
  DecisionLogView,
} from '../../src/transaction/log/decision-log.ts'
import { openDecisionLog, viewDecisionLog } from '../../src/transaction/log/open.ts'
import { callerOf, remoteBranchName } from '../../src/transaction/remote/protocol.ts'

type Log = TransactionsOptions['log']

/** No test lasts so long. */
export const LEASE_MS = 3_600_000
const REACH = ['left', 'left@1', 'right', 'right@2']

/** One more process that is connected to the log. */
export async function join(log: Log, reach = REACH, leaseMs = LEASE_MS): Promise<DecisionLog> {
  const decisions = await openDecisionLog(log, reach, leaseMs)
  onTestFinished(() => decisions.close())
  return decisions
}

export async function viewOf(log: Log): Promise<DecisionLogView> {
  const view = await viewDecisionLog(log)
  onTestFinished(() => view.close())
  return view
}

export function commitOf({ name }: CoordinatorLease, number: number): CoordinatorRecord & { type: 'commit' } {
  const transaction = `${name}/1/${number}` as TransactionId
  return { type: 'commit', transaction, participants: ['left', 'right'] as NodeId[] }
}

/** The epoch of the transactions that begin under a lease. */
export function epochOf({ records }: CoordinatorLease): number {
  return records.find((record) => record.type === 'epoch')!.epoch + 1
}

/** An id is reused only after the millisecond of its epoch. */
export function clockPasses(epoch: number): Promise<unknown> {
  return vi.waitUntil(() => Date.now() > epoch + 1, { interval: 1 })
}

/** The contract of every decision log. `later` advances its clock. */
export function itIsALogOfDecisions(
  open: () => Promise<{ readonly log: Log; later(ms: number): Promise<unknown> }>,
): void {
  it('gives the next lease owner all decisions, and fences the previous one', async () => {
    const { log, later } = await open()
    const [first, next] = [await (await join(log)).acquire(), await join(log)]
    const [early, late] = [commitOf(first, 1), commitOf(first, 2)]
    expect([await first.write([early]), await first.write([early])]).toEqual([true, true])
    await later(LEASE_MS + 1)
    const [second] = await next.acquireExpired([], [])
    expect(second).toMatchObject({ name: first.name, records: [{ type: 'epoch' }, early] })
    expect(epochOf(second!)).toBeGreaterThan(epochOf(first))
    expect([await first.write([late]), await first.write([early]), await first.renew()]).toEqual([
      false,
      false,
      false,
    ])
    await first.release(true)
    const view = await viewOf(log)
    expect(await view.committed([early.transaction, late.transaction])).toEqual([early.transaction])
    expect(await view.decided(first.name)).toEqual([early])
    expect(await view.coordinators(REACH)).toEqual([
      { name: first.name, epoch: epochOf(second!), lives: true, isFinished: false, missing: [] },
    ])
  })

  it('keeps the databases of each decision apart, however often they are written together', async () => {
    const { log } = await open()
    const lease = await (await join(log)).acquire()
    const decisions = [['left', 'right'], ['right'], ['right', 'left']].map((participants, at) => ({
      ...commitOf(lease, at + 1),
      participants: participants as NodeId[],
    }))
    const view = await viewOf(log)
    for (const attempt of ['first', 'second']) {
      expect(await lease.write(decisions), attempt).toBe(true)
      expect(new Set(await view.decided(lease.name)), attempt).toEqual(new Set(decisions))
    }
  })

  it('keeps a lease that is renewed, and gives an expired one to a single contender', async () => {
    const { log, later } = await open()
    const [a, b, c] = [await join(log), await join(log), await join(log)]
    const lease = await a.acquire()
    await later(LEASE_MS + 1)
    expect(await lease.renew()).toBe(true)
    expect(await b.acquireExpired([lease.name], [])).toEqual([])
    await later(LEASE_MS + 1)
    expect(await a.acquireExpired([], [lease.name])).toEqual([])
    expect((await Promise.all([b, c].map((each) => each.acquireExpired([], [])))).flat()).toHaveLength(1)
    expect((await a.acquire()).name).not.toBe(lease.name)
    expect(await a.known(['outsider', lease.name])).toEqual([lease.name])
  })

  it('waits no longer than a lease after its clock was set back', async () => {
    const { log, later } = await open()
    const decisions = await join(log)
    await decisions.acquire()
    await later(-24 * LEASE_MS)
    expect(await decisions.acquireExpired([], [])).toEqual([])
    await later(LEASE_MS + 1)
    expect(await decisions.acquireExpired([], [])).toHaveLength(1)
  })

  it('does not grow: it deletes completed decisions, and reuses coordinator ids', async () => {
    const decisions = await join((await open()).log)
    const lease = await decisions.acquire()
    const commits = Array.from({ length: 150 }, (_, at) => commitOf(lease, at + 1))
    await lease.write(commits)
    for (const ended of [commits.slice(1), commits.slice(0, 1)])
      await lease.write(ended.map(({ transaction }) => ({ type: 'end', transaction })))
    await lease.release(true)
    expect(await decisions.acquireExpired([], [])).toEqual([])
    const [asked] = await decisions.acquireExpired([lease.name], [])
    await asked!.release(true)
    await clockPasses(epochOf(asked!))
    expect(await decisions.acquire()).toMatchObject({ name: lease.name, records: [{ type: 'epoch' }] })
  })

  it('takes each epoch from the clock, which a restored log does not rewind', async () => {
    const decisions = await join((await open()).log)
    for (const attempt of ['a new id', 'a reused id']) {
      const beforeMs = Date.now()
      const lease = await decisions.acquire()
      expect(epochOf(lease), attempt).toBeGreaterThanOrEqual(beforeMs - 1)
      const last = `${lease.name}/${epochOf(lease)}/${'9'.repeat(15)}`
      expect(callerOf(remoteBranchName(last, 'secret')), attempt).toBe(last)
      await lease.release(true)
      await clockPasses(epochOf(lease) + 5)
    }
    expect(await decisions.coordinators(REACH)).toHaveLength(1)
  })

  it('removes the identities of a replaced server from a live lease, whose renewals do not bring them back', async () => {
    const { log } = await open()
    const lease = await (await join(log)).acquire()
    const view = await viewOf(log)
    await view.forgetIdentity('left', ['right@2'])
    expect(await lease.renew()).toBe(true)
    expect(await view.coordinators(['left', 'right'])).toMatchObject([{ lives: true, missing: ['left@1'] }])
  })

  it('gives a lease only to a process with the same databases, until one is declared replaced', async () => {
    const { log, later } = await open()
    await (await join(log)).acquire()
    const reach = ['left', 'left@1', 'right', 'right@3']
    const [other, view] = [await join(log, reach), await viewOf(log)]
    await view.forgetIdentity('right', [])
    await later(LEASE_MS + 1)
    expect(await view.coordinators(reach)).toMatchObject([{ lives: false, missing: ['right@2'] }])
    expect(await other.acquireExpired([], [])).toEqual([])
    await view.forgetIdentity('right', [])
    expect(await other.acquireExpired([], [])).toHaveLength(1)
  })
}
