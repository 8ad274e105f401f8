import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { ByteWriter } from '../../../src/platform/bytes/index.ts'
import { OPEN_ACL, operations, SESSION_EPHEMERALS_MAX } from '../../../src/protocols/zookeeper/index.ts'
import type { Session } from '../../../src/protocols/zookeeper/internal.ts'
import { endedAtOnce } from '../../../src/server/coordination/core/serving/session-expiry.ts'
import { SessionLeases } from '../../../src/server/coordination/core/session-leases.ts'
import { encoded, MemoryCoordinator, passwordOf } from './memory-coordinator.ts'

const request = (path: string, flags = 0): Uint8Array =>
  encoded(operations.create.request, { path, data: new Uint8Array(0), acl: OPEN_ACL, flags })

describe('a session', () => {
  test('whose id is in use or 0 is not opened', () => {
    const coordinator = new MemoryCoordinator()
    const { session } = coordinator.connect('alice')
    coordinator.batch.connect({ sessionId: session.id, password: passwordOf(9), timeoutMs: 1, ticket: 99 })
    coordinator.flush()
    expect(coordinator.told.at(-1)).toBe('session-refused 1 ticket 99 session-exists')
    expect(coordinator.machine.session(session.id)).toBe(session)
    expect(session.password).toEqual(passwordOf(1))
    coordinator.apply(new Uint8Array(38).fill(0).fill(1, 0, 2))
    expect(coordinator.told.at(-1)).toBe('session-refused 0 ticket 0 session-exists')
    expect(coordinator.machine.sessionCount).toBe(1)
  })

  test('keeps a password of its own, not the memory of the entry that brought it', () => {
    const coordinator = new MemoryCoordinator()
    coordinator.batch.connect({ sessionId: 7n, password: passwordOf(1), timeoutMs: 1, ticket: 1 })
    const entry = Buffer.from(coordinator.batch.take())
    coordinator.apply(entry)
    entry.fill(0)
    expect(coordinator.machine.session(7n)!.password).toEqual(passwordOf(1))
  })

  test('is found among others whose halves mix to the same key', () => {
    const coordinator = new MemoryCoordinator()
    const ids = [0x0000_0001_0000_0000n, 0x9e37_79b1n, 0x7000_0000_0000_0001n, 1n]
    const open = (id: bigint, ticket: number) => {
      coordinator.batch.connect({ sessionId: id, password: passwordOf(1), timeoutMs: 1, ticket })
      coordinator.flush()
    }
    ids.forEach(open)
    expect(ids.map((id) => coordinator.machine.session(id)?.id)).toEqual(ids)
    for (const id of ids) {
      coordinator.batch.expire(coordinator.machine.session(id)!, 99)
      coordinator.flush()
      expect(coordinator.machine.session(id)).toBeUndefined()
    }
    expect(coordinator.machine.sessionCount).toBe(0)
  })

  test('applies the writes of a connection as a prefix of what it sent, whatever is lost or repeated', () => {
    fc.assert(
      fc.property(fc.array(fc.nat(12), { maxLength: 40 }), (arrivals) => {
        const coordinator = new MemoryCoordinator()
        const { session, generation } = coordinator.connect('alice')
        for (const number of arrivals)
          coordinator.batch.operation(
            session,
            generation,
            number,
            operations.create.code,
            request(`/n${number}`),
          )
        coordinator.flush()
        const applied = coordinator.told.filter((line) => line.startsWith('replied'))
        expect(applied.map((line) => Number(/1\/(\d+)/.exec(line)![1]))).toEqual(applied.map((_, i) => i + 1))
      }),
    )
  })

  test('that moved has the time-out that its new connection was granted', () => {
    const coordinator = new MemoryCoordinator()
    const { session } = coordinator.connect('alice')
    coordinator.resume('again', session.id, session.password, 7_000)
    expect(session.timeoutMs).toBe(7_000)
  })

  test('that moved takes no more writes of the former connection, even with the right number', () => {
    const coordinator = new MemoryCoordinator()
    const { session } = coordinator.connect('alice')
    coordinator.resume('again', session.id, session.password)
    coordinator.batch.operation(session, 1, 1, operations.create.code, request('/late'))
    coordinator.batch.operation(session, 2, 1, operations.create.code, request('/now'))
    coordinator.flush()
    expect(coordinator.told.slice(-3)).toEqual([
      'refused 1 1/1 session-moved',
      'changed 1 /now zxid 0.2',
      'replied 1 2/1 zxid 0.2 error 0',
    ])
  })

  test('keeps nothing of the bytes of its entries, which belong to the log', () => {
    const coordinator = new MemoryCoordinator()
    const alice = coordinator.connect('alice')
    const data = new Uint8Array(9).fill(7)
    const create = { path: '/a', data, acl: OPEN_ACL, flags: 0 }
    coordinator.request(alice, 1, operations.create, create)
    coordinator.request(alice, 2, operations.setData, { path: '/a', data, version: -1 })
    const digest = coordinator.machine.digest()
    for (const entry of coordinator.entries) entry.data.fill(0xee)
    const image = new ByteWriter()
    coordinator.machine.tree.get('/a')!.writeImage(image)
    expect(image.view().subarray(4, 4 + data.length)).toEqual(data)
    expect(alice.session.password).toEqual(passwordOf(1))
    expect(coordinator.machine.digest()).toBe(digest)
  })

  test('a wrong password leaves the session with the connection that has it', () => {
    const coordinator = new MemoryCoordinator()
    const alice = coordinator.connect('alice')
    for (let i = 0; i < 16; i++) {
      const wrong = alice.session.password.slice()
      wrong[i]! ^= 1
      expect(coordinator.resume('thief', alice.session.id, wrong)).toBeUndefined()
    }
    expect(alice.session.generation).toBe(1)
    expect(alice.open).toBe(true)
  })

  test('does not expire if it was active after the leader last checked it', () => {
    const coordinator = new MemoryCoordinator()
    const { session } = coordinator.connect('alice')
    const seen = session.lastIndex
    coordinator.batch.operation(session, 1, 1, operations.create.code, request('/e', 1))
    coordinator.batch.expire(session, seen)
    coordinator.flush()
    expect(coordinator.machine.tree.get('/e')).toBeDefined()
    coordinator.resume('again', session.id, session.password)
    coordinator.batch.expire(session, seen + 1)
    coordinator.flush()
    expect(coordinator.machine.session(session.id)).toBe(session)
    coordinator.batch.expire(session, session.lastIndex)
    coordinator.flush()
    expect(coordinator.machine.session(session.id)).toBeUndefined()
    expect(coordinator.machine.tree.get('/e')).toBeUndefined()
  })

  test('a refused write does not count as activity', () => {
    const coordinator = new MemoryCoordinator()
    const { session } = coordinator.connect('alice')
    const { lastIndex } = session
    coordinator.batch.operation(session, 1, 2, operations.create.code, request('/gap'))
    coordinator.flush()
    expect(session.lastIndex).toBe(lastIndex)
  })

  test('has no more ephemeral nodes than can end in one step; others may create more', () => {
    const coordinator = new MemoryCoordinator()
    const [alice, bob] = [coordinator.connect('alice'), coordinator.connect('bob')]
    const errorOf = (who: typeof alice, path: string, flags: number): string | undefined => {
      coordinator.send(who, 1, operations.create.code, request(path, flags))
      return /error (-?\d+)$/.exec(coordinator.told.at(-1)!)?.[1]
    }
    for (let i = 0; i < SESSION_EPHEMERALS_MAX; i++)
      coordinator.send(alice, 1, operations.create.code, request('/e-', 3))
    expect(alice.session.ephemerals.size).toBe(SESSION_EPHEMERALS_MAX)
    expect([1, 3].map((flags) => errorOf(alice, '/more', flags))).toEqual(['-125', '-125'])
    expect([errorOf(alice, '/stays', 0), errorOf(bob, '/his', 1)]).toEqual(['0', '0'])
    coordinator.request(alice, 2, operations.deleteNode, { path: '/e-0000000000', version: -1 })
    expect(errorOf(alice, '/more', 1)).toBe('0')
  })

  test('keeps the replicated time of its last entry', () => {
    const coordinator = new MemoryCoordinator()
    coordinator.leaseMs = 1_000.7
    const alice = coordinator.connect('alice')
    expect(alice.session.lastLeaseMs).toBe(1_000)
    coordinator.leaseMs = 2_500
    coordinator.request(alice, 1, operations.sync, { path: '/' })
    expect(alice.session.lastLeaseMs).toBe(1_000)
    coordinator.request(alice, 1, operations.check, { path: '/none', version: 0 })
    expect(alice.session.lastLeaseMs).toBe(2_500)
  })
})

