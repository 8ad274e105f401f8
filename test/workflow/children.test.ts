import { once } from 'node:events'
import { expect, it, onTestFinished, vi } from 'vitest'
import { WorkflowOperator } from '../../src/workflow/internal.ts'
import { RunStore } from '../../src/workflow/store/run-store.ts'
import {
  codeOf,
  DAY_MS,
  Declined,
  HOUR_MS,
  latch,
  MINUTE_MS,
  memoryDatabase,
  open,
  recordWarnings,
  runOnce,
} from './setup.ts'

const { signal } = new AbortController()
const PARENT = { name: 'parent', id: '1' }

/** Starts the run 1 of a parent. Without `childFunction`, no process defines its children. */
async function family(childFunction, parentFunction) {
  recordWarnings()
  const db = memoryDatabase()
  const workflows = await open(db, { concurrency: 1, retentionMs: HOUR_MS })
  const child = childFunction ? workflows.define('child', childFunction) : workflows.handle('child')
  const parent = workflows.define('parent', (flow) => parentFunction(flow, child))
  await parent.start(1)
  await workflows.advance(0)
  const { ids } = (await parent.status(1)).operations.at(-1).children
  return { db, workflows, child, parent, ids }
}

it('a call rejects with the error of its child, and neither run can then be restarted', async () => {
  const { workflows, parent, child, ids } = await family(
    () => Promise.reject(Declined('no', { left: 0 })),
    (flow, child) => flow.call('ship', child),
  )
  await expect(parent.result(1)).rejects.toMatchObject({ code: 'SHOP_DECLINED', data: { left: 0 } })
  expect([(await child.status(ids[0])).parent, workflows.problems]).toEqual([PARENT, []])
  expect(await codeOf(child.restart(ids[0]))).toBe('WORKFLOW_NOT_RESTARTABLE')
  expect(await codeOf(parent.restart(1))).toBe('WORKFLOW_NOT_RESTARTABLE')
})

it('a cancellation reaches grandchildren, and a parent compensates only after its children', async () => {
  const undone = []
  let isDown = true
  const nest = async (flow, depth) => {
    const compensate = () => (isDown && depth === 2 ? Promise.reject(new Error('down')) : undone.push(depth))
    await flow.step('reserve', () => {}, { compensate })
    await (depth === 2 ? flow.waitFor('never') : flow.all('nest', { name: 'child', version: 1 }, [depth + 1]))
  }
  const { workflows, parent } = await family(nest, (flow) => nest(flow, 0))
  await parent.cancel(1)
  await workflows.advance(MINUTE_MS)
  expect([(await parent.status(1)).state, undone]).toEqual(['compensating', []])

  isDown = false
  await workflows.advance(10 * MINUTE_MS)
  expect([(await parent.status(1)).state, undone]).toEqual(['cancelled', [2, 1, 0]])
})

it('a child without a definition is reported, and can be cancelled or defined later', async () => {
  const { db, workflows, parent, child, ids } = await family(undefined, (flow, child) =>
    flow.all('work', child, [1, 2]),
  )
  await parent.start(2)
  await workflows.advance(0)
  await parent.cancel(2)
  await workflows.advance(2 * MINUTE_MS)

  // Only a definition could tell whether the children have an onAbort. The operator's clock has not skipped the minutes.
  db.exec(`update fenbu_workflow set due_ms = due_ms - ${2 * MINUTE_MS} where name = 'child'`)
  const operator = await WorkflowOperator.open(db, undefined)
  for (const id of (await parent.status(2)).operations[0].children.ids) {
    const key = { name: 'child', id }
    await operator.resolve(
      key,
      (await operator.previewResolve(key, undefined, signal)).key,
      undefined,
      signal,
    )
  }
  await workflows.advance(0)
  expect((await parent.status(2)).state).toBe('cancelled')
  expect(workflows.problems).toEqual(Array(2).fill(expect.stringContaining('of "child" is overdue')))

  await child.cancel(ids[1])
  workflows.define('child', (_, input) => input)
  expect(await parent.result(1)).toMatchObject([
    { result: 1 },
    { state: 'failed', error: { code: 'WORKFLOW_CANCELLED' } },
  ])
})

