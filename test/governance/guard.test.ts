import { describe, expect, it } from 'vitest'
import { GovernanceRefusal, type GuardEvent, type GuardOptions, govern } from '../../src/governance/index.ts'
import { FenbuError } from '../../src/platform/base/index.ts'
import { deferred, FakeWorld, settled } from './fake-world.ts'

const answer = async (): Promise<string> => 'ok'
const fail = async (): Promise<string> => {
  throw new Error('down')
}

describe('a guard', () => {
  it('without options does nothing but call', async () => {
    const guard = govern({})
    expect(await guard.run(answer)).toBe('ok')
    expect(await guard.run(() => 7)).toBe(7)
    await expect(guard.run(fail)).rejects.toThrow('down')
    await expect(
      guard.run(() => {
        throw new Error('at once')
      }),
    ).rejects.toThrow('at once')
    expect(guard.status()).toMatchObject({ calls: 4, succeeded: 2, failed: 2 })
  })

  it('refuses a call above a limit before the function runs, with a retry-after period', async () => {
    const world = new FakeWorld()
    const events: GuardEvent[] = []
    const guard = govern(
      { name: 'stock', limit: { type: 'token-bucket', perSecond: 2, burst: 1 }, on: (e) => events.push(e) },
      world,
    )
    await guard.run(answer)
    const refusal = await guard.run(neverCalled).catch((error: unknown) => error)
    expect(refusal).toBeInstanceOf(GovernanceRefusal)
    expect(refusal).toMatchObject({
      name: 'FenbuError',
      code: 'GOVERNANCE_LIMITED',
      outcome: 'not-executed',
      retryAfterMs: 500,
      message: 'stock: the token-bucket limit is reached; try again in 500 ms',
    })
    expect(events).toEqual([{ type: 'refused', code: 'GOVERNANCE_LIMITED', key: '', retryAfterMs: 500 }])
    world.pass(500)
    expect(await guard.run(answer)).toBe('ok')
    expect(guard.status().refused).toMatchObject({ GOVERNANCE_LIMITED: 1 })
  })

  it('limits each key by itself, and wants to know the key', async () => {
    const world = new FakeWorld()
    const guard = govern({ limit: { type: 'sliding-window', permits: 1, keysMax: 10 } }, world)
    await guard.run(answer, { key: 'anna' })
    await guard.run(answer, { key: 'bo' })
    await expect(guard.run(neverCalled, { key: 'anna' })).rejects.toThrow('limit of "anna" is reached')
    await expect(guard.run(neverCalled)).rejects.toMatchObject({ code: 'OPTION_INVALID' })
    expect(guard.status().keys).toEqual([2])
  })

  it('applies several limits, and takes no shared permit for a call that its per-key limit refuses', async () => {
    const limit: GuardOptions['limit'] = [
      { type: 'token-bucket', perSecond: 10, burst: 2 },
      { type: 'sliding-window', permits: 1, keysMax: 10 },
    ]
    const guard = govern({ limit }, new FakeWorld())
    await guard.run(answer, { key: 'anna' })
    await expect(guard.run(neverCalled, { key: 'anna' })).rejects.toThrow('sliding-window limit of "anna"')
    expect(await guard.run(answer, { key: 'bo' })).toBe('ok')
    await expect(guard.run(neverCalled, { key: 'cy' })).rejects.toThrow('token-bucket limit')
  })

  it('delays paced calls until their slot', async () => {
    const world = new FakeWorld()
    const guard = govern({ limit: { type: 'pacing', perSecond: 10 } }, world)
    const started: number[] = []
    const runs = [0, 1, 2].map(() => guard.run(() => started.push(world.nowMs)))
    for (let step = 0; step < 25; step++) await world.passed(10)
    await Promise.all(runs)
    expect(started).toEqual([0, 100, 200])
  })

  it('ends a wait when the caller gives up, with the reason of the caller', async () => {
    const world = new FakeWorld()
    const guard = govern({ limit: { type: 'pacing', perSecond: 10 }, bulkhead: { maxConcurrent: 1 } }, world)
    await guard.run(answer)
    const controller = new AbortController()
    const waiting = guard.run(neverCalled, { signal: controller.signal })
    controller.abort(new Error('enough'))
    await expect(waiting).rejects.toThrow('enough')
    expect(guard.status()).toMatchObject({ aborted: 1, bulkhead: { running: 0, queued: 0 } })
    expect(world.pending).toBe(0)
    await expect(guard.run(neverCalled, { signal: controller.signal })).rejects.toThrow('enough')
  })
})

