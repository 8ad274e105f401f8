import { expect, it, onTestFinished } from 'vitest'
import type { CoordinatorRecord, TransactionId } from '../../src/atomic-commit/index.ts'
import type { NodeId } from '../../src/consensus/index.ts'
import type { TransactionsOptions } from '../../src/transaction/index.ts'
import type {
  CoordinatorLease,
  DecisionLog,
  DecisionLogView,
} from '../../src/transaction/log/decision-log.ts'
import { openDecisionLog, viewDecisionLog } from '../../src/transaction/log/open.ts'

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

/** What every log of decisions does. `later` lets so much time pass for it. */
export function itIsALogOfDecisions(
  open: () => Promise<{ readonly log: Log; later(ms: number): Promise<unknown> }>,
): void {
  it('gives the next holder all that was decided, and takes nothing more from the last one', async () => {
    const { log, later } = await open()
    const [first, next] = [await (await join(log)).acquire(), await join(log)]
    const [early, late] = [commitOf(first, 1), commitOf(first, 2)]
    expect([await first.write([early]), await first.write([early])]).toEqual([true, true])
    await later(LEASE_MS + 1)
    const [second] = await next.acquireExpired([], [])
    expect(second).toMatchObject({ name: first.name, records: [{ type: 'epoch', epoch: 1 }, early] })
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
      { name: first.name, epoch: 2, lives: true, isFinished: false, missing: [] },
    ])
  })

  it('keeps the databases of each decision apart, however often they are written together', async () => {
    const { log } = await open()
    const office = await (await join(log)).acquire()
    const decisions = [['left', 'right'], ['right'], ['right', 'left']].map((participants, at) => ({
      ...commitOf(office, at + 1),
      participants: participants as NodeId[],
    }))
    const view = await viewOf(log)
    for (const attempt of ['first', 'second']) {
      expect(await office.write(decisions), attempt).toBe(true)
      expect(new Set(await view.decided(office.name)), attempt).toEqual(new Set(decisions))
    }
  })

  it('leaves an office to who renews it, and then gives it to one of those who ask', async () => {
    const { log, later } = await open()
    const [a, b, c] = [await join(log), await join(log), await join(log)]
    const office = await a.acquire()
    await later(LEASE_MS + 1)
    expect(await office.renew()).toBe(true)
    expect(await b.acquireExpired([office.name], [])).toEqual([])
    await later(LEASE_MS + 1)
    expect(await a.acquireExpired([], [office.name])).toEqual([])
    expect((await Promise.all([b, c].map((each) => each.acquireExpired([], [])))).flat()).toHaveLength(1)
    expect((await a.acquire()).name).not.toBe(office.name)
    expect(await a.known(['stranger', office.name])).toEqual([office.name])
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

  it('does not grow: it forgets what has ended, and uses offices again', async () => {
    const decisions = await join((await open()).log)
    const office = await decisions.acquire()
    const commits = Array.from({ length: 150 }, (_, at) => commitOf(office, at + 1))
    await office.write(commits)
    for (const ended of [commits.slice(1), commits.slice(0, 1)])
      await office.write(ended.map(({ transaction }) => ({ type: 'end', transaction })))
    await office.release(true)
    expect(await decisions.acquireExpired([], [])).toEqual([])
    const [asked] = await decisions.acquireExpired([office.name], [])
    await asked!.release(true)
    expect(await decisions.acquire()).toMatchObject({
      name: office.name,
      records: [{ type: 'epoch', epoch: 2 }],
    })
  })

  it('gives an office only to who has its very databases, until one is said to be replaced', async () => {
    const { log, later } = await open()
    await (await join(log)).acquire()
    const reach = ['left', 'left@1', 'right', 'right@3']
    const [other, view] = [await join(log, reach), await viewOf(log)]
    await view.forgetIdentity('right')
    await later(LEASE_MS + 1)
    expect(await view.coordinators(reach)).toMatchObject([{ lives: false, missing: ['right@2'] }])
    expect(await other.acquireExpired([], [])).toEqual([])
    await view.forgetIdentity('right')
    expect(await other.acquireExpired([], [])).toHaveLength(1)
  })
}
