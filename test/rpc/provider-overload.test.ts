import { describe, expect, it } from 'vitest'
import { seededRandom } from '../../sim/simulator/index.ts'
import { sleep } from '../../src/platform/base/index.ts'
import { currentCall } from '../../src/rpc/index.ts'
import { VirtualPair } from './virtual-pair.ts'

/** A provider with default options, whose methods wait for one of `slots` connections. The timeout is one second. */
function setUp({ slots = 4, workMs = 200, aborts = false, governance = undefined, consumer = {} } = {}) {
  const random = seededRandom(7)
  const uniform = () => (random.uint32() + 1) / 2 ** 32
  const state = { hangs: false }
  const waiters = []
  let free = slots

  async function onPool() {
    const signal = aborts ? currentCall().signal : undefined
    if (state.hangs) return await sleep(time, 1e9, signal)
    if (free > 0) free--
    else await new Promise((resolve) => waiters.push(resolve))
    try {
      await sleep(time, workMs * (0.75 + uniform() / 2), signal)
    } finally {
      if (waiters.length > 0) waiters.shift()()
      else free++
    }
  }
  const methods = { a: onPool, b: onPool, c: onPool, quick() {}, sleep: (ms) => sleep(time, ms) }
  const pair = new VirtualPair(methods, { governance })
  const { time } = pair
  const job = pair.client.service('s', { timeoutMs: 1_000, ...consumer })
  const codeOf = (call) =>
    call.then(
      () => 'ok',
      ({ code, outcome }) => `${code} ${outcome}`,
    )

  /** Starts calls as a Poisson process, and returns the results of those after `skippedMs`. */
  async function offer(perSecond, forMs, { skippedMs = 0, call = () => job.a() } = {}) {
    const calls = []
    for (let atMs = 0, i = 0; atMs < forMs; atMs -= (Math.log(uniform()) * 1_000) / perSecond, i++) {
      const isCounted = atMs >= skippedMs
      calls.push(sleep(time, atMs).then(() => codeOf(call(i)).then((code) => isCounted && code)))
    }
    return (await pair.soon(Promise.all(calls))).filter(Boolean)
  }
  const burst = (length) => pair.soon(Promise.all(Array.from({ length }, () => codeOf(job.a()))))
  return { pair, job, state, offer, burst, capacity: (slots * 1_000) / workMs }
}

const count = (results, wanted = 'ok') => results.filter((result) => result === wanted).length
const REJECTED = 'GOVERNANCE_OVERLOADED not-executed'

describe('a provider behind a pool', () => {
  it.each([
    ['twice its capacity', {}, 2],
    ['five times its capacity', {}, 5],
    ['twice its capacity, with handlers that abort', { aborts: true }, 2],
    ['twice the capacity of one connection', { slots: 1, workMs: 100 }, 2],
    ['twice its capacity, with work that takes most of the timeout', { slots: 10, workMs: 600 }, 2],
  ])('finishes most of what it can at %s', async (_, options, load) => {
    const { offer, capacity } = setUp(options)
    const results = await offer(load * capacity, 50_000, { skippedMs: 25_000 })
    expect(count(results) / (25 * capacity)).toBeGreaterThan(0.8)
    expect(count(results, REJECTED) / results.length).toBeGreaterThan(0.4)
  })

  it('finishes most of what it can when several methods share the pool, and serves its other methods', async () => {
    const { job, offer, capacity } = setUp()
    const quick = []
    const call = (i) => {
      quick.push(job.quick())
      return job['abc'[i % 3]]()
    }
    const results = await offer(2 * capacity, 40_000, { skippedMs: 20_000, call })
    expect(count(results) / (20 * capacity)).toBeGreaterThan(0.8)
    await Promise.all(quick)
  })

  it('counts its rejections, and has none with adaptive: false', async () => {
    const { pair, offer } = setUp()
    await offer(40, 15_000)
    expect(pair.providers[0].governance[0].tooMany).toBeGreaterThan(100)
    expect(await setUp({ governance: { adaptive: false } }).offer(40, 10_000)).not.toContain(REJECTED)
  })

  it('serves a burst that ends shortly before its deadline, also after an overload', async () => {
    const { pair, offer, burst } = setUp()
    expect(count(await burst(16))).toBe(16)
    expect(await offer(40, 20_000)).toContain(REJECTED)
    await pair.pass(2_000)
    expect(count(await burst(16))).toBe(16)
  })

  it('rejects nothing after a single burst in which most calls time out', async () => {
    const { pair, burst } = setUp({ consumer: { breaker: false } })
    expect(count(await burst(100))).toBeLessThan(25)
    await pair.pass(5_000)
    expect(count(await burst(16))).toBe(16)
    expect(pair.providers[0].governance[0].tooMany).toBe(0)
  })
})

describe('a provider that is not overloaded', () => {
  it('rejects nothing while a minority of its calls hang', async () => {
    const { job, offer } = setUp()
    expect(await offer(100, 5_000, { call: (i) => job.sleep(i % 4 === 0 ? 1e9 : 1) })).not.toContain(REJECTED)
  })

  it('serves a patient caller while most calls of an impatient one time out', async () => {
    const { job, offer } = setUp({ consumer: { breaker: false } })
    const call = (i) =>
      i % 4 === 0 ? job.sleep(i === 100 ? 1e9 : 200) : job.with({ timeoutMs: 50 }).sleep(200)
    const results = await offer(100, 5_000, { call })
    expect(new Set(results.filter((_, i) => i % 4 === 0 && i !== 100))).toEqual(new Set(['ok']))
  })

  it.each([false, true])('serves all calls soon after an outage (handlers abort: %s)', async (aborts) => {
    const { state, offer } = setUp({ slots: 1_000, workMs: 100, aborts, consumer: { breaker: false } })
    state.hangs = true
    await offer(50, 10_000)
    state.hangs = false
    expect(new Set(await offer(50, 6_000, { skippedMs: 2_000 }))).toEqual(new Set(['ok']))
  })
})