describe('a guard with a time limit', () => {
  it('aborts the signal of the function and rejects, whether the function listens or not', async () => {
    const world = new FakeWorld()
    const guard = govern({ timeoutMs: 100, bulkhead: { maxConcurrent: 1 } }, world)
    let seen: AbortSignal | undefined
    const stuck = deferred<string>()
    const run = guard.run(({ signal }) => {
      seen = signal
      return stuck.promise
    })
    world.pass(100)
    await expect(run).rejects.toMatchObject({ code: 'GOVERNANCE_TIMEOUT', outcome: 'unknown' })
    expect(seen?.aborted).toBe(true)
    expect(guard.status()).toMatchObject({ timedOut: 1, bulkhead: { running: 1 } })
    await expect(guard.run(neverCalled)).rejects.toMatchObject({ code: 'GOVERNANCE_BULKHEAD_FULL' })
    stuck.resolve('late')
    await settled()
    expect(guard.status().bulkhead?.running).toBe(0)
  })

  it('reports a call that timed out while it was paced as not executed', async () => {
    const world = new FakeWorld()
    const guard = govern({ timeoutMs: 100, limit: { type: 'pacing', perSecond: 2 } }, world)
    await guard.run(answer)
    const run = guard.run(neverCalled)
    world.pass(100)
    await expect(run).rejects.toMatchObject({ code: 'GOVERNANCE_TIMEOUT', outcome: 'not-executed' })
  })

  it('leaves no timer behind', async () => {
    const world = new FakeWorld()
    await govern({ timeoutMs: 100 }, world).run(answer)
    expect(world.pending).toBe(0)
  })
})

describe('a guard with a bulkhead', () => {
  it('queues calls in order, and refuses those above maxQueued or maxWaitMs', async () => {
    const world = new FakeWorld()
    const guard = govern({ bulkhead: { maxConcurrent: 1, maxQueued: 2, maxWaitMs: 50 } }, world)
    const first = deferred<string>()
    const runs = [guard.run(() => first.promise), guard.run(() => 'second')]
    world.pass(30)
    const third = guard.run(() => 'third')
    await expect(guard.run(neverCalled)).rejects.toThrow('1 calls are in flight and 2 waiting')
    first.resolve('first')
    expect(await runs[0]).toBe('first')
    expect(await runs[1]).toBe('second')
    expect(await third).toBe('third')
    const stuck = guard.run(() => new Promise<string>(() => {}))
    const late = guard.run(neverCalled)
    world.pass(50)
    await expect(late).rejects.toMatchObject({ code: 'GOVERNANCE_BULKHEAD_FULL', outcome: 'not-executed' })
    expect(guard.status().bulkhead).toEqual({ running: 1, queued: 0 })
    expect(stuck).toBeInstanceOf(Promise)
  })
})

it('releases the permit of a call that a later check refuses', async () => {
  const guard = govern({ bulkhead: { maxConcurrent: 2 }, adaptive: { initialLimit: 1, minLimit: 1 } })
  const first = deferred<string>()
  const run = guard.run(() => first.promise)
  await expect(guard.run(neverCalled)).rejects.toMatchObject({ code: 'GOVERNANCE_OVERLOADED' })
  expect(guard.status().bulkhead).toEqual({ running: 1, queued: 0 })
  first.resolve('done')
  await run
})

