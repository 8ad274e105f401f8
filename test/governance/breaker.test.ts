import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import {
  Breaker,
  type BreakerOptions,
  type BreakerState,
  type CallOutcome,
  type ResolvedBreakerOptions,
  resolveBreakerOptions,
} from '../../src/governance/core/index.ts'

const breaker = (options: BreakerOptions = {}): Breaker =>
  new Breaker(resolveBreakerOptions('breaker', options))

describe('a breaker', () => {
  it('opens when half of at least twenty calls failed within ten seconds', () => {
    const one = breaker()
    for (let call = 0; call < 19; call++) end(one, call, call % 2 ? 'failure' : 'success')
    expect(one.state(19)).toBe('closed')
    end(one, 19, 'failure')
    expect(one.state(19)).toBe('open')
    expect(one.acquire(19)).toBe(0)
    expect(one.retryAfterMs(19)).toBe(5_000)
  })

  it('forgets what is older than its window', () => {
    const one = breaker({ minCalls: 2, windowMs: 1_000 })
    end(one, 0, 'failure')
    end(one, 1_200, 'success')
    end(one, 1_200, 'success')
    end(one, 1_200, 'failure')
    expect(one.state(1_200)).toBe('closed')
  })

  it('opens when too many calls are slow, though all succeed', () => {
    const one = breaker({ slowCallMs: 300, minCalls: 5 })
    for (let call = 0; call < 5; call++) end(one, call, 'success', call === 0 ? 300 : 301)
    expect(one.state(5)).toBe('open')
  })

  it('lets probes through after its time, and closes when they go well', () => {
    const one = opened({ probes: 2 })
    expect(one.wouldPermit(4_999)).toBe(false)
    expect(one.state(5_000)).toBe('half-open')
    const probes = [one.acquire(5_000), one.acquire(5_000)]
    expect(one.acquire(5_000)).toBe(0)
    for (const probe of probes) one.onEnd(5_001, probe, 'success', 1)
    expect(one.state(5_001)).toBe('closed')
  })

  it('stays open for twice as long each time that its probes fail, up to a minute, and starts anew once it closed', () => {
    const one = opened({ probes: 1 })
    let now = 0
    for (const openMs of [5_000, 10_000, 20_000, 40_000, 60_000, 60_000]) {
      expect(one.retryAfterMs(now)).toBe(openMs)
      now += openMs
      one.onEnd(now, one.acquire(now), 'failure', 1)
    }
    now += 60_000
    one.onEnd(now, one.acquire(now), 'success', 1)
    expect(one.state(now)).toBe('closed')
    openNow(one, now)
    expect(one.retryAfterMs(now)).toBe(5_000)
  })

  it('answers whether it would permit a call without changing', () => {
    const one = opened({ probes: 1 })
    for (let ask = 0; ask < 10; ask++) expect(one.wouldPermit(5_000)).toBe(true)
    expect(one.acquire(5_000)).not.toBe(0)
    expect(one.wouldPermit(5_000)).toBe(false)
  })

  it('is not wedged by probes that never end, and does not take their late end for a new one', () => {
    const one = opened({ probes: 1, probeTimeoutMs: 1_000 })
    const lost = one.acquire(5_000)
    expect(one.wouldPermit(5_999)).toBe(false)
    const second = one.acquire(6_000)
    expect(second).not.toBe(0)
    one.onEnd(6_001, lost, 'failure', 1_001)
    expect(one.state(6_001)).toBe('half-open')
    one.onEnd(6_002, second, 'success', 2)
    expect(one.state(6_002)).toBe('closed')
  })

  it('takes no call of before it opened for a probe', () => {
    const one = breaker({ minCalls: 2, probes: 1 })
    const early = one.acquire(0)
    openNow(one, 0)
    const probe = one.acquire(5_000)
    one.onEnd(5_000, early, 'success', 5_000)
    expect(one.state(5_000)).toBe('half-open')
    one.onEnd(5_000, probe, 'failure', 1)
    expect(one.state(5_000)).toBe('open')
  })

  it('frees the permit of a cancelled probe', () => {
    const one = opened({ probes: 1 })
    one.onEnd(5_000, one.acquire(5_000), 'ignored', 0)
    expect(one.wouldPermit(5_000)).toBe(true)
  })

  it.each<[string, BreakerOptions]>([
    ['a window of time', { windowMs: 2_000, minCalls: 4, failureRatio: 0.5 }],
    ['a window of calls', { windowCalls: 6, minCalls: 4, failureRatio: 0.6, slowCallMs: 40, slowRatio: 0.7 }],
  ])('over %s does at every step what the whole history says', (_, options) => {
    const all = { ...options, probes: 3, openMs: 300, openMsMax: 1_000, probeTimeoutMs: 200 }
    const steps = fc.array(
      fc.record({
        gapMs: fc.integer({ min: 0, max: 60 }),
        start: fc.boolean(),
        which: fc.nat(5),
        outcome: fc.constantFrom<CallOutcome>('success', 'failure', 'failure', 'ignored'),
      }),
      { minLength: 100, maxLength: 250 },
    )
    const reached = new Map<BreakerState, number>()
    fc.assert(
      fc.property(steps, (script) => {
        const resolved = resolveBreakerOptions('breaker', all)
        const one = new Breaker(resolved)
        const model = new BreakerModel(resolved)
        const running: { ticket: number; call: Call }[] = []
        let now = 0
        for (const { gapMs, start, which, outcome } of script) {
          now += gapMs
          expect(one.state(now)).toBe(model.state(now))
          expect(one.wouldPermit(now)).toBe(model.permits(now))
          reached.set(one.state(now), (reached.get(one.state(now)) ?? 0) + 1)
          if (start) {
            const call = model.start(now)
            const ticket = one.acquire(now)
            expect(ticket !== 0).toBe(call !== undefined)
            if (call) running.push({ ticket, call })
          } else if (running.length > 0) {
            const [{ ticket, call }] = running.splice(which % running.length, 1) as [(typeof running)[0]]
            one.onEnd(now, ticket, outcome, now - call.startMs)
            model.end(call, now, outcome)
          }
        }
      }),
      { numRuns: 100 },
    )
    for (const state of ['closed', 'open', 'half-open'] as const)
      expect(reached.get(state)).toBeGreaterThan(1_000)
  })

  it.each<[unknown, RegExp]>([
    [{ failureRatio: 0 }, /breaker.failureRatio is 0; allowed: a number above 0, at most 1/],
    [{ minCalls: 30, windowCalls: 20 }, /it would never open/],
    [{ windowMs: 100, windowCalls: 20 }, /exclude each other/],
    [{ openMs: 5_000, openMsMax: 1_000 }, /openMs is 5000 and openMsMax 1000/],
    [{ slowRatio: 0.5 }, /slowRatio without slowCallMs/],
    [{ probes: 0 }, /breaker.probes is 0/],
    [{ windowSeconds: 10 }, /no option "windowSeconds"/],
  ])('refuses %j and says why', (options, message) => {
    expect(() => resolveBreakerOptions('breaker', options)).toThrow(message)
  })
})

