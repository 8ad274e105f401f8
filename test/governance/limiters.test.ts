import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import {
  KeyedLimiter,
  type Limiter,
  type LimitOptions,
  makeKeyedLimiter,
  makeLimiter,
  resolveLimitOptions,
  retryAfterMsOf,
} from '../../src/governance/core/index.ts'

const limiter = (options: LimitOptions): Limiter => makeLimiter(resolveLimitOptions('limit', options))

/** Calls one after another: how long after the one before, and how many permits. */
const arrivals = arrivalsWithin(400)

function arrivalsWithin(gapMsMax: number) {
  return fc.array(
    fc.record({ gapMs: fc.integer({ min: 0, max: gapMsMax }), permits: fc.integer({ min: 1, max: 3 }) }),
    { minLength: 1, maxLength: 200 },
  )
}

interface Start {
  readonly atMs: number
  readonly permits: number
}

describe('a token bucket', () => {
  it('admits a burst, then one call for each new token, and reports when the next is due', () => {
    const bucket = limiter({ type: 'token-bucket', perSecond: 10, burst: 3 })
    expect([0, 0, 0].map((now) => bucket.take(now))).toEqual([0, 0, 0])
    const refused = bucket.take(0)
    expect(refused).toBeLessThan(0)
    expect(retryAfterMsOf(refused)).toBe(100)
    expect(bucket.take(99)).toBeLessThan(0)
    expect(bucket.take(100)).toBe(0)
  })

  it('reports that more permits than its burst can never be granted', () => {
    const bucket = limiter({ type: 'token-bucket', perSecond: 10, burst: 3 })
    expect(bucket.take(0, 4)).toBe(Number.NEGATIVE_INFINITY)
    expect(bucket.take(0, 3)).toBe(0)
  })

  it('admits and refuses exactly as a reference model with integer arithmetic does', () => {
    fc.assert(
      fc.property(
        arrivals,
        fc.integer({ min: 1, max: 200 }),
        fc.integer({ min: 1, max: 20 }),
        (calls, perSecond, burst) => {
          const bucket = limiter({ type: 'token-bucket', perSecond, burst })
          let [now, thousandths] = [0, burst * 1_000]
          for (const { gapMs, permits } of calls) {
            now += gapMs
            thousandths = Math.min(burst * 1_000, thousandths + gapMs * perSecond)
            const fits = thousandths >= permits * 1_000
            if (fits) thousandths -= permits * 1_000
            expect(bucket.take(now, permits) === 0).toBe(fits)
          }
        },
      ),
    )
  })

  it('admits in any interval at most its burst plus the refill of that interval', () => {
    fc.assert(
      fc.property(
        arrivals,
        fc.double({ min: 0.1, max: 300, noNaN: true }),
        fc.integer({ min: 1, max: 20 }),
        (calls, perSecond, burst) => {
          const starts = startsOf(limiter({ type: 'token-bucket', perSecond, burst }), calls)
          forEachSpan(starts, (permits, spanMs) =>
            expect(permits).toBeLessThanOrEqual(burst + (perSecond * spanMs) / 1_000 + 1e-6),
          )
        },
      ),
    )
  })
})

describe('a sliding window', () => {
  it('admits its permits, and more once those have left the window', () => {
    const window = limiter({ type: 'sliding-window', permits: 2, windowMs: 1_000 })
    expect([window.take(0), window.take(500)]).toEqual([0, 0])
    const refused = window.take(999)
    expect(refused).toBeLessThan(0)
    expect(window.take(999 + retryAfterMsOf(refused))).toBe(0)
  })

  it('admits at most its permits in any window, and does not count expired permits', () => {
    fc.assert(
      fc.property(
        arrivals,
        fc.integer({ min: 3, max: 20 }),
        fc.integer({ min: 1, max: 3_000 }),
        (calls, permitsMax, windowMs) => {
          const window = limiter({ type: 'sliding-window', permits: permitsMax, windowMs })
          const starts: Start[] = []
          let now = 0
          for (const { gapMs, permits } of calls) {
            now += gapMs
            const within = (spanMs: number): number =>
              sum(starts.filter(({ atMs }) => atMs > now - spanMs).map((start) => start.permits))
            if (window.take(now, permits) === 0) {
              starts.push({ atMs: now, permits })
              expect(within(windowMs)).toBeLessThanOrEqual(permitsMax)
            } else {
              const oneBucketMs = Math.ceil(windowMs / 10)
              expect(within(windowMs + 2 * oneBucketMs) + permits).toBeGreaterThan(permitsMax)
            }
          }
        },
      ),
    )
  })
})