it('cancelling an overdue parent does not leave its children behind', async () => {
  const { db, workflows, child, ids } = await family(
    (flow) => flow.waitFor('never'),
    (flow, child) => flow.call('work', child),
  )
  await workflows.close()
  const later = await open(db)
  await later.advance(2 * DAY_MS)
  await later.handle('parent').cancel(1)

  const stub = later.define('parent', () => {})
  expect(await codeOf(stub.result(1))).toBe('WORKFLOW_CANCELLED')
  expect((await child.status(ids[0])).state).toBe('cancelled')
})

it('a child that was deleted by hand fails its call within a day', async () => {
  const { db, workflows, parent } = await family(undefined, (flow, child) => flow.call('work', child))
  db.exec(`delete from fenbu_workflow where name = 'child'`)
  await workflows.advance(DAY_MS)
  expect((await parent.status(1)).error.code).toBe('WORKFLOW_NOT_FOUND')
})

const BY_HAND = [
  { state: 'completed', result: 'key' },
  { state: 'failed', error: { name: 'Error', message: 'too large' } },
]
it.each([
  ['resolve', { result: BY_HAND }],
  ['cancel', { state: 'cancelled' }],
])('outcomes beyond the size limit are kept until an operator uses %s', async (command, end) => {
  const { db, workflows, parent, child, ids } = await family(
    () => 'x'.repeat(150_000),
    (flow, child) => flow.all('work', child, [1, 2]),
  )
  await workflows.advance(HOUR_MS + MINUTE_MS)
  expect(workflows.problems).toEqual([expect.stringContaining('WORKFLOW_TOO_LARGE')])
  expect(await child.result(ids[0])).toHaveLength(150_000)

  const operator = await WorkflowOperator.open(db, undefined)
  const { key } = await operator.previewResolve(PARENT, BY_HAND, signal)
  for (const wrong of [
    undefined,
    ['a', 'b'],
    [BY_HAND[0], { state: 'completed', value: 'a' }],
    BY_HAND.slice(1),
    [BY_HAND[0], { state: 'failed' }],
  ])
    await expect(operator.resolve(PARENT, key, wrong, signal)).rejects.toThrow('an array of 2 outcomes')
  await (command === 'cancel' ? parent.cancel(1) : operator.resolve(PARENT, key, BY_HAND, signal))
  await workflows.advance(0)
  expect(await parent.status(1)).toMatchObject(end)
  await workflows.advance(2 * HOUR_MS)
  expect(await child.status(ids[0])).toBeUndefined()
})

const HANDLE = { name: 'child', version: 1 }
it.each([
  ['too many inputs', HANDLE, Array(10_001), 'WORKFLOW_TOO_LARGE'],
  ['a large input', HANDLE, [1, 'x'.repeat(300_000)], 'WORKFLOW_TOO_LARGE'],
  ['an input that cannot be stored', HANDLE, [1, () => {}], 'WORKFLOW_VALUE_INVALID'],
  ['inputs that are no array', HANDLE, new Set([1]), 'WORKFLOW_FUNCTION_INVALID'],
  ['a function for a workflow', function ship() {}, [1], 'WORKFLOW_FUNCTION_INVALID'],
])('with %s, the parent is stuck and has started no child', async (_, workflow, inputs, code) => {
  expect(await runOnce((flow) => flow.all('work', workflow, inputs), {}, 0)).toMatchObject({
    problem: { code },
    operations: [],
  })
})

it('no inputs give no outcomes', async () => {
  expect((await runOnce((flow) => flow.all('work', HANDLE, []))).result).toEqual([])
})

it('a replay with another number of inputs makes the parent stuck', async () => {
  let count = 0
  const { parent } = await family(
    () => {},
    (flow, child) => flow.all('work', child, Array(++count)),
  )
  expect((await parent.status(1)).problem.code).toBe('WORKFLOW_REPLAY_MISMATCH')
})

