import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { expect, it, onTestFinished, vi } from 'vitest'
import { WorkflowOperator } from '../../src/workflow/internal.ts'
import { RunStore } from '../../src/workflow/store/run-store.ts'
import { keyColumnsOf } from '../../src/workflow/store/table.ts'
import { KeyCheck } from '../../src/workflow/worker/key-check.ts'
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
} from './setup.ts'

/** The key is the first letter of the id. A run notes its beginning, and ends as its signal says. */
function defineSync(workflows, limit, begun = [], key = (id) => id[0]) {
  const sync = workflows.define(
    'sync',
    async (flow) => {
      await flow.step('begin', () => void begun.push(flow.id))
      const end = await flow.waitFor('end')
      if (end === 'fail') throw Declined('refused')
      if (end === 'bug') null.field
    },
    limit && { perKey: { key, limit } },
  )

  /** Gives each run its own start time. */
  async function start(...ids) {
    for (const id of ids) {
      await sync.start(id, id)
      await workflows.advance(1)
    }
  }
  async function end(id, how = 'complete') {
    await sync.signal(id, 'end', how)
    await workflows.advance(1)
  }
  return { sync, begun, start, end }
}

it('a waiting run keeps its place, and each kind of end passes it to the run that was started first', async () => {
  const workflows = await open()
  const { sync, begun, start, end } = defineSync(workflows, 2)
  await start('a9', 'a8', 'a7', 'a6', 'a5', 'a4', 'a3', 'b1')
  await workflows.advance(DAY_MS)
  expect(begun).toEqual(['a9', 'a8', 'b1'])
  expect(workflows.problems).toEqual([])
  const status = await sync.status('a7')
  expect(status).toMatchObject({ state: 'queued', waitsFor: 'perKey', key: 'a', isOverdue: false })
  expect(status.dueAt).toBeUndefined()

  await end('a9')
  await end('a8', 'fail')
  await sync.cancel('a5')
  await sync.cancel('a7')
  await workflows.advance(0)
  expect(begun.slice(3)).toEqual(['a7', 'a6', 'a4'])
  expect(await codeOf(sync.result('a5'))).toBe('WORKFLOW_CANCELLED')
})

it('a stuck run keeps its place until it is cancelled, and the operator sees who waits for it', async () => {
  recordWarnings()
  const db = memoryDatabase()
  const workflows = await open(db)
  const { sync, begun, start, end } = defineSync(workflows, 1)
  await start('a1', 'a2')
  await end('a1', 'bug')
  await workflows.advance(HOUR_MS)
  expect([begun, workflows.problems]).toEqual([['a1'], [expect.stringContaining('"a1" of "sync" is stuck')]])

  const operator = await WorkflowOperator.open(db, undefined)
  const { signal } = new AbortController()
  expect(await operator.report({ name: 'sync', id: 'a2' }, signal)).toMatchObject({ holders: ['a1'] })
  expect(await operator.counts(signal)).toMatchObject([{ unfinished: 2, stuck: 1, overdue: 0 }])
  expect(await operator.list({}, 10, signal)).toMatchObject([{ id: 'a1' }, { id: 'a2', waitsFor: 'perKey' }])

  await sync.cancel('a1')
  await workflows.advance(0)
  expect(begun).toEqual(['a1', 'a2'])
})

it('a parked run accepts a signal, and a restarted one needs a place again', async () => {
  recordWarnings()
  const workflows = await open()
  const send = vi.fn().mockRejectedValueOnce(new Error('down')).mockResolvedValue('sent')
  const mail = workflows.define(
    'mail',
    async (flow) => [await flow.step('send', () => send()), await flow.waitFor('end')],
    { perKey: { key: () => 7n, limit: 1 }, retry: { attempts: 1 } },
  )
  await mail.startAll([[1], [2]])
  await workflows.advance(1)
  await mail.restart(1)
  await workflows.advance(1)
  await mail.signal(1, 'end', true)
  await workflows.advance(1)
  expect(await mail.status(1)).toMatchObject({ waitsFor: 'perKey', key: '7' })

  await mail.signal(2, 'end', true)
  expect(await mail.result(1)).toEqual(['sent', true])
})

