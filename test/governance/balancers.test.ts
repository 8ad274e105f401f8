import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { BALANCER_NAMES } from '../../src/governance/core/index.ts'
import type { PickContext } from '../../src/governance/index.ts'
import {
  BALANCER_DEFAULT,
  type Balancer,
  LATENCY_FORGET_MS,
  LOAD_BOUND,
  type Member,
  makeBalancer,
} from '../../src/governance/internal.ts'
import { draw, member, members, tally } from './members.ts'
import { seededRandom } from './random.ts'

/** Calls one after the other, each answered after `latencyMs`. */
function callInTurn(
  balancer: Balancer<Member>,
  choices: readonly Member[],
  calls: number,
  seed = 1,
  latencyMs: (chosen: Member) => number = () => 10,
): Map<string, number> {
  const random = seededRandom(seed)
  balancer.update?.(choices)
  let nowMs = 0
  const order = Array.from({ length: calls }, () => {
    const chosen = balancer.pick(choices, draw(choices, random, { nowMs }))
    chosen.load.onStart()
    const durationMs = latencyMs(chosen)
    nowMs += durationMs
    chosen.load.onEnd(nowMs, durationMs, 'ok')
    return chosen.id
  })
  return tally(order)
}

const anyWeights = fc.array(fc.integer({ min: 1, max: 50 }), { minLength: 1, maxLength: 6 })

describe.each(BALANCER_NAMES)('the %s balancer', (name) => {
  it('chooses only among the choices, and each of them in the long run', () => {
    fc.assert(
      fc.property(anyWeights, fc.nat(), (weights, seed) => {
        const choices = weights.map((weight, i) => member(`m${i}`, weight))
        const chosen = callInTurn(makeBalancer(name), choices, 4_000, seed)
        expect([...chosen.keys()].sort()).toEqual(choices.map(({ id }) => id))
      }),
      { numRuns: 30 },
    )
  })

  it('keeps to the weights of instances that are alike', () => {
    fc.assert(
      fc.property(anyWeights, fc.nat(), (weights, seed) => {
        const choices = weights.map((weight, i) => member(`m${i}`, weight * 10))
        const total = weights.reduce((sum, weight) => sum + weight, 0)
        const chosen = callInTurn(makeBalancer(name), choices, 6_000, seed)
        for (const [i, weight] of weights.entries()) {
          const fair = (6_000 * weight) / total
          expect(chosen.get(`m${i}`)).toBeGreaterThan(fair * 0.7 - 25)
          expect(chosen.get(`m${i}`)).toBeLessThan(fair * 1.3 + 25)
        }
      }),
      { numRuns: 30 },
    )
  })

  it('lets a young instance begin with a small share', () => {
    const random = seededRandom(1)
    const choices = [member('old'), member('young', 100, { startedMs: 0 })]
    const balancer = makeBalancer<Member>(name)
    balancer.update?.(choices)
    const pick = (nowMs: number): string =>
      balancer.pick(choices, draw(choices, random, { nowMs, warmUpMs: 60_000 })).id
    const share = (nowMs: number): number =>
      (tally(Array.from({ length: 2_000 }, () => pick(nowMs))).get('young') ?? 0) / 2_000
    expect(share(3_000)).toBeCloseTo(0.1 / 1.1, 1)
    expect(share(30_000)).toBeCloseTo(1 / 3, 1)
    expect(share(60_000)).toBeCloseTo(1 / 2, 1)
  })
})

describe('round robin', () => {
  const ids = (balancer: Balancer<Member>, choices: readonly Member[], count: number, random = () => 0) =>
    Array.from({ length: count }, () => balancer.pick(choices, draw(choices, random)).id).join('')

  it('rotates through members of equal weight', () => {
    const choices = ['a', 'b', 'c'].map((id) => member(id))
    expect('abcabcabcabc').toContain(ids(makeBalancer('round-robin'), choices, 9, seededRandom(1)))
  })

  it('interleaves the picks of a member with a high weight', () => {
    const choices = [member('a', 5), member('b', 1), member('c', 1)]
    expect(ids(makeBalancer('round-robin'), choices, 14)).toBe('aabacaaaabacaa')
  })

  it('starts different clients at different members', () => {
    const choices = ['a', 'b', 'c'].map((id) => member(id))
    expect(
      new Set([0, 1, 2].map((drawn) => ids(makeBalancer('round-robin'), choices, 1, () => drawn))).size,
    ).toBe(3)
  })

  it('stays fair when members come and go', () => {
    const balancer = makeBalancer<Member>('round-robin')
    const [a, b, c] = [member('a'), member('b'), member('c')]
    const chosen = tally(
      Array.from({ length: 600 }, (_, i) => ids(balancer, i % 200 < 100 ? [a, b, c] : [a, b], 1)),
    )
    expect(Math.abs(chosen.get('a')! - chosen.get('b')!)).toBeLessThan(20)
    expect(chosen.get('c')!).toBeGreaterThan(90)
  })
})