it('a tick that waits for its child makes later ticks be skipped', async () => {
  const workflows = await open()
  const child = workflows.define('child', (flow) => flow.sleep('work', MINUTE_MS))
  const job = workflows.schedule('job', '0 0 29 2 *', (flow) => flow.call('work', child), { catchUpMs: 0 })
  const id = await job.trigger()
  await workflows.advance(0)
  expect(await codeOf(job.trigger())).toBe('WORKFLOW_SKIPPED')
  await workflows.advance(MINUTE_MS)
  expect((await job.status(id)).state).toBe('completed')
})

it.each([
  ['forward', 1],
  ['reverse', -1],
])(
  'a parent reads few rows for each child, and is replayed once, if they end in %s order',
  async (_, sign) => {
    const findAll = vi.spyOn(RunStore.prototype, 'findAll')
    onTestFinished(() => findAll.mockRestore())
    const delays = Array.from({ length: 30 }, (_, index) => (30 + sign * index) * MINUTE_MS)
    const run = vi.fn((flow, child) => flow.all('work', child, delays))
    const { workflows, parent } = await family((flow, ms) => flow.sleep('work', ms), run)
    await workflows.advance(HOUR_MS)

    expect(await parent.result(1)).toHaveLength(30)
    expect(findAll.mock.calls.flatMap(([keys]) => keys).length).toBeLessThanOrEqual(6 * 30)
    expect(run).toHaveBeenCalledTimes(2)
  },
)

it.each([1, 3])(
  'queued runs %i levels below a cancelled one do not begin, though no worker executes it',
  async (levels) => {
    const db = memoryDatabase()
    const first = await open(db)
    const parent = first.define('parent', (flow, left) =>
      flow.all('work', left > 1 ? parent : HANDLE, [left - 1]),
    )
    await parent.start(1, levels)
    await first.advance(0)
    await first.close()

    const second = await open(db)
    await second.handle('parent').cancel(1)
    const send = vi.fn()
    second.define('child', send)
    await second.advance(MINUTE_MS / 2)
    expect(send).not.toHaveBeenCalled()
    expect(db.prepare(`select outcome from fenbu_workflow where name = 'child'`).all()).toEqual([
      { outcome: 'cancelled' },
    ])
  },
)

it('a cancellation aborts an interruptible grandchild that has the only slot', async () => {
  const workflows = await open(undefined, { concurrency: 1 })
  const begun = latch()
  const compensate = vi.fn()
  const work = async ({ signal }) => {
    begun.resolve()
    await once(signal, 'abort')
    signal.throwIfAborted()
  }
  const nest = workflows.define('nest', (flow, depth) =>
    depth === 2
      ? flow.step('export', work, { interruptible: true, compensate })
      : flow.call('nest', nest, depth + 1),
  )
  await nest.start(1, 0)
  await begun
  await nest.cancel(1)
  expect(await codeOf(nest.result(1))).toBe('WORKFLOW_CANCELLED')
  expect(compensate).toHaveBeenCalledOnce()
})

it('a child that has the only slot begins no further step after a cancellation', async () => {
  const workflows = await open(undefined, { concurrency: 1 })
  const charge = vi.fn()
  const child = workflows.define('child', async (flow) => {
    await flow.step('reserve', async () => void (await parent.cancel(1)))
    await flow.step('charge', charge)
  })
  const parent = workflows.define('parent', (flow) => flow.call('work', child))
  await parent.start(1)
  expect(await codeOf(parent.result(1))).toBe('WORKFLOW_CANCELLED')
  expect(charge).not.toHaveBeenCalled()
})

it.each([
  ['a TypeError', new TypeError('fetch failed'), 2],
  ['a declared error', Declined('no'), 0],
])('a parent that rethrows %s from flow.all fails and compensates', async (_, error, reported) => {
  const compensate = vi.fn()
  const { workflows, parent } = await family(
    (flow) => flow.step('book', () => Promise.reject(error), { retry: { attempts: 1, exhausted: 'fail' } }),
    async (flow, child) => {
      await flow.step('charge', () => {}, { compensate })
      throw (await flow.all('book', child, [1]))[0].error
    },
  )
  expect(await parent.status(1)).toMatchObject({ state: 'failed', error: { message: error.message } })
  expect(compensate).toHaveBeenCalledOnce()
  expect(workflows.problems).toHaveLength(reported)
})