it('children and continuations share the places, and a cancelled parent frees them', async () => {
  const workflows = await open()
  const begun = []
  const child = workflows.define(
    'child',
    async (flow, { name, round }) => {
      await flow.step('begin', () => void begun.push(`${name}${round}`))
      await flow.sleep('work', HOUR_MS)
      if (round === 1) return flow.continueWith({ name, round: 2 })
    },
    { perKey: { key: ({ round }) => round, limit: 1 } },
  )
  const inputs = (names) => [...names].map((name) => ({ name, round: 1 }))
  const parent = workflows.define('parent', (flow, names) => flow.all('work', child, inputs(names)))

  await parent.start(1, 'abc')
  await workflows.advance(2.5 * HOUR_MS)
  await parent.start(2, 'd')
  await workflows.advance(1)
  expect(begun).toEqual(['a1', 'a2', 'b1'])

  await parent.cancel(1)
  await workflows.advance(1)
  expect(begun.slice(3)).toEqual(['d1'])
  expect(await codeOf(parent.result(1))).toBe('WORKFLOW_CANCELLED')
})

it.each([
  ['raises', 4, 4],
  ['lowers', 1, 1],
  ['removes', undefined, 6],
])('a deploy that %s the limit applies it to the parked runs', async (_, limit, inProgress) => {
  const db = memoryDatabase()
  const before = await open(db)
  await defineSync(before, 2).start('a1', 'a2', 'a3', 'a4', 'a5', 'a6', 'a7', 'a8')
  await before.close()

  const after = await open(db)
  const { begun, end } = defineSync(after, limit)
  await after.advance(HOUR_MS)
  await end('a2')
  await end('a1')
  expect(begun.toSorted()).toEqual(['a3', 'a4', 'a5', 'a6', 'a7', 'a8'].slice(0, inProgress))
})

it('the next run fills the place of a deleted one with a parked run, and skips a damaged one', async () => {
  const db = memoryDatabase()
  const workflows = await open(db)
  const { begun, start } = defineSync(workflows, 1)
  await start('a1', 'a2', 'a3')
  db.exec(`delete from fenbu_workflow where id = 'a1'; update fenbu_workflow set record = '' where id = 'a2'`)
  await start('a4')
  expect(begun).toEqual(['a1', 'a3'])
})

it.each([
  ['throws', (input) => input.account.id],
  ['returns undefined', (input) => input.account],
  ['is async', async () => Promise.reject(new Error('down'))],
])('a key function that %s makes the run stuck, until a deploy corrects it', async (_, key) => {
  recordWarnings()
  const db = memoryDatabase()
  const run = vi.fn()
  const before = await open(db)
  await before.define('sync', run, { perKey: { key, limit: 1 } }).start(1, {})
  await before.advance(0)
  expect(before.problems).toEqual([expect.stringMatching(/WORKFLOW_FUNCTION_INVALID.*perKey.key/)])
  expect(run).not.toHaveBeenCalled()
  await before.close()

  const after = await open(db)
  after.define('sync', run, { perKey: { key: () => 'all', limit: 1 } })
  await after.advance(HOUR_MS)
  expect(run).toHaveBeenCalledOnce()
})

it.each([
  [{ perKey: { key: () => 1 } }, 'perKey.limit'],
  [{ perKey: { key: () => 1, limit: 1_001 } }, 'perKey.limit'],
  [{ perKey: { key: 'account', limit: 1 } }, 'perKey.key'],
  [{ perKey: { key: () => 1, limit: 1, order: 'fifo' } }, 'order'],
  [{ perKey: 1 }, 'perKey'],
  [{ perSecond: 0 }, 'perSecond'],
  [{ perSecond: Number.NaN }, 'perSecond'],
  [{ perSecond: '5' }, 'perSecond'],
])('define refuses %j', async (options, name) => {
  const workflows = await open()
  expect(() => workflows.define('sync', () => {}, options)).toThrow(name)
})

it.each([
  ['ends', true],
  ['hangs for two leases', false],
])('a cancelled plain job keeps its place until its function %s', async (_, ends) => {
  const workflows = await open(undefined, { leaseMs: 300 })
  const [begun, ended] = [latch(), latch()]
  const states = []
  async function run({ id, signal }) {
    if (id === 'next') return
    begun.resolve()
    await once(signal, 'abort')
    await new Promise(setImmediate)
    states.push((await sync.status('first')).state)
    if (ends) ended.resolve()
    await ended
  }
  const sync = workflows.define('sync', run, { perKey: { key: () => 'acme', limit: 1 } })
  await sync.startAll([['first'], ['next']])
  await begun
  await sync.cancel('first')

  await sync.result('next')
  expect([states, await codeOf(sync.result('first'))]).toEqual([['compensating'], 'WORKFLOW_CANCELLED'])
})

