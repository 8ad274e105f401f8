import { AsyncLocalStorage } from 'node:async_hooks'
import { setImmediate as settled } from 'node:timers/promises'
import { describe, expect, it } from 'vitest'
import { LOCK_DEFAULTS } from '../../src/lock/options.ts'
import { QueueLocks } from '../../src/lock/recipes/queue-locks.ts'
import { engineError } from '../../src/platform/engines/index.ts'
import { nodeUnrefTimers } from '../../src/platform/host/index.ts'
import { ManualTime } from '../coordination/manual-time.ts'

const unreachable = () =>
  Promise.reject(engineError('ENGINE_UNREACHABLE', 'no answer', { outcome: 'unknown' }))
const silent = () => new Promise(() => {})

/** Locks with a TTL of 10 s on an engine without sessions. A function in `faults` answers all requests for its queue. */
function sharded() {
  const [time, faults, requests] = [new ManualTime(), new Map(), []]
  const answer = (kind, queue, reply) => {
    requests.push(`${kind} ${queue}`)
    return faults.get(queue)?.(kind, reply) ?? Promise.resolve(reply)
  }
  const session = {
    ttlMs: 10_000,
    enqueue: (queue, entry) => answer('enqueue', queue, { entries: [entry], remainingMs: async () => 9_500 }),
    dequeue: (queue) => answer('dequeue', queue),
    renew: () => answer('ping', 'engine'),
    renewEntries: (entries) => entries.map(({ queue }) => answer('renew', queue, true)),
    close: async () => {},
  }
  time.detach = nodeUnrefTimers.detach
  const world = { clock: time, timers: time, randomInt: () => 0, keepAlive: () => () => {} }
  const locks = new QueueLocks(
    { url: 'test:', open: async () => session, close: async () => {} },
    LOCK_DEFAULTS,
    world,
  )
  const pass = async (ms) => {
    for (let passed = 0; passed < ms; passed += 100) {
      await settled()
      time.advance(100)
    }
    await settled()
  }
  return { locks, time, faults, requests, pass }
}

const stateOf = (promise) =>
  Promise.race([
    promise.then(
      () => 'resolved',
      ({ code }) => code,
    ),
    settled('pending'),
  ])

describe('on an engine without sessions', () => {
  it.each([
    ['fails', unreachable],
    ['is silent', silent],
    ['has lost its data', () => Promise.resolve(false)],
  ])('a shard that %s ends only its own leases', async (_, fault) => {
    const { locks, faults, pass } = sharded()
    const leases = [
      await locks.lock('healthy'),
      await locks.permit('healthy', 2),
      await locks.lock('stopped'),
    ]
    faults.set('lock:stopped', fault).set('engine', fault)
    await pass(9_900)
    expect(leases[2].signal.reason).toMatchObject({ code: 'LOCK_LOST' })
    await pass(30_000)
    expect(leases.map((lease) => lease.isHeld())).toEqual([true, true, false])
  })

  it('a lease survives an outage that is shorter than its validity', async () => {
    const { locks, faults, pass } = sharded()
    const lease = await locks.lock('a')
    faults.set('lock:a', unreachable)
    await pass(8_500)
    faults.clear()
    await pass(20_000)
    expect(lease.isHeld()).toBe(true)
  })

  it('a lease counts from the request that enqueued it, or by the clock of the engine if that was slow', async () => {
    for (const [delayMs, remainingMs] of [
      [2_000, 7_900],
      [9_000, 9_400],
      [15_000, 9_400],
    ]) {
      const { locks, faults, pass } = sharded()
      let reply = () => {}
      faults.set('lock:a', (kind, value) =>
        kind === 'enqueue' ? new Promise((resolve) => (reply = () => resolve(value))) : undefined,
      )
      const acquiring = locks.lock('a', { timeoutMs: 60_000 })
      await pass(delayMs)
      reply()
      expect((await acquiring).remainingMs()).toBe(remainingMs)
    }
  })

  it('an entry that has expired before its enqueue is confirmed is replaced, although a renewal would succeed', async () => {
    const { locks, faults, requests, pass } = sharded()
    let reply = () => {}
    faults.set(
      'lock:a',
      (_, value) =>
        new Promise((resolve) => (reply = () => resolve({ ...value, remainingMs: async () => -1 }))),
    )
    const acquiring = locks.lock('a', { timeoutMs: 60_000 })
    await pass(11_000)
    faults.clear()
    reply()
    await acquiring
    expect(requests.filter((each) => each.endsWith('lock:a'))).toEqual([
      'enqueue lock:a',
      'dequeue lock:a',
      'enqueue lock:a',
    ])
  })

  it('the timers of a session do not retain the async context of its first caller', async () => {
    const { locks, time, pass } = sharded()
    const [user, seen, after] = [new AsyncLocalStorage(), new Set(), time.after.bind(time)]
    time.after = (ms, action) => {
      seen.add(user.getStore())
      return after(ms, action)
    }
    await user.run('first', () => locks.ready({ timeoutMs: 0 }))
    await pass(100)
    expect([...seen]).toEqual([undefined])
  })

  it.each([500, 0])(
    'a request with the timeout %i to a stopped shard fails and is not repeated for ever',
    async (timeoutMs) => {
      const { locks, faults, requests, pass } = sharded()
      faults.set('lock:a', unreachable)
      const failed = locks.lock('a', { timeoutMs }).catch(({ code }) => code)
      await pass(22_000)
      expect(await failed).toBe('LOCK_UNREACHABLE')
      requests.length = 0
      await pass(10_000)
      expect(new Set(requests)).toEqual(new Set(['ping engine']))
    },
  )

  it.each([unreachable, silent])(
    'a release waits for the engine until the lease would have been lost: %#',
    async (fault) => {
      const { locks, faults, pass } = sharded()
      const lease = await locks.lock('a')
      faults.set('lock:a', fault)
      const closing = lease.close()
      await pass(9_800)
      expect(await stateOf(closing)).toBe('pending')
      await pass(100)
      expect(await stateOf(closing)).toBe('resolved')
    },
  )

  it('nothing is sent after close, although a release has not been confirmed', async () => {
    const { locks, faults, requests, pass } = sharded()
    const lease = await locks.lock('a')
    faults.set('lock:a', unreachable)
    void lease.close()
    await locks.close()
    requests.length = 0
    await pass(30_000)
    expect(requests).toEqual([])
  })
})
