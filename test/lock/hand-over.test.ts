import { describe, expect, it } from 'vitest'
import { seededRandom, VirtualTime } from '../../sim/simulator/index.ts'
import type { Lease } from '../../src/lock/index.ts'
import { LOCK_DEFAULTS } from '../../src/lock/options.ts'
import { QueueLocks } from '../../src/lock/recipes/queue-locks.ts'
import { WATCHERS_MAX } from '../../src/lock/session/local-waiters.ts'
import { SimulatedEngine } from './simulated-engine.ts'
import { SimulatedProcess } from './simulated-process.ts'

const OPTIONS = { ...LOCK_DEFAULTS, ttlMs: 3_600_000, timeoutMs: 1_800_000 }

/** Locks over a network that only delays, in virtual time. */
function simulated(): {
  engine: SimulatedEngine
  locks: QueueLocks
  passing<T>(promise: Promise<T>): Promise<T>
} {
  const time = new VirtualTime()
  const engine = new SimulatedEngine(time, seededRandom(1))
  const process = new SimulatedProcess(time, seededRandom(2))
  const locks = new QueueLocks(engine.openedBy(process), OPTIONS, process)
  /** Lets time pass until the promise is settled, at most ten minutes. */
  const passing = async <T>(promise: Promise<T>): Promise<T> => {
    let late = (): void => {}
    const limit = new Promise<never>((_, reject) => {
      late = () => reject(new Error('never came'))
    })
    const timer = time.after(600_000, () => late())
    let settled = false
    const race = Promise.race([promise, limit]).finally(() => {
      settled = true
    })
    race.catch(() => {})
    await time.run(
      () => new Promise(setImmediate),
      Number.POSITIVE_INFINITY,
      () => settled,
    )
    timer.cancel()
    return await race
  }
  return { engine, locks, passing }
}

describe('a hand-over', () => {
  it('wakes one of a hundred waiters, and each costs a constant number of requests', async () => {
    const { engine, locks, passing } = simulated()
    const first = await passing(locks.lock('a'))
    const waiting = Array.from({ length: 100 }, () => locks.lock('a'))
    await passing(new Promise((resolve) => engine.time.after(1_000, () => resolve(undefined))))
    const before = engine.requests
    await passing(first.close())
    for (const next of waiting) await passing(next.then((lease) => lease.close()))
    // One release and one read of the queue each, and the few periodic re-checks that fall into this time.
    // A parked waiter has yet to read its queue and to set its watch.
    expect(engine.requests - before).toBeLessThan(1 + 100 * 2 + 10 + (100 - WATCHERS_MAX) * 2)
  })

  it('is awaited by 500 waiters of a client with no more requests than by one', async () => {
    const requests = []
    for (const waiters of [1, 500]) {
      const { engine, locks, passing } = simulated()
      const sleep = (ms) => passing(new Promise((resolve) => engine.time.after(ms, resolve)))
      await passing(locks.lock('a'))
      for (let at = 0; at < waiters; at++) void locks.lock('a')
      await sleep(60_000)
      const before = engine.requests
      await sleep(60_000)
      requests.push(engine.requests - before)
    }
    expect(requests[1]).toBeLessThanOrEqual(requests[0] + 1)
  })

  it('reaches each of 40 waiters in turn, although all notifications are lost', async () => {
    const { engine, locks, passing } = simulated()
    engine.watch = () => {}
    const order = []
    const work = async (_, at) => {
      const lease = await locks.lock('a')
      order.push(at)
      await lease.close()
    }
    await passing(Promise.all(Array.from({ length: 40 }, work)))
    expect(order).toEqual(Array.from({ length: 40 }, (_, at) => at))
  })

  it('happens without a notification, within a quarter of the time waited and at most 5 s', async () => {
    const { engine, locks, passing } = simulated()
    engine.watch = () => {}
    const sleep = (ms) => passing(new Promise((resolve) => engine.time.after(ms, resolve)))
    let lease = await passing(locks.lock('a'))
    for (const [heldMs, delayMs, rechecksMax] of [
      [100, 250, 2],
      [4_000, 1_000, 15],
      [300_000, 5_000, 80],
    ]) {
      const [waiting, before] = [locks.lock('a'), engine.requests]
      await sleep(heldMs)
      expect(engine.requests - before - 2).toBeLessThanOrEqual(rechecksMax)
      await passing(lease.close())
      const freeAtMs = engine.time.nowMs
      lease = await passing(waiting)
      expect(engine.time.nowMs - freeAtMs).toBeLessThanOrEqual(delayMs + 20)
    }
  })

  it('takes one request for a lock that is free, and one to give it back', async () => {
    const { engine, locks, passing } = simulated()
    await passing(locks.ready())
    const before = engine.requests
    const lease = await passing(locks.lock('a'))
    expect(engine.requests - before).toBe(1)
    await passing(lease.close())
    expect(engine.requests - before).toBe(2)
  })

  it('gives every permit that is free to the next, though others keep theirs', async () => {
    const { engine, locks, passing } = simulated()
    const held = [
      await passing(locks.permit('p', 3)),
      await passing(locks.permit('p', 3)),
      await passing(locks.permit('p', 3)),
    ]
    const waiting: Promise<Lease>[] = Array.from({ length: 3 }, () => locks.permit('p', 3))
    // After this wait the periodic re-checks are seconds apart, so only a notification can be in time.
    await passing(new Promise((resolve) => engine.time.after(60_000, resolve)))
    for (const [at, lease] of held.entries()) {
      const releasedMs = engine.time.nowMs
      await passing(lease.close())
      expect((await passing(waiting[at]!)).isHeld()).toBe(true)
      expect(engine.time.nowMs - releasedMs).toBeLessThan(100)
    }
  })
})

it('a waiter that times out waits for the removal of its entry, but for at most 500 ms', async () => {
  const { engine, locks, passing } = simulated()
  await passing(locks.lock('a'))
  const timeOut = () =>
    expect(passing(locks.lock('a', { timeoutMs: 100 }))).rejects.toMatchObject({ code: 'LOCK_TIMEOUT' })
  await timeOut()
  expect(engine.list('lock:a')).toHaveLength(1)

  const startedMs = engine.time.nowMs
  engine.time.after(50, () => {
    engine.fault = () => 'request lost'
  })
  await timeOut()
  expect(engine.time.nowMs - startedMs).toBeCloseTo(600, -2)
})

it('a try-lock retries through an outage for its ttlMs, unless its signal aborts', async () => {
  const { engine, locks, passing } = simulated()
  const options = { timeoutMs: 0, ttlMs: 30_000 }
  await passing((await passing(locks.lock('a', options))).close())
  engine.fault = () => 'request lost'

  const startedMs = engine.time.nowMs
  const bound = new AbortController()
  engine.time.after(2_000, () => bound.abort(new Error('no longer')))
  const unbounded = locks.lock('b', options).catch((error) => error.code)
  await expect(passing(locks.lock('a', { ...options, signal: bound.signal }))).rejects.toThrow('no longer')
  expect(engine.time.nowMs - startedMs).toBe(2_000)
  expect(await passing(unbounded)).toBe('LOCK_UNREACHABLE')
  expect(engine.time.nowMs - startedMs).toBeGreaterThan(25_000)
})
