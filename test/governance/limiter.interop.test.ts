import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import { connect } from '../../src/index.ts'
import { FaultProxy } from '../../src/testing/fault-proxy.ts'
import { startServer } from '../../src/testing/index.ts'
import { startRealRedis } from '../interop/real-redis.ts'
import { command } from '../interop/real-redis-topologies.ts'
import { sharedRedis } from '../interop/shared-engines.ts'

const timeoutMs = 60_000
const LONG = { permits: 3, windowMs: 900_000 }
let server: Awaited<ReturnType<typeof startServer>>
let serial = 0
beforeAll(async () => {
  server = await startServer({ only: ['coordination'] })
})
afterAll(() => server.close())

const times = (count, call) => Array.from({ length: count }, (_, n) => call(n))
const until = (check) => vi.waitUntil(check, { timeout: timeoutMs, interval: 20 })

async function appOn(limits, options = {}) {
  const app = await connect({ registry: 'static:', limits }, { limits: { timeoutMs }, ...options })
  onTestFinished(() => app.close())
  return app
}

describe.each([
  ['Redis', async () => (await sharedRedis()).url],
  ['a fenbu server', async () => server.url],
])('a limiter on %s', (_name, newUrl) => {
  let url: string
  beforeAll(async () => {
    url = await newUrl()
  })

  /** The same limiter in several applications. */
  function limitersOf(count, options) {
    const name = `login/${++serial}`
    return Promise.all(times(count, async () => (await appOn(url)).limiter(name, options)))
  }

  it('counts the takes of all processes, and resets one key for all of them', async () => {
    const [first, second] = await limitersOf(2, LONG)
    expect(await first.take('ann')).toEqual({ allowed: true, remaining: 2, resetMs: 900_000 })
    expect(await second.take('ann')).toMatchObject({ allowed: true, remaining: 1 })
    expect(await first.take('ann')).toMatchObject({ allowed: true, remaining: 0 })
    expect(await second.take('ann')).toMatchObject({ allowed: false, remaining: 0 })
    await first.take('bob')

    await first.reset('ann')
    await first.reset('unknown')
    expect(await second.take('ann')).toEqual({ allowed: true, remaining: 2, resetMs: 900_000 })
    expect(await second.take('bob')).toMatchObject({ remaining: 1 })
  })

  it('gives each permit to exactly one of many concurrent takes', async () => {
    const limiters = await limitersOf(3, { ...LONG, permits: 50 })
    const results = await Promise.all(times(300, (n) => limiters[n % 3].take('ann')))
    const remaining = results.filter(({ allowed }) => allowed).map((result) => result.remaining)
    expect(remaining.sort((a, b) => a - b)).toEqual(times(50, (n) => n))
  })

  it('begins a new window although refused takes keep arriving', async () => {
    const [limiter] = await limitersOf(1, { permits: 1, windowMs: 300 })
    const startMs = performance.now()
    await limiter.take('ann')
    await until(async () => (await limiter.take('ann')).allowed)
    expect(performance.now() - startMs).toBeGreaterThan(295)
  })

  it('answers every concurrent take when windows are shorter than a request', async () => {
    const limiters = await limitersOf(2, { permits: 1, windowMs: 1 })
    const results = await Promise.all(times(100, (n) => limiters[n % 2].take('ann')))
    expect(new Set(results.map(({ resetMs }) => resetMs))).toEqual(new Set([1]))
  })

  it('keeps all keys and names apart', async () => {
    const app = await appOn(url)
    const keys = ['', 'a', 'A', 'a ', 'b:c', 'c', '../{b}', '\0', '\ud800', '\ud801', '\ufffd']
    keys.push('键'.repeat(1_000_000), `${'键'.repeat(1_000_000)}!`)
    for (const name of ['a', 'a:b', 'a/b']) {
      const limiter = app.limiter(name, LONG)
      for (const key of keys) expect((await limiter.take(key)).remaining).toBe(2)
      for (const key of keys) expect((await limiter.take(key)).remaining).toBe(1)
    }
  })

  it('applies changed permits to the running window, and counts anew for another windowMs', async () => {
    const app = await appOn(url)
    const take = (options) => app.limiter('deploy', { ...LONG, ...options }).take('ann')
    await take({ permits: 3 })
    expect(await take({ permits: 1 })).toMatchObject({ allowed: false, remaining: 0 })
    expect(await take({ windowMs: 60_000 })).toMatchObject({ allowed: true, remaining: 2 })
    expect(await take({ permits: 10 })).toMatchObject({ allowed: true, remaining: 7 })
  })

  it('rejects while the store is silent, then without a request, and recovers by itself', async () => {
    const proxy = await FaultProxy.open({ host: '127.0.0.1', port: Number(new URL(url).port) })
    onTestFinished(() => proxy.close())
    const app = await appOn(url.replace(/:\d+/, `:${proxy.address.port}`), { limits: { timeoutMs: 300 } })
    const limiter = app.limiter(`outage-${++serial}`, LONG)
    await until(() => limiter.take('ann', { timeoutMs }).catch(() => false))

    proxy.pause()
    const code = 'GOVERNANCE_STORE_UNAVAILABLE'
    await expect(limiter.take('ann')).rejects.toMatchObject({ code, outcome: 'unknown' })
    await expect(limiter.take('bob')).rejects.toMatchObject({ code, outcome: 'not-executed' })
    await expect(limiter.reset('ann')).rejects.toMatchObject({ code, outcome: 'not-executed' })
    expect(app.status.notes).toContainEqual(expect.stringMatching(/^limits: .* is down/))

    proxy.resume()
    await until(() => app.limitStore.problem === undefined)
    expect(await limiter.take('bob', { timeoutMs })).toMatchObject({ allowed: true, remaining: 2 })
  })

  it("ends a call at its caller's timeout or abort, without counting the store as down", async () => {
    const proxy = await FaultProxy.open({ host: '127.0.0.1', port: Number(new URL(url).port) })
    onTestFinished(() => proxy.close())
    const app = await appOn(url.replace(/:\d+/, `:${proxy.address.port}`))
    const limiter = app.limiter(`impatient-${++serial}`, LONG)
    await limiter.take('ann')

    proxy.pause()
    await expect(limiter.take('ann', { timeoutMs: 1 })).rejects.toMatchObject({ code: 'GOVERNANCE_TIMEOUT' })
    const controller = new AbortController()
    const resetting = limiter.reset('ann', { signal: controller.signal })
    controller.abort('gone')
    await expect(resetting).rejects.toBe('gone')

    proxy.resume()
    expect(await limiter.take('bob')).toMatchObject({ allowed: true })
    expect(app.limitStore.problem).toBeUndefined()
  })
})

