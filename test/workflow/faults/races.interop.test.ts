// The rules that the SQL itself enforces. The simulator has its own table, and a mutant does not reach other processes.
import { AsyncResource } from 'node:async_hooks'
import { expect, it, onTestFinished, vi } from 'vitest'
import { openWorkflows } from '../../../src/workflow/index.ts'
import { workflowsOf } from '../../../src/workflow/open.ts'
import { Runtime } from '../../../src/workflow/runtime.ts'
import { WorkflowDatabase } from '../../../src/workflow/store/database.ts'
import { RunStore } from '../../../src/workflow/store/run-store.ts'
import { Admission } from '../../../src/workflow/worker/admission.ts'
import { KeyCheck } from '../../../src/workflow/worker/key-check.ts'
import { closing, openShop } from '../../sql/clients/databases.ts'
import { codeOf, latch, recordLog } from '../setup.ts'
import { expectConsistent, openChecker } from './checker.ts'
import { postgresUrl, serializableUrl } from './deployments.ts'
import { openWorker } from './workload.ts'

it('rolls back a transaction whose run is cancelled before the commit', async () => {
  const database = await openChecker(await postgresUrl())
  const workflows = await closing(openWorkflows(database.client, { leaseMs: 1_000 }))
  const inserted = latch()
  const cancelled = latch()
  const place = async (tx) => {
    await tx.query(`insert into effect (run, operation, amount) values ('order', 1, 1)`)
    inserted.resolve()
    await cancelled
  }
  const fulfil = workflows.define('fulfil', (flow) => flow.transaction('place', place))

  await fulfil.start('order')
  await inserted
  await fulfil.cancel('order')
  cancelled.resolve()
  await workflows.close()

  await expectConsistent(database, { order: 'cancelled' })
})

it('makes a run stuck at the tenth takeover without progress, and still cancels it', async () => {
  recordLog()
  const database = await openChecker(await postgresUrl())
  const caller = (await closing(openWorker(database, { concurrency: 0 }))).define()
  await caller.start('order', { id: 'order', ending: 'prepaid' })
  await database.query(`update fenbu_workflow set owner = 'a dead worker', takeovers = 9`)

  const fulfil = (await closing(openWorker(database))).define()
  await expect.poll(async () => (await fulfil.status('order')).state).toMatch(/stuck|completed/)
  expect(await fulfil.status('order')).toMatchObject({
    problem: { code: 'WORKFLOW_CRASH_LOOP' },
    operations: [],
  })

  await fulfil.cancel('order')
  expect(await codeOf(fulfil.result('order'))).toBe('WORKFLOW_CANCELLED')
})

it('uses up no attempt when signals make a serializable transaction fail', async () => {
  const database = await openChecker(await serializableUrl())
  const workflows = await closing(openWorkflows(database.client))
  const signalFromOutside = AsyncResource.bind((key) => order.signal(1, 'change', true, { key }))
  let attempts = 0
  const place = async (tx) => {
    await tx.query('select 1')
    if (++attempts < 30) await signalFromOutside(attempts)
    return attempts
  }
  const order = workflows.define('order', (flow) =>
    flow.transaction('place', place, { retry: { attempts: 1 } }),
  )

  recordLog()
  await order.start(1)
  expect(await order.result(1)).toBe(30)
})

it('wakes a parent whose row is replaced while the end of its child waits for the lock', async () => {
  const database = await openChecker(await postgresUrl())
  const workflows = await closing(openWorkflows(database.client))
  const begun = latch()
  const locked = latch()
  const child = workflows.define('child', () => {
    begun.resolve()
    return locked
  })
  const parent = workflows.define('parent', (flow) => flow.call('work', child))
  await parent.start(1)
  await begun

  const other = await database.client.connect()
  await other.query(`begin; update fenbu_workflow set stamp = 'other' where name = 'parent'`)
  locked.resolve(5)
  const waiters = `select pid from pg_stat_activity where datname = current_database() and wait_event_type = 'Lock'`
  await expect.poll(() => database.query(waiters)).toHaveLength(1)
  await other.query('commit').finally(() => other.release())
  expect(await parent.result(1)).toBe(5)
})

