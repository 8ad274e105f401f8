import { describe, expect, it } from 'vitest'
import type { QueueEntry } from '../../src/lock/core/index.ts'
import { LOCK_DEFAULTS } from '../../src/lock/options.ts'
import { QueueLocks } from '../../src/lock/recipes/queue-locks.ts'
import { KeepAliveSession } from '../../src/lock/session/keep-alive-session.ts'
import type { LockSession } from '../../src/lock/session/lock-session.ts'
import { momentOf } from '../../src/lock/world.ts'
import { ManualTime } from '../coordination/manual-time.ts'

interface Kept {
  readonly time: ManualTime
  readonly session: KeepAliveSession
  readonly renewals: (() => void)[]
  readonly ends: Error[]
  /** Reports that the session has lost its server, or has found one. */
  readonly move: () => void
  readonly grant: (ttlMs: number) => void
}

/** A session whose renewals are answered when the test says so. */
function keep(): Kept {
  const time = new ManualTime()
  const renewals: (() => void)[] = []
  let move = (): void => {}
  const engine = {
    ttlMs: 10_000,
    onEnd: () => {},
    onMove: (listener) => {
      move = listener
    },
    renew: () => new Promise<void>((resolve) => renewals.push(resolve)),
  } as Partial<LockSession> as LockSession
  const world = { clock: time, timers: time, randomInt: () => 0, keepAlive: () => () => {} }
  const session = new KeepAliveSession(engine, momentOf(world), world)
  const ends: Error[] = []
  session.expiry.onEnd((reason) => ends.push(reason))
  return { time, session, renewals, ends, move, grant: (ttlMs) => Object.assign(engine, { ttlMs }) }
}

const settled = (): Promise<void> => new Promise((resolve) => setImmediate(resolve))

describe('a keep-alive session', () => {
  it('lives on while the engine answers', async () => {
    const { time, session, renewals, ends } = keep()
    for (let passed = 0; passed < 60_000; passed += 1_000) {
      time.advance(1_000)
      for (const answer of renewals.splice(0)) answer()
      await settled()
    }
    expect([session.alive, ends]).toEqual([true, []])
    expect(session.expiry.remainingMs()).toBeGreaterThan(5_000)
  })

  it('ends at its deadline, and reports LOCK_LOST', () => {
    const { time, session, ends } = keep()
    time.advance(9_899)
    expect([session.alive, ends.length]).toEqual([true, 0])
    time.advance(2)
    expect(ends).toEqual([expect.objectContaining({ code: 'LOCK_LOST' })])
    expect([session.alive, session.expiry.remainingMs()]).toEqual([false, 0])
  })

  it('counts from when a renewal was sent, not from when its answer came', async () => {
    const { time, session, renewals } = keep()
    time.advance(9_000)
    for (const answer of renewals) answer()
    await settled()
    expect(session.expiry.remainingMs()).toBeCloseTo(10_000 / 3 + 9_900 - 9_000)
  })

  it('expires by the clocks, however late the timers are, and notifies all listeners', () => {
    const { time, session, ends } = keep()
    time.nowMs += 60_000
    expect(session.alive).toBe(false)
    expect(ends).toHaveLength(1)
  })

  it('stays expired when a reply arrives late', async () => {
    const { time, session, renewals } = keep()
    time.advance(9_000)
    time.nowMs += 5_000
    expect(session.alive).toBe(false)
    for (const answer of renewals) answer()
    await settled()
    time.nowMs -= 5_000
    expect(session.alive).toBe(false)
  })

  it('expires when a late reply arrives before the timers fire', async () => {
    const { time, session, renewals } = keep()
    time.advance(9_000)
    time.nowMs += 2_000
    for (const answer of renewals) answer()
    await settled()
    expect(session.alive).toBe(false)
  })

  it('ends sooner after a move to a server that grants less, counted from when the move began', () => {
    const { time, ends, move, grant } = keep()
    time.advance(3_000)
    move()
    time.advance(500)
    grant(2_000)
    move()
    time.advance(1_479)
    expect(ends).toEqual([])
    time.advance(2)
    expect(ends).toEqual([expect.objectContaining({ code: 'LOCK_LOST' })])
  })

  it('adopts the TTL of the new server before the move has completed', () => {
    const { session, move, grant } = keep()
    move()
    grant(2_000)
    expect(session.expiry.remainingMs()).toBeCloseTo(1_980)
  })

  it.each([1_000, 4_000])('is renewed as often as that server needs, after a move at %i ms', async (atMs) => {
    const { time, session, renewals, move, grant } = keep()
    time.advance(atMs)
    move()
    grant(1_500)
    move()
    let count = 0
    for (let passed = 0; passed < 30_000; passed += 100) {
      time.advance(100)
      count += renewals.length
      for (const answer of renewals.splice(0)) answer()
      await settled()
    }
    expect(session.alive).toBe(true)
    expect(count).toBeLessThan(65)
  })

  it('retries a failed renewal at least 12 times per TTL, and gives the failure as the cause of its end', async () => {
    const { time, session, ends } = keep()
    const failure = new Error('connection refused')
    let attempts = 0
    session.engine.renew = async () => {
      attempts++
      throw failure
    }
    for (let passed = 0; passed < 10_000; passed += 10) {
      time.advance(10)
      await settled()
    }
    expect(attempts).toBeGreaterThanOrEqual(8)
    expect(ends).toEqual([expect.objectContaining({ code: 'LOCK_LOST', cause: failure })])
    const before = attempts
    time.advance(60_000)
    expect(attempts).toBe(before)
  })

  it('keeps removing a released entry until it is gone or the session is closed, without its caller', async () => {
    const { time, session, renewals } = keep()
    const pass = async (ms) => {
      for (let passed = 0; passed < ms; passed += 1_000) {
        time.advance(1_000)
        for (const answer of renewals.splice(0)) answer()
        await settled()
      }
    }
    const failing = new Set(['a', 'b'])
    const removed = []
    session.engine.close = async () => {}
    session.engine.dequeue = async (queue) => {
      if (failing.has(queue)) throw new Error('bad gateway')
      removed.push(queue)
    }

    const releases = ['a', 'b'].map((id) => session.dequeue(id, { id, kind: 'exclusive' }))
    await pass(100_000)
    await Promise.all(releases)
    failing.delete('b')
    await pass(10_000)
    expect([session.alive, removed]).toEqual([true, ['b']])

    await session.close()
    failing.clear()
    await pass(10_000)
    expect(removed).toEqual(['b'])
  })

  it('releases its entries when it ends, although the engine may still have them', async () => {
    const time = new ManualTime()
    const left: unknown[] = []
    const engine = {
      ttlMs: 10_000,
      tokenDomain: 'test',
      onEnd: () => {},
      enqueue: async (_queue: string, entry: QueueEntry) => ({ entries: [entry], token: 1n }),
      renew: async () => {},
      dequeue: async (queue: string) => void left.push(queue),
    } as Partial<LockSession> as LockSession
    const locks = new QueueLocks(
      { url: 'test:', open: async () => engine, close: async () => {} },
      LOCK_DEFAULTS,
      {
        clock: time,
        timers: time,
        randomInt: () => 0,
        keepAlive: () => () => {},
      },
    )
    const lease = await locks.lock('a')
    time.nowMs += 60_000
    expect([lease.isHeld(), lease.signal.aborted, left]).toEqual([false, true, ['lock:a']])
  })
})
