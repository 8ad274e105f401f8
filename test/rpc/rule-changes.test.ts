import { describe, expect, it } from 'vitest'
import { type RuleDocument, rulesFromCode } from '../../src/governance/index.ts'
import { callFrom, gate, MemoryRegistry, serve } from './fixture.ts'

type Rule = RuleDocument['rules'][number]
const FULL = 'GOVERNANCE_BULKHEAD_FULL'

/** A service whose calls run until the test finishes them. */
async function governed(side: 'provider' | 'consumer', ...first: Rule[]) {
  const document = (all: Rule[]): RuleDocument => ({
    format: 1,
    rules: all.map((rule) => ({ side, service: 's', ...rule })),
  })
  const rules = rulesFromCode(document(first))
  const registry = new MemoryRegistry()
  const server = await serve(registry, { rules })
  const holds: (() => void)[] = []
  const work = () => {
    const hold = gate()
    holds.push(hold.open)
    return hold.opened
  }
  await server.provide('s', { a: work, b: work })
  await server.provide('other', { ping() {} })
  const client = callFrom(registry, { rules, timeoutMs: 60_000 })
  const service = client.service<Record<'a' | 'b', () => Promise<void>>>('s', { retries: 0 })
  const ping = () => client.service<{ ping(): Promise<void> }>('other').ping()
  const roundTrips = () => ping().then(ping).then(ping)
  return {
    set: (...all: Rule[]) => rules.set(document(all)),
    started: () => holds.length,
    /** Returns `pending` for a call that runs or waits, or else its error code. */
    call: (method: 'a' | 'b') =>
      Promise.race([service[method]().catch((error) => error.code), roundTrips().then(() => 'pending')]),
    async finish(at: number) {
      holds[at]!()
      await roundTrips()
    },
    async end() {
      for (const hold of holds) hold()
      await roundTrips()
    },
  }
}

describe.each(['provider', 'consumer'] as const)('a changed bulkhead rule of a %s', (side) => {
  it('counts the running calls, and starts a queued one only below the new limit', async () => {
    const s = await governed(side, { bulkhead: { maxConcurrent: 2, maxQueued: 1, maxWaitMs: 60_000 } })
    for (let i = 0; i < 3; i++) await s.call('a')
    s.set({ bulkhead: { maxConcurrent: 1 } })
    expect(await s.call('b')).toBe(FULL)
    await s.finish(0)
    expect(s.started()).toBe(2)
    await s.finish(1)
    expect(s.started()).toBe(3)
    await s.finish(2)
    expect([await s.call('a'), await s.call('a')]).toEqual(['pending', FULL])
    await s.end()
  })

  it.each([[[{ bulkhead: { maxConcurrent: 3 } }]], [[]]])(
    'starts the queued calls under %j',
    async (after) => {
      const s = await governed(side, { bulkhead: { maxConcurrent: 1, maxQueued: 1, maxWaitMs: 60_000 } })
      for (let i = 0; i < 2; i++) await s.call('a')
      s.set(...after)
      await s.call('b')
      expect(s.started()).toBe(3)
      await s.end()
    },
  )

  it('counts each call for its method when bulkheads are split and merged', async () => {
    const two = { bulkhead: { maxConcurrent: 2 } }
    const s = await governed(side, two)
    await s.call('a')
    await s.call('b')
    s.set(two, { method: 'a', ...two })
    expect([await s.call('a'), await s.call('a')]).toEqual(['pending', FULL])
    s.set({ bulkhead: { maxConcurrent: 4 } })
    expect([await s.call('b'), await s.call('b')]).toEqual(['pending', FULL])
    await s.end()
  })
})

describe('a changed adaptive rule', () => {
  it('counts the running calls', async () => {
    const fixed = (limit: number) => ({ adaptive: { minLimit: limit, maxLimit: limit } })
    const s = await governed('provider', fixed(10))
    for (let i = 0; i < 3; i++) await s.call('a')
    s.set(fixed(2))
    expect(await s.call('a')).toBe('GOVERNANCE_OVERLOADED')
    await s.end()
  })
})
