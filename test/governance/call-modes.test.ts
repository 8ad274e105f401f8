import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import {
  Broadcast,
  failoverStep,
  HEDGE_CALLS_MIN,
  hedgeDelayMs,
  LatencyHistogram,
  mayHedge,
  Race,
  type RetryAllowance,
} from '../../src/governance/internal.ts'

const NEVER = Number.POSITIVE_INFINITY

/** A budget of so many retries that counts what was taken. */
function allowance(left: number): RetryAllowance & { readonly taken: number } {
  let taken = 0
  return {
    get taken() {
      return taken
    },
    takeRetry: () => taken < left && ++taken > 0,
  }
}

describe('failover', () => {
  it.each`
    what                                         | surelyNotRun | idempotent | attempt | untried  | pushBackMs   | leftMs | budget | expected
    ${'surely did not run'}                      | ${true}      | ${false}   | ${1}    | ${true}  | ${undefined} | ${100} | ${1}   | ${'retry 0'}
    ${'may have run'}                            | ${false}     | ${false}   | ${1}    | ${true}  | ${undefined} | ${100} | ${1}   | ${'fail'}
    ${'may have run and is idempotent'}          | ${false}     | ${true}    | ${1}    | ${true}  | ${undefined} | ${100} | ${1}   | ${'retry 0'}
    ${'was the last attempt'}                    | ${true}      | ${true}    | ${3}    | ${true}  | ${undefined} | ${100} | ${1}   | ${'fail'}
    ${'has no time left'}                        | ${true}      | ${true}    | ${1}    | ${true}  | ${undefined} | ${0}   | ${1}   | ${'fail'}
    ${'has no budget left'}                      | ${true}      | ${true}    | ${1}    | ${true}  | ${undefined} | ${100} | ${0}   | ${'fail'}
    ${'was pushed back, with others to try'}     | ${true}      | ${false}   | ${1}    | ${true}  | ${50}        | ${100} | ${1}   | ${'retry 0'}
    ${'was pushed back, with no other instance'} | ${true}      | ${false}   | ${1}    | ${false} | ${50}        | ${100} | ${1}   | ${'retry 50'}
    ${'was pushed back beyond its deadline'}     | ${true}      | ${false}   | ${1}    | ${false} | ${100}       | ${100} | ${1}   | ${'fail'}
    ${'was forbidden to retry'}                  | ${true}      | ${true}    | ${1}    | ${true}  | ${NEVER}     | ${100} | ${1}   | ${'fail'}
  `('of an attempt that $what: $expected', (row) => {
    const budget = allowance(row.budget)
    const step = failoverStep(
      { attempt: row.attempt, surelyNotRun: row.surelyNotRun, pushBackMs: row.pushBackMs },
      { retries: 2, idempotent: row.idempotent },
      { nowMs: 1_000, deadlineMs: 1_000 + row.leftMs, untried: row.untried, budget },
    )
    expect('afterMs' in step ? `${step.type} ${step.afterMs}` : step.type).toBe(row.expected)
    expect(budget.taken).toBe(step.type === 'retry' ? 1 : 0)
  })
})

describe('a race of attempts', () => {
  it('takes the first answer, and fails when no attempt is left', () => {
    fc.assert(
      fc.property(fc.array(fc.boolean(), { minLength: 1, maxLength: 5 }), (answers) => {
        const race = new Race()
        for (const _ of answers) race.onStart()
        const ends = answers.map((answered) => (answered ? race.onAnswer() : race.onFailure() && 'fail'))
        expect(ends.filter((end) => end === true)).toHaveLength(answers.includes(true) ? 1 : 0)
        expect(ends.filter((end) => end === 'fail')).toHaveLength(answers.includes(true) ? 0 : 1)
        expect(race.running).toBe(0)
      }),
    )
  })
})

describe('broadcast', () => {
  it('is complete when all instances have answered, and reports each', () => {
    const broadcast = new Broadcast(['a', 'b', 'c'])
    broadcast.onAnswer('b', 1)
    broadcast.onFailure('a', 'broken')
    broadcast.onAnswer('a', 'too late')
    expect(broadcast.complete).toBe(false)
    broadcast.end('deadline')
    expect(broadcast.complete).toBe(true)
    expect(broadcast.answers).toEqual([
      { instance: 'b', error: undefined, value: 1 },
      { instance: 'a', error: 'broken', value: undefined },
      { instance: 'c', error: 'deadline', value: undefined },
    ])
  })
})

describe('hedging', () => {
  const measured = (durations: readonly number[]): LatencyHistogram => {
    const histogram = new LatencyHistogram()
    for (const durationMs of durations) histogram.record(0, durationMs)
    return histogram
  }

  it('begins after a fixed time, or when the first attempt is slower than most', () => {
    const tenths = Array.from({ length: 200 }, (_, i) => (i < 190 ? 10 : 500))
    expect(hedgeDelayMs({ delay: { ms: 25 }, idempotent: true }, measured([]))).toBe(25)
    const byPercentile = { delay: { percentile: 0.95 }, idempotent: true }
    expect(hedgeDelayMs(byPercentile, measured(tenths))).toBeGreaterThanOrEqual(10)
    expect(hedgeDelayMs(byPercentile, measured(tenths))).toBeLessThan(11)
  })

  it('never begins for a method that may not run twice, or before enough was measured', () => {
    expect(hedgeDelayMs({ delay: { ms: 25 }, idempotent: false }, measured([]))).toBe(undefined)
    const few = measured(Array.from({ length: HEDGE_CALLS_MIN - 1 }, () => 10))
    expect(hedgeDelayMs({ delay: { percentile: 0.5 }, idempotent: true }, few)).toBe(undefined)
  })

  it.each`
    running | untried  | nowMs | left | expected
    ${1}    | ${true}  | ${50} | ${1} | ${true}
    ${2}    | ${true}  | ${50} | ${1} | ${false}
    ${1}    | ${false} | ${50} | ${1} | ${false}
    ${1}    | ${true}  | ${99} | ${1} | ${false}
    ${1}    | ${true}  | ${50} | ${0} | ${false}
  `('with $running running, others untried $untried, at $nowMs, budget $left: $expected', (row) => {
    const budget = allowance(row.left)
    expect(mayHedge(row.running, row.untried, row.nowMs, 99, budget)).toBe(row.expected)
    expect(budget.taken).toBe(row.expected ? 1 : 0)
  })
})

describe('the histogram of latencies', () => {
  it('is right about any percentile to a tenth', () => {
    const anyDurations = fc.array(fc.double({ min: 0.06, max: 50_000, noNaN: true }), {
      minLength: 1,
      maxLength: 300,
    })
    fc.assert(
      fc.property(anyDurations, fc.double({ min: 0.01, max: 1, noNaN: true }), (durations, share) => {
        const histogram = new LatencyHistogram()
        for (const durationMs of durations) histogram.record(0, durationMs)
        const exact = durations.toSorted((a, b) => a - b)[Math.ceil(share * durations.length - 1e-9) - 1]!
        expect(histogram.percentile(share)).toBeGreaterThan(exact * 0.999)
        expect(histogram.percentile(share)).toBeLessThan(exact * 1.11)
      }),
    )
  })

  it('forgets what is long ago', () => {
    const histogram = new LatencyHistogram()
    histogram.record(0, 1_000)
    histogram.record(31_000, 1)
    expect(histogram.count).toBe(2)
    histogram.record(62_000, 1)
    expect(histogram.percentile(1)).toBeLessThan(2)
    histogram.record(200_000, 5)
    expect(histogram.count).toBe(1)
  })
})
