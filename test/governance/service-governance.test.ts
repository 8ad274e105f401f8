import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { HEALTH_POLL_MS } from '../../src/governance/core/index.ts'
import {
  AVOID_MS_MAX,
  AVOID_MS_MIN,
  Health,
  type Member,
  makeBalancer,
  ServiceGovernance,
} from '../../src/governance/internal.ts'
import { member } from './members.ts'
import { seededRandom } from './random.ts'

function governed(...members: readonly (readonly [name: string, weight?: number])[]) {
  const governance = new ServiceGovernance<Member>(makeBalancer<Member>('round-robin'))
  governance.update(members.map(([name, weight]) => member(name, weight)))
  const random = seededRandom(1)
  const pick = (nowMs: number, tried: readonly Member[] = []) => governance.pick(nowMs, random, tried)
  const named = (name: string): Member => governance.members.find((one) => one.id === name)!
  const picks = (nowMs: number, tried: readonly Member[] = []) =>
    new Set(Array.from({ length: 20 }, () => pick(nowMs, tried)?.id))
  return { governance, pick, picks, named }
}

describe('the choice of an instance', () => {
  it('leaves out instances of weight 0', () => {
    const { picks } = governed(['a', 0], ['b'], ['c'])
    expect(picks(0)).toEqual(new Set(['b', 'c']))
  })

  it('is undefined only if no instance takes calls', () => {
    expect(governed(['a', 0]).pick(0)).toBe(undefined)
    expect(governed().pick(0)).toBe(undefined)
  })

  it('is made however many instances a registry lists', () => {
    const { governance, pick } = governed()
    governance.update(Array.from({ length: 200_000 }, (_, i) => member(`${i}`)))
    expect(pick(0)).toBeDefined()
  })

  it('prefers those that a call has not tried', () => {
    const { picks, named } = governed(['a'], ['b'], ['c'])
    expect(picks(0, [named('a')])).toEqual(new Set(['b', 'c']))
    expect(picks(0, [named('a'), named('b')])).toEqual(new Set(['c']))
    expect(picks(0, [named('a'), named('b'), named('c')])).toEqual(new Set(['a', 'b', 'c']))
  })

  it('probes a suspected instance with first attempts, and with a retry only if no other is left', () => {
    const { picks, named } = governed(['a'], ['b'], ['c'])
    for (const name of ['a', 'b']) named(name).health.failed(0)
    expect(picks(AVOID_MS_MAX)).toEqual(new Set(['a', 'b', 'c']))
    expect(picks(AVOID_MS_MAX, [named('a')])).toEqual(new Set(['c']))
    expect(picks(AVOID_MS_MAX, [named('a'), named('c')])).toEqual(new Set(['b']))
  })

  it('avoids an instance that has just failed, unless there is no other', () => {
    const { governance, picks, named } = governed(['a'], ['b'])
    governance.onStart(named('a'))
    governance.onEnd(named('a'), 1_000, 1, 'failed')
    expect(picks(1_001)).toEqual(new Set(['b']))
    governance.onStart(named('b'))
    governance.onEnd(named('b'), 1_000, 1, 'failed')
    expect(picks(1_001)).toEqual(new Set(['a', 'b']))
    expect(picks(1_001, [named('a')])).toEqual(new Set(['b']))
  })

  it('uses it again soon after a heartbeat', () => {
    const { governance, picks, named } = governed(['a'], ['b'])
    governance.onStart(named('a'))
    governance.onEnd(named('a'), 1_000, 1, 'failed')
    named('a').health.alive()
    expect(picks(1_001 + HEALTH_POLL_MS)).toEqual(new Set(['a', 'b']))
  })

  it('does not advance the balancer for retries, so that first attempts do not all go to the failing instance', () => {
    const { pick, named } = governed(['a'], ['b'])
    const first: string[] = []
    for (let call = 0; call < 10; call++) {
      const choice = pick(0)!
      first.push(choice.id)
      if (choice.id === 'a') expect(pick(0, [named('a')])!.id).toBe('b')
    }
    expect(first.filter((name) => name === 'a')).toHaveLength(5)
  })
})

describe('the health of an address', () => {
  it('is avoided for longer after each consecutive failure, up to a bound', () => {
    const health = new Health()
    let nowMs = 0
    for (let failures = 1; failures < 10; failures++) {
      health.failed(nowMs)
      const avoidMs = Math.min(AVOID_MS_MIN * 2 ** (failures - 1), AVOID_MS_MAX)
      expect(health.eligible(nowMs + avoidMs - 1)).toBe(false)
      expect(health.eligible(nowMs + avoidMs)).toBe(true)
      nowMs += avoidMs
    }
  })

  it('counts a burst of concurrent failures once', () => {
    const health = new Health()
    for (let i = 0; i < 64; i++) health.failed(i)
    expect(health.eligible(AVOID_MS_MIN)).toBe(true)
  })

  it('is tried with one call at a time after a while', () => {
    const health = new Health()
    health.failed(0)
    expect(health.eligible(AVOID_MS_MIN)).toBe(true)
    health.onStart()
    expect(health.eligible(AVOID_MS_MIN)).toBe(false)
    health.onEnd()
    expect(health.eligible(AVOID_MS_MIN)).toBe(true)
  })

  it('never leaves a call without an instance while one takes calls, whatever happened', () => {
    const anyStep = fc.record({
      which: fc.nat(2),
      does: fc.constantFrom('fail', 'live', 'start', 'end'),
      passMs: fc.nat(5_000),
    })
    fc.assert(
      fc.property(fc.array(anyStep, { maxLength: 50 }), (steps) => {
        const { pick, named } = governed(['0'], ['1'], ['2'])
        let nowMs = 0
        for (const { which, does, passMs } of steps) {
          nowMs += passMs
          const { health } = named(`${which}`)
          if (does === 'fail') health.failed(nowMs)
          else if (does === 'live') health.alive()
          else if (does === 'start') health.onStart()
          else health.onEnd()
          expect(pick(nowMs)).toBeDefined()
        }
      }),
    )
  })
})