describe('a guard with a breaker', () => {
  const BREAKER = { minCalls: 2, openMs: 1_000, probes: 1 }

  it('fails fast while it is open, tries again, and reports each change', async () => {
    const world = new FakeWorld()
    const events: GuardEvent[] = []
    const guard = govern({ breaker: BREAKER, on: (event) => events.push(event) }, world)
    for (let call = 0; call < 2; call++) await expect(guard.run(fail)).rejects.toThrow('down')
    await expect(guard.run(neverCalled)).rejects.toMatchObject({
      code: 'GOVERNANCE_BREAKER_OPEN',
      retryAfterMs: 1_000,
    })
    world.pass(1_000)
    expect(await guard.run(answer)).toBe('ok')
    expect(guard.status().breaker).toBe('closed')
    expect(events.filter(({ type }) => type === 'breaker')).toEqual([
      { type: 'breaker', from: 'closed', to: 'open' },
      { type: 'breaker', from: 'open', to: 'half-open' },
      { type: 'breaker', from: 'half-open', to: 'closed' },
    ])
  })

  it('refuses before a call spends a permit or waits', async () => {
    const world = new FakeWorld()
    const guard = govern({ breaker: BREAKER, limit: { type: 'token-bucket', perSecond: 1, burst: 3 } }, world)
    for (let call = 0; call < 2; call++) await expect(guard.run(fail)).rejects.toThrow('down')
    for (let call = 0; call < 9; call++)
      await expect(guard.run(neverCalled)).rejects.toMatchObject({ code: 'GOVERNANCE_BREAKER_OPEN' })
    expect(guard.status().refused).toMatchObject({ GOVERNANCE_BREAKER_OPEN: 9, GOVERNANCE_LIMITED: 0 })
  })

  const httpException = (status: number): Error =>
    Object.assign(new Error('refused'), { getStatus: () => status, getResponse: () => ({}) })

  it.each([
    ['an HttpException below 500', 'closed', httpException(404)],
    [
      'an HttpException of another service',
      'closed',
      new FenbuError('RPC_HTTP_EXCEPTION', 'unknown', 'refused'),
    ],
    ['an HttpException from 500 on', 'open', httpException(503)],
  ])('after %s, the breaker is %s', async (_what, state, error) => {
    const guard = govern({ breaker: BREAKER }, new FakeWorld())
    for (let call = 0; call < 30; call++) await guard.run(() => Promise.reject(error)).catch(() => {})
    expect(guard.status().breaker).toBe(state)
  })

  it('counts time-outs as failures, what isFailure excuses as success, and given up calls not at all', async () => {
    const world = new FakeWorld()
    const guard = govern({ breaker: BREAKER, timeoutMs: 100, isFailure: isNot('not found') }, world)
    for (let call = 0; call < 5; call++)
      await expect(guard.run(() => Promise.reject(new Error('not found')))).rejects.toThrow('not found')
    for (let call = 0; call < 5; call++) {
      const controller = new AbortController()
      const run = guard.run(() => new Promise(() => {}), { signal: controller.signal })
      controller.abort()
      await expect(run).rejects.toThrow('aborted')
    }
    expect(guard.status()).toMatchObject({ breaker: 'closed', failed: 5, aborted: 5 })
    for (let call = 0; call < 5; call++) {
      const run = guard.run(() => new Promise(() => {}))
      world.pass(100)
      await expect(run).rejects.toMatchObject({ code: 'GOVERNANCE_TIMEOUT' })
    }
    expect(guard.status().breaker).toBe('open')
  })
})

describe('a guard against overload', () => {
  it('sheds what is less important first', async () => {
    const world = new FakeWorld()
    world.delayMs = 1_000
    const guard = govern({ shedding: {} }, world)
    await expect(guard.run(neverCalled)).rejects.toMatchObject({ code: 'GOVERNANCE_OVERLOADED' })
    expect(await guard.run(answer, { priority: 'high' })).toBe('ok')
    await expect(guard.run(answer, { priority: 'urgent' as never })).rejects.toThrow('high, normal, low')
  })

  it('refuses calls above the adaptive concurrency limit', async () => {
    const guard = govern({ adaptive: { initialLimit: 4 } }, new FakeWorld())
    const ends = [1, 2, 3, 4].map(() => deferred<string>())
    const runs = ends.map((end) => guard.run(() => end.promise, { priority: 'high' }))
    await expect(guard.run(neverCalled)).rejects.toMatchObject({ code: 'GOVERNANCE_OVERLOADED' })
    for (const end of ends) end.resolve('done')
    await Promise.all(runs)
    expect(guard.status().adaptive).toEqual({ limit: 4, inFlight: 0 })
  })

  it('measures by itself how late the event loop is', async () => {
    expect(await govern({ shedding: {} }).run(answer)).toBe('ok')
  })
})

