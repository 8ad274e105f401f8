import { expect, it } from 'vitest'
import type { SagaStep } from '../../src/transaction/core/index.ts'
import type { SagaLog } from '../../src/transaction/log/saga-log.ts'

const step = (number: number, name = `step ${number}`): SagaStep => {
  return { number, name, input: '{"sku":"tea"}', hasConfirm: number === 1 }
}
const NAMES = ['step 1', 'step 2']

/** The contract of every saga log. `later` advances its clock. */
export function itIsASagaLog(
  open: () => Promise<{ readonly log: SagaLog; later(ms: number): Promise<void> }>,
): void {
  it('keeps the steps of a transaction in order, and takes no more once that is decided', async () => {
    const { log } = await open()
    expect(await log.add('a/1/1', [step(1), step(2)])).toBe(false)
    expect(await log.add('a/1/1', [step(1)])).toBe(true)
    expect(await log.add('a/1/1', [step(1)])).toBe(false)
    expect(await log.add('a/1/1', [step(1), step(2)])).toBe(true)
    expect(await log.decisionOf('a/1/1')).toBe(undefined)
    const saga = await log.decide('a/1/1', 'cancel')
    expect(saga).toMatchObject({ gid: 'a/1/1', decision: 'cancel', steps: [step(1), step(2)], attempt: 1 })
    expect(await log.add('a/1/1', [step(1), step(2), step(3)])).toBe(false)
  })

  it('takes one decision', async () => {
    const { log } = await open()
    expect(await log.decide('a/1/1', 'confirm')).toBe(undefined)
    await log.add('a/1/1', [step(1)])
    const sagas = await Promise.all([log.decide('a/1/1', 'confirm'), log.decide('a/1/1', 'cancel')])
    expect(sagas.filter((saga) => saga !== undefined)).toHaveLength(1)
    expect(await log.decisionOf('a/1/1')).toBe(sagas[0] ? 'confirm' : 'cancel')
  })

  it('leases a transaction to one process at a time, and to another after the lease has expired', async () => {
    const { log, later } = await open()
    await log.add('a/1/1', [step(1)])
    await log.add('a/1/1', [step(1), step(2)])
    expect(await log.leaseDue(NAMES)).toEqual([])
    const first = await log.decide('a/1/1', 'cancel')
    expect(await log.leaseDue(NAMES)).toEqual([])
    await later(31_000)
    expect(await log.leaseDue(['step 1'])).toEqual([])
    const taken = await Promise.all([log.leaseDue(NAMES), log.leaseDue(NAMES)])
    const [second] = taken.flat()
    expect(taken.flat()).toEqual([expect.objectContaining({ gid: 'a/1/1', attempt: 2 })])
    expect(second!.ageMs).toBeGreaterThanOrEqual(31_000)
    await log.postpone(first!, [step(1)], 0, 'too late')
    expect(await log.waiting()).toEqual([expect.objectContaining({ steps: [step(1), step(2)] })])
    await log.postpone(second!, [step(1)], 0, 'service is down')
    const waiting = { gid: 'a/1/1', decision: 'cancel', steps: [step(1)], problem: 'service is down' }
    expect(await log.waiting()).toEqual([expect.objectContaining(waiting)])
    expect(await log.leaseDue(['step 1'])).toEqual([
      expect.objectContaining({ steps: [step(1)], attempt: 3 }),
    ])
    await log.forget('a/1/1')
    expect(await log.waiting()).toEqual([])
  })

  it('logs and deletes concurrent sagas, each with its own steps and result', async () => {
    const { log } = await open()
    const inputs = ['"tea"', JSON.stringify('\0 \ud800 \\ " 茶'), JSON.stringify('x'.repeat(70_000))]
    const sagas = inputs.map((input, at) => ({ gid: `a/1/${at + 2}`, steps: [{ ...step(1), input }] }))
    await log.add('a/1/1', [step(1)])
    const again = [{ gid: 'a/1/1', steps: [step(1, 'other')] }, sagas[0]!]
    const added = await Promise.all([...sagas, ...again].map(({ gid, steps }) => log.add(gid, steps)))
    expect([added.slice(1, 4), added[0] !== added[4]]).toEqual([[true, true, false], true])
    const stored = async () => (await log.waiting()).toSorted((a, b) => a.gid.localeCompare(b.gid))
    expect(await stored()).toMatchObject([{ gid: 'a/1/1', steps: [step(1)] }, ...sagas])
    await Promise.all(['a/1/1', 'a/1/3', 'a/1/9'].map((gid) => log.forget(gid)))
    expect(await stored()).toMatchObject([sagas[0], sagas[2]])
  })

  it('keeps a pivot until a decision or a retry replaces the steps, and stores the decision of a retry', async () => {
    const { log } = await open()
    const steps = [step(0, '(commit in orders)'), step(1)]
    for (const gid of ['a/1/1', 'a/1/2']) expect(await log.add(gid, steps)).toBe(true)
    expect(await log.decide('a/1/1', 'cancel', [step(1)])).toMatchObject({ steps: [step(1)] })
    const saga = await log.decide('a/1/2', 'cancel')
    expect(saga).toMatchObject({ steps })
    await log.postpone({ ...saga!, decision: 'confirm' }, [step(1)], 0, 'service is down')
    expect(await log.leaseDue(NAMES)).toMatchObject([{ gid: 'a/1/2', decision: 'confirm', steps: [step(1)] }])
  })

  it('finds the sagas that a process can run behind many with unknown steps', async () => {
    const { log, later } = await open()
    for (let number = 1; number <= 150; number++) {
      await log.add(`a/1/${number}`, [step(1, number > 120 ? 'known' : 'of others')])
      await log.decide(`a/1/${number}`, 'cancel')
    }
    await later(31_000)
    const found = [...(await log.leaseDue(['known'])), ...(await log.leaseDue(['known']))]
    expect(found).toHaveLength(30)
  })
}
