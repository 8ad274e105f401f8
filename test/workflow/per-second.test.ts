import fc from 'fast-check'
import { expect, it, vi } from 'vitest'
import { permitsAt } from '../../src/workflow/core/index.ts'
import { firstSeed } from '../effort.ts'
import { codeOf, HOUR_MS, MINUTE_MS, memoryDatabase, open, recordWarnings } from './setup.ts'

const pairs = (count, from = 0) => Array.from({ length: count }, (_, index) => [100 + from + index])

function defineSms(workflows, options, begun = []) {
  const sms = workflows.define('sms', (flow) => void begun.push(flow.id), options)
  return { sms, begun }
}

it('no second has more permits than the limit, whenever workers ask for them', () => {
  const requests = fc.array(fc.tuple(fc.nat(300), fc.integer({ min: 1, max: 100 })), { size: 'large' })
  const property = fc.property(fc.integer({ min: 1, max: 2_000 }), requests, (perSecond, asked) => {
    const given = []
    let nowMs = 0
    let pace: ReturnType<typeof permitsAt> | undefined
    for (const [delayMs, wanted] of asked) {
      nowMs += delayMs
      const permits = permitsAt(nowMs, pace, perSecond, wanted, 0)
      if (permits.count > 0) pace = permits
      given.push({ nowMs, count: permits.count })

      const recent = given.filter((each) => each.nowMs > nowMs - 1_000)
      expect(recent.reduce((sum, { count }) => sum + count, 0)).toBeLessThanOrEqual(perSecond)
    }
  })
  fc.assert(property, { seed: firstSeed })
})

it('a clock that has stepped back does not stop the permits', () => {
  expect(permitsAt(0, { lastMs: HOUR_MS, recent: [[HOUR_MS, 1]] }, 1, 5, 0).count).toBe(1)
})

it.each([5, 20, 100])('a worker that needs 150 ms for each claim reaches %i runs a second', (perSecond) => {
  let pace: ReturnType<typeof permitsAt> | undefined
  let count = 0
  for (let nowMs = 0; nowMs < MINUTE_MS; ) {
    const permits = permitsAt(nowMs, pace, perSecond, 32, 0)
    if (permits.count > 0) pace = permits
    count += permits.count
    nowMs = Math.max(nowMs + 150, permits.nextMs)
  }
  expect(count / 60).toBeGreaterThan(0.9 * perSecond)
})

it('after an outage, only one permit is due', () => {
  expect(permitsAt(HOUR_MS, { lastMs: 0, recent: [[0, 1]] }, 10, 16, 0).count).toBe(1)
})

it('the permits of a pause without waiting runs are lost', () => {
  expect(permitsAt(800, { lastMs: 0, recent: [[0, 1]] }, 10, 16, 800).count).toBe(1)
})

it('runs begin evenly in the order of their start, and are not overdue while they wait', async () => {
  const workflows = await open()
  const { sms, begun } = defineSms(workflows, { perSecond: 0.1 })
  await sms.startAll(pairs(20))
  await workflows.advance(2 * MINUTE_MS)

  // The interval is 10.5 s.
  expect(begun).toEqual(pairs(12).map(String))
  expect(await sms.status(119)).toMatchObject({ state: 'queued', waitsFor: 'perSecond', isOverdue: false })
  expect(workflows.problems).toEqual([])

  await sms.cancel(112)
  expect(await codeOf(sms.result(112))).toBe('WORKFLOW_CANCELLED')
  await workflows.advance(2 * MINUTE_MS)
  expect(begun).toHaveLength(19)
})

it('an outage of all workers is reported, and no burst follows it', async () => {
  recordWarnings()
  const db = memoryDatabase()
  const before = await open(db)
  await defineSms(before, { perSecond: 5 }).sms.startAll(pairs(50))
  await before.advance(0)
  await before.close()

  const after = await open(db)
  await after.advance(HOUR_MS)
  expect(after.problems).toEqual([expect.stringContaining('wait for perSecond, and no worker has attended')])
  const { begun } = defineSms(after, { perSecond: 0.1 })
  await after.advance(MINUTE_MS)
  expect([begun.length, after.problems]).toEqual([6, []])
})