describe('a limiter on a Redis that is', () => {
  let redis: Awaited<ReturnType<typeof startRealRedis>>
  beforeAll(async () => {
    redis = await startRealRedis()
  })
  afterAll(() => redis.stop())

  const send = (...words) => command(redis.port, ...words)
  async function configure(name, value, restored) {
    await send('config', 'set', name, value)
    onTestFinished(() => send('config', 'set', name, restored))
  }

  it('healthy runs one script for each take, on a key that expires with its window', async () => {
    const limiter = (await appOn(redis.url)).limiter('login', LONG)
    await limiter.take('ann')
    await send('config', 'resetstat')
    for (const key of ['ann', 'bob', 'ann', 'ann', 'ann']) await limiter.take(key)

    expect((await send('info', 'commandstats')).match(/cmdstat_eval\w*:calls=\d+/g)).toEqual([
      'cmdstat_evalsha:calls=5',
    ])
    const keys = await send('keys', '*')
    expect(keys).toHaveLength(2)
    for (const key of keys) expect(await send('pttl', key)).toSatisfy((ms) => ms > 0 && ms <= 900_000)
  })

  it('a cache refuses it, unless the application allows eviction', async () => {
    await configure('maxmemory-policy', 'volatile-lru', 'noeviction')
    await configure('maxmemory', '1gb', '0')
    const app = await appOn(redis.url)
    await expect(app.limiter('cached', LONG).take('ann')).rejects.toMatchObject({ code: 'ENGINE_EVICTS' })
    expect(app.limitStore.problem).toBeUndefined()

    const accepting = await appOn(redis.url, { allowEviction: true })
    expect(await accepting.limiter('cached', LONG).take('ann')).toMatchObject({ remaining: 2 })
  })

  it('full keeps counting and resetting its keys, and refuses new ones', async () => {
    const app = await appOn(redis.url)
    const limiter = app.limiter('full', LONG)
    await limiter.take('ann')
    await configure('maxmemory', '1', '0')

    await expect(limiter.take('bob')).rejects.toMatchObject({
      code: 'GOVERNANCE_STORE_UNAVAILABLE',
      message: expect.stringContaining('is full'),
    })
    expect(await limiter.take('ann')).toMatchObject({ remaining: 1 })
    await limiter.reset('ann')
    expect(app.limitStore.problem).toBeUndefined()
  })

  it('a replica decides nothing, also for a key that it has', async () => {
    const limiter = (await appOn(redis.url)).limiter('replica', LONG)
    await limiter.take('ann')
    await send('replicaof', '127.0.0.1', redis.port)
    onTestFinished(() => send('replicaof', 'no', 'one'))

    await expect(limiter.take('ann')).rejects.toMatchObject({
      code: 'GOVERNANCE_STORE_UNAVAILABLE',
      message: expect.stringContaining('READONLY'),
    })
  })
})
