import { createHash } from 'node:crypto'
import { describe, expect, it, vi } from 'vitest'
import { currentCall, declareOutcome, defineError } from '../../src/rpc/index.ts'
import { callFrom, gate, MemoryRegistry, serve } from './fixture.ts'

const Denied = defineError('SHOP_DENIED', { outcome: 'not-executed' })

async function providing(interceptors, buy, deduplicate = {}) {
  const registry = new MemoryRegistry()
  const failures = []
  const server = await serve(registry, {
    interceptors,
    onHandlerFailure: ({ error }) => failures.push(error),
  })
  let runs = 0
  await server.provide('shop', { buy: (...args) => buy(++runs, ...args) }, { deduplicate })
  const client = callFrom(registry)
  return {
    server,
    failures,
    runs: () => runs,
    buy: (user = 'ann', args = [], options = {}) =>
      client.invoke('shop', 'buy', args, { idempotencyKey: 'k', metadata: { user }, ...options }),
  }
}

const wrapping = async (_call, next) => ({ type: 'value', value: { data: (await next()).value } })
const onlyAnn = (call, next) => (call.metadata.user === 'ann' ? next() : Promise.reject(Denied('not ann')))
const failureOf = (call) =>
  call.then(
    () => expect.unreachable(),
    ({ code, outcome, message }) => ({ code, outcome, message }),
  )

describe('a key stores the end of the whole chain', () => {
  it("after an interceptor has retried, which sees the handler's own error", async () => {
    const conflict = Object.assign(new Error('conflict'), { code: '40001' })
    const retrying = (_call, next) =>
      next().catch((error) => (error === conflict ? next() : Promise.reject(error)))
    const { buy, failures } = await providing([retrying], (run) =>
      run === 1 ? Promise.reject(conflict) : run,
    )
    expect([await buy(), await buy(), failures]).toEqual([2, 2, []])
  })

  it('after a commit has failed, so that no replay reports success', async () => {
    let commits = 0
    const transaction = async (_call, next) => {
      const result = await next()
      if (++commits === 1) throw new Error('the commit failed')
      return result
    }
    const { buy, runs, failures } = await providing([transaction], () => 'ordered')
    const first = await failureOf(buy())
    expect(first).toMatchObject({ code: 'RPC_INTERNAL', outcome: 'unknown' })
    expect([await failureOf(buy()), runs(), failures.length]).toEqual([first, 1, 1])
  })

  it('after an interceptor has replaced a result that it rolled back', async () => {
    let commits = 0
    const transaction = async (_call, next) => {
      const result = await next()
      return ++commits === 1 ? { type: 'value', value: 'rolled back' } : result
    }
    const { buy } = await providing([transaction], () => 'ordered')
    expect([await buy(), await buy()]).toEqual(['rolled back', 'rolled back'])
  })

  it('after an interceptor has replaced an error with a value, or with another error', async () => {
    const toValue = (_call, next) => next().catch(({ message }) => ({ type: 'value', value: message }))
    const toError = (_call, next) => next().catch(({ message }) => Promise.reject(Denied(`${message}!`)))
    const fail = () => Promise.reject(new Error('broken'))
    const valued = await providing([toValue], fail)
    expect([await valued.buy(), await valued.buy()]).toEqual(['broken', 'broken'])
    const mapped = await providing([toError], fail)
    const expected = { code: 'SHOP_DENIED', outcome: 'unknown', message: 'broken!' }
    expect([await failureOf(mapped.buy()), await failureOf(mapped.buy())]).toEqual([expected, expected])
  })

  it('and is freed if an interceptor declares that it has undone the run', async () => {
    const transaction = async (_call, next) => {
      const result = await next()
      if (result.value === 1) throw declareOutcome(Denied('rolled back'), 'not-executed')
      return result
    }
    const { buy } = await providing([transaction], (run) => run)
    await expect(buy()).rejects.toMatchObject({ code: 'SHOP_DENIED', outcome: 'not-executed' })
    expect([await buy(), await buy()]).toEqual([2, 2])
  })

  it("also if the handler's result cannot be stored or its arguments cannot be encoded", async () => {
    const unwrapping = async ({ args }, next) => {
      const { value } = await next({ args: [...args, () => 'a transaction'] })
      return { type: 'value', value: { id: value.id } }
    }
    const { buy } = await providing([unwrapping], (id) => ({ id, save() {} }))
    expect([await buy(), await buy()]).toEqual([{ id: 1 }, { id: 1 }])
  })

  it("or the handler's result, if an interceptor makes a stream of it", async () => {
    async function* only(value) {
      yield value
    }
    const streaming = async (_call, next) => ({ type: 'stream', messages: only((await next()).value) })
    const { buy } = await providing([streaming], (run) => run)
    const messages = []
    for (const _repeat of [1, 2]) for await (const message of buy()) messages.push(message)
    expect(messages).toEqual([1, 1])
  })
})

