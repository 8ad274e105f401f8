import { describe, expect, it, vi } from 'vitest'
import { VirtualTime } from '../../sim/simulator/index.ts'
import { sleep } from '../../src/platform/base/index.ts'
import { nodeClock, peerTimers } from '../../src/platform/host/index.ts'
import { LocalDatabase } from '../../src/sql/internal.ts'
import { RequestAdmission } from '../../src/workflow/store/request-admission.ts'
import { settle } from '../rpc/simulation/virtual-world.ts'
import { codeOf, open } from './setup.ts'

const STATEMENT_MS = 50

/** Workflows without a worker, whose calls time out on virtual time. Each statement takes the only connection for 50 ms. */
async function setUp() {
  const workflows = await open(undefined, { concurrency: 0 })
  const order = workflows.define('order', async () => {})
  await order.startAll(Array.from({ length: 2_200 }, (_, i) => [`old ${i}`, null]))

  const time = new VirtualTime()
  const realMs = nodeClock.monotonicMs()
  function slowDown(method) {
    const original = LocalDatabase.prototype[method]
    return vi.spyOn(LocalDatabase.prototype, method).mockImplementation(async function (...args) {
      await sleep(time, STATEMENT_MS, args.at(-1))
      return original.apply(this, args)
    })
  }
  const spies = [
    vi.spyOn(nodeClock, 'monotonicMs').mockImplementation(() => realMs + time.nowMs),
    vi.spyOn(peerTimers, 'after').mockImplementation((ms, action) => time.after(ms, action)),
    slowDown('query'),
    slowDown('ownTransaction'),
  ]

  async function offer(length, intervalMs, call) {
    let isOver = false
    const calls = Array.from({ length }, (_, i) => sleep(time, i * intervalMs).then(() => codeOf(call(i))))
    const all = Promise.all(calls).finally(() => (isOver = true))
    while (!isOver) await time.run(settle, 100_000, () => isOver).then(settle)
    for (const spy of spies) spy.mockRestore()
    return all
  }
  return { order, offer }
}

const successes = (results) => results.filter((result) => result === 'succeeded').length

describe('the calls of an application', () => {
  // In 30 s, the database has time for 600 statements. A signal needs two.
  it.each([
    ['starts', 1, (order, i) => order.start(i)],
    ['signals', 2, (order, i) => order.signal(`old ${i}`, 'paid', true)],
  ])('finish most %s that the database can at twice that load', async (_, statements, call) => {
    const { order, offer } = await setUp()
    const intervalMs = (statements * STATEMENT_MS) / 2
    const results = await offer(110_000 / intervalMs, intervalMs, (i) => call(order, i))
    const steady = results.slice(55_000 / intervalMs, 85_000 / intervalMs)
    expect(successes(steady)).toBeGreaterThan((0.8 * 600) / statements)
    expect(new Set(steady)).toEqual(new Set(['succeeded', 'WORKFLOW_UNAVAILABLE']))
  })

  it('all succeed in a burst that ends shortly before their time limit', async () => {
    const { order, offer } = await setUp()
    expect(successes(await offer(550, 0, (i) => order.start(i)))).toBe(550)
  })
})

describe('the admission of requests', () => {
  function admissionOf(pool) {
    const time = new VirtualTime()
    const admission = new RequestAdmission({ timers: time, clock: { monotonicMs: () => time.nowMs } }, pool)
    const run = (work, signal = new AbortController().signal) =>
      codeOf(
        admission.run(
          { where: 'start', signal, startMs: time.nowMs, timeoutMs: 30_000, hasBegun: false },
          work,
        ),
      )
    return { time, run }
  }
  const silent = () => new Promise(() => {})

  it("ends a wait at the pool's own time limit", async () => {
    const { time, run } = admissionOf({ size: 1, waitMs: 2_000 })
    for (let i = 0; i < 5; i++) run(silent)
    const waiting = run(expect.unreachable)
    await time.run(settle, 10, () => false)
    expect([await waiting, time.nowMs]).toEqual(['WORKFLOW_UNAVAILABLE', 2_000])
  })

  it('takes the permit back from a statement that outlives its request', async () => {
    const { run } = admissionOf({ size: 1 })
    const limit = new AbortController()
    for (let i = 0; i < 5; i++) run(silent, limit.signal)
    const waiting = run(async () => {})
    await settle()
    limit.abort()
    expect(await waiting).toBe('succeeded')
  })
})
