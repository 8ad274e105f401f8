import { describe, expect, it } from 'vitest'
import { govern } from '../../src/governance/index.ts'
import { VirtualPair } from '../rpc/virtual-pair.ts'

const ONE = { type: 'sliding-window', permits: 1, windowMs: 60_000 }
const SUBSTITUTE = { type: 'value', value: 'substitute' }
const down = () => Promise.reject(new Error('down'))
const invalid = (text) => ({ code: 'OPTION_INVALID', message: expect.stringContaining(text) })

describe('the key of a guarded call', () => {
  it.each([
    ['a last-good fallback', { fallback: { type: 'last-good' } }, 'one result per key'],
    [
      'a limit per key, whatever the fallback',
      { limit: { ...ONE, keysMax: 9 }, fallback: SUBSTITUTE },
      'one per key',
    ],
  ])('is required by %s', async (_, options, text) => {
    await expect(govern(options).run(expect.unreachable)).rejects.toMatchObject(invalid(text))
  })

  it.each([{ limit: ONE }, { breaker: {}, fallback: SUBSTITUTE }, { breaker: {}, on() {} }])(
    'is refused by %j, which would ignore it',
    async (options) => {
      await expect(govern(options).run(expect.unreachable, { key: 'ann' })).rejects.toMatchObject(
        invalid('keysMax'),
      )
    },
  )

  it('is named when a limit for all keys rejects the call', async () => {
    const guard = govern({ limit: ONE, fallback: { type: 'last-good' } })
    await guard.run(() => 'for ann', { key: 'ann' })
    await expect(guard.run(expect.unreachable, { key: 'bob' })).rejects.toThrow(
      'that all keys share (it has no keysMax)',
    )
  })
})

describe('the key of an RPC call', () => {
  it.each(['provider', 'consumer'])(
    "is named when a %s's limit for all keys rejects the call",
    async (side) => {
      const pair = new VirtualPair({ unused() {} })
      pair.providers[0].provide('sms', { send() {} }, side === 'provider' ? { limit: ONE } : {})
      pair.registry.list('sms', { host: 'far-0', port: 7000 })
      const sms = pair.client.service('sms', { timeoutMs: 1_000, ...(side === 'consumer' && { limit: ONE }) })
      await pair.soon(sms.with({ key: 'ann' }).send())
      await expect(pair.soon(sms.with({ key: 'bob' }).send())).rejects.toThrow(
        'that all keys share (it has no keysMax)',
      )
    },
  )

  it('cannot be chosen with limitBy for a limit that has no keys', () => {
    const [provider] = new VirtualPair({ unused() {} }).providers
    expect(() => provider.provide('sms', { send() {} }, { limit: ONE, limitBy: 'key' })).toThrow(
      'add keysMax',
    )
  })
})

describe('the last good result of an RPC call', () => {
  async function* upload(text) {
    yield text
  }

  it.each([
    ['upload', (job, text) => job.run(upload(text))],
    ['callback', (job, text) => job.run(() => text)],
    ['hashKey', (job, text) => job.with({ hashKey: text }).run()],
    ['idempotencyKey', (job, text) => job.with({ idempotencyKey: text }).run()],
  ])('is not returned for a call with another %s', async (_, call) => {
    let run = () => 'for ann'
    const pair = new VirtualPair({ run: () => run() })
    const job = pair.client.service('s', { fallback: { type: 'last-good' }, loadBalance: 'consistent-hash' })
    expect(await pair.soon(call(job, 'ann'))).toBe('for ann')
    run = down
    await expect(pair.soon(call(job, 'bob'))).rejects.toMatchObject({ code: 'RPC_INTERNAL' })
  })
})

describe('a predicate of a guard', () => {
  it.each([
    ['when', { retry: { when: async () => false } }],
    ['isFailure', { isFailure: async () => false }],
    ['fallbackWhen', { fallback: SUBSTITUTE, fallbackWhen: async () => false }],
  ])('is refused if %s is async', (name, options) => {
    expect(() => govern(options)).toThrow(new RegExp(`${name}.*is not async`))
  })

  it('causes neither a retry nor a fallback if it returns a promise', async () => {
    const promise = () => Promise.resolve(false)
    const guard = govern({
      retry: { when: promise, delayMs: 1 },
      fallback: SUBSTITUTE,
      fallbackWhen: promise,
    })
    await expect(guard.run(down)).rejects.toThrow('down')
    expect(guard.status().retries).toBe(0)
  })
})
