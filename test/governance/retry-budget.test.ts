import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import {
  LastGoodAnswers,
  pushBackMs,
  RetryBudget,
  resolveRetryBudgetOptions,
} from '../../src/governance/core/index.ts'

describe('a retry budget', () => {
  it('allows a fifth of the calls and ten a second, over ten seconds', () => {
    const budget = new RetryBudget(resolveRetryBudgetOptions('budget'))
    for (let call = 0; call < 1_000; call++) budget.onCall(call)
    let retries = 0
    while (retries < 1_000 && budget.takeRetry(1_000)) retries++
    expect(retries).toBe(100 + 200)
    expect(budget.takeRetry(12_000)).toBe(true)
  })

  it('counts calls one by one: the fifth earns a retry', () => {
    const budget = new RetryBudget(resolveRetryBudgetOptions('budget', { minPerSecond: 0 }))
    for (let call = 0; call < 4; call++) budget.onCall(0)
    expect(budget.balance(0)).toBe(0)
    budget.onCall(0)
    expect(budget.balance(0)).toBe(1)
  })

  it('allows a retry only within the ratio of the calls in the window that ends with it', () => {
    const steps = fc.array(fc.tuple(fc.integer({ min: 0, max: 40 }), fc.boolean()), {
      maxLength: 300,
      size: 'max',
    })
    fc.assert(
      fc.property(steps, fc.integer({ min: 0, max: 3 }), (script, minPerSecond) => {
        const budget = new RetryBudget(resolveRetryBudgetOptions('budget', { minPerSecond, windowMs: 1_000 }))
        const calls: number[] = []
        const retries: number[] = []
        let now = 0
        for (const [gapMs, first] of script) {
          now += gapMs
          const since = (times: readonly number[], spanMs: number): number =>
            times.filter((atMs) => atMs > now - spanMs).length
          if (first) {
            budget.onCall(now)
            calls.push(now)
          } else if (budget.takeRetry(now)) {
            retries.push(now)
            expect(since(retries, 1_000)).toBeLessThanOrEqual(minPerSecond + 0.2 * since(calls, 1_000) + 1e-6)
          }
        }
      }),
    )
  })
})

describe('push-back', () => {
  it('is how long a refusal asks to wait, or not to come back', () => {
    expect(pushBackMs({ retryAfterMs: 250 })).toBe(250)
    expect(pushBackMs({ retryAfterMs: 0 })).toBe(0)
    expect(pushBackMs({ retryAfterMs: 3_600_000 })).toBe(3_600_000)
    expect(pushBackMs({ retryAfterMs: -1 })).toBe(Number.POSITIVE_INFINITY)
    expect(pushBackMs({ retryAfterMs: 1e12 })).toBe(Number.POSITIVE_INFINITY)
    expect(pushBackMs({ retryAfterMs: Number.NaN })).toBe(Number.POSITIVE_INFINITY)
  })

  it.each([undefined, null, 'later', new Error('no'), { retryAfterMs: '250' }])('is not in %j', (error) => {
    expect(pushBackMs(error)).toBeUndefined()
  })
})

describe('the last good answers', () => {
  it('are those of the keys used last, and none that is too old', () => {
    const answers = new LastGoodAnswers<number | undefined>(2, 100)
    answers.put(0, 'a', 1)
    answers.put(50, 'b', undefined)
    expect(answers.get(60, 'a')?.answer).toBe(1)
    answers.put(60, 'c', 3)
    expect(answers.get(60, 'b')).toBeUndefined()
    expect(answers.get(101, 'a')).toBeUndefined()
    expect(answers.get(160, 'c')?.answer).toBe(3)
    expect(answers.size).toBe(1)
  })
})
