import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { HEALTH_POLL_MS } from '../../src/governance/core/index.ts'
import {
  checkRoutingRules,
  EJECT_AFTER_FAILURES,
  type GovernanceOptions,
  type Member,
  makeBalancer,
  type RoutedCall,
  ServiceGovernance,
} from '../../src/governance/internal.ts'
import { member, tally } from './members.ts'
import { seededRandom } from './random.ts'

function governed(members: readonly Member[], options: GovernanceOptions<Member> = {}) {
  const governance = new ServiceGovernance<Member>(makeBalancer<Member>('random'), options)
  governance.update(members)
  const random = seededRandom(1)
  let nowMs = 0
  const picks = (call?: RoutedCall, count = 200): Map<string, number> => {
    nowMs += HEALTH_POLL_MS
    return tally(
      Array.from({ length: count }, () => governance.pick(nowMs, random, [], undefined, call)?.id ?? 'none'),
    )
  }
  const called = (call?: RoutedCall): string[] => [...picks(call).keys()].sort()
  const eject = (one: Member): void => {
    for (let i = 0; i < EJECT_AFTER_FAILURES; i++) {
      governance.onStart(one)
      governance.onEnd(one, 0, 1, 'error')
    }
  }
  return { governance, picks, called, eject }
}

const call = (rest: Partial<RoutedCall> = {}): RoutedCall => ({ method: 'buy', ...rest })

describe('a lane', () => {
  const lanes = [member('a'), member('b'), member('gray', 100, { tags: { tag: 'gray' } })]

  it('takes the calls that carry its tag, and no others', () => {
    const { called } = governed(lanes)
    expect(called(call({ tag: 'gray' }))).toEqual(['gray'])
    expect(called(call())).toEqual(['a', 'b'])
    expect(called()).toEqual(['a', 'b'])
  })

  it('without instances of its own is served by the main one, never by another lane', () => {
    expect(governed(lanes).called(call({ tag: 'blue' }))).toEqual(['a', 'b'])
    expect(governed(lanes.slice(2)).called(call())).toEqual(['none'])
  })
})

describe('a rule', () => {
  const pool = [
    member('r1', 100, { tags: { pool: 'reads' } }),
    member('r2', 100, { tags: { pool: 'reads' }, version: '1.4.2' }),
    member('w1', 100, { zone: 'east' }),
  ]

  it.each([
    ['a method by name', { method: 'get' }, { method: 'get' }, { method: 'gets' }],
    ['methods by their beginning', { method: 'get*' }, { method: 'getAll' }, { method: 'forget' }],
    [
      'metadata',
      { metadata: { tenant: 'acme' } },
      { metadata: { tenant: 'acme', more: '1' } },
      { metadata: { tenant: 'other' } },
    ],
    [
      'all of it together',
      { method: 'get', metadata: { tenant: 'acme' } },
      { method: 'get', metadata: { tenant: 'acme' } },
      { method: 'get' },
    ],
  ])('is about %s', (_, when, matching, other) => {
    const { called } = governed(pool, { rules: [{ when, to: [{ tags: { pool: 'reads' } }] }] })
    expect(called(call(matching))).toEqual(['r1', 'r2'])
    expect(called(call(other))).toEqual(['r1', 'r2', 'w1'])
  })

  it.each([
    ['tags', { tags: { pool: 'reads' } }, ['r1', 'r2']],
    ['a zone', { zone: 'east' }, ['w1']],
    ['a version', { version: '1.4.2' }, ['r2']],
    ['the first parts of a version', { version: '1.4' }, ['r2']],
    ['not a number that begins alike', { version: '1.4.' }, ['r1', 'r2', 'w1']],
    ['all of it together', { tags: { pool: 'reads' }, version: '1.0.0' }, ['r1']],
  ])('sends calls where %s fits', (_, target, ids) => {
    expect(governed(pool, { rules: [{ to: [target] }] }).called(call())).toEqual(ids)
  })

  it('that fits no instance falls back to all, or refuses the call', () => {
    const to = [{ zone: 'nowhere' }]
    expect(governed(pool, { rules: [{ to }] }).called(call())).toEqual(['r1', 'r2', 'w1'])
    expect(governed(pool, { rules: [{ to, ifNone: 'refuse' }] }).called(call())).toEqual(['none'])
  })

  it('that matches first decides', () => {
    const rules = [{ when: { method: 'get' }, to: [{ zone: 'east' }] }, { to: [{ tags: { pool: 'reads' } }] }]
    const { called } = governed(pool, { rules })
    expect(called(call({ method: 'get' }))).toEqual(['w1'])
    expect(called(call({ method: 'put' }))).toEqual(['r1', 'r2'])
  })

  it('can be changed while calls are made', () => {
    const { governance, called } = governed(pool)
    governance.setRules([{ to: [{ zone: 'east' }] }])
    expect(called(call())).toEqual(['w1'])
    governance.setRules([])
    expect(called(call())).toHaveLength(3)
  })

  it('divides calls in proportion to the weights of its targets, however many instances each has', () => {
    const old = Array.from({ length: 9 }, (_, i) => member(`old${i}`))
    const canary = member('canary', 100, { version: '2.0.0' })
    const rules = [
      {
        to: [
          { version: '1', weight: 95 },
          { version: '2', weight: 5 },
        ],
      },
    ]
    const share =
      governed([...old, canary], { rules })
        .picks(call(), 10_000)
        .get('canary')! / 10_000
    expect(share).toBeGreaterThan(0.04)
    expect(share).toBeLessThan(0.06)
  })

  it('without weight takes nothing', () => {
    const rules = [{ to: [{ zone: 'east', weight: 0 }, { tags: { pool: 'reads' } }] }]
    expect(governed(pool, { rules }).called(call())).toEqual(['r1', 'r2'])
  })
})