describe('a fallback', () => {
  it('answers a refused or failed call with a value or by a function that knows the error', async () => {
    const value = govern({ fallback: { type: 'value', value: 0 } })
    expect(await value.run(fail)).toBe(0)
    const call = govern({ fallback: { type: 'call', call: (error, key) => `${key}: ${String(error)}` } })
    expect(await call.run(fail, { key: 'sku-1' })).toBe('sku-1: Error: down')
    expect(call.status()).toMatchObject({ failed: 1, fallbacks: 1 })
  })

  it('can be the last good answer, as long as it is not too old', async () => {
    const world = new FakeWorld()
    const guard = govern<string>({ fallback: { type: 'last-good', maxAgeMs: 1_000 } }, world)
    await expect(guard.run(fail, { key: 'a' })).rejects.toThrow('down')
    await guard.run(async () => 'fresh', { key: 'a' })
    expect(await guard.run(fail, { key: 'a' })).toBe('fresh')
    await expect(guard.run(fail, { key: 'b' })).rejects.toThrow('down')
    world.pass(1_001)
    await expect(guard.run(fail, { key: 'a' })).rejects.toThrow('down')
  })

  it('leaves errors alone that it was not made for, and callers who gave up', async () => {
    const guard = govern({ fallback: { type: 'value', value: 0 }, fallbackWhen: isNot('down') })
    await expect(guard.run(fail)).rejects.toThrow('down')
    const signal = AbortSignal.abort(new Error('enough'))
    await expect(govern({ fallback: { type: 'value', value: 0 } }).run(answer, { signal })).rejects.toThrow(
      'enough',
    )
  })

  it('is not a mock, which answers without any call', async () => {
    const guard = govern({ mock: { type: 'value', value: 'mock' } })
    expect(await guard.run(neverCalled)).toBe('mock')
    expect(guard.status()).toMatchObject({ calls: 1, mocked: 1 })
  })
})

describe('options of a guard', () => {
  it.each<[object, RegExp]>([
    [{ limits: {} }, /no option "limits"/],
    [{ limit: [] }, /govern.limit is an array; allowed: one limit, or a list/],
    [{ limit: [{ type: 'pacing', perSecond: 'x' }] }, /govern.limit\[0\].perSecond is "x"/],
    [{ limit: { type: 'pacing', perSecond: 0 } }, /limit admits nothing/],
    [{ bulkhead: { maxConcurrent: 0 } }, /bulkhead.maxConcurrent is 0/],
    [{ breaker: { slowCallMs: 500 }, timeoutMs: 400 }, /every slow call would time out first/],
    [{ breaker: true }, /govern.breaker is true; allowed: an object/],
    [{ timeoutMs: 0 }, /govern.timeoutMs is 0/],
    [{ fallback: { type: 'value', call: answer } }, /no option "call"/],
    [{ fallback: { type: 'call' } }, /govern.fallback.call is undefined/],
    [{ fallback: { type: 'last-good', entriesMax: 0 } }, /govern.fallback.entriesMax is 0/],
    [{ fallbackWhen: isNot('x') }, /fallbackWhen without fallback/],
    [{ isFailure: 'yes' }, /govern.isFailure is "yes"/],
  ])('%j are refused, and the message says what is allowed', (options, message) => {
    expect(() => govern(options)).toThrow(message)
  })
})

