import { expect, test } from 'vitest'
import {
  CALM,
  type FaultDecisions,
  type LinkConditions,
  LOST,
  RandomDecisions,
} from '../../../sim/simulator/run/fault-decisions.ts'

const WILD: LinkConditions = { lost: 0.2, copied: 0.2, late: 0.2, medianMs: 1 }
const MOMENTS = Array.from({ length: 20_000 }, (_, i) => i * 37)

function messages(
  fates: FaultDecisions,
  weather: LinkConditions,
  moments: readonly number[] = MOMENTS,
): number[] {
  return moments.map((at) => fates.message(0, 1, at, 0, weather))
}

test('the decision for a message does not depend on earlier messages', () => {
  const moments = MOMENTS.slice(0, 100)
  const whole = messages(new RandomDecisions(7), WILD, moments)
  const everyThird = moments.filter((_, i) => i % 3 === 0)
  expect(messages(new RandomDecisions(7), WILD, everyThird)).toEqual(whole.filter((_, i) => i % 3 === 0))
  expect(messages(new RandomDecisions(8), WILD, moments)).not.toEqual(whole)
})

test('messages of one moment, and of different links, get independent decisions', () => {
  const fates = new RandomDecisions(7)
  const drawn = [0, 1, 2].flatMap((nth) =>
    [1, 2].map((to) => MOMENTS.slice(0, 5).map((at) => fates.message(0, to, at, nth, CALM))),
  )
  expect(new Set(drawn.map(String)).size).toBe(6)
})

test('messages are lost, delayed and duplicated at the configured rates; half of the others take less than the median', () => {
  const fates = new RandomDecisions(3)
  const fared = messages(fates, WILD)
  const share = (some: readonly unknown[]): number => some.length / MOMENTS.length
  expect(share(fared.filter((takes) => takes === LOST))).toBeCloseTo(0.2, 1)
  expect(share(MOMENTS.filter((at) => fates.copy(0, 1, at, 0, WILD) !== LOST))).toBeCloseTo(0.2, 1)
  expect(share(fared.filter((takes) => takes > 10_000))).toBeGreaterThan(0.05)
  const calm = messages(fates, { ...CALM, medianMs: 1 })
  expect(share(calm.filter((takes) => takes < 1_000))).toBeCloseTo(0.5, 1)
  expect(calm.every((takes) => Number.isSafeInteger(takes) && takes > 0)).toBe(true)
})

test('all, none or some of the pending writes survive a crash', () => {
  const fates = new RandomDecisions(3)
  const kept = new Set(MOMENTS.slice(0, 200).map((at) => fates.survivors(0, at, 4)))
  expect([...kept].sort()).toEqual([0, 1, 2, 3, 4])
})