describe('rules from outside', () => {
  it.each([
    ['no list', {}, 'rules is an object'],
    ['a malformed rule', [null], 'rules[0]: rule is null'],
    ['a misspelled field', [{ too: [] }], 'rules[0]: there is no option "too"'],
    ['no target', [{ to: [] }], 'rules[0]: to is an array; allowed: a list of 1 to 32 targets'],
    ['an unknown condition', [{ to: [{ host: 'a' }] }], 'rules[0].to[0]: there is no option "host"'],
    ['a negative weight', [{ to: [{ weight: -1 }] }], 'rules[0].to[0]: weight is -1'],
    ['a weight that is no number', [{ to: [{ weight: Number.NaN }] }], 'rules[0].to[0]: weight is NaN'],
    ['no weight at all', [{ to: [{ weight: 0 }] }], 'at least one target with a weight above 0'],
    ['tags that are no texts', [{ to: [{ tags: { a: 1 } }] }], 'rules[0].to[0]: tags.a is 1'],
    ['an empty method', [{ when: { method: '' }, to: [{}] }], 'rules[0].when: method is ""'],
    ['an unknown way out', [{ to: [{}], ifNone: 'shrug' }], 'rules[0]: ifNone is "shrug"'],
    ['too many', Array.from({ length: 257 }, () => ({ to: [{}] })), 'at most 256 rules'],
  ])('are refused with the place of what is wrong: %s', (_, rules, message) => {
    expect(() => checkRoutingRules('order', rules)).toThrow(message)
  })

  it('are taken if they are right', () => {
    const rules = [{ when: { method: 'get*' }, to: [{ version: '1', weight: 1.5 }], ifNone: 'refuse' }]
    expect(checkRoutingRules('order', rules)).toBe(rules)
  })

  it('never do harm otherwise, whatever they are', () => {
    fc.assert(
      fc.property(fc.anything(), (rules) => {
        try {
          governed([member('a')], { rules: checkRoutingRules('order', rules) }).picks(call(), 3)
        } catch (error) {
          expect(error).toMatchObject({ code: expect.stringMatching(/^OPTION_/) })
        }
      }),
    )
  })
})

describe('a zone', () => {
  const inZone = (zone: string, count: number): Member[] =>
    Array.from({ length: count }, (_, i) => member(`${zone}${i}`, 100, { zone }))

  it('keeps its calls', () => {
    expect(governed([...inZone('a', 2), ...inZone('b', 2)], { zone: 'a' }).called()).toEqual(['a0', 'a1'])
  })

  it('without instances calls all others, and so does a caller without a zone', () => {
    const members = [...inZone('a', 1), ...inZone('b', 1)]
    expect(governed(members, { zone: 'c' }).called()).toEqual(['a0', 'b0'])
    expect(governed(members).called()).toEqual(['a0', 'b0'])
  })

  it('with too few healthy instances sends a proportional share of its calls to other zones', () => {
    const own = inZone('a', 10)
    const { picks } = governed([...own, ...inZone('b', 10)], { zone: 'a' })
    const nearShare = (): number => {
      const counts = [...picks(undefined, 4_000)]
      return counts.reduce((sum, [id, count]) => sum + (id.startsWith('a') ? count : 0), 0) / 4_000
    }
    for (const one of own.slice(0, 2)) one.health.failed(0)
    expect(nearShare()).toBe(1)
    for (const one of own.slice(2, 7)) one.health.failed(0)
    // Three of ten are left: 1.4 * 0.3 stay for sure, and of the others 3 of 13.
    expect(nearShare()).toBeCloseTo(0.42 + 0.58 * (3 / 13), 1)
    for (const one of own) one.health.failed(0)
    expect(nearShare()).toBe(0)
  })

  it('is left by a call that failed there', () => {
    const members = [...inZone('a', 2), ...inZone('b', 2)]
    const { governance } = governed(members, { zone: 'a' })
    const random = seededRandom(1)
    const retried = tally(
      Array.from({ length: 200 }, () => governance.pick(0, random, members.slice(0, 1))!.id),
    )
    expect([...retried.keys()].sort()).toEqual(['a1', 'b0', 'b1'])
  })
})

describe('a breaker', () => {
  it('that is open keeps calls away, unless no other instance is left', () => {
    const open = new Set(['a'])
    const { called } = governed([member('a'), member('b')], { permits: ({ id }) => !open.has(id) })
    expect(called()).toEqual(['b'])
    open.add('b')
    expect(called()).toEqual(['a', 'b'])
    open.clear()
    expect(called()).toEqual(['a', 'b'])
  })
})