it('signals a run whose row another process replaces whenever it is not locked', async () => {
  const database = await openChecker(await postgresUrl())
  const order = (await closing(openWorkflows(database.client))).handle('order')
  await order.start(1)

  const { replaceWithin } = RunStore.prototype
  const write = vi.spyOn(RunStore.prototype, 'replaceWithin').mockImplementation(async function (...args) {
    await database.query(
      'update fenbu_workflow set stamp = random()::text where id in (select id from fenbu_workflow for update skip locked)',
    )
    return replaceWithin.apply(this, args)
  })
  onTestFinished(() => write.mockRestore())

  await order.signal(1, 'paid', 5)
  expect(write).toHaveBeenCalledTimes(2)
  expect((await order.status(1)).signals).toMatchObject([{ value: 5 }])
})

it('polls for 1,000 definitions on PostgreSQL with as few subqueries as for one', async () => {
  const database = await openChecker(await postgresUrl())
  const workflows = await closing(openWorkflows(database.client))
  const sent = vi.spyOn(WorkflowDatabase.prototype, 'queryWithTime')
  onTestFinished(() => sent.mockRestore())
  await workflows.handle('order999').start(1)
  for (let index = 0; index < 1_000; index++) workflows.define(`order${index}`, () => index)
  expect(await workflows.handle('order999').result(1)).toBe(999)

  const polls = sent.mock.calls.map(([text]) => text).filter((text) => text.includes('due0'))
  expect(polls).not.toEqual([])
  expect(Math.max(...polls.map((text) => text.match(/select/g).length))).toBeLessThan(10)
})

it.each(['postgres', 'mysql'])(
  'on %s, no run stays parked when workers park runs and free places at once',
  async (dialect) => {
    const { another } = await openShop('driver', dialect)
    const active = new Map()
    const handles = []
    for (let workers = 0; workers < 3; workers++) {
      const workflows = await closing(openWorkflows((await another()).client, { pollMs: 20 }))
      async function sync(_, key) {
        active.set(key, (active.get(key) ?? 0) + 1)
        await new Promise(setImmediate)
        const seen = active.get(key)
        active.set(key, seen - 1)
        return seen
      }
      handles.push(workflows.define('sync', sync, { perKey: { key: (key) => key, limit: 2 } }))
    }

    // Each key has so few runs that its last holder often ends while its last run is being parked.
    const ids = [...Array(150).keys()]
    await Promise.all(ids.map((id) => handles[id % 3].start(id, Math.floor(id / 5))))
    expect(Math.max(...(await Promise.all(ids.map((id) => handles[0].result(id)))))).toBeLessThanOrEqual(2)
  },
)

it.each(['postgres', 'mysql', 'sqlite'])(
  'on %s, the runs of a key begin in the order of their awaited starts, although the clocks of three workers differ',
  async (dialect) => {
    const { client, another } = await openShop('driver', dialect)
    const begun = []
    const handles = []
    for (const skewMs of [0, 40, 20]) {
      const runtime = await Runtime.open('test', dialect === 'sqlite' ? client : (await another()).client, {
        pollMs: 20,
      })
      const workflows = await closing(Promise.resolve(workflowsOf(runtime)))
      runtime.store.clock.pauseAt(runtime.store.clock.nowMs() + skewMs)
      runtime.store.clock.resume()
      const perKey = { key: (id) => Math.floor(id / 10), limit: 1 }
      handles.push(workflows.define('sync', (_, id) => void begun.push(id), { perKey }))
    }

    const ids = [...Array(90).keys()]
    for (const id of ids) await handles[id % 3].start(999 - id, id)
    await Promise.all(ids.map((id) => handles[0].result(999 - id)))
    expect(begun.toSorted((a, b) => Math.floor(a / 10) - Math.floor(b / 10))).toEqual(ids)
  },
)

