import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { HEALTH_POLL_MS } from '../../src/governance/core/index.ts'
import type { AttemptOutcome } from '../../src/governance/index.ts'
import {
  EJECT_AFTER_FAILURES,
  EJECT_MS,
  EJECT_SHARE_MAX,
  type Member,
  makeBalancer,
  ServiceGovernance,
} from '../../src/governance/internal.ts'
import { members } from './members.ts'
import { seededRandom } from './random.ts'

function governed(count: number) {
  const governance = new ServiceGovernance<Member>(makeBalancer<Member>('round-robin'))
  const all = members(count)
  governance.update(all)
  const random = seededRandom(1)
  const picks = (nowMs: number): Set<string | undefined> =>
    new Set(Array.from({ length: 5 * count }, () => governance.pick(nowMs, random, [])?.id))
  const end = (at: number, nowMs: number, outcome: AttemptOutcome, times = 1): void => {
    for (let i = 0; i < times; i++) {
      governance.onStart(all[at]!)
      governance.onEnd(all[at]!, nowMs, 1, outcome)
    }
  }
  return { governance, picks, end, ids: all.map(({ id }) => id) }
}

describe('an instance that answers with nothing but failures', () => {
  it.each(['error', 'late'] as const)('is taken out after five with the outcome %s in a row', (outcome) => {
    const { picks, end } = governed(3)
    end(0, 0, outcome, EJECT_AFTER_FAILURES - 1)
    expect(picks(0)).toEqual(new Set(['m0', 'm1', 'm2']))
    end(0, 0, outcome)
    expect(picks(0)).toEqual(new Set(['m1', 'm2']))
    expect(picks(EJECT_MS - 1)).toEqual(new Set(['m1', 'm2']))
    expect(picks(EJECT_MS - 1 + HEALTH_POLL_MS)).toEqual(new Set(['m0', 'm1', 'm2']))
  })

  it('stays if one call in between is answered', () => {
    const { picks, end } = governed(3)
    for (let i = 0; i < 10; i++) {
      end(0, 0, 'error', EJECT_AFTER_FAILURES - 1)
      end(0, 0, 'ok')
    }
    expect(picks(0)).toContain('m0')
  })

  it('stays likewise when it was out before', () => {
    const { governance, end } = governed(3)
    end(0, 0, 'error', EJECT_AFTER_FAILURES)
    for (let i = 0; i < 3; i++) {
      end(0, EJECT_MS, 'error', EJECT_AFTER_FAILURES - 1)
      end(0, EJECT_MS, 'ok')
    }
    expect(governance.ejected(EJECT_MS)).toBe(0)
  })

  it('is ejected for longer each time, and old ejections are forgotten', () => {
    const { governance, end } = governed(3)
    end(0, 0, 'error', EJECT_AFTER_FAILURES)
    const secondMs = EJECT_MS + 1
    end(0, secondMs, 'error', EJECT_AFTER_FAILURES)
    expect(governance.ejected(secondMs + 2 * EJECT_MS - 1)).toBe(1)
    expect(governance.ejected(secondMs + 2 * EJECT_MS)).toBe(0)
    const muchLaterMs = secondMs + 10 * EJECT_MS
    end(0, muchLaterMs, 'error', EJECT_AFTER_FAILURES)
    expect(governance.ejected(muchLaterMs + EJECT_MS - 1)).toBe(1)
    expect(governance.ejected(muchLaterMs + EJECT_MS)).toBe(0)
  })

  it.each(['refused', 'failed', 'withdrawn'] as const)('is not judged by the outcome %s', (outcome) => {
    const { governance, end } = governed(3)
    end(0, 0, outcome, 20)
    expect(governance.ejected(0)).toBe(0)
  })

  it('stays if it is the only one', () => {
    const { governance, picks, end } = governed(1)
    end(0, 0, 'error', 20)
    expect(governance.ejected(0)).toBe(0)
    expect(picks(0)).toEqual(new Set(['m0']))
  })

  it('is forgotten when it leaves the list', () => {
    const { governance, end } = governed(3)
    end(0, 0, 'error', EJECT_AFTER_FAILURES)
    governance.update(governance.members.slice(1))
    expect(governance.ejected(0)).toBe(0)
    end(0, 0, 'error', EJECT_AFTER_FAILURES)
    expect(governance.ejected(0)).toBe(0)
  })
})

it('no more than a tenth is ever ejected (one always may be), and an instance is left to call', () => {
  const anyEnd = fc.record({
    at: fc.nat(29),
    outcome: fc.constantFrom<AttemptOutcome>('ok', 'error', 'error', 'late', 'failed', 'refused'),
    times: fc.integer({ min: 1, max: 8 }),
    passMs: fc.nat(20_000),
  })
  fc.assert(
    fc.property(fc.integer({ min: 1, max: 30 }), fc.array(anyEnd, { maxLength: 100 }), (count, ends) => {
      const { governance, end } = governed(count)
      let nowMs = 0
      for (const { at, outcome, times, passMs } of ends) {
        nowMs += passMs
        end(at % count, nowMs, outcome, times)
        const ejected = governance.ejected(nowMs)
        expect(ejected).toBeLessThanOrEqual(Math.max(1, Math.floor(count * EJECT_SHARE_MAX)))
        expect(ejected).toBeLessThan(count)
        expect(governance.pick(nowMs, () => 0, [])).toBeDefined()
      }
    }),
  )
})