describe('least active', () => {
  it('is always one that has the fewest calls in flight for its weight', () => {
    fc.assert(
      fc.property(
        fc.array(fc.record({ weight: fc.integer({ min: 1, max: 10 }), active: fc.nat(20) }), {
          minLength: 1,
        }),
        fc.nat(),
        (given, seed) => {
          const choices = given.map(({ weight, active }, i) => {
            const one = member(`m${i}`, weight)
            for (let n = 0; n < active; n++) one.load.onStart()
            return one
          })
          const perWeight = ({ load, weight }: Member): number => load.inFlight / weight
          const chosen = makeBalancer('least-active').pick(choices, draw(choices, seededRandom(seed)))
          expect(perWeight(chosen)).toBe(Math.min(...choices.map(perWeight)))
        },
      ),
    )
  })
})

describe('two choices by latency and load', () => {
  it('is the default balancer', () => {
    expect(BALANCER_DEFAULT).toBe('p2c')
  })

  it('hardly ever takes an instance that is slow', () => {
    fc.assert(
      fc.property(fc.integer({ min: 2, max: 20 }), fc.nat(), (count, seed) => {
        const choices = members(count)
        const slow = choices[0]!
        const chosen = callInTurn(makeBalancer('p2c'), choices, 3_000, seed, (one) =>
          one === slow ? 200 : 10,
        )
        expect(chosen.get(slow.id) ?? 0).toBeLessThan(30)
      }),
      { numRuns: 20 },
    )
  })

  it('takes an instance again that was slow once, after a while', () => {
    const choices = members(2)
    let calls = 0
    const chosen = callInTurn(makeBalancer('p2c'), choices, 6_000, 1, (one) =>
      one === choices[0] && calls++ < 2 ? 500 : 10,
    )
    expect(chosen.get('m0')).toBeGreaterThan(300)
  })

  it('spreads calls in flight evenly over equal instances', () => {
    fc.assert(
      fc.property(fc.integer({ min: 2, max: 50 }), fc.nat(), (count, seed) => {
        const choices = members(count)
        const balancer = makeBalancer<Member>('p2c')
        const random = seededRandom(seed)
        for (let i = 0; i < count * 20; i++) balancer.pick(choices, draw(choices, random)).load.onStart()
        for (const { load } of choices) {
          expect(load.inFlight).toBeGreaterThan(13)
          expect(load.inFlight).toBeLessThan(25)
        }
      }),
      { numRuns: 50 },
    )
  })

  it('sends one call to a new instance, and no more until it has answered', () => {
    const [known, fresh] = [member('known'), member('new')]
    for (const atMs of [1, 2]) {
      known.load.onStart()
      known.load.onEnd(atMs, 1, 'ok')
    }
    const balancer = makeBalancer<Member>('p2c')
    const order = Array.from({ length: 10 }, () => {
      const chosen = balancer.pick([known, fresh], draw([known, fresh], seededRandom(3), { nowMs: 3 }))
      chosen.load.onStart()
      return chosen.id
    })
    expect(order).toEqual(['new', ...Array.from({ length: 9 }, () => 'known')])
  })

  it('does not take a fast refusal, or a failure, for a fast answer', () => {
    for (const outcome of ['refused', 'error', 'withdrawn'] as const) {
      const choices = members(2)
      const [good, bad] = choices as [Member, Member]
      for (const one of choices) {
        for (const nowMs of [10, 20]) {
          one.load.onStart()
          one.load.onEnd(nowMs, 10, 'ok')
        }
      }
      const before = bad.load.costMs(20, 0)
      for (let i = 0; i < 50; i++) {
        bad.load.onStart()
        bad.load.onEnd(20, 0.1, outcome)
      }
      expect(bad.load.costMs(20, 0), outcome).toBeGreaterThanOrEqual(before)
      expect(good.load.costMs(20, 0)).toBe(before)
      if (outcome === 'refused') expect(bad.load.costMs(20, 0)).toBeGreaterThan(10 * before)
    }
  })

  it('forgets what it knows of an instance that was not asked for long', () => {
    const { load } = member('a')
    for (const nowMs of [500, 1_000]) {
      load.onStart()
      load.onEnd(nowMs, 500, 'ok')
    }
    expect(load.costMs(1_000, 0)).toBeGreaterThan(500)
    expect(load.costMs(1_001 + LATENCY_FORGET_MS, 0)).toBe(0)
  })
})

