import { describe, expect, it } from 'vitest'
import { ownerOfKey } from '../../src/governance/core/routing/key-owner.ts'
import { Health, Load, makeBalancer, ServiceGovernance } from '../../src/governance/internal.ts'
import { callFrom, MemoryRegistry, serve } from './fixture.ts'

const KEYS = Array.from({ length: 2_000 }, (_, at) => `order-${at}`)

function member(id, more = {}) {
  const state = { health: new Health(), load: new Load() }
  return { id, weight: 100, startedMs: 0, zone: '', version: '1.0.0', tags: {}, ...state, ...more }
}

/** Returns the function by which one consumer picks the id for a key. */
function consumer(members, options = {}, balancer = 'p2c') {
  const governance = new ServiceGovernance(makeBalancer(balancer), options)
  governance.update(members)
  let state = members[0].id.charCodeAt(0)
  const random = () => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0
    return state
  }
  return (idempotencyKey, tried = [], call = {}) =>
    governance.pick(0, random, tried, undefined, { method: 'm', idempotencyKey, ...call }).id
}

const idsOf = (pick, ...rest) => KEYS.map((key) => pick(key, ...rest))
const shareOf = (ids, id) => ids.filter((one) => one === id).length / ids.length

describe('the instance for an idempotency key', () => {
  it('is the same for consumers with other balancers, zones, local instances and warm-up', () => {
    const members = [member('a', { zone: 'x' }), member('b', { weight: 200 }), member('c')]
    const ids = idsOf(consumer(members, { zone: 'x' }, 'round-robin'))
    const others = members.map((one, at) => ({ ...one, startedMs: -30_000 * at })).reverse()
    expect(idsOf(consumer(others, { prefers: ({ id }) => id === 'c' }))).toEqual(ids)
    expect(shareOf(ids, 'b')).toBeCloseTo(0.5, 1)
  })

  it('is the one that consumers of other releases compute', () => {
    const members = [member('a'), member('b'), member('c')]
    expect(
      KEYS.slice(0, 16)
        .map((key) => ownerOfKey(key, members).id)
        .join(''),
    ).toBe('aaabacbaccaccbcc')
  })

  it('stays within the lane and the rule, whose targets keep their shares', () => {
    const members = [member('a'), member('b', { version: '1.1.0' }), member('c', { tags: { tag: 'gray' } })]
    const rules = [
      {
        to: [
          { version: '1.0', weight: 80 },
          { version: '1.1', weight: 20 },
        ],
      },
    ]
    const pick = consumer(members, { rules })
    const ids = idsOf(pick)
    expect(idsOf(pick)).toEqual(ids)
    expect(shareOf(ids, 'b')).toBeCloseTo(0.2, 1)
    expect(new Set(idsOf(pick, [], { tag: 'gray' }))).toEqual(new Set('c'))
  })

  it('stays after a lost connection, and is skipped only while connecting fails', () => {
    const members = [member('a'), member('b'), member('c')]
    const pick = consumer(members)
    const before = idsOf(pick)
    const afterFailover = idsOf(pick, [members[0]])

    members[0].health.failed(0)
    expect(idsOf(pick)).toEqual(before)
    members[0].health.connectFailed()
    expect(idsOf(pick)).toEqual(afterFailover)
    expect(afterFailover.filter((id, at) => id !== before[at]).length).toBe(
      before.filter((id) => id === 'a').length,
    )
    members[0].health.alive()
    expect(idsOf(pick)).toEqual(before)
  })

  it('is that of the hash key under consistent hashing, however busy it is', () => {
    const members = [member('a'), member('b'), member('c')]
    const pick = consumer(members, {}, 'consistent-hash')
    const id = pick(undefined, [], { hashKey: 'ann' })
    for (const _call of KEYS) members.find((one) => one.id === id).load.onStart()
    expect(new Set(idsOf(pick, [], { hashKey: 'ann' }))).toEqual(new Set([id]))
  })
})

describe('calls with an idempotency key', () => {
  async function twoInstances(options = {}) {
    const registry = new MemoryRegistry()
    const runs = []
    const servers = [await serve(registry), await serve(registry)]
    for (const [at, server] of servers.entries())
      await server.provide('s', { run: () => runs.push(at) }, options)
    const call = (client, idempotencyKey) => client.invoke('s', 'run', [], { idempotencyKey })
    return { registry, servers, runs, call }
  }

  it('run once although each consumer has a local instance', async () => {
    const { registry, servers, runs, call } = await twoInstances()
    const [one, other] = servers.map((server) => callFrom(registry, { server }))
    for (const key of KEYS.slice(0, 30)) expect(await call(one, key)).toBe(await call(other, key))
    expect(runs.length).toBe(30)
    expect(new Set(runs).size).toBe(2)
  })

  it('are balanced if the providers keep no keys', async () => {
    const { registry, servers, runs, call } = await twoInstances({ deduplicate: false })
    for (const server of servers) await call(callFrom(registry, { server }), 'k')
    expect(runs).toEqual([0, 1])
  })

  it('fail over from a listed instance that is down, without using up the retry budget', async () => {
    const { registry, runs, call } = await twoInstances()
    const stopped = await serve(undefined)
    registry.list('s', stopped.address, { weight: 1_000 })
    await stopped.drain({ timeoutMs: 0 })

    const client = callFrom(registry)
    for (const key of KEYS.slice(0, 200)) expect(await call(client, key)).toBe(await call(client, key))
    expect(runs.length).toBe(200)
  })
})
