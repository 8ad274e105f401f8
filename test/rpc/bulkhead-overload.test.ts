import { describe, expect, it } from 'vitest'
import { govern, rulesFromCode } from '../../src/governance/index.ts'
import { sleep } from '../../src/platform/base/index.ts'
import { currentCall } from '../../src/rpc/index.ts'
import { VirtualPair } from './virtual-pair.ts'

const timeoutMs = 1_000
const BULKHEAD = { maxConcurrent: 4, maxQueued: 100 }

/** `call(ms)` works for so long behind a bulkhead, and resolves with whether it has succeeded. */
function setUp(place, aborts = false, bulkhead = BULKHEAD) {
  const rules = rulesFromCode({ format: 1, rules: [] })
  const pair = new VirtualPair({ unused() {} }, { client: { rules } })
  const { time } = pair
  let paused: Promise<void> | undefined
  /** The durations of the calls, in the order in which they have started. */
  const started = []
  const work = (ms, signal) => {
    started.push(ms)
    return sleep(time, ms, aborts ? signal : undefined).then(() => paused)
  }

  const methods = { work: (ms) => work(ms, currentCall().signal) }
  pair.providers[0].provide('job', methods, place === 'provider' ? { bulkhead } : {})
  pair.registry.list('job', { host: 'far-0', port: 7000 })
  const job = pair.client.service('job', {
    timeoutMs,
    breaker: false,
    ...(place === 'consumer' && { bulkhead }),
  })
  const guard = govern({ timeoutMs, bulkhead }, { timers: time, clock: { monotonicMs: () => time.nowMs } })

  const succeeds = (running) =>
    running.then(
      () => true,
      () => false,
    )
  const call = (ms) =>
    succeeds(place === 'guard' ? guard.run(({ signal }) => work(ms, signal)) : job.work(ms))
  const staggered = (length, intervalMs, action) =>
    pair.soon(Promise.all(Array.from({ length }, (_, i) => sleep(time, i * intervalMs).then(action))))

  /** Callers that wait over 700 ms and work for 100 ms, until `endMs`. Returns the times of their failures. */
  async function standingQueue(endMs = 6_000) {
    const failures = []
    await staggered(33, 25, async () => {
      while (time.nowMs < endMs) if (!(await call(100))) failures.push(time.nowMs)
    })
    return failures
  }
  function pause(ms) {
    paused = sleep(time, ms)
  }
  const hasty = () => succeeds(job.with({ timeoutMs: 30 }).work(100))
  return { time, rules, started, call, hasty, staggered, standingQueue, pause }
}

describe.each(['guard', 'provider', 'consumer'])('the bulkhead of a %s', (place) => {
  it.each([false, true])(
    'completes most of its capacity at twice that load (work aborts: %s)',
    async (aborts) => {
      const { call, staggered } = setUp(place, aborts)
      const results = await staggered(400, 25, () => call(200))
      // The capacity is 120 of these 240 calls.
      expect(results.slice(120, 360).filter(Boolean).length).toBeGreaterThan(0.9 * 120)
    },
  )

  it.each([false, true])(
    'with a limit of 1 completes most of its capacity at twice that load (work aborts: %s)',
    async (aborts) => {
      const { call, staggered } = setUp(place, aborts, { ...BULKHEAD, maxConcurrent: 1 })
      const results = await staggered(400, 50, () => call(100))
      // The capacity is 120 of these 240 calls.
      expect(results.slice(120, 360).filter(Boolean).length).toBeGreaterThan(0.75 * 120)
    },
  )

  it.each([
    [1, true],
    [2, false],
  ])('with a limit of %i keeps the order of its calls under overload: %s', async (maxConcurrent, keeps) => {
    const { started, call, staggered } = setUp(place, true, { ...BULKHEAD, maxConcurrent })
    let durationMs = 200
    expect(await staggered(100, 50, () => call(durationMs++))).toContain(false)
    expect(started.every((ms, at) => at === 0 || ms > started[at - 1])).toBe(keeps)
  })

  it('serves a burst that ends shortly before its deadline, after an overload', async () => {
    const { time, call, staggered } = setUp(place)
    expect(await staggered(120, 25, () => call(200))).toContain(false)
    await staggered(1, 0, () => sleep(time, timeoutMs))
    expect(await staggered(36, 1, () => call(100))).not.toContain(false)
  })

  it('serves a long standing queue beside a call that hangs', async () => {
    const { time, call, standingQueue } = setUp(place, true)
    const hanging = sleep(time, 3_000).then(() => call(60_000))
    expect(await standingQueue()).toEqual([])
    expect(await hanging).toBe(false)
  })

  it('serves a long standing queue again after a pause', async () => {
    const { time, pause, standingQueue } = setUp(place)
    time.after(3_000, () => pause(300))
    const failures = await standingQueue(14_000)
    expect(failures).not.toEqual([])
    expect(failures.filter((ms) => ms > 11_000)).toEqual([])
  })
})

it.each(['provider', 'consumer'])(
  'a %s serves a long standing queue beside short timeouts',
  async (place) => {
    const { time, hasty, standingQueue } = setUp(place)
    const others = sleep(time, 3_000).then(() => Promise.all([hasty(), hasty(), hasty()]))
    expect(await standingQueue()).toEqual([])
    expect(await others).toEqual([false, false, false])
  },
)

it('a change of the rules does not run the calls that a bulkhead with a limit of 1 has skipped', async () => {
  const { time, rules, started, call, staggered } = setUp('consumer', true, { ...BULKHEAD, maxConcurrent: 1 })
  time.after(6_000, () => rules.set({ format: 1, rules: [{ service: 'other', timeoutMs: 800 }] }))
  let durationMs = 100
  expect(await staggered(160, 50, () => call(durationMs++))).toContain(false)
  expect(started).toEqual(started.toSorted((one, other) => one - other))
})