it('versions, children and the starts of a handle share the rate, and later steps do not count', async () => {
  const workflows = await open()
  const events = []
  const send = async (flow) => {
    await flow.step('begin', () => void events.push('begun'))
    await flow.sleep('pause', 1)
    await flow.step('end', () => void events.push('ended'))
  }
  await workflows.handle('sms').startAll(pairs(5))
  workflows.define('sms', send, { perSecond: 0.1 })
  const second = workflows.define('sms', send, { perSecond: 0.1, version: 2 })
  await workflows.define('digest', (flow) => flow.all('sms', second, [1, 2, 3, 4, 5])).start(1)

  await workflows.advance(MINUTE_MS)
  expect(events).toEqual(Array(6).fill(['begun', 'ended']).flat())
})

it('with perKey, a run waits for its place and then for the rate', async () => {
  const workflows = await open()
  const begun = []
  const run = async (flow) => {
    await flow.step('begin', () => void begun.push(flow.id))
    await flow.sleep('work', HOUR_MS)
  }
  const sync = workflows.define('sync', run, { perSecond: 0.1, perKey: { key: (id) => id[0], limit: 1 } })
  await sync.startAll(['a1', 'a2', 'a3', 'b1', 'c1'].map((id) => [id, id]))
  await workflows.advance(15_000)
  expect(begun).toHaveLength(2)
  await workflows.advance(1.5 * HOUR_MS)
  expect(begun.toSorted()).toEqual(['a1', 'a2', 'b1', 'c1'])
})

it.each([
  ['raises', { perSecond: 100 }],
  ['removes', {}],
])('a deploy that %s the rate applies that to the waiting runs at once', async (_, options) => {
  const db = memoryDatabase()
  const before = await open(db)
  const { sms, begun } = defineSms(before, { perSecond: 0.001 })
  await sms.startAll(pairs(10))
  await before.advance(0)
  await before.close()

  const after = await open(db)
  defineSms(after, options, begun)
  await after.advance(2_000)
  expect(begun).toHaveLength(10)
})

it('runs that were stuck before their first operation wait for the rate after the repair', async () => {
  recordWarnings()
  const workflows = await open()
  const begun = []
  let account = null
  const options = { perSecond: 0.01, perKey: { key: (id) => `${account.name} ${id}`, limit: 1 } }
  await defineSms(workflows, options, begun).sms.startAll(pairs(20).map(([id]) => [id, id]))
  await workflows.advance(1)

  account = { name: 'acme' }
  await workflows.advance(MINUTE_MS)
  expect(begun).toHaveLength(1)
})

it('parking a run uses no permit', async () => {
  const workflows = await open()
  const begun = []
  const run = (flow) => flow.step('begin', () => void begun.push(flow.id)).then(() => flow.waitFor('end'))
  const sync = workflows.define('sync', run, { perSecond: 0.01, perKey: { key: (id) => id[0], limit: 1 } })
  for (const id of ['a1', 'a2', 'b1']) {
    await sync.start(id, id)
    await workflows.advance(id === 'a1' ? 2 * MINUTE_MS : 1)
  }
  expect(begun).toEqual(['a1', 'b1'])
})

it('the first job of an import begins after one batch has got its keys', async () => {
  const workflows = await open()
  await workflows.handle('sms').startAll(pairs(1_000).map(([id]) => [id, id]))
  const key = vi.fn((id) => id)
  const sms = workflows.define('sms', () => key.mock.calls.length, {
    perSecond: 1,
    perKey: { key, limit: 1 },
  })

  // The keys of that batch are computed again with their places.
  expect(await sms.result(100)).toBeLessThan(3 * 128)
})
