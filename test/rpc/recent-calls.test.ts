import { describe, expect, it } from 'vitest'
import { z } from 'zod'
import { RecentCalls } from '../../src/rpc/core/index.ts'
import { defineError, defineService, sharedSecrets } from '../../src/rpc/index.ts'
import { callFrom, gate, MemoryRegistry, serve } from './fixture.ts'

const MINUTE_MS = 60_000
const SECRET = 'a secret of sixteen bytes'

describe('the counters of a method', () => {
  it('forget a call after one and after five minutes, without a further call', () => {
    const recent = new RecentCalls()
    recent.add(1_000, 'OK', 7_000)
    recent.add(1_000, 'RPC_OVERLOADED')
    recent.add(2 * MINUTE_MS, 'OK', 20_000_000)

    expect(recent.summary(2 * MINUTE_MS, 5 * MINUTE_MS)).toEqual({
      codes: { OK: 2, RPC_OVERLOADED: 1 },
      buckets: [0, 1, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1],
      sumMicros: 20_007_000,
    })
    expect(recent.summary(2 * MINUTE_MS, MINUTE_MS).codes).toEqual({ OK: 1 })
    expect(recent.summary(5 * MINUTE_MS, 5 * MINUTE_MS).codes).toEqual({ OK: 1 })
    expect(recent.summary(5 * MINUTE_MS, MINUTE_MS)).toBeUndefined()
    expect(recent.summary(1_000 * MINUTE_MS, 5 * MINUTE_MS)).toBeUndefined()
  })

  it('keep 32 error codes, and reuse the room of those that no longer occur', () => {
    const recent = new RecentCalls()
    for (let number = 0; number < 1_000; number++) recent.add(0, `E_${number}`)
    const { codes } = recent.summary(0, MINUTE_MS)
    expect([Object.keys(codes).length, codes.OTHER]).toEqual([33, 968])

    recent.add(6 * MINUTE_MS, 'SOLD_OUT')
    expect(recent.summary(6 * MINUTE_MS, 5 * MINUTE_MS).codes).toEqual({ SOLD_OUT: 1 })
  })
})

describe.each(['binary', 'http'])('fenbu.Statistics, for calls over %s', (transport) => {
  /** `call` resolves with the code that the caller sees. */
  async function open(options = {}) {
    const opened = await openServer({ http: { port: 0 }, ...options })
    const { server, client } = opened
    const call = async (method, ...args) => {
      if (transport === 'binary') return await codeOf(client.invoke('order', method, args))
      const response = await fetch(`http://127.0.0.1:${server.httpAddress.port}/order/${method}`, {
        method: 'POST',
        headers: { 'content-type': 'application/json' },
        body: JSON.stringify(args),
      })
      const text = await response.text()
      return response.ok ? 'OK' : /"code":"(\w+)"/.exec(text)[1]
    }
    return { ...opened, call }
  }

  it('counts results, errors, and calls that are invalid or not authorized', async () => {
    const { server, call, codes } = await open({ authorize: ({ method }) => method !== 'refund' })
    const SoldOut = defineError('SOLD_OUT', { outcome: 'executed' })
    const methods = { buy: { input: [z.number()] }, refund: { input: [] }, unused: { input: [] } }
    await server.provide(defineService('order', { methods }), {
      buy: (count) => (count > 1 ? Promise.reject(SoldOut('sold out')) : undefined),
      refund() {},
      unused() {},
    })

    const seen = [await call('buy', 1), await call('buy', 2), await call('buy', 'x'), await call('refund')]
    expect(seen).toEqual(['OK', 'SOLD_OUT', 'RPC_INPUT_INVALID', 'RPC_UNAUTHORIZED'])
    expect(await codes()).toEqual({
      buy: { OK: 1, SOLD_OUT: 1, RPC_INPUT_INVALID: 1 },
      refund: { RPC_UNAUTHORIZED: 1 },
    })
  })

  it('counts the calls of all unknown methods in one entry', async () => {
    const { server, call, codes } = await open()
    await server.provide('order', { buy() {} })
    for (const method of ['a', 'b', 'c']) await call(method)
    expect(await codes()).toEqual({ '': { RPC_NO_SUCH_METHOD: 3 } })
  })

  it('counts the calls that a full server refuses, and still answers', async () => {
    const { server, call, codes } = await open({ maxInFlightTotal: 1 })
    const [started, released] = [gate(), gate()]
    await server.provide('order', { buy: () => started.open() ?? released.opened })
    const held = call('buy')
    await started.opened

    expect(await call('buy')).toBe('RPC_OVERLOADED')
    expect(await codes()).toEqual({ buy: { RPC_OVERLOADED: expect.any(Number) } })
    released.open()
    await held
  })
})

