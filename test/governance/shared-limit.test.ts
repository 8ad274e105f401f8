import { describe, expect, it, onTestFinished } from 'vitest'
import { RuleBook, resolveLimitOptions } from '../../src/governance/core/index.ts'
import { govern, openLimitStore, rulesFromCode } from '../../src/governance/index.ts'
import { PermitSource } from '../../src/governance/shared-limits/limit-store.ts'
import { SharedLimiter } from '../../src/governance/shared-limits/shared-limiter.ts'
import { connect } from '../../src/index.ts'

const limitOf = (perSecond, whenStoreDown = 'reject', more = {}) => ({
  type: 'token-bucket',
  perSecond,
  shared: { name: 'api', whenStoreDown },
  ...more,
})

/** Processes that share a bucket on virtual time. The store answers at the next tick, which is one millisecond. */
function cluster(processes, limit) {
  const state = { nowMs: 0, tokens: limit.burst ?? limit.perSecond, requests: 0, isDown: false, replies: [] }
  const take = async ({ wanted, least }) => {
    state.requests++
    await new Promise((resolve) => state.replies.push(resolve))
    if (state.isDown) throw new Error('down')
    const permits = state.tokens < least ? 0 : Math.min(wanted, Math.floor(state.tokens))
    state.tokens -= permits
    return { permits, left: state.tokens }
  }
  const limiters = Array.from({ length: processes }, () => {
    const source = new PermitSource(
      'test:',
      async () => ({ take, close() {} }),
      500,
      () => state.nowMs,
    )
    onTestFinished(() => source.close())
    return new SharedLimiter(resolveLimitOptions('limit', limit), source)
  })
  const tick = async () => {
    state.nowMs++
    state.tokens = Math.min(limit.burst ?? limit.perSecond, state.tokens + limit.perSecond / 1_000)
    for (const reply of state.replies.splice(0)) reply()
    await new Promise((resolve) => setImmediate(resolve))
  }
  /** Offers each process its rate for some seconds, and returns the admitted calls of each. */
  const run = async (seconds, rates) => {
    const admitted = rates.map(() => 0)
    for (let ms = 1; ms <= seconds * 1_000; ms++) {
      for (const [at, rate] of rates.entries()) {
        const count = (decision) => (admitted[at] += decision === 0 ? 1 : 0)
        for (let n = Math.floor(((ms - 1) * rate) / 1_000); n < Math.floor((ms * rate) / 1_000); n++) {
          const decision = limiters[at].take(state.nowMs, '')
          if (typeof decision === 'number') count(decision)
          else decision.then(count)
        }
      }
      await tick()
    }
    for (let n = 0; n < 3; n++) await tick()
    return admitted
  }
  return { state, limiters, tick, run }
}

const sum = (numbers) => numbers.reduce((one, other) => one + other)

describe('a shared limit', () => {
  it('admits the rate of the whole cluster under overload, with few requests to the store', async () => {
    const { state, run } = cluster(4, limitOf(10_000))
    const admitted = sum(await run(4, [20_000, 20_000, 5_000, 1_000]))
    expect(admitted).toBeLessThanOrEqual(10_000 + 4 * 10_000)
    expect(admitted).toBeGreaterThan(0.95 * (10_000 + 4 * 10_000))
    expect(state.requests / 4 / 4).toBeLessThan(30)
  })

  it('rejects nothing below the rate, however unevenly the calls are spread', async () => {
    const { state, run } = cluster(4, limitOf(10_000))
    expect(await run(3, [8_000, 1_000, 50, 1])).toEqual([24_000, 3_000, 150, 3])
    expect(state.requests / 4 / 3).toBeLessThan(20)
  })

  it('takes no reserve for a single call, and drops a reserve after a second', async () => {
    const { state, run } = cluster(1, limitOf(0.001, 'reject', { burst: 1_000 }))
    await run(1, [1])
    expect(Math.floor(state.tokens)).toBe(999)
    const busy = cluster(1, limitOf(1_000))
    await busy.run(1, [500])
    await busy.run(1, [0])
    expect(busy.limiters[0].take(0, '')).toBeInstanceOf(Promise)
  })

  it('gives a call all its permits or none', async () => {
    const { state, limiters, tick } = cluster(1, limitOf(1, 'reject', { burst: 10 }))
    const take = async (permits) => {
      const decision = limiters[0].take(0, '', permits)
      for (let n = 0; n < 3; n++) await tick()
      return decision
    }
    expect(await take(11)).toBe(Number.NEGATIVE_INFINITY)
    expect(await take(7)).toBe(0)
    expect(await take(7)).toBeCloseTo(-4_000, -2)
    expect(Math.floor(state.tokens)).toBe(3)
  })

  it.each([
    ['allow', 100],
    ['reject', 0],
    [{ perSecond: 0.001, burst: 7 }, 7],
  ])(
    'follows the policy %j while the store is down, without asking it for each call',
    async (policy, count) => {
      const { state, run } = cluster(1, limitOf(10, policy))
      state.isDown = true
      expect(await run(0.1, [1_000])).toEqual([count])
      expect(state.requests).toBe(1)
    },
  )

  it.each([
    [{ name: 'api' }, 'shared.whenStoreDown is undefined'],
    [{ name: 'api', whenStoreDown: 'local' }, 'allow, reject'],
    [{ name: 'api', whenStoreDown: { perSecond: 0 } }, 'perSecond is 0'],
    [{ name: '{api}', whenStoreDown: 'allow' }, 'shared.name'],
    [{ whenStoreDown: 'allow' }, 'shared.name'],
  ])('refuses %j in code and in rules', (shared, text) => {
    const limit = { ...limitOf(1), shared }
    expect(() => govern({ limit })).toThrow(text)
    expect(() => RuleBook.of({ format: 1, rules: [{ limit }] })).toThrow(text)
  })

  it('needs a store on Redis or a fenbu server', () => {
    expect(() => govern({ limit: limitOf(1) })).toThrow('a shared limit needs a store')
    expect(() => govern({ limit: limitOf(1), limitStore: {} })).toThrow('openLimitStore')
    expect(() => openLimitStore('etcd://127.0.0.1:1')).toThrow('Redis or of a fenbu server')
  })
})

describe('an application', () => {
  it('without a limit store warns of a shared limit in a later rule, and follows its policy', async () => {
    const warnings = []
    const logger = { info() {}, error() {}, warn: (...record) => warnings.push(JSON.stringify(record)) }
    const rules = rulesFromCode({ format: 1, rules: [] })
    const app = await connect('static:sms=127.0.0.1:1', { logger, governance: { rules } })
    onTestFinished(() => app.close())
    rules.set({ format: 1, rules: [{ service: 'sms', limit: limitOf(1) }] })
    await expect(app.service('sms').send()).rejects.toThrow('whose store is down')
    expect(warnings.join()).toContain('The shared limit api has no store')
  })
})
