import { describe, expect, it } from 'vitest'
import type { Place } from '../../src/lock/core/index.ts'
import { KeptSession } from '../../src/lock/kept-session.ts'
import type { LockSession } from '../../src/lock/lock-session.ts'
import { LOCK_DEFAULTS } from '../../src/lock/options.ts'
import { QueueLocks } from '../../src/lock/queue-locks.ts'
import { momentOf } from '../../src/lock/world.ts'
import { ManualTime } from '../coordination/manual-time.ts'

/** A session whose renewals are answered when the test says so. */
function keep(): { time: ManualTime; session: KeptSession; renewals: (() => void)[]; ends: Error[] } {
  const time = new ManualTime()
  const renewals: (() => void)[] = []
  const engine = {
    ttlMs: 10_000,
    onEnd: () => {},
    renew: () => new Promise<void>((resolve) => renewals.push(resolve)),
  } as Partial<LockSession> as LockSession
  const world = { clock: time, timers: time, draw: () => 0, keepAlive: () => () => {} }
  const session = new KeptSession(engine, momentOf(world), world)
  const ends: Error[] = []
  session.onEnd((reason) => ends.push(reason))
  return { time, session, renewals, ends }
}

const settled = (): Promise<void> => new Promise((resolve) => setImmediate(resolve))

describe('a session that is kept', () => {
  it('lives on while the engine answers', async () => {
    const { time, session, renewals, ends } = keep()
    for (let passed = 0; passed < 60_000; passed += 1_000) {
      time.advance(1_000)
      for (const answer of renewals.splice(0)) answer()
      await settled()
    }
    expect([session.alive, ends]).toEqual([true, []])
    expect(session.remainingMs()).toBeGreaterThan(5_000)
  })

  it('ends at its deadline, and says so then', () => {
    const { time, session, ends } = keep()
    time.advance(9_899)
    expect([session.alive, ends.length]).toEqual([true, 0])
    time.advance(2)
    expect(ends).toEqual([expect.objectContaining({ code: 'LOCK_LOST' })])
    expect([session.alive, session.remainingMs()]).toEqual([false, 0])
  })

  it('counts from when a renewal was sent, not from when its answer came', async () => {
    const { time, session, renewals } = keep()
    time.advance(9_000)
    for (const answer of renewals) answer()
    await settled()
    expect(session.remainingMs()).toBeCloseTo(10_000 / 3 + 9_900 - 9_000)
  })

  it('is over by the clocks, however late the timers are, and says so to everybody', () => {
    const { time, session, ends } = keep()
    time.nowMs += 60_000
    expect(session.alive).toBe(false)
    expect(ends).toHaveLength(1)
  })

  it('stays over when an answer comes late', async () => {
    const { time, session, renewals } = keep()
    time.advance(9_000)
    time.nowMs += 5_000
    expect(session.alive).toBe(false)
    for (const answer of renewals) answer()
    await settled()
    time.nowMs -= 5_000
    expect(session.alive).toBe(false)
  })

  it('is over when an answer comes late, and before the timers', async () => {
    const { time, session, renewals } = keep()
    time.advance(9_000)
    time.nowMs += 2_000
    for (const answer of renewals) answer()
    await settled()
    expect(session.alive).toBe(false)
  })

  it('gives up what it held when it ends, though the engine may know it still', async () => {
    const time = new ManualTime()
    const left: unknown[] = []
    const engine = {
      ttlMs: 10_000,
      tokenDomain: 'test',
      onEnd: () => {},
      enter: async (_queue: string, place: Place) => ({ places: [place], token: 1n }),
      renew: async () => {},
      leave: async (queue: string) => void left.push(queue),
    } as Partial<LockSession> as LockSession
    const locks = new QueueLocks(
      { url: 'test:', open: async () => engine, close: async () => {} },
      LOCK_DEFAULTS,
      {
        clock: time,
        timers: time,
        draw: () => 0,
        keepAlive: () => () => {},
      },
    )
    const lease = await locks.lock('a')
    time.nowMs += 60_000
    expect([lease.isHeld(), lease.signal.aborted, left]).toEqual([false, true, ['lock:a']])
  })
})
