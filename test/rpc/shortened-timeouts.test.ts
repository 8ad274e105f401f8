import { expect, it } from 'vitest'
import { govern } from '../../src/governance/index.ts'
import { currentCall } from '../../src/rpc/index.ts'
import { VirtualPair } from './virtual-pair.ts'

const TIMED_OUT = 'RPC_DEADLINE_EXCEEDED'
const OPEN = 'GOVERNANCE_BREAKER_OPEN'

/** Instances whose method `count` takes `tookMs[instance]`, and a gateway method `view` that calls it. */
function setUp(tookMs, options = {}) {
  const calls = tookMs.map(() => 0)
  const guard = govern({ breaker: { minCalls: 5 }, timeoutMs: 60_000 })
  const pair = new VirtualPair(
    tookMs.map((_, at) => ({
      count() {
        calls[at]++
        const { signal } = currentCall()
        return new Promise((resolve, reject) => {
          signal.onabort = () => reject(signal.reason)
          if (tookMs[at] < 0) reject(new Error('broken'))
          else if (tookMs[at] < Infinity) pair.time.after(tookMs[at], () => resolve('ok'))
        })
      },
      view: () => stock.count(),
      guarded: () => guard.run(() => stock.count()),
    })),
  )
  const stock = pair.client.service('s', { timeoutMs: 2_000, loadBalance: 'round-robin', ...options })
  const codes = async (times, call) => {
    const all = []
    for (let n = 0; n < times; n++) all.push(await pair.soon(call().catch(({ code }) => code)))
    return all
  }
  return { pair, stock, calls, guard, codes }
}

it.each([
  ['a timeout of the call', ({ stock }) => stock.with({ timeoutMs: 30 }).count()],
  ['an inherited deadline', ({ stock }) => stock.with({ timeoutMs: 30 }).view()],
  ['an inherited deadline in a guard', ({ stock }) => stock.with({ timeoutMs: 30 }).guarded()],
  [
    'a proxy with a shorter timeout',
    ({ pair }) => pair.client.service('s', { timeoutMs: 30, loadBalance: 'round-robin' }).count(),
  ],
])('%s does not count against healthy instances', async (_name, impatient) => {
  const made = setUp([100, 100])
  const { stock, codes, calls, guard } = made
  await codes(1, () => stock.count())
  await codes(150, () => impatient(made))
  calls.fill(0)
  expect(await codes(4, () => stock.count())).toEqual(['ok', 'ok', 'ok', 'ok'])
  expect(calls).toEqual([2, 2])
  expect(guard.status().breaker).toBe('closed')
})

it('calls with their own timeouts leave a hanging instance, also without breakers', async () => {
  const { stock, codes } = setUp([Infinity, 10], { breaker: false })
  const hurried = stock.with({ timeoutMs: 200 })
  expect(await codes(30, () => hurried.count())).toContain(TIMED_OUT)
  expect(new Set(await codes(20, () => hurried.count()))).toEqual(new Set(['ok']))
})

it.each(['count', 'view'])(
  'shortened calls of %s fail at once while all instances hang, until one answers',
  async (method) => {
    const tookMs = [Infinity]
    const { pair, stock, codes } = setUp(tookMs)
    const hurried = () => stock.with({ timeoutMs: 200 }).count()
    await codes(12, () => stock.with({ timeoutMs: 200 })[method]())
    expect(await codes(1, hurried)).toEqual([OPEN])
    tookMs[0] = 10
    await pair.pass(1_000)
    expect(await codes(3, hurried)).toEqual(['ok', 'ok', 'ok'])
  },
)

it('a deadline that is nearly the configured timeout counts in the breaker', async () => {
  const { stock, codes } = setUp([Infinity], { breaker: { windowCalls: 3 } })
  await codes(3, () => stock.with({ timeoutMs: 1_900 }).view())
  expect(await codes(1, () => stock.count())).toEqual([OPEN])
})

it('shortened calls cannot take every probe of a half-open breaker', async () => {
  const tookMs = [-1]
  const { pair, stock, codes } = setUp(tookMs, { breaker: { windowCalls: 2, probes: 1 } })
  expect((await codes(3, () => stock.count())).at(-1)).toBe(OPEN)
  tookMs[0] = 100
  await pair.pass(5_000)
  const probe = stock
    .with({ timeoutMs: 30 })
    .count()
    .catch(({ code }) => code)
  expect(await codes(2, () => stock.count())).toEqual(['ok', 'ok'])
  expect(await probe).toBe(TIMED_OUT)
})

it("a provider's adaptive limit falls when a method hangs, and not for short deadlines", async () => {
  const tookMs = [100]
  const { pair, stock, codes } = setUp(tookMs)
  const limit = () => pair.providers[0].governance[0].adaptive.limit
  await codes(12, () => stock.count())
  await codes(20, () => stock.with({ timeoutMs: 30 }).count())
  expect(limit()).toBe(2_000)
  tookMs[0] = Infinity
  await codes(3, () => stock.with({ timeoutMs: 500 }).count())
  expect(limit()).toBeLessThan(2_000)
})

it.each([
  [999, 'RPC_DEADLINE_EXCEEDED'],
  [900, 'RPC_INTERNAL'],
])('a failure of the provider after %i of 1,000 ms is %s', async (afterMs, code) => {
  const fail = () => new Promise((_, reject) => pair.time.after(afterMs, () => reject(new Error('late'))))
  const pair = new VirtualPair({ fail, ping: () => 1 })
  await pair.soon(pair.client.invoke('s', 'ping', []))
  const call = Promise.resolve(pair.client.invoke('s', 'fail', [], { timeoutMs: 1_000 }))
  const failure = call.catch((error) => error)
  for (const stepMs of [0, afterMs, 0, 0]) await pair.pass(stepMs)
  expect(await Promise.race([failure, 'pending'])).toMatchObject({ code, outcome: 'unknown' })
})
