import { describe, expect, it, vi } from 'vitest'
import {
  codeOf,
  Declined,
  HOUR_MS,
  MINUTE_MS,
  memoryDatabase,
  open,
  recordWarnings,
  runOnce,
} from './setup.ts'

it('the first execution gets the same values as a replay, and a wait runs no catch or finally', async () => {
  class Line {
    pieces = 1
  }
  const seen = []
  await runOnce(async (flow) => {
    const line = await flow.step('read', () => new Line())
    seen.push([line instanceof Line, line.pieces++])
    try {
      await flow.sleep('pause', MINUTE_MS)
    } finally {
      seen.push('finally')
    }
  })
  expect(seen).toEqual([[false, 1], [false, 1], 'finally'])
})

describe('a run is stuck without compensation, and can be cancelled,', () => {
  const INVALID = 'WORKFLOW_FUNCTION_INVALID'
  const large = 'x'.repeat(300_000)

  it.each([
    [
      'with two operations at once',
      INVALID,
      0,
      (flow, work) => Promise.all([flow.step('a', work), flow.step('b', work)]),
    ],
    ['with a race of two waits', INVALID, 0, (flow) => Promise.race([flow.waitFor('a'), flow.sleep('b', 1)])],
    [
      'with an operation inside a step',
      INVALID,
      0,
      (flow, work) => flow.step('a', () => flow.step('b', work)),
    ],
    [
      'with an operation inside a transaction',
      INVALID,
      0,
      (flow, work) => flow.transaction('a', () => flow.step('b', work)),
    ],
    ['with a step that is not awaited', INVALID, 0, (flow, work) => void flow.step('a', work)],
    [
      'with a misspelled option',
      INVALID,
      0,
      (flow, work) => flow.step('a', work, { retries: 1 }).catch(work),
    ],
    ['with a sleep of NaN', INVALID, 0, (flow) => flow.sleep('a', Number.NaN)],
    ['after its own TypeError', INVALID, 0, () => null.field],
    [
      "if a step's result cannot be stored",
      'WORKFLOW_VALUE_INVALID',
      1,
      (flow, work) => flow.step('a', () => [work(), work]),
    ],
    ['if its result cannot be stored', 'WORKFLOW_VALUE_INVALID', 0, () => Symbol('a')],
    [
      "if a step's result is too large",
      'WORKFLOW_TOO_LARGE',
      1,
      (flow, work) => flow.step('a', () => [work(), large]),
    ],
    [
      "if a transaction's result is too large",
      'WORKFLOW_TOO_LARGE',
      0,
      (flow) => flow.transaction('a', () => large),
    ],
    ['if its result is too large', 'WORKFLOW_TOO_LARGE', 0, () => large],
    [
      'with too many operations',
      'WORKFLOW_TOO_LARGE',
      0,
      async (flow) => {
        for (;;) await flow.sleep('again', 0)
      },
    ],
  ])('%s', async (_, code, calls, rest) => {
    recordWarnings()
    const workflows = await open()
    const work = vi.fn()
    const compensate = vi.fn()
    const order = workflows.define('order', async (flow) => {
      await flow.step('reserve', () => {}, { compensate })
      return rest(flow, work)
    })

    await order.start(1)
    await workflows.advance(10_000)
    expect(await order.status(1)).toMatchObject({ state: 'stuck', problem: { code } })
    expect(compensate).not.toHaveBeenCalled()

    await order.cancel(1)
    expect(await codeOf(order.result(1))).toBe('WORKFLOW_CANCELLED')
    expect([work.mock.calls.length, compensate.mock.calls.length]).toEqual([calls, 1])
  })
})

describe('a deploy', () => {
  /** Returns a function that replaces the process by one with these versions of a workflow. Each process skips more time. */
  function deployments() {
    recordWarnings()
    const db = memoryDatabase()
    const processes = []
    return async (versions) => {
      await processes.at(-1)?.close()
      const workflows = await open(db)
      await workflows.advance(processes.push(workflows) * HOUR_MS)
      const handles = Object.entries(versions).map(([version, run]) =>
        workflows.define('order', run, { version: Number(version) }),
      )
      await workflows.advance(0)
      return { workflows, order: handles.at(-1) }
    }
  }

  async function withWaitingRun() {
    const deploy = deployments()
    const { workflows, order } = await deploy({ 1: original })
    await order.start(1)
    await workflows.advance(0)
    return deploy
  }

  const original = async (flow) => [await flow.step('reserve', () => 'old'), await flow.waitFor('paid')]

  it.each([
    ['renames a step', (flow) => flow.step('take', () => 'new')],
    ['changes the kind of an operation', (flow) => flow.transaction('reserve', () => 'new')],
    ['returns early', () => 'new'],
    ['throws early', () => Promise.reject(Declined('new'))],
  ])('that %s makes a run stuck until it is rolled back', async (_, changed) => {
    const deploy = await withWaitingRun()
    const { workflows, order } = await deploy({ 1: changed })
    await order.signal(1, 'paid', 5)
    await workflows.advance(0)
    expect(workflows.problems).toEqual([
      expect.stringMatching(/REPLAY_MISMATCH: operation 1 .* step "reserve"/),
    ])

    const restored = await deploy({ 1: original })
    expect([await restored.order.result(1), restored.workflows.problems]).toEqual([['old', 5], []])
  })

  it('may append operations, and define a new version beside the old one', async () => {
    const deploy = await withWaitingRun()
    const appended = async (flow) => [...(await original(flow)), await flow.step('ship', () => 'shipped')]
    const { order } = await deploy({ 1: appended, 2: () => 'second' })

    for (const id of [1, 2]) await order.start(id)
    await order.signal(1, 'paid', 5)
    expect([await order.result(1), await order.result(2)]).toEqual([['old', 5, 'shipped'], 'second'])
  })

  it('may add a compensation to a step that has run', async () => {
    const deploy = await withWaitingRun()
    const undone = []
    const { order } = await deploy({
      1: (flow) => flow.step('reserve', () => 'new', { compensate: (result) => undone.push(result) }),
    })

    await order.cancel(1)
    expect([await codeOf(order.result(1)), undone]).toEqual(['WORKFLOW_CANCELLED', ['old']])
  })

  it('that removes a version has its due runs reported, and they can be cancelled', async () => {
    const deploy = await withWaitingRun()
    const { workflows, order } = await deploy({ 2: () => 'second' })
    await order.signal(1, 'paid', 5)
    await workflows.advance(2 * MINUTE_MS)
    expect(workflows.problems).toEqual([expect.stringMatching(/"1" of "order" is overdue.*version 1/)])

    await order.cancel(1)
    expect(await codeOf(order.result(1))).toBe('WORKFLOW_CANCELLED')
  })

  it("heals a run whose step's result could not be stored", async () => {
    const deploy = deployments()
    const { workflows, order } = await deploy({ 1: (flow) => flow.step('send', () => new Response()) })
    await order.start(1)
    await workflows.advance(0)

    const fixed = await deploy({ 1: (flow) => flow.step('send', () => new Response().status) })
    expect(await fixed.order.result(1)).toBe(200)
  })
})
