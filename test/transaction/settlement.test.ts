import { describe, expect, it } from 'vitest'
import {
  retryDelayMs,
  type Saga,
  Settlement,
  type SettlementOutput,
} from '../../src/transaction/core/index.ts'

const DAY_MS = 24 * 3_600_000

/** The outputs of a settlement in which the steps in `fail` fail and the others succeed. */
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

describe('a saga with a pivot', () => {
  function recovered(hasCommitted: boolean | undefined, saga: Partial<Saga> = {}, obstacle?: string) {
    const asked: string[] = []
    const steps = [0, 1, 2].map((number) => ({ number, name: '', input: '', hasConfirm: number === 2 }))
    const settlement = new Settlement(
      { gid: 'a/1/1', decision: 'cancel', steps, attempt: 1, ageMs: 0, ...saga },
      obstacle,
    )
    const out: SettlementOutput = {
      resolvePivot() {
        asked.push('resolve')
        if (hasCommitted === undefined) settlement.failed(0, 'no answer', out)
        else settlement.resolved(hasCommitted, out)
      },
      call({ number }, decision) {
        asked.push(`${decision} ${number}`)
        settlement.done(number, out)
      },
      forget: () => void asked.push('forget'),
      postpone: (left, _, decision) =>
        void asked.push(`later ${decision} ${left.map(({ number }) => number)}`),
    }
    settlement.begin(out)
    return asked
  }

  it('is settled as the pivot has ended, unless the log has a confirm', () => {
    expect(recovered(true)).toEqual(['resolve', 'confirm 2', 'forget'])
    expect(recovered(false)).toEqual(['resolve', 'cancel 2', 'cancel 1', 'forget'])
    expect(recovered(false, { decision: 'confirm' })).toEqual(['confirm 2', 'forget'])
  })

  it('keeps the pivot while its outcome is unknown, or its row may have expired', () => {
    expect(recovered(undefined)).toEqual(['resolve', 'later cancel 0,1,2'])
    expect(recovered(false, { ageMs: 29.5 * DAY_MS })).toEqual(['later cancel 0,1,2'])
  })

  it('is resolved by a process that cannot call its steps', () => {
    expect(recovered(true, {}, 'no such step')).toEqual(['resolve', 'later confirm 2'])
    expect(recovered(false, {}, 'no such step')).toEqual(['resolve', 'later cancel 1,2'])
  })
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