describe('pacing', () => {
  it('delays calls until their slot, and refuses those that would wait too long', () => {
    const pacing = limiter({ type: 'pacing', perSecond: 10, maxWaitMs: 150 })
    expect(pacing.take(0)).toBe(0)
    expect(pacing.take(0)).toBe(100)
    const refused = pacing.take(0)
    expect(retryAfterMsOf(refused)).toBe(50)
    expect(pacing.take(50)).toBe(150)
  })

  it('starts calls at the moments that a queue with one server would', () => {
    fc.assert(
      fc.property(
        arrivals,
        fc.integer({ min: 1, max: 1_000 }),
        fc.integer({ min: 0, max: 2_000 }),
        (calls, intervalMs, maxWaitMs) => {
          const pacing = limiter({ type: 'pacing', perSecond: 1_000 / intervalMs, maxWaitMs })
          let [now, freeMs] = [0, 0]
          for (const { gapMs, permits } of calls) {
            now += gapMs
            const waitMs = Math.max(0, freeMs - now)
            const admission = pacing.take(now, permits)
            if (waitMs > maxWaitMs) expect(admission).toBeLessThan(0)
            else {
              expect(admission).toBeCloseTo(waitMs, 5)
              freeMs = now + waitMs + permits * intervalMs
            }
          }
        },
      ),
    )
  })
})

describe('warm-up', () => {
  const WARM_UP: LimitOptions = {
    type: 'warm-up',
    perSecond: 100,
    warmUpMs: 1_000,
    coldFactor: 3,
    maxWaitMs: 1e9,
  }

  it('starts at the cold rate, is at the full rate after the time it was given, and stays there', () => {
    const starts = startsOf(limiter(WARM_UP), Array(400).fill({ gapMs: 0, permits: 1 }))
    const gaps = starts.slice(1).map(({ atMs }, at) => atMs - starts[at]!.atMs)
    expect(gaps[0]).toBeGreaterThan(29)
    expect(gaps.every((gapMs, at) => at === 0 || gapMs <= gaps[at - 1]! + 1e-6)).toBe(true)
    const warm = starts.findIndex((_, at) => gaps[at]! < 10.001)
    expect(starts[warm]!.atMs).toBeGreaterThan(950)
    expect(starts[warm]!.atMs).toBeLessThan(1_050)
    expect(gaps.at(-1)).toBeCloseTo(10, 6)
  })

  it('is cold again after it idled as long', () => {
    const warmUp = limiter(WARM_UP)
    startsOf(warmUp, Array(400).fill({ gapMs: 0, permits: 1 }))
    const later = 1e7
    warmUp.take(later)
    expect(warmUp.take(later)).toBeGreaterThan(29)
  })

  it('never starts calls closer together than its full rate', () => {
    fc.assert(
      fc.property(arrivals, fc.integer({ min: 1, max: 1_000 }), (calls, perSecond) => {
        const starts = startsOf(limiter({ ...WARM_UP, perSecond, maxWaitMs: 300 } as LimitOptions), calls)
        for (const [at, start] of starts.entries())
          if (at > 0)
            expect(start.atMs - starts[at - 1]!.atMs).toBeGreaterThanOrEqual(
              (starts[at - 1]!.permits * 1_000) / perSecond - 1e-6,
            )
      }),
    )
  })
})

describe('every limiter', () => {
  const EVERY: readonly LimitOptions[] = [
    { type: 'token-bucket', perSecond: 7, burst: 4 },
    { type: 'sliding-window', permits: 4, windowMs: 700 },
    { type: 'pacing', perSecond: 7, maxWaitMs: 200 },
    { type: 'warm-up', perSecond: 7, warmUpMs: 2_000, maxWaitMs: 200 },
  ]

  it.each(EVERY)('$type admits a call after its retry-after, and not sooner', (options) => {
    const crowded = arrivalsWithin(20)
    fc.assert(
      fc.property(fc.oneof(arrivals, crowded), (calls) => {
        const one = limiter(options)
        let now = 0
        for (const { gapMs } of calls) {
          now += gapMs
          const admission = one.take(now)
          if (admission >= 0) continue
          const waitMs = retryAfterMsOf(admission)
          if (waitMs > 1) expect(one.take(now + waitMs - 1)).toBeLessThan(0)
          now += waitMs
          expect(one.take(now)).toBeGreaterThanOrEqual(0)
        }
      }),
    )
  })

  it.each(EVERY)('$type behaves like a new limiter after a long idle period', (options) => {
    fc.assert(
      fc.property(arrivals, arrivals, (before, after) => {
        const used = limiter(options)
        startsOf(used, before)
        const later = 1e8
        expect(used.rested(later)).toBe(true)
        const fresh = limiter(options)
        for (let at = 0, now = later; at < after.length; now += after[at++]!.gapMs)
          expect(used.take(now, after[at]!.permits)).toBeCloseTo(fresh.take(now, after[at]!.permits), 4)
      }),
    )
  })

  it.each(EVERY)('$type treats a clock that goes back as stopped', (options) => {
    const one = limiter(options)
    while (one.take(10_000) >= 0);
    expect(one.take(5_000)).toBeLessThan(0)
  })
})

