import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import {
  AdaptiveConcurrency,
  Bulkhead,
  type BulkheadOptions,
  LoadShedder,
  PRIORITIES,
  resolveAdaptiveOptions,
  resolveBulkheadOptions,
  resolveSheddingOptions,
} from '../../src/governance/core/index.ts'

describe('a bulkhead', () => {
  const bulkhead = (options: BulkheadOptions): Bulkhead<object> =>
    new Bulkhead(resolveBulkheadOptions('bulkhead', options))

  it('limits permits and waiters, and serves waiters in FIFO order', () => {
    const one = bulkhead({ maxConcurrent: 1, maxQueued: 2 })
    const [first, second] = [{}, {}]
    expect([one.enter(), one.enter()]).toEqual([true, false])
    expect([one.queue(first), one.queue(second), one.queue({})]).toEqual([true, true, false])
    expect(one.leave()).toBe(first)
    expect([one.running, one.queued]).toEqual([1, 1])
    expect([one.leave(), one.leave()]).toEqual([second, undefined])
    expect(one.running).toBe(0)
  })

  it('removes a waiter that gave up, unless it already has a permit', () => {
    const one = bulkhead({ maxConcurrent: 1, maxQueued: 2 })
    const [first, second] = [{}, {}]
    one.enter()
    one.queue(first)
    one.queue(second)
    expect(one.giveUp(first)).toBe(true)
    expect(one.leave()).toBe(second)
    expect(one.giveUp(second)).toBe(false)
  })

  it('never exceeds its permits, and never leaves one free while a call waits', () => {
    const steps = fc.array(fc.constantFrom('come', 'leave', 'give up'), { maxLength: 200, size: 'max' })
    fc.assert(
      fc.property(steps, fc.integer({ min: 1, max: 4 }), fc.integer({ min: 0, max: 4 }), (script, c, q) => {
        const one = bulkhead({ maxConcurrent: c, maxQueued: q })
        const waiting: object[] = []
        let running = 0
        for (const step of script) {
          if (step === 'come') {
            const waiter = {}
            if (one.enter()) running++
            else if (one.queue(waiter)) waiting.push(waiter)
            else expect([running, waiting.length]).toEqual([c, q])
          } else if (step === 'leave' && running > 0) {
            const next = one.leave()
            expect(next).toBe(waiting.shift())
            if (next === undefined) running--
          } else if (step === 'give up' && waiting.length > 0) one.giveUp(waiting.pop()!)
          expect([one.running, one.queued]).toEqual([running, waiting.length])
          expect(running === c || waiting.length === 0).toBe(true)
        }
      }),
    )
  })

  it.each<[unknown, RegExp]>([
    [{}, /bulkhead.maxConcurrent is undefined/],
    [{ maxConcurrent: 4, maxWaitMs: 100 }, /maxWaitMs without maxQueued/],
    [{ maxConcurrent: 0, maxQueued: 3 }, /would never run/],
  ])('refuses %j', (options, message) => {
    expect(() => resolveBulkheadOptions('bulkhead', options)).toThrow(message)
  })
})

