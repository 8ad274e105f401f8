import { describe, expect, it, vi } from 'vitest'
import { currentCall, defineError } from '../../src/rpc/index.ts'
import { EvictedKeys } from '../../src/rpc/server/deduplication/evicted-keys.ts'
import { metadataDigestOf } from '../../src/rpc/server/deduplication/metadata-digest.ts'
import { digestOf, encodeAnswer } from '../../src/rpc/server/deduplication/stored-answer.ts'
import { callFrom, gate, MemoryRegistry, serve } from './fixture.ts'

const userOf = () => currentCall().metadata.user

async function providing(run, deduplicate = {}, interceptors = []) {
  const registry = new MemoryRegistry()
  const server = await serve(registry, { interceptors })
  const runs = []
  const counted = () => run(runs.push(currentCall().idempotencyKey))
  await server.provide('s', { run: counted }, { deduplicate })
  const client = callFrom(registry)
  const call = (idempotencyKey, metadata = {}) => client.invoke('s', 'run', [], { idempotencyKey, metadata })
  return { call, runs }
}

async function expectReused(call) {
  await expect(call).rejects.toMatchObject({
    code: 'RPC_KEY_REUSED',
    outcome: 'not-executed',
    message: expect.stringMatching(/other metadata.*may have run.*deduplicate\.scope/),
  })
}

describe('a repeat with other metadata', () => {
  const wrapping = async (_call, next) => ({ type: 'value', value: (await next()).value.toUpperCase() })

  it.each([
    ['without a scope', {}, []],
    ['if the scope is undefined', { scope: () => undefined }, []],
    ['if the scope is null', { scope: async () => null }, []],
    ['if the scope is empty', { scope: () => '' }, []],
    ['if an interceptor has changed the result', {}, [wrapping]],
  ])('is refused %s', async (_when, deduplicate, interceptors) => {
    const { call, runs } = await providing(userOf, deduplicate, interceptors)
    expect(await call('k', { user: 'ANN', tenant: 't' })).toBe('ANN')
    for (const metadata of [{ user: 'bob', tenant: 't' }, { user: 'ANN' }, {}])
      await expectReused(call('k', metadata))
    expect(await call('k', { tenant: 't', user: 'ANN' })).toBe('ANN')
    expect(runs).toEqual(['k'])
  })

  it('is refused if the first call had no metadata, or has failed', async () => {
    const Declined = defineError('CARD_DECLINED', { httpStatus: 402 })
    const { call } = await providing(() => Promise.reject(Declined('card 4711')))
    for (const _call of [1, 2]) await expect(call('k')).rejects.toMatchObject({ message: 'card 4711' })
    await expectReused(call('k', { user: 'bob' }))
  })

  it('is refused if it has waited for the first call', async () => {
    const [started, finish] = [gate(), gate()]
    const { call } = await providing((count) => {
      if (count > 1) return 'other'
      started.open()
      return finish.opened
    })
    const first = call('k', { user: 'ann' })
    await started.opened
    const refused = expectReused(call('k', { user: 'bob' }))
    // The connection keeps the order of calls, so the repeat is waiting after this one.
    await call('other')
    finish.open('ann')
    expect(await first).toBe('ann')
    await refused
  })

  it('gets the result within its scope', async () => {
    const { call } = await providing((count) => count, { scope: ({ metadata }) => metadata.user })
    for (const id of ['1', '2']) expect(await call('k', { user: 'ann', 'request-id': id })).toBe(1)
  })

  it('gets the result if only its trace or its delivery differs', async () => {
    const { call } = await providing((count) => count)
    const other = { traceparent: 'x', tracestate: 'y', priority: 'high', 'fenbu-fence': '7' }
    expect([await call('k'), await call('k', other)]).toEqual([1, 1])
    expect(metadataDigestOf({ b3: '1' }, ['b3', 'baggage'])).toBe('')
    expect(metadataDigestOf({ baggage: 'user=ann' }, ['b3', 'baggage'])).not.toBe('')
  })

  it('gets a result that was stored without a digest of the metadata', async () => {
    const entry = { digest: digestOf([]), answer: encodeAnswer({ type: 'value', value: 'old' }, undefined) }
    const store = { ttlMs: 1_000, maxAnswerBytes: 1_000, begin: async () => entry, async answer() {} }
    const { call } = await providing(userOf, { store })
    expect(await call('k', { user: 'ann' })).toBe('old')
  })
})

