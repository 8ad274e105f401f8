import { expect, it, onTestFinished, vi } from 'vitest'
import { RunStore } from '../../src/workflow/store/run-store.ts'
import { codeOf, HOUR_MS, MINUTE_MS, open, recordWarnings } from './setup.ts'

async function started(run) {
  recordWarnings()
  const workflows = await open()
  const order = workflows.define('order', run)
  await order.start(1)
  await workflows.advance(0)
  return { workflows, order }
}

it('an early signal is kept, an equal repeat succeeds even after the end, and another value is refused', async () => {
  const { workflows, order } = await started(async (flow) => {
    await flow.sleep('paid', HOUR_MS)
    return flow.waitFor('paid', { timeoutMs: 0 })
  })
  await order.signal(1, 'paid', { a: 1, b: 2 })
  await workflows.advance(0)
  expect((await order.status(1)).state).toBe('waiting')
  await workflows.advance(HOUR_MS)

  await order.signal(1, 'paid', { b: 2, a: 1 })
  expect(await codeOf(order.signal(1, 'paid', { a: 2 }))).toBe('WORKFLOW_SIGNAL_REUSED')
  expect(await codeOf(order.signal(1, 'other', 1))).toBe('WORKFLOW_TOO_LATE')
  expect(await order.result(1)).toEqual({ a: 1, b: 2 })
})

it.each([
  [false, 'WORKFLOW_TOO_LATE', undefined],
  [true, 'succeeded', null],
])('a timeout closes its signal unless it has keepOpen (%s)', async (keepOpen, sent, result) => {
  const { workflows, order } = await started(async (flow) => {
    await flow.waitFor('paid', { timeoutMs: MINUTE_MS, keepOpen })
    return flow.waitFor('paid', { timeoutMs: HOUR_MS })
  })
  await workflows.advance(MINUTE_MS)

  expect(await codeOf(order.signal(1, 'paid', null))).toBe(sent)
  await workflows.advance(HOUR_MS)
  expect(await order.result(1)).toBe(result)
})

it('a signal that arrives during a step or just before the timeout is stored reaches its wait', async () => {
  const workflows = await open()
  const order = workflows.define('order', async (flow) => {
    await flow.step('ask', () => order.signal(1, 'paid', 5))
    return flow.waitFor('paid', { timeoutMs: 0 })
  })
  await order.start(1)
  expect(await order.result(1)).toBe(5)
})

it('a signal that the run never read is reported', async () => {
  const { workflows, order } = await started((flow) => flow.waitFor('paid', { timeoutMs: HOUR_MS }))
  await order.signal(1, 'payed', 5)
  await workflows.advance(HOUR_MS)

  expect(await order.status(1)).toMatchObject({
    state: 'completed',
    signals: [{ name: 'payed', value: 5, isRead: false }],
  })
  expect(workflows.problems).toEqual([expect.stringContaining('without reading the signal "payed"')])
})

it('a signal is reported if the transaction after its wait fails, because no compensation covers it', async () => {
  const { workflows, order } = await started(async (flow) => {
    await flow.waitFor('paid')
    await flow.transaction('confirm', () => Promise.reject(new Error('down')))
  })
  await order.signal(1, 'paid', 5)
  await workflows.advance(HOUR_MS)
  expect(workflows.problems).toEqual([
    expect.stringContaining('has failed'),
    expect.stringContaining('the signal "paid"'),
  ])
})

it('a loop cannot receive one signal twice', async () => {
  let handled = 0
  const { workflows, order } = await started(async (flow) => {
    while (await flow.waitFor('message')) await flow.step('handle', () => handled++)
  })
  await order.signal(1, 'message', true)
  await workflows.advance(MINUTE_MS)
  expect([handled, (await order.status(1)).problem.code]).toEqual([1, 'WORKFLOW_FUNCTION_INVALID'])
})