describe('adaptive concurrency', () => {
  /** A callee that does 50 calls at a time, each in 10 ms; the others queue there. Returns the limit after each second. */
  function limitsOver(adaptive: AdaptiveConcurrency, seconds: number): number[] {
    const limits: number[] = []
    const calls: { readonly startMs: number; readonly endMs: number }[] = []
    for (let now = 0; now < seconds * 1_000; now++) {
      while (calls[0] !== undefined && calls[0].endMs <= now)
        adaptive.onEnd(now, now - calls.shift()!.startMs, 'success')
      while (adaptive.acquire('high'))
        calls.push({ startMs: now, endMs: Math.max(now, calls.at(-50)?.endMs ?? now) + 10 })
      if (now % 1_000 === 999) limits.push(adaptive.limit)
    }
    return limits
  }

  it('grows while calls stay fast, and stays near the capacity of the callee under sustained overload', () => {
    const limits = limitsOver(new AdaptiveConcurrency(resolveAdaptiveOptions('adaptive')), 120).slice(10)
    expect(Math.max(...limits)).toBeLessThan(100)
    // Half of it while it measures how long a call takes without a queue.
    expect(Math.min(...limits)).toBeGreaterThan(35)
    expect(limits.filter((limit) => limit >= 50).length).toBeGreaterThan(100)
  })

  it('falls when calls are dropped, once for a burst of them, and never below its least', () => {
    const adaptive = new AdaptiveConcurrency(resolveAdaptiveOptions('adaptive', { minLimit: 5 }))
    for (let call = 0; call < 5; call++) {
      adaptive.acquire('high')
      adaptive.onEnd(1_000, 10, 'dropped')
    }
    expect(adaptive.limit).toBe(18)
    for (let call = 0; call < 100; call++) {
      adaptive.acquire('high')
      adaptive.onEnd(2_000 + call * 100, 10, 'dropped')
    }
    expect(adaptive.limit).toBe(5)
  })

  it('keeps its limit after ignored failures, and releases their permits', () => {
    const adaptive = new AdaptiveConcurrency(resolveAdaptiveOptions('adaptive'))
    for (let call = 0; call < 1_000; call++) {
      expect(adaptive.acquire('low')).toBe(true)
      adaptive.onEnd(call, 0, 'ignored')
    }
    expect([adaptive.limit, adaptive.inFlight]).toEqual([20, 0])
  })

  it('reserves capacity for higher priorities', () => {
    const adaptive = new AdaptiveConcurrency(resolveAdaptiveOptions('adaptive', { initialLimit: 10 }))
    const filled = PRIORITIES.toReversed().map((priority) => {
      while (adaptive.acquire(priority));
      return adaptive.inFlight
    })
    expect(filled).toEqual([5, 9, 10])
  })

  it('refuses limits that contradict each other', () => {
    expect(() => resolveAdaptiveOptions('adaptive', { minLimit: 9, maxLimit: 8 })).toThrow(
      /minLimit is 9 and maxLimit 8/,
    )
    expect(() => resolveAdaptiveOptions('adaptive', { initialLimit: 2 })).toThrow(
      /adaptive.initialLimit is 2/,
    )
  })
})

describe('load shedding', () => {
  /** A shedder that has measured 100 calls a second, the fastest in 50 ms: a capacity of five. */
  function experienced(): LoadShedder {
    const shedder = new LoadShedder(resolveSheddingOptions('shedding'))
    for (let now = 0; now < 2_000; now += 10) shedder.onEnd(now, now === 700 ? 50 : 80)
    return shedder
  }

  it('takes everything while the event loop is prompt', () => {
    expect(experienced().admits(2_000, 1_000, 'low')).toBe(true)
  })

  it('admits under load as many concurrent calls as its measured capacity, high priorities first', () => {
    const shedder = experienced()
    expect(shedder.capacity(2_000)).toBeCloseTo(5)
    shedder.onEventLoopDelay(50)
    const most = PRIORITIES.map((priority) => {
      let inFlight = 0
      while (shedder.admits(2_000, inFlight, priority)) inFlight++
      return inFlight
    })
    expect(most).toEqual([5, 5, 3])
  })

  it('admits only the highest priority when the event loop is nearly blocked', () => {
    const shedder = experienced()
    shedder.onEventLoopDelay(500)
    expect(PRIORITIES.map((priority) => shedder.admits(2_000, 0, priority))).toEqual([true, false, false])
  })

  it('uses only recent throughput and durations', () => {
    const shedder = experienced()
    expect(shedder.capacity(60_000)).toBe(Number.POSITIVE_INFINITY)
    shedder.onEventLoopDelay(50)
    expect(shedder.admits(60_000, 1_000, 'low')).toBe(true)
  })

  it('refuses thresholds in the wrong order', () => {
    expect(() => resolveSheddingOptions('shedding', { loadedDelayMs: 100, overloadedDelayMs: 50 })).toThrow(
      /loadedDelayMs is 100 and overloadedDelayMs 50/,
    )
  })
})