interface Call {
  readonly startMs: number
  endMs?: number
  outcome?: CallOutcome
}

interface Phase {
  readonly type: BreakerState
  readonly sinceMs: number
  /** Those that began in it, and those of them that ended with a result, in the order of their ends. */
  readonly calls: Call[]
  readonly ended: Call[]
}

/**
 * A naive model of the same rules: each phase lists the calls that began in it, and all its counts are recomputed from
 * that list.
 */
class BreakerModel {
  readonly #options: ResolvedBreakerOptions
  readonly #phases: Phase[] = [{ type: 'closed', sinceMs: 0, calls: [], ended: [] }]

  constructor(options: ResolvedBreakerOptions) {
    this.#options = options
  }

  state(now: number): BreakerState {
    return this.#phase.type === 'open' && now >= this.#openUntil ? 'half-open' : this.#phase.type
  }

  permits(now: number): boolean {
    const { type, calls } = this.#phase
    if (type === 'closed') return true
    if (type === 'open') return now >= this.#openUntil
    return (
      calls.filter(({ outcome }) => outcome !== 'ignored').length < this.#options.probes || this.#lost(now)
    )
  }

  start(now: number): Call | undefined {
    if (!this.permits(now)) return undefined
    const { type, calls } = this.#phase
    const full = calls.filter(({ outcome }) => outcome !== 'ignored').length >= this.#options.probes
    if (type === 'open' || (type === 'half-open' && full)) this.#enter('half-open', now)
    const call: Call = { startMs: now }
    this.#phase.calls.push(call)
    return call
  }

  end(call: Call, now: number, outcome: CallOutcome): void {
    call.endMs = now
    call.outcome = outcome
    const { type, calls, ended } = this.#phase
    if (!calls.includes(call) || outcome === 'ignored') return
    ended.push(call)
    if (type === 'closed') {
      const judged = this.#window(ended, now)
      if (judged.length >= this.#options.minCalls && this.#bad(judged, judged.length))
        this.#enter('open', now)
    } else if (this.#bad(ended, this.#options.probes)) this.#enter('open', now)
    else if (ended.length === this.#options.probes) this.#enter('closed', now)
  }

  get #phase(): Phase {
    return this.#phases.at(-1)!
  }

  #enter(type: BreakerState, sinceMs: number): void {
    this.#phases.push({ type, sinceMs, calls: [], ended: [] })
  }

  get #openUntil(): number {
    const closed = this.#phases.findLastIndex(({ type }) => type === 'closed')
    const times = this.#phases.slice(closed).filter(({ type }) => type === 'open').length
    const { openMs, openMsMax } = this.#options
    return this.#phase.sinceMs + Math.min(openMs * 2 ** (times - 1), openMsMax)
  }

  /** True if the newest probe has timed out. */
  #lost(now: number): boolean {
    return now >= Math.max(...this.#phase.calls.map(({ startMs }) => startMs)) + this.#options.probeTimeoutMs
  }

  #window(ended: readonly Call[], now: number): readonly Call[] {
    const { windowCalls, windowMs } = this.#options
    if (windowCalls !== undefined) return ended.slice(-windowCalls)
    const bucketMs = windowMs / 10
    return ended.filter(({ endMs }) => Math.floor(endMs! / bucketMs) >= Math.floor(now / bucketMs) - 10)
  }

  #bad(calls: readonly Call[], of: number): boolean {
    const failures = calls.filter(({ outcome }) => outcome === 'failure').length
    const slows = calls.filter(({ startMs, endMs }) => endMs! - startMs > this.#options.slowCallMs).length
    return failures >= this.#options.failureRatio * of || slows >= this.#options.slowRatio * of
  }
}

function end(one: Breaker, now: number, outcome: CallOutcome, durationMs = 1): void {
  one.onEnd(now, one.acquire(now), outcome, durationMs)
}

/** Makes a closed one open at this time. */
function openNow(one: Breaker, now: number): void {
  while (one.state(now) === 'closed') end(one, now, 'failure')
}

function opened(options: BreakerOptions): Breaker {
  const one = breaker(options)
  openNow(one, 0)
  return one
}
