import { describe, expect, it } from 'vitest'
import { seededRandom, VirtualTime } from '../../sim/simulator/index.ts'
import type { FencedLease } from '../../src/lock/index.ts'
import { LOCK_DEFAULTS } from '../../src/lock/options.ts'
import { QueueLocks } from '../../src/lock/recipes/queue-locks.ts'
import { RECHECK_MS_MAX } from '../../src/lock/recipes/recheck.ts'
import { engineError } from '../../src/platform/engines/index.ts'
import { emittedWarnings } from '../mq/emitted-warnings.ts'
import { SimulatedEngine } from './simulated-engine.ts'
import { SimulatedProcess } from './simulated-process.ts'

const TTL_MS = 1_000
const EVENTS_MAX = 5_000

/** An engine and its processes; time passes only where the test lets it. */
class Stage {
  readonly time = new VirtualTime()
  readonly engine = new SimulatedEngine(this.time, seededRandom(1))
  /** The error with which the engine refuses new sessions. */
  refusal: Error | undefined

  join(): { readonly process: SimulatedProcess; readonly locks: QueueLocks } {
    const process = new SimulatedProcess(this.time, this.engine.random)
    const engine = this.engine.openedBy(process)
    const open = (ttlMs: number) => (this.refusal ? Promise.reject(this.refusal) : engine.open(ttlMs))
    const awaitsPrimary = (error) => error.message === 'read-only'
    const options = { ...LOCK_DEFAULTS, ttlMs: TTL_MS, timeoutMs: 60_000 }
    return { process, locks: new QueueLocks({ ...engine, open, awaitsPrimary }, options, process) }
  }

  async settled<Result>(work: Promise<Result>): Promise<Result> {
    let isDone = false
    void Promise.allSettled([work]).then(() => {
      isDone = true
    })
    await this.time.run(
      () => new Promise((turn) => setImmediate(turn)),
      EVENTS_MAX,
      () => isDone,
    )
    expect(isDone, 'it comes to an end').toBe(true)
    return await work
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.time.after(ms, resolve))
  }

  run(ms: number): Promise<void> {
    return this.settled(this.sleep(ms))
  }
}

const untilEnded = ({ signal }: FencedLease): Promise<unknown> =>
  new Promise((resolve) => signal.addEventListener('abort', resolve))

/** Leads until its first term ends, and finishes in the second: with 2, or with the error. */
function leadTwice(locks: QueueLocks): Promise<unknown> {
  let terms = 0
  return locks
    .lead('leader', async (term) => (++terms === 1 ? await untilEnded(term) : terms))
    .catch((error) => error)
}

describe('a caller that loses its session half-way', () => {
  it('takes all of several locks anew', async () => {
    const stage = new Stage()
    const [one, other] = [stage.join(), stage.join()]
    const b = await stage.settled(other.locks.lock('b'))
    const taking = one.locks.lockAll(['a', 'b'])
    await stage.run(TTL_MS)
    one.process.freeze(2 * TTL_MS)
    const a = await stage.settled(other.locks.lock('a'))
    await stage.settled(b.close())
    await stage.run(3 * TTL_MS)
    // Holding b while waiting for a would deadlock with a caller that acquires them in order.
    await stage.settled(other.locks.lock('b').then((lease) => Promise.all([lease.close(), a.close()])))
    const { leases } = await stage.settled(taking)
    expect(leases.map((lease) => lease.isHeld())).toEqual([true, true])
  })

  it('gets no worker id that it has lost', async () => {
    const stage = new Stage()
    const { process, locks } = stage.join()
    const store = stage.engine.store.bind(stage.engine)
    stage.engine.store = (...record) => {
      stage.engine.store = store
      process.freeze(2 * TTL_MS)
      return store(...record)
    }
    expect((await stage.settled(locks.workerNumber('order', { count: 1 }))).isHeld()).toBe(true)
  })
})