it('a failed child is restarted only by its id, once its parent has completed, and then expires', async () => {
  const send = vi.fn().mockRejectedValue(new Error('down'))
  const { db, workflows, parent, child, ids } = await family(
    (flow, user) => (user === 'slow' ? flow.waitFor('go') : send()),
    (flow, child) => flow.all('mails', child, ['Ada', 'slow']),
  )
  const operator = await WorkflowOperator.open(db, undefined)
  const actions = async () => (await operator.report({ name: 'child', id: ids[0] }, signal)).actions
  expect([await actions(), await codeOf(child.restart(ids[0]))]).toEqual([[], 'WORKFLOW_NOT_RESTARTABLE'])
  await child.signal(ids[1], 'go', true)
  await workflows.advance(0)

  // The first restart comes before the end of the outage.
  for (const isUp of [false, true]) {
    const inBulk = await operator.continueAll({ workflow: 'child', state: 'failed', isPreview: false }).next()
    expect(inBulk.value.refusal).toContain('by its id')
    expect(await actions()).toEqual([{ type: 'restart' }])
    if (isUp) send.mockResolvedValue('sent')
    await child.restart(ids[0])
    await workflows.advance(0)
  }
  expect(await child.status(ids[0])).toMatchObject({ result: 'sent', parent: PARENT })
  expect([(await parent.result(1))[0].state, workflows.problems]).toEqual(['failed', []])

  await workflows.advance(2 * HOUR_MS)
  expect(await child.status(ids[0])).toBeUndefined()
})

it.each(['call', 'all'])('an outage in a child of flow.%s does not undo an ancestor', async (kind) => {
  recordWarnings()
  const workflows = await open()
  const [send, refund] = [vi.fn().mockRejectedValue(new Error('down')), vi.fn()]
  const mail = workflows.define('mail', (flow) => flow.step('send', () => send()))
  const ship = workflows.define('ship', (flow) => flow[kind]('mail', mail, kind === 'all' ? [1] : 1))
  const order = workflows.define('order', async (flow) => {
    await flow.step('charge', () => {}, { compensate: refund })
    await flow.call('ship', ship)
  })
  await order.start(1)
  await workflows.advance(MINUTE_MS)
  expect(workflows.problems).toEqual([
    expect.stringMatching(/of "mail" is stuck: WORKFLOW_RETRIES_EXHAUSTED/),
  ])

  send.mockResolvedValue('sent')
  await workflows.advance(HOUR_MS)
  expect([(await order.status(1)).state, refund.mock.calls]).toEqual(['completed', []])
})

it.each([
  ['completed', 'succeeded'],
  ['waiting', 'succeeded'],
  ['failed', 'WORKFLOW_NOT_RESTARTABLE'],
  ['cancelled', 'WORKFLOW_NOT_RESTARTABLE'],
])('below an ancestor that is %s, the restart of a child ends as %s', async (state, code) => {
  recordWarnings()
  const db = memoryDatabase()
  const workflows = await open(db)
  let id = ''
  const leaf = workflows.define('leaf', (flow) => {
    id = flow.id
    throw new Error('down')
  })
  const batch = workflows.define('batch', async (flow) => void (await flow.all('leaves', leaf, [1])))
  const middle = workflows.define('middle', (flow) => flow.call('batch', batch))
  const top = workflows.define('top', async (flow) => {
    await flow.call('middle', middle)
    if ((await flow.waitFor('end')) === 'failed') throw Declined('no')
  })
  await top.start(1)
  await workflows.advance(0)

  // The first restart replaces the child's list of its ancestors by its parent alone.
  await leaf.restart(id)
  if (state === 'cancelled') await top.cancel(1)
  else if (state !== 'waiting') await top.signal(1, 'end', state)
  await workflows.advance(0)

  const { actions } = await (await WorkflowOperator.open(db, undefined)).report({ name: 'leaf', id }, signal)
  expect([actions.length, await codeOf(leaf.restart(id))]).toEqual([code === 'succeeded' ? 1 : 0, code])
})
