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
  const cached = (isHit) => isHit || onPool()
  const methods = { cached, a: onPool, b: onPool, c: onPool, quick() {}, sleep: (ms) => sleep(time, ms) }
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
  return { pair, job, state, uniform, offer, burst, capacity: (slots * 1_000) / workMs }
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

  it('finishes most of what it can when a tenth of the calls are cache hits', async () => {
    const { job, offer, capacity } = setUp({ slots: 10, workMs: 100 })
    const hit = () => job.cached(true).then(() => Promise.reject({ code: 'not counted' }))
    const call = (i) => (i % 10 === 0 ? hit() : job.cached(false))
    const results = await offer(2.2 * capacity, 20_000, { skippedMs: 10_000, call })
    expect(count(results) / (10 * capacity)).toBeGreaterThan(0.8)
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

  it.each([false, true])('rejects nothing during or after an outage (handlers abort: %s)', async (aborts) => {
    const { state, offer, burst } = setUp({ slots: 1_000, workMs: 100, aborts, consumer: { breaker: false } })
    await offer(50, 1_000)
    state.hangs = true
    expect(await offer(50, 10_000)).not.toContain(REJECTED)
    state.hangs = false
    expect(count(await burst(100))).toBe(100)
  })

  it('rejects nothing during or after a pause that is longer than the timeout', async () => {
    const { pair, job, offer, burst } = setUp({ slots: 1_000 })
    const resumesAtMs = pair.time.clock.monotonicMs() + 3_500
    const call = (i) =>
      job.sleep(200 + (i < 60 ? 0 : Math.max(0, resumesAtMs - pair.time.clock.monotonicMs())))
    const results = await offer(30, 6_000, { call })
    expect(results.length - count(results)).toBeGreaterThan(10)
    expect(results).not.toContain(REJECTED)
    expect(count(await burst(200))).toBe(200)
  })

  const logNormal = (medianMs) => (_, uniform) =>
    medianMs * Math.exp(0.9 * Math.sqrt(-2 * Math.log(uniform())) * Math.cos(2 * Math.PI * uniform()))
  it.each([
    ['a long tail', logNormal(300)],
    ['one hung shard of three', (i) => (i % 3 === 0 ? 5_000 : 200)],
    ['one hung shard of three, and slow responses from the others', (i) => (i % 3 === 0 ? 5_000 : 600)],
    ['one hung tenant that makes most calls', (i) => (i % 4 === 0 ? 200 : 5_000)],
  ])('keeps no limit after an outage for a method with %s', async (_, durationMs) => {
    const { job, offer, uniform } = setUp({ consumer: { breaker: false } })
    // Slow responses before the outage make it look like an overload.
    await offer(40, 1_000, { call: () => job.sleep(900) })
    expect(await offer(40, 3_000, { call: () => job.sleep(3_000) })).toContain(REJECTED)
    const call = (i) => job.sleep(durationMs(i, uniform))
    expect(await offer(40, 50_000, { skippedMs: 35_000, call })).not.toContain(REJECTED)
  })

  it('ends the limit of an overload once its calls have been quick for three times the timeout', async () => {
    const { offer } = setUp({ consumer: { breaker: false } })
    expect(await offer(40, 10_000)).toContain(REJECTED)
    await offer(5, 6_000)
    expect(await offer(1_000, 100)).not.toContain(REJECTED)
  })
})