describe('limits per key', () => {
  it('give each key its own', () => {
    const keyed = makeKeyedLimiter(
      resolveLimitOptions('limit', { type: 'token-bucket', perSecond: 1, burst: 1 }),
      10,
    )
    expect([keyed.take(0, 'a'), keyed.take(0, 'b')]).toEqual([0, 0])
    expect(keyed.take(0, 'a')).toBeLessThan(0)
  })

  it('cannot be bypassed by inventing keys: at the bound new keys share one limit, until a key is idle', () => {
    const keyed = makeKeyedLimiter(
      resolveLimitOptions('limit', { type: 'token-bucket', perSecond: 1, burst: 1 }),
      2,
    )
    expect(['a', 'b', 'c'].map((key) => keyed.take(0, key))).toEqual([0, 0, 0])
    expect(keyed.take(0, 'd')).toBeLessThan(0)
    expect(keyed.take(0, 'a')).toBeLessThan(0)
    expect(keyed.take(1_000, 'd')).toBe(0)
    expect(keyed.keys).toBe(2)
  })

  it('hold for every key and in memory, whatever keys come', () => {
    const keys = fc.array(
      fc.record({ gapMs: fc.integer({ min: 0, max: 200 }), key: fc.integer({ min: 0, max: 8 }) }),
      { maxLength: 300 },
    )
    fc.assert(
      fc.property(keys, fc.integer({ min: 1, max: 5 }), (calls, keysMax) => {
        const make = (): Limiter => limiter({ type: 'sliding-window', permits: 3, windowMs: 1_000 })
        const keyed = new KeyedLimiter(make, keysMax)
        const starts = new Map<number, number[]>()
        let now = 0
        for (const { gapMs, key } of calls) {
          now += gapMs
          if (keyed.take(now, String(key)) < 0) continue
          const own = [...(starts.get(key) ?? []), now].filter((atMs) => atMs > now - 1_000)
          starts.set(key, own)
          // A newcomer may have used the shared limiter before it got its own.
          expect(own.length).toBeLessThanOrEqual(2 * 3)
          expect(keyed.keys).toBeLessThanOrEqual(keysMax)
        }
      }),
    )
  })
})

describe('options of a limit', () => {
  it.each<[unknown, RegExp]>([
    [undefined, /limit is undefined; allowed: an object/],
    [{ type: 'leaky' }, /limit.type is "leaky"; allowed: token-bucket, sliding-window, pacing, warm-up/],
    [{ type: 'pacing' }, /limit.perSecond is undefined/],
    [{ type: 'pacing', perSecond: -1 }, /limit.perSecond is -1/],
    [{ type: 'pacing', perSecond: Number.NaN }, /limit.perSecond is NaN/],
    [{ type: 'token-bucket', perSecond: 5, burst: 0.5 }, /less than 1 never admits/],
    [{ type: 'token-bucket', perSecond: 0, burst: 5 }, /would refuse for ever/],
    [{ type: 'sliding-window', permits: 5, burst: 3 }, /no option "burst"/],
    [{ type: 'sliding-window', permits: 1.5 }, /limit.permits is 1.5/],
    [{ type: 'token-bucket', perSecond: 5, keysMax: 0 }, /limit.keysMax is 0/],
  ])('%j are refused with what is allowed', (options, message) => {
    expect(() => resolveLimitOptions('limit', options)).toThrow(message)
  })
})

/** When calls start that arrive like this: those that are refused do not. */
function startsOf(
  one: Limiter,
  calls: readonly { readonly gapMs: number; readonly permits: number }[],
): Start[] {
  const starts: Start[] = []
  let now = 0
  for (const { gapMs, permits } of calls) {
    now += gapMs
    const admission = one.take(now, permits)
    if (admission >= 0) starts.push({ atMs: now + admission, permits })
  }
  return starts
}

function forEachSpan(starts: readonly Start[], check: (permits: number, spanMs: number) => void): void {
  for (let from = 0; from < starts.length; from++) {
    let permits = 0
    for (let to = from; to < starts.length; to++) {
      permits += starts[to]!.permits
      check(permits, starts[to]!.atMs - starts[from]!.atMs)
    }
  }
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0)
}
