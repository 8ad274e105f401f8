import { describe, expect, it } from 'vitest'
import { type GuardEvent, govern, type RunContext } from '../../src/governance/index.ts'
import { deferred, FakeWorld, settled } from './fake-world.ts'
import { seededRandom } from './random.ts'

const HEDGE = { hedge: { delayMs: 50 } }

describe('a guard that hedges', () => {
  it('calls a slow function a second time, takes the first answer, and aborts the other', async () => {
    const world = new FakeWorld()
    const events: GuardEvent[] = []
    const guard = govern(
      { ...HEDGE, fallback: { type: 'last-good' }, on: (event) => events.push(event) },
      world,
    )
    const calls = new Calls()
    const run = guard.run(calls.make, { key: 'anna' })
    await world.passed(49)
    expect(calls.begun).toEqual([1])
    await world.passed(1)
    expect(calls.begun).toEqual([1, 2])
    calls.answer(2)
    expect(await run).toBe('answer 2')
    expect(calls.aborted).toEqual([1])
    expect(events).toEqual([{ type: 'hedge', key: 'anna', attempt: 2 }])
    expect(guard.status()).toMatchObject({ calls: 1, hedges: 1, succeeded: 1, failed: 0, aborted: 0 })
    expect(world.pending).toBe(0)
  })

  it('calls a fast one once, and one that failed not beside itself', async () => {
    const world = new FakeWorld()
    const guard = govern(HEDGE, world)
    expect(await guard.run(() => 'fast')).toBe('fast')
    await expect(guard.run(() => Promise.reject(new Error('down')))).rejects.toThrow('down')
    await world.passed(50)
    expect(guard.status()).toMatchObject({ calls: 2, hedges: 0, succeeded: 1, failed: 1 })
  })

  it('waits for the other one when one fails, and rejects with the first error when both do', async () => {
    const world = new FakeWorld()
    const guard = govern(HEDGE, world)
    const calls = new Calls()
    const rescued = guard.run(calls.make)
    await world.passed(50)
    calls.fail(2)
    await settled()
    calls.answer(1)
    expect(await rescued).toBe('answer 1')
    const lost = new Calls()
    const run = guard.run(lost.make).catch(String)
    await world.passed(50)
    lost.fail(1)
    await settled()
    lost.fail(2)
    expect(await run).toBe('Error: failure 1')
    expect(guard.status()).toMatchObject({ hedges: 2, succeeded: 1, failed: 3 })
  })

  it('goes on with the first one when the second is refused', async () => {
    const world = new FakeWorld()
    const guard = govern({ ...HEDGE, bulkhead: { maxConcurrent: 1 } }, world)
    const calls = new Calls()
    const run = guard.run(calls.make)
    await world.passed(50)
    calls.answer(1)
    expect(await run).toBe('answer 1')
    expect(calls.begun).toEqual([1])
    expect(guard.status()).toMatchObject({ succeeded: 1, refused: { GOVERNANCE_BULKHEAD_FULL: 1 } })
  })

  it('ends both on a timeout or an abort, and counts that once', async () => {
    const world = new FakeWorld()
    const guard = govern({ ...HEDGE, timeoutMs: 100 }, world)
    const late = new Calls()
    const run = guard.run(late.make).catch((error: unknown) => error)
    await world.passed(50)
    await world.passed(50)
    expect(await run).toMatchObject({ code: 'GOVERNANCE_TIMEOUT', outcome: 'unknown' })
    const unwanted = new Calls()
    const caller = new AbortController()
    const given = guard.run(unwanted.make, { signal: caller.signal }).catch(String)
    await world.passed(50)
    caller.abort(new Error('enough'))
    expect(await given).toBe('Error: enough')
    expect([late.aborted, unwanted.aborted]).toEqual([
      [1, 2],
      [1, 2],
    ])
    expect(guard.status()).toMatchObject({ hedges: 2, timedOut: 1, aborted: 1, failed: 0 })
    expect(world.pending).toBe(0)
  })

  it('retries after both have failed, and passes the attempt number to the function', async () => {
    const world = new FakeWorld()
    const guard = govern({ ...HEDGE, retry: { when: () => true, delayMs: 10 } }, world)
    const calls = new Calls()
    const run = guard.run(calls.make)
    await world.passed(50)
    calls.fail(1)
    calls.fail(2)
    await settled()
    await world.passed(10)
    calls.answer(3)
    expect(await run).toBe('answer 3')
    expect(calls.begun).toEqual([1, 2, 3])
  })

  it('adds no more calls than the budget of retries allows', async () => {
    const world = new FakeWorld()
    const guard = govern({ ...HEDGE, retry: { budget: { ratio: 0.1, minPerSecond: 0 } } }, world)
    for (let call = 0; call < 50; call++) {
      const calls = new Calls()
      const run = guard.run(calls.make)
      await world.passed(50)
      calls.answer(1)
      await run
    }
    expect(guard.status().hedges).toBe(5)
  })

  it('hedges by a percentile as many calls as that says', async () => {
    const world = new FakeWorld()
    const guard = govern({ hedge: { percentile: 0.9 }, retry: { budget: { ratio: 1 } } }, world)
    const random = seededRandom(7)
    const took = ({ signal }: RunContext): Promise<void> =>
      new Promise((resolve) => {
        const drawn = random() / 2 ** 32
        const timer = world.timers.after(drawn < 0.08 ? 1_000 : -10 * Math.log(drawn), resolve)
        signal.addEventListener('abort', () => timer.cancel())
      })
    const calls = 1_600
    let early = 0
    for (let call = 0; call < calls; call++) {
      const run = guard.run(took)
      while (world.pending > 0) await world.passedToNext()
      await run
      // What was measured half a minute ago is forgotten.
      world.pass(150)
      if (call === calls / 2) early = guard.status().hedges
    }
    expect((guard.status().hedges - early) / (calls / 2)).toBeGreaterThan(0.07)
    expect((guard.status().hedges - early) / (calls / 2)).toBeLessThan(0.13)
  })

  it('refuses a delay that the time limit never reaches', () => {
    expect(() => govern({ ...HEDGE, timeoutMs: 50 })).toThrow('no second attempt would ever begin')
    expect(() => govern({ hedge: { delayMs: 5, percentile: 0.5 } })).toThrow('exclude each other')
  })
})

/** The calls of one function, each of which ends when the test says how. */
class Calls {
  readonly begun: number[] = []
  readonly aborted: number[] = []
  readonly #ends = new Map<number, ReturnType<typeof deferred<string>>>()

  readonly make = ({ attempt, signal }: RunContext): Promise<string> => {
    this.begun.push(attempt)
    signal.addEventListener('abort', () => this.aborted.push(attempt))
    const end = deferred<string>()
    this.#ends.set(attempt, end)
    return end.promise
  }

  answer(attempt: number): void {
    this.#ends.get(attempt)!.resolve(`answer ${attempt}`)
  }

  fail(attempt: number): void {
    this.#ends.get(attempt)!.resolve(Promise.reject(new Error(`failure ${attempt}`)) as never)
  }
}