describe('a guard that retries', () => {
  const flaky = (failures: number, error: unknown): { fn: () => Promise<string>; calls: () => number } => {
    let calls = 0
    return {
      fn: async () => {
        if (++calls <= failures) throw error
        return 'ok'
      },
      calls: () => calls,
    }
  }
  const busy = new FenbuError('TEST_BUSY', 'not-executed', 'busy')

  it('retries what certainly did not run, with exponential backoff and jitter', async () => {
    const world = new FakeWorld()
    const events: GuardEvent[] = []
    const guard = govern(
      {
        limit: { type: 'sliding-window', permits: 9, keysMax: 9 },
        retry: { delayMs: 100 },
        on: (event) => events.push(event),
      },
      world,
    )
    const { fn, calls } = flaky(2, busy)
    const answered = guard.run(fn, { key: 'anna' })
    await settled()
    await world.passed(74)
    expect(calls()).toBe(1)
    await world.passed(1)
    expect(calls()).toBe(2)
    await world.passed(150)
    expect(await answered).toBe('ok')
    expect(events).toEqual([
      { type: 'retry', key: 'anna', attempt: 2, afterMs: 75, error: busy },
      { type: 'retry', key: 'anna', attempt: 3, afterMs: 150, error: busy },
    ])
    expect(guard.status()).toMatchObject({ calls: 1, retries: 2, failed: 2, succeeded: 1 })
  })

  it('does not retry what may have run, unless `when` allows it', async () => {
    const world = new FakeWorld()
    const { fn, calls } = flaky(1, new Error('lost'))
    await expect(govern({ retry: {} }, world).run(fn)).rejects.toThrow('lost')
    expect(calls()).toBe(1)
    const again = flaky(1, new Error('lost'))
    const answered = govern({ retry: { when: () => true } }, world).run(again.fn)
    await settled()
    await world.passed(50)
    expect(await answered).toBe('ok')
  })

  it('does not retry its own refusals', async () => {
    const guard = govern({
      limit: { type: 'sliding-window', permits: 1 },
      retry: { when: () => true },
    })
    await guard.run(answer)
    await expect(guard.run(neverCalled)).rejects.toMatchObject({ code: 'GOVERNANCE_LIMITED' })
    expect(guard.status().retries).toBe(0)
  })

  it('waits as long as the error says, and not beyond the time for all attempts', async () => {
    const world = new FakeWorld()
    const late = Object.assign(new Error('later'), { retryAfterMs: 500 })
    const guard = govern({ timeoutMs: 800, retry: { when: () => true } }, world)
    const { fn, calls } = flaky(2, late)
    const failed = guard.run(fn).catch((error: unknown) => error)
    await settled()
    await world.passed(499)
    expect(calls()).toBe(1)
    await world.passed(1)
    expect(await failed).toBe(late)
    expect(calls()).toBe(2)
    expect(world.pending).toBe(0)
  })

  it('gives the last attempt only what is left of the time', async () => {
    const world = new FakeWorld()
    const guard = govern({ timeoutMs: 100, retry: { delayMs: 60 } }, world)
    let calls = 0
    const failed = guard.run(() => (++calls === 1 ? Promise.reject(busy) : new Promise(() => {})))
    const rejection = failed.catch((error: unknown) => error)
    await settled()
    await world.passed(45)
    expect(calls).toBe(2)
    await world.passed(55)
    expect(await rejection).toMatchObject({ code: 'GOVERNANCE_TIMEOUT', outcome: 'unknown' })
    expect(world.pending).toBe(0)
  })

  it('stops when its budget is used up, and at once when the caller gives up', async () => {
    const world = new FakeWorld()
    const guard = govern({ retry: { budget: { ratio: 0, minPerSecond: 0 } } }, world)
    await expect(guard.run(flaky(1, busy).fn)).rejects.toBe(busy)
    const caller = new AbortController()
    const waiting = govern({ retry: {} }, world).run(flaky(1, busy).fn, { signal: caller.signal })
    await settled()
    caller.abort(new Error('gone'))
    await expect(waiting).rejects.toThrow('gone')
    expect(world.pending).toBe(0)
  })

  it('refuses options that it does not know', () => {
    expect(() => govern({ retry: { retries: 11 } })).toThrow('a whole number from 0 to 10')
    expect(() => govern({ retry: { when: 7 as never } })).toThrow('a function')
  })
})

function neverCalled(): never {
  throw new Error('was not to be called')
}

function isNot(message: string): (error: unknown) => boolean {
  return (error) => !(error instanceof Error && error.message === message)
}