describe('fenbu.Statistics', () => {
  it('counts a call at its deadline, while its handler hangs, and not again when that ends', async () => {
    const { server, client, codes } = await openServer()
    const released = gate()
    await server.provide('order', { buy: () => released.opened, ping() {} })
    await client.invoke('order', 'ping')

    expect(await codeOf(client.invoke('order', 'buy', [], { timeoutMs: 300 }))).toBe('RPC_DEADLINE_EXCEEDED')
    const expected = { buy: { RPC_DEADLINE_EXCEEDED: 1 }, ping: { OK: 1 } }
    await expect.poll(codes).toEqual(expected)
    released.open()
    await expect.poll(() => server.inFlight).toBe(0)
    expect(await codes()).toEqual(expected)
  })

  it('counts a call whose handler blocks the event loop beyond the deadline as late', async () => {
    const { server, client, codes } = await openServer()
    const buy = () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 320)
    await server.provide('order', { buy, ping() {} })
    await client.invoke('order', 'ping')
    await codeOf(client.invoke('order', 'buy', [], { timeoutMs: 300 }))
    await expect.poll(codes).toEqual({ buy: { RPC_DEADLINE_EXCEEDED: 1 }, ping: { OK: 1 } })
  })

  it('counts a stream once, when it ends', async () => {
    const { server, client, codes } = await openServer()
    await server.provide('order', {
      async *watch() {
        yield* [1, 2, 3]
      },
    })
    const messages = []
    for await (const message of client.invoke('order', 'watch')) messages.push(message)
    expect(messages).toEqual([1, 2, 3])
    await expect.poll(codes).toEqual({ watch: { OK: 1 } })
  })

  it('is protected by authenticate and authorize, also where reflection is open to all', async () => {
    const { registry, codes } = await openServer({
      authenticate: sharedSecrets({ shop: SECRET, operator: SECRET }),
      authorize: ({ service, principal }) => service === 'fenbu.Reflection' || principal === 'operator',
    })
    const as = (name) =>
      codeOf(
        callFrom(registry, { credentials: { name, secret: SECRET } }).invoke('fenbu.Statistics', 'recent'),
      )
    expect([await codeOf(codes()), await as('shop'), await as('operator')]).toEqual([
      'RPC_UNAUTHENTICATED',
      'RPC_UNAUTHORIZED',
      'OK',
    ])
  })

  it('does not exist without reflection', async () => {
    const { codes } = await openServer({ reflection: false })
    expect(await codeOf(codes())).toBe('RPC_NO_SUCH_SERVICE')
  })
})

/** `codes` resolves with the result codes of each method. */
async function openServer(options = {}) {
  const registry = new MemoryRegistry()
  const server = await serve(registry, options)
  registry.list('fenbu.Statistics', server.address)
  const operator = callFrom(registry)
  const codes = async () => {
    const { services } = await operator.invoke('fenbu.Statistics', 'recent')
    const methods = services.flatMap((service) => service.methods)
    return Object.fromEntries(methods.map(({ name = '', fiveMinutes }) => [name, fiveMinutes.codes]))
  }
  return { registry, server, client: callFrom(registry), codes }
}

function codeOf(call) {
  return call.then(
    () => 'OK',
    ({ code }) => code,
  )
}