describe('a replay', () => {
  it("shows the interceptors the handler's result, and is wrapped once", async () => {
    const seen = []
    const modifying = async (_call, next) => {
      const result = await next()
      seen.push({ ...result.value })
      result.value.serial = seen.length
      return result
    }
    const { buy } = await providing([wrapping, modifying], (id) => ({ id }))
    expect([await buy(), await buy()]).toEqual(Array(2).fill({ data: { id: 1, serial: 1 } }))
    expect(seen).toEqual([{ id: 1 }, { id: 1 }])
  })

  it.each([
    ['before', onlyAnn],
    ['after', (call, next) => next().then((result) => onlyAnn(call, () => result))],
  ])('can be refused %s next(), which leaves the stored result', async (_when, authorizing) => {
    const { buy } = await providing([wrapping, authorizing], (run) => run, { scope: () => 'all' })
    expect(await buy()).toEqual({ data: 1 })
    await expect(buy('bob')).rejects.toMatchObject({ code: 'SHOP_DENIED' })
    expect(await buy()).toEqual({ data: 1 })
  })

  it('is not left behind by a call that an interceptor has refused', async () => {
    const authorizing = (call, next) =>
      call.metadata.user === 'ann' ? next() : Promise.reject(new Error('no'))
    const { buy } = await providing([authorizing], (run) => run)
    await expect(buy('bob')).rejects.toMatchObject({ code: 'RPC_INTERNAL' })
    expect(await buy()).toBe(1)
  })

  it('of a key that is stored in form 1 passes the interceptors like a result of the handler', async () => {
    // The key, the digest of `[]` and the answer `[7]`.
    const entry = {
      digest: createHash('sha256').update(Buffer.of(0x90)).digest('hex'),
      answer: Buffer.of(0x91, 7),
    }
    const begin = async (key) => (key === '["shop","default","buy",null,"k"]' ? entry : undefined)
    const store = { ttlMs: 60_000, maxAnswerBytes: 1_000, begin, async answer() {}, async forget() {} }
    const { buy } = await providing([wrapping], (run) => run, { store })
    expect(await buy()).toEqual({ data: 7 })
  })
})

describe('concurrent duplicates', () => {
  it('wait outside the interceptors, where they hold nothing that the first call needs, and are authorized', async () => {
    const go = gate()
    let entered = 0
    const counting = (_call, next) => {
      entered++
      return next()
    }
    const { buy, server } = await providing([counting, onlyAnn], (run) => go.opened.then(() => run))
    const calls = [buy(), buy(), buy('bob'), buy()].map((call) => call.catch(({ code }) => code))
    await vi.waitUntil(() => server.inFlight === 4, 30_000)
    expect(entered).toBe(1)
    go.open()
    expect([await Promise.all(calls), entered]).toEqual([[1, 1, 'SHOP_DENIED', 1], 4])
  })

  it('with other arguments are refused at once', async () => {
    const [started, go] = [gate(), gate()]
    const { buy } = await providing([wrapping], () => {
      started.open()
      return go.opened
    })
    const first = buy('ann', [1])
    await started.opened
    await expect(buy('ann', [2])).rejects.toMatchObject({ code: 'RPC_KEY_REUSED', outcome: 'not-executed' })
    go.open()
    await first
  })

  it('do not wait for a call that was cancelled before it reached the handler', async () => {
    const [entered, go] = [gate(), gate()]
    const hanging = async (call, next) => {
      if (call.metadata.user === 'ann') return await next()
      entered.open()
      await go.opened
      return await next()
    }
    const { buy, runs, server } = await providing([hanging], () => currentCall().metadata.user)
    const abort = new AbortController()
    const cancelled = buy('bob', [], { signal: abort.signal }).catch(() => {})
    await entered.opened
    const second = buy()
    abort.abort()
    expect(await second).toBe('ann')
    go.open()
    await Promise.all([cancelled, vi.waitUntil(() => server.inFlight === 0, 30_000)])
    expect(runs()).toBe(1)
  })
})

describe('the scope of a key', () => {
  it("separates users, and keeps each user's own result", async () => {
    const { buy } = await providing([], (run) => run, { scope: async (call) => call.metadata.user })
    expect([await buy('ann'), await buy('bob'), await buy('ann'), await buy('bob')]).toEqual([1, 2, 1, 2])
  })

  it('must be a function that returns a string', async () => {
    await expect(providing([], () => {}, { scope: 'user' })).rejects.toThrow('deduplicate.scope')
    const { buy, runs } = await providing([], () => {}, { scope: () => ({ id: 1 }) })
    await expect(buy()).rejects.toMatchObject({ code: 'OPTION_INVALID', outcome: 'not-executed' })
    expect(runs()).toBe(0)
  })
})
