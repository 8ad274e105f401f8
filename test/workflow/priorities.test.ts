import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { openWorkflows } from '../../src/workflow/index.ts'
import { Admission } from '../../src/workflow/worker/admission.ts'
import { itOrdersRuns } from './priorities.ts'
import { codeOf, DAY_MS, HOUR_MS, latch, MINUTE_MS, memoryDatabase, open, recordWarnings } from './setup.ts'

describe('on sqlite', () =>
  itOrdersRuns(() => {
    const db = memoryDatabase()
    return (options) => open(db, options)
  }, 0))

it('refuses a delay, a time or a priority beyond its limits, and stores nothing', async () => {
  const job = (await open()).handle('job')
  for (const options of [
    ...[-1, Number.NaN, Number.POSITIVE_INFINITY, '5', null, 101 * 366 * DAY_MS].map((delayMs) => ({
      delayMs,
    })),
    ...[Date.now(), '2030-01-01', null, new Date(Number.NaN), new Date(-1), new Date(8e15)].map((at) => ({
      at,
    })),
    ...[11, -11, 0.5, '1', null].map((priority) => ({ priority })),
    { delayMs: 0, at: new Date() },
  ]) {
    expect(await codeOf(job.start(1, 1, options))).toBe('OPTION_INVALID')
    expect(await codeOf(job.startAll([[1, 1]], options))).toBe('OPTION_INVALID')
  }
  expect((await job.list()).runs).toEqual([])
})

it('at is a time of the database, and a fraction of a delay is rounded up', async () => {
  const job = (await open()).handle('job')
  const at = new Date(Date.now() + DAY_MS)
  await job.start(1, undefined, { at })
  await job.start(2, undefined, { delayMs: HOUR_MS + 0.25 })
  expect(await job.status(1)).toMatchObject({ state: 'waiting', dueAt: at, delayedUntil: at })
  const { dueAt, startedAt } = await job.status(2)
  expect(dueAt - startedAt).toBe(HOUR_MS + 1)
})

it('a priority lasts through a retry, a continuation and a restart, and children inherit it', async () => {
  recordWarnings()
  const db = memoryDatabase()
  const workflows = await open(db)
  const queues = () =>
    db
      .prepare('select queue from fenbu_workflow where name = ?')
      .all('job')
      .map(({ queue }) => queue)
  const child = workflows.define('child', () => {})
  let isBroken = true
  const job = workflows.define('job', async (flow, isContinued) => {
    if (!isContinued) return flow.continueWith(true)
    await flow.call('child', child)
    await flow.step('work', () => isBroken && Promise.reject(new Error('down')), {
      retry: { attempts: 2, delayMs: MINUTE_MS },
    })
    await flow.waitFor('end')
  })
  await job.start(1, false, { priority: 7 })
  await workflows.advance(0)
  expect(queues()).toEqual(['level 1 job 03'])
  expect((await child.list()).runs).toMatchObject([{ priority: 7 }])

  await workflows.advance(HOUR_MS)
  isBroken = false
  await job.restart(1)
  await workflows.advance(0)
  expect(queues()).toEqual(['level 1 job 03'])
})

it('a changed key function reaches the admitted runs of every priority', async () => {
  const db = memoryDatabase()
  const before = await open(db)
  const old = before.define('job', () => {}, { perKey: { key: (id) => id, limit: 1 }, perSecond: 0.001 })
  for (const priority of [2, 0, -2])
    await old.startAll(
      Array.from({ length: 70 }, (_, index) => [`${priority} ${index}`, `${priority} ${index}`]),
      { priority },
    )
  await before.advance(0)
  await before.close()

  const after = await open(db)
  after.define('job', (flow) => flow.waitFor('end'), { perKey: { key: () => 'all', limit: 1 } })
  await after.advance(0)
  expect(db.prepare(`select id from fenbu_workflow where mutex like 'place %'`).all()).toHaveLength(1)
})

it.each([
  [0, 10],
  [-1, 0],
])('the keys of an import with priority %i get their places after one with %i', async (priority, urgent) => {
  const db = memoryDatabase()
  const workflows = await open(db)
  const job = workflows.handle('job')
  await job.startAll(
    Array.from({ length: 300 }, (_, index) => [index, `key ${index}`]),
    { priority },
  )
  await job.start('urgent', 'urgent', { priority: urgent })

  // The second admission parks the urgent run, after the first has given 128 places.
  db.exec(`create table placed (id text);
    create trigger note after update of mutex on fenbu_workflow when new.mutex like 'place %' and old.mutex is null
    begin insert into placed values (new.id); end`)
  workflows.define('job', () => {}, { perKey: { key: (key) => key, limit: 1 } })
  await workflows.advance(0)
  const placed = db
    .prepare('select id from placed order by rowid')
    .all()
    .map(({ id }) => id)
  expect(placed).toHaveLength(301)
  expect(placed.indexOf('urgent')).toBeLessThan(256)
})

it('a key that an urgent run has left passes its place on before the keys of a lower priority', async () => {
  const db = memoryDatabase()
  const workflows = await open(db)
  const job = workflows.handle('job')
  for (const id of ['first', 'second']) await job.start(id, 'urgent', { priority: 10 })
  await job.startAll(
    Array.from({ length: 1_000 }, (_, index) => [index, `key ${index}`]),
    { priority: 1 },
  )

  db.exec(`create table placed (id text);
    create trigger note after update of mutex on fenbu_workflow when new.mutex like 'place %' and old.mutex is null
    begin insert into placed values (new.id); end`)
  workflows.define('job', () => {}, { perKey: { key: (key) => key, limit: 1 } })
  await workflows.advance(0)
  const placed = db.prepare('select id from placed order by rowid').all()
  expect(placed).toHaveLength(1_002)
  expect(placed.findIndex(({ id }) => id === 'second')).toBeLessThan(512)
})

it('the claims of admitted runs do not wait for the admission of an urgent one', async () => {
  const workflows = await openWorkflows(memoryDatabase(), { concurrency: 1 })
  const [blocking, gate, admission] = [latch(), latch(), latch()]
  onTestFinished(() => {
    admission.resolve()
    return workflows.close()
  })
  const job = workflows.handle('job')
  await job.startAll(['a', 'b', 'c'].map((id) => [id, id]))
  workflows.define(
    'job',
    () => {
      blocking.resolve()
      return gate
    },
    { perKey: { key: (id) => id, limit: 1 } },
  )
  await blocking

  const { admit } = Admission.prototype
  const slowed = vi.spyOn(Admission.prototype, 'admit').mockImplementation(async function (signal) {
    await admission
    return admit.call(this, signal)
  })
  onTestFinished(() => slowed.mockRestore())
  await job.start('urgent', 'urgent', { priority: 10 })
  gate.resolve(true)
  expect(await Promise.all([job.result('b'), job.result('c')])).toEqual([true, true])

  admission.resolve()
  expect(await job.result('urgent')).toBe(true)
})

it('the priority queues of workflows with similar names are separate', async () => {
  const workflows = await open()
  const begun: string[] = []
  workflows.define('job', (flow) => void begun.push(flow.id), { perSecond: 100 })
  await workflows.handle('job 05').start('other', undefined, { priority: 5 })
  await workflows.handle('job').start('own', undefined, { priority: 5 })
  await workflows.advance(1_000)
  expect(begun).toEqual(['own'])
})
