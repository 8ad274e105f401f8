import { describe, expect, it } from 'vitest'
import { LeaseValidity } from '../../src/lock/core/index.ts'

const at = (monotonicMs: number, wallMs = monotonicMs) => ({ monotonicMs, wallMs })

describe('the lease validity of a session', () => {
  it('counts from when the last answered request was sent, and ends before the engine ends it', () => {
    const term = new LeaseValidity(10_000, at(0))
    expect(term.leftMs(at(9_899))).toBeGreaterThan(0)
    expect(term.leftMs(at(9_900))).toBe(0)
    term.renewed(at(3_000))
    expect(term.leftMs(at(9_900))).toBe(3_000)
  })

  it('is not shortened by an older answer that arrives late', () => {
    const term = new LeaseValidity(10_000, at(0))
    term.renewed(at(5_000))
    term.renewed(at(2_000))
    expect(term.leftMs(at(10_000))).toBe(4_900)
  })

  it('uses the clock by which more time has passed', () => {
    const slept = new LeaseValidity(10_000, at(0))
    expect(slept.leftMs(at(100, 60_000))).toBeLessThan(0)
    const setBack = new LeaseValidity(10_000, at(0))
    expect(setBack.leftMs(at(9_950, -60_000))).toBeLessThan(0)
  })
})
