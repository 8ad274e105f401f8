import { expect, it, onTestFinished, vi } from 'vitest'
import { govern } from '../../src/governance/index.ts'
import { VirtualPair } from './virtual-pair.ts'

const LIMITED = 'GOVERNANCE_LIMITED'
const codeOf = (call) => call.catch((error) => error.code)
const perKey = { type: 'token-bucket', perSecond: 1, keysMax: 10 }

function provide(pair, service, methods, options) {
  pair.providers[0].provide(service, methods, options)
  pair.registry.list(service, { host: 'far-0', port: 7000 })
}

const after = (pair, ms) => new Promise((resolve) => pair.time.after(ms, () => resolve('ok')))

it("an inherited deadline is compared with the call's own longer timeout", async () => {
  const pair = new VirtualPair(
    { make: () => after(pair, 1_500), view: () => pair.client.invoke('s', 'make', [], { timeoutMs: 8_000 }) },
    { client: { timeoutMs: 1_000 } },
  )
  const gateway = pair.client.service('s', { timeoutMs: 10_000 })
  await pair.soon(
    Promise.all(Array.from({ length: 25 }, () => codeOf(gateway.with({ timeoutMs: 1_100 }).view()))),
  )
  expect(await pair.soon(codeOf(gateway.view()))).toBe('ok')
})

it.each([
  ['passes on', (error) => error],
  ['wraps', (cause) => new Error('no stock', { cause })],
])(
  'an early error of a short deadline, which a handler %s, opens nothing upstream',
  async (_name, thrown) => {
    const warned = vi.spyOn(process, 'emitWarning').mockImplementation(() => {})
    onTestFinished(() => warned.mockRestore())
    const guard = govern({ breaker: { windowCalls: 3 }, timeoutMs: 5_000 })
    const pair = new VirtualPair({
      count: () => after(pair, 100),
      get: () => stock.count().catch((error) => Promise.reject(thrown(error))),
      view: () => guard.run(() => order.get()),
    })
    const stock = pair.client.service('s', { timeoutMs: 1_000 })
    const order = pair.client.service('s', { timeoutMs: 5_000, breaker: { windowCalls: 3 } })
    for (let n = 0; n < 25; n++) await pair.soon(codeOf(stock.with({ timeoutMs: 50 }).count()))
    const startMs = pair.time.nowMs
    for (let n = 0; n < 5; n++) {
      const error = await pair.soon(
        order
          .with({ timeoutMs: 50 })
          .view()
          .catch((error) => error),
      )
      expect(error.details).toEqual({ causedBy: 'deadline' })
    }
    expect(pair.time.nowMs - startMs).toBeLessThan(50)
    expect(await pair.soon(codeOf(order.view()))).toBe('ok')
  },
)

it('a key over its limit uses no permit, retry or breaker of the other keys', async () => {
  const pair = new VirtualPair({ unused() {} })
  provide(pair, 'sms', { send: () => 'ok' }, { limit: perKey })
  const sms = pair.client.service('sms', { bulkhead: { maxConcurrent: 1 } })
  const guard = govern({ breaker: { windowCalls: 2 }, retry: { delayMs: 1 } })
  const send = (key) => pair.soon(codeOf(guard.run(() => sms.with({ key }).send())))
  expect(await send('hot')).toBe('ok')
  for (let n = 0; n < 3; n++) expect(await send('hot')).toBe(LIMITED)
  expect(await send('other')).toBe('ok')
  expect(pair.traces.map(({ attempts }) => attempts.length)).toEqual([1, 1, 1, 1, 1])
})

it("a per-key rejection in a handler does not open its caller's guard", async () => {
  const inner = govern({ limit: { ...perKey, perSecond: 0.001, burst: 1 } })
  const pair = new VirtualPair({ send: (key) => inner.run(() => 'ok', { key }) })
  const guard = govern({ breaker: { windowCalls: 2 } })
  const codes = []
  for (const key of ['hot', 'hot', 'hot', 'other'])
    codes.push(await pair.soon(codeOf(guard.run(() => pair.client.invoke('s', 'send', [key])))))
  expect(codes).toEqual(['ok', LIMITED, LIMITED, 'ok'])
})

const PACED = [
  { type: 'pacing', perSecond: 2, maxWaitMs: 2_000 },
  { type: 'warm-up', perSecond: 6, maxWaitMs: 2_000 },
  { type: 'pacing', perSecond: 2, maxWaitMs: 2_000, keysMax: 10 },
]

it.each(PACED.flatMap((limit) => ['consumer', 'provider'].map((side) => [side, limit])))(
  'expired and cancelled calls keep no slot of a %s with %o',
  async (side, limit) => {
    const pair = new VirtualPair({ unused() {} })
    provide(pair, 'sms', { send: () => 'ok' }, side === 'provider' ? { limit } : {})
    const sms = pair.client.service('sms', { retries: 0, ...(side === 'consumer' && { limit }) })
    await pair.soon(sms.send())
    const startMs = pair.time.nowMs
    const send = (options) => Promise.all([1, 2, 3, 4].map(() => codeOf(sms.with(options).send())))
    expect(new Set(await pair.soon(send({ timeoutMs: 20 })))).toEqual(new Set([LIMITED]))
    const abort = new AbortController()
    const cancelled = send({ signal: abort.signal })
    await pair.pass(10)
    abort.abort()
    await cancelled
    await pair.pass(10)
    expect(await pair.soon(codeOf(sms.send()))).toBe('ok')
    expect(pair.time.nowMs - startMs).toBeGreaterThan(450)
    expect(pair.time.nowMs - startMs).toBeLessThan(550)
  },
)

it('a guard gives the pacing slot of a cancelled call to the next one', async () => {
  const guard = govern({ limit: { type: 'pacing', perSecond: 0.01, maxWaitMs: 100_000 } })
  await guard.run(() => {})
  for (let n = 0; n < 3; n++) {
    const abort = new AbortController()
    const waiting = guard.run(() => {}, { signal: abort.signal })
    abort.abort(new Error('cancelled'))
    await expect(waiting).rejects.toThrow('cancelled')
  }
})
