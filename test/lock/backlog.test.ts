import { setImmediate as settle } from 'node:timers/promises'
import { expect, it } from 'vitest'
import { Backlog } from '../../src/lock/recipes/backlog.ts'
import { CancellationToken } from '../../src/lock/recipes/cancellation-token.ts'
import { WaitLimit } from '../../src/lock/recipes/wait-limit.ts'
import { NODE_WORLD } from '../../src/lock/world.ts'

/** Requests for one queue. `enqueued` lists those that have reached the engine, which the test then answers. */
function client(world = NODE_WORLD, readOtherWaits = async () => []) {
  const backlog = new Backlog(world, readOtherWaits)
  const enqueued = []
  const ask = (kind = 'exclusive', permits = undefined, queue = 'hot') => {
    const stop = new AbortController()
    const waitLimit = new WaitLimit(NODE_WORLD, Infinity, new CancellationToken(), [stop.signal], Error)
    const request = { waitLimit, giveUp: () => stop.abort('gave up') }
    request.result = backlog
      .run({ queue, kind, permits }, waitLimit, undefined, (onQueued, waitedMs) =>
        waitLimit.await(
          new Promise((grant, fail) =>
            enqueued.push(Object.assign(request, { onQueued, waitedMs, grant, fail })),
          ),
        ),
      )
      .catch((error) => error)
    return request
  }
  return { enqueued, ask, askMany: (count, ...lock) => Array.from({ length: count }, () => ask(...lock)) }
}

it.each([
  ['exclusive', undefined, 8],
  ['shared', undefined, 100],
  ['permit', 20, 28],
])(
  'enqueues a bounded number of %s waiters, and all of them in their order',
  async (kind, permits, limit) => {
    const { enqueued, ask, askMany } = client()
    const requests = askMany(250, kind, permits)
    expect(enqueued).toHaveLength(limit)

    for (let granted = 0; granted < requests.length; granted++) {
      expect(enqueued.length - granted).toBeLessThanOrEqual(limit)
      enqueued[granted].grant()
      await enqueued[granted].result
      if (requests.length < 500) requests.push(ask(kind, permits))
      await settle()
    }
    expect(enqueued.map((request) => requests.indexOf(request))).toEqual([...requests.keys()])
  },
)

it('lets no request overtake those that were just admitted', async () => {
  for (let ticks = 0; ticks < 12; ticks++) {
    const { enqueued, ask, askMany } = client()
    const requests = askMany(9)
    for (const { grant } of requests.slice(0, 8)) grant()
    for (let tick = 0; tick < ticks; tick++) await undefined
    ask()
    await settle()
    expect(enqueued.indexOf(requests[8]), `after ${ticks} ticks`).toBe(8)
  }
})

it('keeps readers behind an earlier writer, and delays no other queue', async () => {
  const { enqueued, ask, askMany } = client()
  askMany(9)
  ask('shared')
  const other = ask('exclusive', undefined, 'cold')
  await settle()
  expect(enqueued.slice(8)).toEqual([other])
})

it('enqueues nothing for callers that have given up, and goes on after failures', async () => {
  const { enqueued, ask, askMany } = client()
  const [first, left, last] = [askMany(8), askMany(20), ask()]
  for (const { giveUp } of left) giveUp()
  expect(new Set(await Promise.all(left.map(({ result }) => result)))).toEqual(new Set(['gave up']))

  for (const { fail } of first) fail(new Error('refused'))
  await settle()
  expect(enqueued.slice(8)).toEqual([last])

  // A caller that gives up at its admission returns its room.
  const next = askMany(20)
  last.grant()
  for (const { giveUp } of next) giveUp()
  await settle()
  enqueued.length = 0
  askMany(9)
  expect(enqueued).toHaveLength(8)
})

it('blames other holders for a timeout only once the engine has shown a waiter', () => {
  const { ask, askMany } = client()
  const requests = askMany(9)
  expect(requests[8].waitLimit.queued).toBe(false)
  requests[1].onQueued()
  expect([requests[8].waitLimit.queued, ask().waitLimit.queued]).toEqual([true, true])
})

/** A client with 200 waiters, one second after their arrival. */
async function afterOneSecond(readOtherWaits) {
  let nowMs = 0
  const due = new Set()
  const after = (_, run) => {
    due.add(run)
    return { cancel: () => due.delete(run) }
  }
  const busy = client({ clock: { monotonicMs: () => nowMs }, timers: { after } }, readOtherWaits)
  const requests = busy.askMany(200)
  nowMs = 1_000
  for (const run of [...due]) if (due.delete(run)) run()
  await settle()
  return { ...busy, requests, due }
}

it.each([
  ['one later entry', [10], 12],
  ['ten later entries', Array(10).fill(499), 48],
  ['a hundred later entries', Array(100).fill(0), 200],
  ['entries that have waited about as long', Array(100).fill(500), 8],
])('enqueues more waiters only in proportion to those that overtake them: %s', async (_, waits, count) => {
  const { enqueued, requests } = await afterOneSecond(async () => waits)
  expect(enqueued).toEqual(requests.slice(0, count))
  expect(enqueued.map(({ waitedMs }) => waitedMs)).toEqual(
    enqueued.map((_, at) => (at < 8 ? undefined : 1_000)),
  )
})

it('reads the other entries again after a failure, until its waiters have left', async () => {
  const { requests, due } = await afterOneSecond(() => Promise.reject(new Error('unreachable')))
  expect(due.size).toBe(1)
  for (const { giveUp } of requests) giveUp()
  await settle()
  expect(due.size).toBe(0)
})