describe('no caller waits longer than its timeout', () => {
  it.each([0, 500])('for a worker id while all are taken: %i ms', async (timeoutMs) => {
    const stage = new Stage()
    const { locks } = stage.join()
    const take = () => stage.settled(locks.workerNumber('order', { count: 1, timeoutMs }))
    await take()
    await expect(take()).rejects.toMatchObject({ code: 'LOCK_TIMEOUT' })
  })

  it('for a worker id that is being acquired, which is then free again', async () => {
    const stage = new Stage()
    const { locks } = stage.join()
    const stop = new AbortController()
    const store = stage.engine.store.bind(stage.engine)
    stage.engine.store = (...record) => {
      stop.abort(new Error('enough'))
      return store(...record)
    }
    const taking = locks.workerNumber('order', { count: 1, signal: stop.signal })
    await expect(stage.settled(taking)).rejects.toThrow('enough')
    expect((await stage.settled(locks.workerNumber('order', { count: 1 }))).number).toBe(0)
  })

  it.each([0, 500])('for a lock that its owner is already asking for: %i ms', async (timeoutMs) => {
    const stage = new Stage()
    const { locks } = stage.join()
    const twice = (owner: string) =>
      [locks.lock('a', { owner }), locks.lock('a', { owner, timeoutMs })] as const
    const held = await stage.settled(Promise.all(twice('alice')))
    const [slow, hasty] = twice('bob')
    await expect(stage.settled(hasty)).rejects.toMatchObject({ code: 'LOCK_TIMEOUT' })
    await stage.settled(Promise.all([slow, ...held.map((lease) => lease.close())]))
    await stage.settled(Promise.all(twice('bob')))
  })
})

describe('a candidate', () => {
  it('campaigns again after an outage, and keeps its process alive until then', async () => {
    const stage = new Stage()
    const { process, locks } = stage.join()
    const leading = leadTwice(locks)
    await stage.run(TTL_MS)
    stage.engine.faults = 100
    await stage.run(10 * TTL_MS)
    const { keptAlive } = process
    stage.engine.faults = 0
    expect(await stage.settled(leading)).toBe(2)
    expect([keptAlive, process.keptAlive]).toEqual([1, 0])
  })

  it('waits for longer than a timer can', async () => {
    const stage = new Stage()
    const options = { ttlMs: 2 ** 30 }
    const holder = await stage.settled(stage.join().locks.lock('leader', options))
    const { process, locks } = stage.join()
    // Fifty days of periodic re-checks would be too many events.
    const after = process.timers.after.bind(process.timers)
    process.timers.after = (ms, action) => after(ms === RECHECK_MS_MAX ? 2 ** 28 : ms, action)
    const leading = locks.lead('leader', async () => 'elected', options).catch((error) => error)
    await stage.run(2 ** 32)
    await stage.settled(holder.close())
    expect(await stage.settled(leading)).toBe('elected')
  })

  it.each([0, 3_000])('gives up in an outage after a timeoutMs of %i', async (timeoutMs) => {
    const stage = new Stage()
    stage.engine.faults = 100
    const leading = stage.join().locks.lead('leader', untilEnded, { timeoutMs })
    await expect(stage.settled(leading)).rejects.toMatchObject({ code: 'LOCK_UNREACHABLE' })
    expect(Math.round(stage.time.nowMs / 1_000)).toBe(timeoutMs / 1_000)
  })

  it('fails at once if the engine refuses it from the start', async () => {
    const stage = new Stage()
    stage.refusal = engineError('ENGINE_REFUSED', 'wrong password')
    expect(await stage.settled(leadTwice(stage.join().locks))).toMatchObject({ cause: stage.refusal })
    expect(stage.time.nowMs).toBe(0)
  })

  it.each([
    [10_000, 2],
    [100_000, expect.objectContaining({ code: 'LOCK_UNREACHABLE' })],
  ])('retries later refusals for a minute: %i ms', async (forMs, end) => {
    const stage = new Stage()
    const { process, locks } = stage.join()
    const leading = leadTwice(locks)
    await stage.run(TTL_MS)
    process.freeze(2 * TTL_MS)
    stage.refusal = engineError('ENGINE_REFUSED', 'starting up')
    await stage.run(forMs)
    stage.refusal = undefined
    expect(await stage.settled(leading)).toEqual(end)
  })

  it('waits out read-only maintenance, and warns once a minute', async () => {
    const warnings = emittedWarnings()
    const stage = new Stage()
    const { process, locks } = stage.join()
    const leading = leadTwice(locks)
    await stage.run(TTL_MS)
    process.freeze(2 * TTL_MS)
    stage.refusal = engineError('ENGINE_REFUSED', 'read-only')
    await stage.run(150_000)
    stage.refusal = undefined
    expect(await stage.settled(leading)).toBe(2)
    expect(warnings.filter(({ type }) => type === 'FenbuElection')).toHaveLength(2)
  })

  it('that is aborted has no successor before its work has ended', async () => {
    const stage = new Stage()
    const stop = new AbortController()
    const events: string[] = []
    const work = async (term: FencedLease): Promise<void> => {
      await untilEnded(term)
      events.push(`held: ${term.isHeld()}`)
      await stage.sleep(3 * TTL_MS)
      events.push('ended')
    }
    const first = stage
      .join()
      .locks.lead('leader', work, { signal: stop.signal })
      .catch((error) => error)
    await stage.run(TTL_MS)
    const second = stage.join().locks.lead('leader', async () => events.push('successor'))
    stop.abort(new Error('shutdown'))
    const [reason] = await stage.settled(Promise.all([first, second]))
    expect(events).toEqual(['held: false', 'ended', 'successor'])
    expect(reason).toBe(stop.signal.reason)
  })
})