describe('consistent hashing', () => {
  const keys = Array.from({ length: 2_000 }, (_, i) => `user-${i}`)
  const place = (balancer: Balancer<Member>, choices: readonly Member[], hashKey: string): string =>
    balancer.pick(
      choices,
      draw(choices, () => 0, { hashKey }),
    ).id
  const placesOf = (choices: readonly Member[]): Map<string, string> => {
    const balancer = makeBalancer<Member>('consistent-hash')
    balancer.update?.(choices)
    return new Map(keys.map((key) => [key, place(balancer, choices, key)]))
  }

  it('sends a key to the same instance from every caller', () => {
    const choices = members(10)
    expect(placesOf(choices.toReversed())).toEqual(placesOf(choices))
  })

  it('moves only the keys of an added or removed instance', () => {
    fc.assert(
      fc.property(
        fc.uniqueArray(
          fc.record({ id: fc.string({ minLength: 1 }), weight: fc.integer({ min: 1, max: 300 }) }),
          {
            minLength: 2,
            maxLength: 8,
            selector: ({ id }) => id,
          },
        ),
        (given) => {
          const choices = given.map(({ id, weight }) => member(id, weight))
          const [gone, ...left] = choices as [Member, ...Member[]]
          const [before, after] = [placesOf(choices), placesOf(left)]
          for (const key of keys)
            if (before.get(key) !== gone.id) expect(after.get(key)).toBe(before.get(key))
        },
      ),
      { numRuns: 20 },
    )
  })

  it('never loads an instance above its bound, whatever the keys', () => {
    const anyKeys = fc.array(fc.constantFrom('hot', 'warm', 'cold', ...keys.slice(0, 20)), { maxLength: 300 })
    fc.assert(
      fc.property(anyWeights, anyKeys, (weights, calls) => {
        const choices = weights.map((weight, i) => member(`m${i}`, weight))
        const total = weights.reduce((sum, weight) => sum + weight, 0)
        const balancer = makeBalancer<Member>('consistent-hash')
        balancer.update?.(choices)
        calls.forEach((hashKey, before) => {
          const chosen = balancer.pick(
            choices,
            draw(choices, () => 0, { hashKey }),
          )
          chosen.load.onStart()
          const bound = Math.ceil((LOAD_BOUND * (before + 1) * chosen.weight) / total)
          expect(chosen.load.inFlight).toBeLessThanOrEqual(bound)
        })
      }),
    )
  })

  it('goes to the next on the ring while an instance is out, and leaves the other keys alone', () => {
    const choices = members(5)
    const balancer = makeBalancer<Member>('consistent-hash')
    balancer.update?.(choices)
    const all = new Map(keys.map((key) => [key, place(balancer, choices, key)]))
    const left = choices.slice(1)
    for (const key of keys) {
      const now = place(balancer, left, key)
      expect(now === all.get(key) || (all.get(key) === 'm0' && now !== 'm0')).toBe(true)
    }
  })
})

it('every balancer picks one of 100 members, also for extreme random values', () => {
  const choices = members(100)
  for (const name of BALANCER_NAMES) {
    for (const drawn of [0, 2 ** 31, 2 ** 32 - 1]) {
      const balancer = makeBalancer<Member>(name)
      balancer.update?.(choices)
      const inputs: PickContext = draw(choices, () => drawn)
      expect(choices).toContain(balancer.pick(choices, inputs))
    }
  }
})