describe('leases', () => {
  const session = (timeoutMs: number): Session => ({ timeoutMs }) as Session

  test('end at the first tick after the time-out, never before it', () => {
    fc.assert(
      fc.property(
        fc.nat(10_000),
        fc.integer({ min: 1, max: 9_000 }),
        fc.integer({ min: 1, max: 3_000 }),
        (now, timeoutMs, tickMs) => {
          const leases = new SessionLeases(tickMs)
          const alice = session(timeoutMs)
          leases.touch(alice, now)
          expect(leases.expired(now + timeoutMs)).toEqual([])
          expect(leases.expired(now + timeoutMs + tickMs)).toEqual([alice])
        },
      ),
    )
  })

  test('may end all at once, as after a restart that none of their clients has noticed', () => {
    const leases = new SessionLeases(100)
    for (let i = 0; i < 200_000; i++) leases.touch(session(1_000), 0)
    expect(leases.expired(2_000)).toHaveLength(200_000)
  })

  test('are extended by a touch and never shortened by one', () => {
    const leases = new SessionLeases(100)
    const alice = session(1_000)
    leases.touch(alice, 0)
    leases.touch(alice, 900)
    leases.touch(alice, 500)
    expect(leases.expired(1_900)).toEqual([])
    expect(leases.expired(2_000)).toEqual([alice])
  })

  test('of many nodes end one after the other, behind those of few', () => {
    const owning = (count: number): Session =>
      ({ ephemerals: new Set(Array.from({ length: count }, (_, i) => `${i}`)) }) as unknown as Session
    const [large, larger, small] = [owning(15_000), owning(20_000), owning(1)]
    expect(endedAtOnce([larger, large, small])).toEqual([small, large])
    expect(endedAtOnce([larger])).toEqual([larger])
    expect(endedAtOnce(Array.from({ length: 10_001 }, () => small))).toHaveLength(10_000)
    expect(endedAtOnce([])).toEqual([])
  })

  test('that ended are returned again each tick, until the session is forgotten or touched', () => {
    const leases = new SessionLeases(100)
    const alice = session(1_000)
    const bob = session(1_000)
    leases.touch(alice, 0)
    leases.touch(bob, 0)
    expect(leases.expired(1_500)).toEqual([alice, bob])
    expect(leases.expired(1_550)).toEqual([])
    leases.forget(bob)
    expect(leases.expired(1_600)).toEqual([alice])
    leases.touch(alice, 1_650)
    expect(leases.expired(2_600)).toEqual([])
    leases.clear()
    expect(leases.expired(9_000)).toEqual([])
    expect(leases.size).toBe(0)
  })
})