describe.each([
  ['without a scope', {}],
  ['with a scope', { scope: async () => 'ann' }],
])('a provider that has no room for a call, %s', (_with, deduplicate) => {
  async function limited(options, instances) {
    const registry = new MemoryRegistry()
    const finish = gate()
    const runs = []
    const run = () => {
      const count = runs.push(currentCall().idempotencyKey)
      return finish.opened.then(() => count)
    }
    for (let count = 0; count < instances; count++)
      await (await serve(registry)).provide('s', { run }, { ...options, deduplicate })
    const proxy = callFrom(registry).service('s', instances === 1 ? { mode: 'failfast' } : {})
    return { call: (idempotencyKey) => proxy.with({ idempotencyKey }).run(), runs, finish }
  }

  it.each([
    { bulkhead: { maxConcurrent: 1 } },
    { limit: { type: 'token-bucket', perSecond: 0.01, burst: 1 } },
  ])('answers a repeat, and lets a new key fail over: %o', async (options) => {
    const { call, runs, finish } = await limited(options, 2)
    const calls = [call('k'), call('k')]
    await expect.poll(() => runs).toContain('k')
    calls.push(call('new'))
    await expect.poll(() => runs).toContain('new')
    finish.open()
    expect([...(await Promise.all(calls)), await call('k')]).toEqual([1, 1, 2, 1])
  })

  it('answers the repeat of a call that is still queued', async () => {
    const { call, finish } = await limited(
      { bulkhead: { maxConcurrent: 1, maxQueued: 1, maxWaitMs: 5_000 } },
      1,
    )
    const calls = [call('first'), call('k'), call('k')]
    await expect(call('new')).rejects.toMatchObject({
      code: 'GOVERNANCE_BULKHEAD_FULL',
      outcome: 'not-executed',
    })
    finish.open()
    expect(await Promise.all(calls)).toEqual([1, 2, 2])
  })

  it('answers a repeat whose wait for a permit has ended', async () => {
    const { call, finish } = await limited({ bulkhead: { maxConcurrent: 1, maxQueued: 9, maxWaitMs: 10 } }, 1)
    const calls = [call('k'), call('k')]
    for (const refused of await Promise.allSettled([call('new'), call('new')]))
      expect(refused.reason).toMatchObject({ code: 'GOVERNANCE_BULKHEAD_FULL' })
    finish.open()
    expect(await Promise.all(calls)).toEqual([1, 1])
  })
})

it('repeats of a hung call that have timed out keep no place on their connection', async () => {
  const registry = new MemoryRegistry()
  const server = await serve(registry, { maxInFlight: 4 })
  const finish = gate()
  const hang = vi.fn(() => finish.opened)
  await server.provide('s', { hang, ping: () => 'pong' })
  const client = callFrom(registry)
  const call = (timeoutMs) => client.invoke('s', 'hang', [], { idempotencyKey: 'k', timeoutMs })

  const first = call(60_000)
  await expect.poll(() => hang).toHaveBeenCalled()
  await Promise.allSettled([call(200), call(200), call(200)])
  await expect.poll(() => client.invoke('s', 'ping', []).catch(({ code }) => code)).toBe('pong')
  finish.open()
  await first
})

describe('the memory store at its limits', () => {
  it.each([{ maxEntries: 2 }, { maxBytes: 1_024 }])(
    'does not run an evicted key again: %o',
    async (limits) => {
      const { call, runs } = await providing((count) => count, limits)
      const keys = ['a', 'b', 'c', 'd', 'e', 'f']
      for (const key of keys) await call(key)
      await expect(call('a')).rejects.toMatchObject({ code: 'RPC_KEY_UNANSWERED', outcome: 'unknown' })
      expect(await call('f')).toBe(6)
      expect(runs).toEqual(keys)
    },
  )

  it('accepts more running calls than maxEntries', async () => {
    const all = gate()
    const run = (count) => (count === 3 ? all.open() : all.opened)
    const { call, runs } = await providing(run, { maxEntries: 1 })
    await Promise.all(['a', 'b', 'c'].map((key) => call(key)))
    expect(runs).toEqual(['a', 'b', 'c'])
  })
})

describe('the hashes of evicted keys', () => {
  it('expire one by one, and a key can be evicted again', () => {
    const keys = new EvictedKeys()
    keys.add('a', 1_000)
    keys.add('b', 2_000)
    expect([keys.has('a', 999), keys.has('a', 1_000), keys.has('b', 1_000)]).toEqual([true, false, true])
    keys.add('a', 3_000)
    expect([keys.has('a', 2_999), keys.has('b', 2_999), keys.has('a', 3_000)]).toEqual([true, false, false])
  })

  it('cover the last million, and no new key', () => {
    const keys = new EvictedKeys()
    const count = 1_050_001
    for (let at = 0; at < count; at++) keys.add(`key-${at}`, 1)
    const known = (from, step) =>
      Array.from({ length: 1_000 }, (_, at) => keys.has(`key-${from + at * step}`, 0)).filter(Boolean).length
    expect([known(count - 1_000_000, 1_000), known(count, 1), known(0, 1)]).toEqual([1_000, 0, 0])
  })
})