it('a deploy that removes the limit frees the parked runs while the holder keeps waiting', async () => {
  const db = memoryDatabase()
  const before = await open(db)
  await defineSync(before, 1).start('a3', 'a2', 'a1')
  await before.close()

  const after = await open(db, { concurrency: 1 })
  const { begun } = defineSync(after, undefined)
  await after.advance(MINUTE_MS)
  expect(begun).toEqual(['a2', 'a1'])
})

it.each([
  ['divides a key', (id) => id, 300],
  ['joins the keys', () => 'all', 1],
])('a changed key function that %s applies to the runs that have not begun', async (_, key, count) => {
  const db = memoryDatabase()
  const before = await open(db)
  const ids = Array.from({ length: 302 }, (_, index) => `${'ab'[index % 2]}${999 - index}`)
  await defineSync(before, 1).sync.startAll(ids.map((id) => [id, id]))
  await before.advance(0)
  await before.close()

  const after = await open(db)
  const { begun, end } = defineSync(after, 1, [], key)
  await after.advance(MINUTE_MS)
  expect(begun).toEqual(ids.slice(2, 2 + count))
  for (const id of ids.slice(0, 4)) await end(id)
  expect(begun.slice(0, 3)).toEqual(ids.slice(2, 5))
})

it('a run that another key function has parked meanwhile gets no place of that key', async () => {
  const db = memoryDatabase()
  const { begun, start, end } = defineSync(await open(db), 1)
  await start('a1', 'a2')
  const { run_key: key, key_hash: hash } = keyColumnsOf('sync', 'b')
  db.exec(`update fenbu_workflow set run_key = '${key}', key_hash = '${hash}' where id = 'a2'`)

  await start('b1')
  expect(begun).toEqual(['a1', 'b1'])
  await end('a1')
  expect(begun).toEqual(['a1', 'b1', 'a2'])
})

it('a run that has its place from another key function does not begin with it', async () => {
  const db = memoryDatabase()
  const before = await open(db)
  const perKey = { key: (id) => id, limit: 1 }
  const paced = before.define('sync', () => {}, { perKey, perSecond: 0.01 })
  await paced.startAll(['a', 'b', 'c'].map((id) => [id, id]))
  await before.advance(0)
  await before.close()

  // As if those places were given just after the new worker's periodic check.
  const check = vi.spyOn(KeyCheck.prototype, 'run').mockImplementationOnce(async function () {
    this.interval.wait(Date.now(), 5_000)
    return 'unchanged'
  })
  onTestFinished(() => check.mockRestore())
  const after = await open(db)
  const { begun, end } = defineSync(after, 1, [], () => 'all')
  await after.advance(MINUTE_MS)
  expect(begun).toEqual(['b'])
  await end('b')
  expect(begun).toEqual(['b', 'c'])
})

it('a new worker checks the waiting runs before it claims one that has a place', async () => {
  const db = memoryDatabase()
  const before = await open(db)
  const perKey = { key: (id) => id, limit: 1 }
  const paced = before.define('sync', () => {}, { perKey, perSecond: 0.01 })
  await paced.startAll(['x', 'a1', 'a'].map((id) => [id, id]))
  await before.advance(0)
  await before.close()

  const after = await open(db, { concurrency: 1 })
  const claim = vi.spyOn(RunStore.prototype, 'claim')
  const check = vi.spyOn(KeyCheck.prototype, 'run')
  onTestFinished(() => vi.restoreAllMocks())
  let claimsAtFirstCheck = -1
  check.mockImplementationOnce(async function (...args) {
    await new Promise(setImmediate)
    claimsAtFirstCheck = claim.mock.calls.length
    return this.run(...args)
  })
  const { begun } = defineSync(after, 1)
  await expect.poll(() => begun.length).toBe(1)
  expect(claimsAtFirstCheck).toBe(0)
})

