import { expect, it } from 'vitest'
import {
  retryDelayMs,
  type Saga,
  Settlement,
  type SettlementOutput,
} from '../../src/transaction/core/index.ts'

const DAY_MS = 24 * 3_600_000

/** Everything that it asks for, while the steps that `fail` do and the others succeed. */
function settled(saga: Pick<Saga, 'decision' | 'ageMs'>, fail: readonly number[] = []): readonly string[] {
  const asked: string[] = []
  const steps = [1, 2, 3].map((number) => {
    return { number, name: `step ${number}`, input: '', hasConfirm: number > 1 }
  })
  const settlement = new Settlement({ gid: 'a/1/1', steps, attempt: 1, ...saga })
  const out: SettlementOutput = {
    call({ number }, decision) {
      asked.push(`${decision} ${number}`)
      if (fail.includes(number)) settlement.failed(number, 'it is away', out)
      else settlement.done(number, out)
    },
    forget: () => void asked.push('forget'),
    postpone: (left, problem) => void asked.push(`later ${left.map(({ number }) => number)}: ${problem}`),
  }
  settlement.begin(out)
  return asked
}

it('confirms whatever can be, and leaves the rest for later', () => {
  expect(settled({ decision: 'confirm', ageMs: 0 })).toEqual(['confirm 2', 'confirm 3', 'forget'])
  const asked = ['confirm 2', 'confirm 3', 'later 2: it is away']
  expect(settled({ decision: 'confirm', ageMs: 0 }, [2])).toEqual(asked)
})

it('cancels from the last step on, and goes no further than one that cannot be cancelled', () => {
  expect(settled({ decision: 'cancel', ageMs: 0 })).toEqual(['cancel 3', 'cancel 2', 'cancel 1', 'forget'])
  expect(settled({ decision: 'cancel', ageMs: 0 }, [2])).toEqual([
    'cancel 3',
    'cancel 2',
    'later 1,2: it is away',
  ])
})

it('needs an operator before the barrier rows expire', () => {
  const [said, ...more] = settled({ decision: 'cancel', ageMs: 29.5 * DAY_MS })
  expect(said).toContain('later 1,2,3: it began so long ago')
  expect(more).toEqual([])
})

it('tries again after twice the time, up to a bound', () => {
  expect([1, 2, 3, 7, 100].map((attempt) => retryDelayMs(attempt, 1_000, 0))).toEqual([
    1_000, 2_000, 4_000, 64_000, 64_000,
  ])
  expect(retryDelayMs(1, 1_000, 0.999)).toBe(501)
})