it('a continuation keeps unread signals, remembers 500 read keys and each signal without one, and can change the version', async () => {
  const { workflows, order } = await started(async (flow) => {
    await flow.waitFor('paid')
    await flow.waitFor('go')
    for (let count = 0; count <= 500; count++) await flow.waitFor('event')
    return flow.continueWith('second', { version: 2 })
  })
  workflows.define('order', (flow) => flow.waitFor('never'), { version: 2 })
  await order.signal(1, 'paid', true)
  for (let key = 0; key <= 501; key++) await order.signal(1, 'event', true, { key })
  await order.signal(1, 'go', true)
  await workflows.advance(0)

  for (const key of [0, 1, 501]) await order.signal(1, 'event', 'repeat', { key })
  await order.signal(1, 'go', true)
  expect(await codeOf(order.signal(1, 'paid', false))).toBe('WORKFLOW_SIGNAL_REUSED')
  expect(await order.status(1)).toMatchObject({
    version: 2,
    input: 'second',
    continuations: 1,
    signals: [{ key: '501', value: true }, { key: '0' }],
  })
})

it('a backlog of signals beyond its limit is refused, and so is a bad key', async () => {
  const { order } = await started((flow) => flow.sleep('busy', HOUR_MS))
  const send = (key) => codeOf(order.signal(1, 'event', 'x'.repeat(100_000), { key }))
  expect([await send(1), await send(2)]).toEqual(['succeeded', 'WORKFLOW_TOO_LARGE'])
  for (const key of ['', null, 1.5, 'x'.repeat(201)]) expect(await send(key)).toBe('OPTION_INVALID')
})

it.each([
  [(flow) => flow.continueWith(() => {}), 'WORKFLOW_VALUE_INVALID'],
  [(flow) => flow.continueWith('x'.repeat(300_000)), 'WORKFLOW_TOO_LARGE'],
  [(flow) => void flow.continueWith(1), 'WORKFLOW_FUNCTION_INVALID'],
])('an invalid continuation makes the run stuck: %s', async (run, code) => {
  const { order } = await started(async (flow, input) => input ?? run(flow))
  expect((await order.status(1)).problem.code).toBe(code)
})

it('a backlog of signals does not take the space of a result', async () => {
  const { workflows, order } = await started(async (flow) => {
    await flow.sleep('busy', MINUTE_MS)
    await flow.step('load', () => 'x'.repeat(200_000))
  })
  await order.signal(1, 'event', 'x'.repeat(100_000), { key: 1 })
  await workflows.advance(MINUTE_MS)
  expect((await order.status(1)).state).toBe('completed')
})

it.each([
  ['an unfinished call', false, {}, (flow) => flow.call('book', { name: 'waiting', version: 1 })],
  ['a completed call', true, {}, (flow) => flow.call('book', { name: 'child', version: 1 })],
  ['a step', true, { key: 1 }, (flow) => flow.step('book', () => {})],
  ['a wait', false, { key: 1 }, () => {}],
  ['a wait without a signal key', true, {}, () => {}],
])('after %s and a cancellation, a signal has isRead: %s', async (_, isRead, options, next) => {
  const { workflows, order } = await started(async (flow) => {
    await flow.waitFor('paid')
    await next(flow)
    await flow.waitFor('never')
  })
  workflows.define('child', () => {})
  workflows.define('waiting', (flow) => flow.waitFor('never'))
  await order.signal(1, 'paid', 5, options)
  await workflows.advance(0)
  await order.cancel(1)
  await workflows.advance(0)
  expect(await order.status(1)).toMatchObject({ state: 'cancelled', signals: [{ isRead }] })
})

it('concurrent signals of one process take one write each, in order, also after one is refused', async () => {
  const account = (await open()).handle('account')
  await account.start(1)
  const write = vi.spyOn(RunStore.prototype, 'replaceWithin')
  onTestFinished(() => write.mockRestore())

  const values = [1, 2, 'x'.repeat(200_000), 3, 4]
  const codes = await Promise.all(
    values.map((value, key) => codeOf(account.signal(1, 'job', value, { key }))),
  )
  expect(codes[2]).toBe('WORKFLOW_TOO_LARGE')
  expect((await account.status(1)).signals.map(({ value }) => value)).toEqual([1, 2, 3, 4])
  expect(write).toHaveBeenCalledTimes(4)
})