it('a run that is signalled while it is being parked keeps its position, and its locked row holds up no other key', async () => {
  const database = await openChecker(await postgresUrl())
  const workflows = await closing(openWorkflows(database.client, { pollMs: 20 }))
  await workflows.handle('sync').startAll(['a2', 'a1', 'b1'].map((id) => [id, id]))

  const other = await database.client.connect()
  await other.query(`begin; update fenbu_workflow set stamp = 'other' where id = 'a2'`)
  const begun = []
  const perKey = { key: (id) => id[0], limit: 1 }
  const sync = workflows.define('sync', ({ id }) => void begun.push(id), { perKey })
  await sync.result('b1')
  await other.query('commit').finally(() => other.release())
  await sync.result('a1')
  expect(begun).toEqual(['b1', 'a2', 'a1'])
})

it('on MySQL, a start that an open transaction repeats holds up no other key', async () => {
  const { client, transaction } = await openShop('driver', 'mysql')
  const workflows = await closing(openWorkflows(client, { pollMs: 20 }))
  await workflows.handle('sync').startAll(['a2', 'a1', 'b1'].map((id) => [id, id]))

  const repeated = latch()
  const committed = latch()
  const open = transaction(async (tx) => {
    await workflows.handle('sync').start('a2', 'a2', { tx })
    repeated.resolve()
    await committed
  })
  await repeated

  const begun = []
  const perKey = { key: (id) => id[0], limit: 1 }
  const sync = workflows.define('sync', ({ id }) => void begun.push(id), { perKey })
  await sync.result('b1').finally(committed.resolve)
  await Promise.all([open, sync.result('a1')])
  expect(begun).toEqual(['b1', 'a2', 'a1'])
})

it('a worker claims the runs of other workflows during an admission', async () => {
  const workflows = await closing(
    openWorkflows((await openShop('driver', 'postgres')).client, { pollMs: 20 }),
  )
  const admitting = latch()
  const admitted = latch()
  const admit = vi.spyOn(Admission.prototype, 'admit').mockImplementationOnce(() => {
    admitting.resolve()
    return admitted
  })
  onTestFinished(() => admit.mockRestore())
  await workflows.define('sync', () => {}, { perSecond: 1 }).start(1)
  await admitting

  await workflows.handle('mail').start(1)
  expect(await workflows.define('mail', () => 'sent').result(1)).toBe('sent')
  admitted.resolve({ hasChanged: false, delayMs: 0 })
})

it('a new key function admits no run while another worker is correcting an earlier one', async () => {
  const database = await openChecker(await postgresUrl())
  const before = await openWorkflows(database.client, { pollMs: 20 })
  const held = before.define('sync', (flow) => flow.waitFor('end'), {
    perKey: { key: () => 'old', limit: 1 },
  })
  await held.startAll([0, 1, 2, 3].map((id) => [id, id]))
  const parked = () => database.query(`select id from fenbu_workflow where queue like 'keyed %' order by id`)
  await expect.poll(async () => (await held.status(0)).state).toBe('waiting')
  await before.close()

  const other = await database.client.connect()
  await other.query(`begin; select from fenbu_workflow where id = '1' for update`)
  const checks = vi.spyOn(KeyCheck.prototype, 'run')
  onTestFinished(() => checks.mockRestore())
  const begun = []
  const after = await closing(openWorkflows(database.client, { pollMs: 20 }))
  const sync = after.define('sync', ({ id }) => void begun.push(id), {
    perKey: { key: () => 'new', limit: 1 },
  })
  await expect.poll(() => checks.mock.calls.length).toBeGreaterThan(2)
  expect([begun, await parked()]).toEqual([[], [{ id: '1' }]])

  await other.query('commit').finally(() => other.release())
  await sync.result(3)
  expect(begun).toEqual(['1', '2', '3'])
})