describe('a counter', () => {
  it('gives each of many concurrent callers its own value, in a few requests', async () => {
    const stage = new Stage()
    const { locks } = stage.join()
    const amounts = Array.from({ length: 150 }, (_, at) => at + 1)
    const sums = await stage.settled(Promise.all(amounts.map((by) => locks.counter('c').add(by))))
    expect(sums).toEqual(amounts.map((by) => (by * (by + 1)) / 2))
    expect(stage.engine.requests).toBeLessThan(10)
  })

  it('fails all waiting callers in an outage, and continues afterwards', async () => {
    const stage = new Stage()
    const counter = stage.join().locks.counter('c')
    stage.engine.faults = 100
    const adding = [1, 2, 3].map((by) => counter.add(by).catch(({ code }) => code))
    expect(await stage.settled(Promise.all(adding))).toEqual(Array(3).fill('LOCK_UNREACHABLE'))
    stage.engine.faults = 0
    expect(await stage.settled(counter.add(1))).toBe(1)
  })
})

describe('a leader whose locks are closed', () => {
  it('is notified, and has no successor before its work has ended', async () => {
    const stage = new Stage()
    const { locks } = stage.join()
    const story: string[] = []
    const leading = locks.lead('leader', async (term) => {
      await untilEnded(term)
      story.push(term.signal.reason.code)
      await stage.sleep(TTL_MS * 0.8)
      story.push('work ends')
    })
    await stage.run(TTL_MS)
    const next = stage.join().locks.lead('leader', async () => story.push('successor'))
    await stage.run(TTL_MS)
    const [end] = await stage.settled(Promise.allSettled([leading, locks.close(), next]))
    expect(story).toEqual(['LOCK_CLOSED', 'work ends', 'successor'])
    expect(end).toMatchObject({ reason: { code: 'LOCK_CLOSED' } })
  })

  it('by its own work does not wait for itself for ever', async () => {
    const stage = new Stage()
    const { locks } = stage.join()
    const leading = locks.lead('leader', () => locks.close())
    await expect(stage.settled(leading)).rejects.toMatchObject({ code: 'LOCK_CLOSED' })
  })
})

it('a lease whose signal is first asked for after its end says why it ended', async () => {
  const stage = new Stage()
  const { process, locks } = stage.join()
  const leases = await stage.settled(Promise.all([locks.lock('closed'), locks.lock('lost')]))
  await stage.settled(leases[0].close())
  process.freeze(2 * TTL_MS)
  await stage.run(3 * TTL_MS)
  await stage.settled(leases[1].close())
  expect(leases.map(({ signal }) => signal.reason.code)).toEqual(['LOCK_RELEASED', 'LOCK_LOST'])
})
