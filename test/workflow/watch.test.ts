import { getEventListeners } from 'node:events'
import { expect, it, onTestFinished, vi } from 'vitest'
import { RunStore } from '../../src/workflow/store/run-store.ts'
import { codeOf, Declined, HOUR_MS, latch, memoryDatabase, open, recordLog, recordWarnings } from './setup.ts'

const stateOf = async (watch) => (await watch.next()).value?.state

/** A worker, and another process that only watches. */
async function twoProcesses(run = (flow) => flow.waitFor('paid'), options = {}) {
  const db = memoryDatabase()
  const worker = await open(db, options)
  const web = await open(db, { concurrency: 0, pollMs: 50 })
  return { db, worker, web, order: worker.define('order', run), handle: web.handle('order') }
}

/** Resolves after this many further polls. */
async function polls(count) {
  const poll = vi.spyOn(RunStore.prototype, 'findFinished')
  await vi.waitUntil(() => poll.mock.calls.length >= count, { interval: 5, timeout: 10_000 })
  poll.mockRestore()
}

it('yields the present status, each change, also across a continuation, and ends with the outcome', async () => {
  const { worker, order, handle } = await twoProcesses(async (flow, total) => {
    const cents = await flow.waitFor('paid')
    return total ? total + cents : flow.continueWith(cents)
  })
  await order.start(1)
  await worker.advance(0)
  const watch = handle.watch(1)
  expect((await watch.next()).value).toEqual(await handle.status(1))

  await order.signal(1, 'paid', 5, { key: 1 })
  await worker.advance(0)
  expect((await watch.next()).value).toMatchObject({ state: 'waiting', continuations: 1, input: 5 })

  // A slow consumer gets only the latest status.
  await order.signal(1, 'paid', 2, { key: 2 })
  await worker.advance(0)
  expect((await watch.next()).value).toMatchObject({ state: 'completed', result: 7 })
  expect(await watch.next()).toEqual({ done: true, value: undefined })

  const states = []
  for await (const { state } of handle.watch(1)) states.push(state)
  expect(states).toEqual(['completed'])
})

it('sees the progress of a run in its own process, and takes no renewal of the lease for a change', async () => {
  const begun = latch()
  const ended = latch()
  const { db, order } = await twoProcesses(
    (flow) => flow.step('work', () => Promise.all([ended, begun.resolve()])),
    { leaseMs: 300 },
  )
  await order.start(1)
  await begun
  const watch = order.watch(1)
  expect((await watch.next()).value.operations).toMatchObject([{ name: 'work', state: 'running' }])

  const next = stateOf(watch)
  const stamp = () => db.prepare('select stamp from fenbu_workflow').get().stamp
  const first = stamp()
  await vi.waitUntil(() => stamp() !== first, { interval: 5, timeout: 10_000 })
  await polls(2)
  ended.resolve()
  expect(await next).toBe('completed')
})

it('reports a state that only the time has changed', async () => {
  const workflows = await open(undefined, { concurrency: 0 })
  const job = workflows.handle('job')
  await job.start(1, undefined, { delayMs: HOUR_MS })
  const watch = job.watch(1)
  expect(await stateOf(watch)).toBe('waiting')
  const next = stateOf(watch)
  await workflows.advance(HOUR_MS)
  expect(await next).toBe('queued')
})

it('ends with a failure without throwing, and a new watch follows the restart', async () => {
  let work = (_flow) => Promise.reject(Declined('no'))
  const { worker, order, handle } = await twoProcesses((flow) => work(flow))
  await order.start(1)
  await worker.advance(0)
  const watch = handle.watch(1)
  expect((await watch.next()).value).toMatchObject({ state: 'failed', error: { code: 'SHOP_DECLINED' } })

  work = (flow) => flow.waitFor('paid')
  await order.restart(1)
  await worker.advance(0)
  expect([await stateOf(watch), await stateOf(handle.watch(1))]).toEqual([undefined, 'waiting'])
})

it('fails for a run that is absent, removed, replaced or damaged, and affects no other', async () => {
  recordWarnings()
  const { db, worker, order, handle } = await twoProcesses()
  const ids = ['removed', 'replaced', 'damaged', 'good']
  await order.startAll(ids.map((id) => [id]))
  await worker.advance(1_000)
  const watches = ids.map((id) => handle.watch(id))
  await Promise.all(watches.map(stateOf))

  db.exec(
    `delete from fenbu_workflow where id like 're%'; update fenbu_workflow set record = '{', stamp = 'x' where id = 'damaged'`,
  )
  await order.start('replaced')
  await order.signal('good', 'paid', 1)
  expect(
    await Promise.all([...watches, handle.watch('absent')].map((watch) => codeOf(watch.next()))),
  ).toEqual([
    'WORKFLOW_NOT_FOUND',
    'WORKFLOW_NOT_FOUND',
    'WORKFLOW_RECORD_UNREADABLE',
    'succeeded',
    'WORKFLOW_NOT_FOUND',
  ])
})

it('waits out a failure of the database', async () => {
  recordLog()
  const { worker, order, handle } = await twoProcesses()
  await order.start(1)
  await worker.advance(0)
  const poll = vi
    .spyOn(RunStore.prototype, 'findFinished')
    .mockRejectedValueOnce(new Error('connection lost'))
  onTestFinished(() => poll.mockRestore())
  expect(await stateOf(handle.watch(1))).toBe('waiting')
  expect(poll).toHaveBeenCalledTimes(2)
})

it('an abort, a return and a close each end a waiting watch at once', async () => {
  const { worker, web, order, handle } = await twoProcesses()
  await order.start(1)
  await worker.advance(0)
  const [aborting, unused] = [new AbortController(), new AbortController()]
  const watches = [aborting, unused, unused].map(({ signal }) => handle.watch(1, { signal }))
  await Promise.all(watches.map(stateOf))
  const [aborted, returned, closed] = watches.map((watch) =>
    watch.next().catch((error) => error.code ?? error),
  )

  aborting.abort('left')
  expect(await aborted).toBe('left')
  await watches[1].return()
  expect(await returned).toEqual({ done: true, value: undefined })
  await web.close()
  expect([await closed, await codeOf(handle.watch(1).next())]).toEqual(['WORKFLOW_CLOSED', 'WORKFLOW_CLOSED'])
  expect(getEventListeners(unused.signal, 'abort')).toEqual([])

  for (const call of [() => order.watch(''), () => order.watch(1, { signal: 5 })])
    expect(call).toThrow(expect.objectContaining({ code: 'OPTION_INVALID' }))
})

it('5,000 watches share a few statements, and a poll reads no unchanged record', async () => {
  const db = memoryDatabase()
  const job = (await open(db, { concurrency: 0 })).handle('job')
  const ids = Array.from({ length: 2_500 }, (_, index) => index)
  await job.startAll(ids.map((id) => [id]))
  const prepare = vi.spyOn(db, 'prepare')
  const lookups = () => prepare.mock.calls.flat().filter((text) => text.includes(' id in ('))

  const watches = [...ids, ...ids].map((id) => job.watch(id))
  expect(new Set(await Promise.all(watches.map(stateOf)))).toEqual(new Set(['queued']))
  expect(lookups()).toHaveLength(6)

  prepare.mockClear()
  const waiting = watches.map(stateOf)
  await polls(4)
  expect(lookups().filter((text) => !text.includes('as bytes'))).toEqual([])
  await Promise.all([...waiting, ...watches.map((watch) => watch.return())])
})