it('a run whose key differs at each call keeps its first one', async () => {
  const workflows = await open()
  const key = vi.fn(() => randomUUID())
  const { begun, start } = defineSync(workflows, 1, [], key)
  await start('a1', 'a2')
  expect(begun).toEqual(['a1', 'a2'])
  expect(key.mock.calls.length).toBeLessThan(20)
})

it('a lowered limit counts the places beyond it', async () => {
  const db = memoryDatabase()
  const before = await open(db)
  await defineSync(before, 2).start('a1', 'a2', 'a3')
  await before.close()

  const after = await open(db)
  const { begun, end } = defineSync(after, 1)
  await after.advance(MINUTE_MS)
  await end('a1')
  expect(begun).toEqual([])
  await end('a2')
  expect(begun).toEqual(['a3'])
})

it('the sweep gives a place that no worker has passed on to the first parked run', async () => {
  const db = memoryDatabase()
  const workflows = await open(db)
  const { sync, begun } = defineSync(workflows, 1, [], (id) => id.slice(1))
  const keys = Array.from({ length: 150 }, (_, key) => key)
  await sync.startAll([...'acb'].flatMap((run) => keys.map((key) => [run + key, run + key])))
  await workflows.advance(0)

  db.exec(`delete from fenbu_workflow where mutex is not null`)
  for (let second = 0; second < 8; second++) await workflows.advance(1_000)
  expect(begun.slice(keys.length).toSorted()).toEqual(keys.map((key) => `c${key}`).toSorted())
})

it('an import is parked in batches, and holds up neither its first jobs nor another key', async () => {
  const db = memoryDatabase()
  const ids = Array.from({ length: 3_000 }, (_, index) => `${'abc'[index % 3]}${9_999 - index}`)
  const workflows = await open(db)
  await workflows.handle('sync').startAll([...ids, 'z'].map((id) => [id, id]))

  const prepare = vi.spyOn(db, 'prepare')
  const { begun } = defineSync(workflows, 2)
  await workflows.advance(0)
  expect(begun).toEqual([...ids.slice(0, 6), 'z'])
  expect(prepare.mock.calls.length).toBeLessThan(300)
})

it('runs with long inputs keep their order', async () => {
  const workflows = await open()
  const begun = []
  const perKey = { key: ({ key }) => key, limit: 1 }
  const sync = workflows.define('sync', ({ id }) => void begun.push(Number(id)), { perKey })
  const ids = Array.from({ length: 60 }, (_, index) => 200 - index)
  await sync.startAll(ids.map((id) => [id, { key: 'a', text: 'x'.repeat(id % 4 ? 200_000 : 1) }]))
  await workflows.advance(0)
  expect(begun).toEqual(ids)
})

it('metrics count the parked runs, and they are reported only while no worker has their version', async () => {
  recordWarnings()
  const db = memoryDatabase()
  const worker = await open(db)
  await defineSync(worker, 1).start('a1', 'a2', 'a3')
  await worker.define('sms', () => {}, { perSecond: 0.001 }).startAll([[1], [2]])
  await worker.advance(5 * MINUTE_MS)
  expect(worker.problems).toEqual([])
  expect(worker.metrics().find(({ name }) => name === 'fenbu_workflow_parked_runs').samples).toEqual([
    { labels: { workflow: 'sms', version: '1', limit: 'perSecond' }, value: 1 },
    { labels: { workflow: 'sync', version: '1', limit: 'perKey' }, value: 2 },
  ])
  await worker.close()

  const observer = await open(db)
  await observer.advance(10 * MINUTE_MS)
  expect(observer.problems).toEqual(
    ['"sms" wait for perSecond', '"sync" wait for perKey'].map((text) =>
      expect.stringContaining(`${text}, and no worker`),
    ),
  )
})

it('an import with more keys than a batch takes begins the first run of each', async () => {
  const workflows = await open()
  const { sync, begun } = defineSync(workflows, 1, [], (id) => id.slice(1))
  const idsOf = (letter) => Array.from({ length: 600 }, (_, key) => `${letter}${999 - key}`)
  await sync.startAll([...idsOf('b'), ...idsOf('a')].map((id) => [id, id]))
  await workflows.advance(0)
  expect(begun.toSorted()).toEqual(idsOf('b').toSorted())
})
