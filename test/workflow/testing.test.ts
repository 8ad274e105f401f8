import { expect, it, onTestFinished, vi } from 'vitest'
import { nodeClock } from '../../src/platform/host/index.ts'
import { testWorkflows } from '../../src/testing/index.ts'
import { openInbox } from '../../src/transaction/index.ts'
import { DatabaseClock } from '../../src/workflow/store/clock.ts'
import { DAY_MS, HOUR_MS, memoryDatabase, recordWarnings } from './setup.ts'

it('testWorkflows stops at each due time, and runs each step twice and each transaction once', async () => {
  await using workflows = await testWorkflows(memoryDatabase())
  const events = []
  const order = workflows.define('order', async (flow) => {
    await flow.sleep('first', DAY_MS)
    await flow.step('remind', () => events.push('step'))
    await flow.sleep('second', DAY_MS)
    await flow.transaction('close', () => events.push('transaction'))
  })

  await order.start(1)
  await workflows.advance(2 * DAY_MS - HOUR_MS)
  expect(events).toEqual(['step', 'step'])
  await workflows.advance(HOUR_MS)
  expect(events).toEqual(['step', 'step', 'transaction'])
  await workflows.advance(365 * DAY_MS)
  expect((await order.status(1)).state).toBe('completed')
})

it('a correction of the clock does not undo skipped time', () => {
  const clock = new DatabaseClock({ monotonicMs: () => 0 })
  clock.observe(1_000, 0)
  clock.pauseAt(DAY_MS)
  clock.resume()
  clock.observe(999, 0)
  expect(clock.nowMs()).toBe(DAY_MS)
})

it('testWorkflows exposes a function that is not deterministic', async () => {
  recordWarnings()
  await using workflows = await testWorkflows(memoryDatabase())
  let calls = 0
  await workflows.define('order', (flow) => flow.step(`call ${calls++}`, () => {})).start(1)
  await workflows.advance(0)
  expect(workflows.problems).toEqual([expect.stringContaining('WORKFLOW_REPLAY_MISMATCH')])
})

it('testWorkflows compensates and repeats a guarded step, at no cost of an attempt', async () => {
  const db = memoryDatabase()
  await using inbox = await openInbox(db)
  await using workflows = await testWorkflows(db)
  const moves = []
  const move = inbox.guarded(async (_, pieces) => moves.push(pieces))
  const order = workflows.define('order', (flow) =>
    flow.step('take', () => move(-1), { compensate: () => move(1), retry: { attempts: 1 } }),
  )

  await order.start(1)
  expect([await order.result(1), moves]).toEqual([3, [-1, 1, -1]])
})

it('testWorkflows runs each tick of the skipped time and none from before, also in a second test on the database', async () => {
  const db = memoryDatabase()
  let ticks = 0
  for (const expected of [2, 4]) {
    await using workflows = await testWorkflows(db)
    workflows.schedule('report', '0 * * * *', () => ticks++)
    await workflows.advance(2 * HOUR_MS)
    expect(ticks).toBe(expected)
  }
})

it("advance executes a started run although the estimate of the database's time has since been corrected backwards", async () => {
  await using workflows = await testWorkflows(memoryDatabase())
  const reads = vi.spyOn(DatabaseClock.prototype, 'nowMs')
  onTestFinished(() => reads.mockRestore())
  await workflows.handle('job').start(1)
  const clock = reads.mock.contexts.at(-1)
  clock.observe(clock.nowMs() - HOUR_MS, nodeClock.monotonicMs())

  const job = workflows.define('job', () => {})
  await workflows.advance(0)
  expect((await job.status(1)).state).toBe('completed')
})
