import fc from 'fast-check'
import { expect, test } from 'vitest'
import { minimize } from '../../../sim/simulator/run/minimize.ts'

test('minimize keeps exactly the necessary items, in their order', () => {
  const cases = fc.tuple(
    fc.uniqueArray(fc.nat(200), { maxLength: 60 }),
    fc.array(fc.nat(59), { maxLength: 6 }),
  )
  fc.assert(
    fc.property(cases, ([items, places]) => {
      const needed = new Set(places.flatMap((at) => items[at] ?? []))
      const isEnough = (some: readonly number[]): boolean => [...needed].every((item) => some.includes(item))
      expect(minimize(items, isEnough)).toEqual(items.filter((item) => needed.has(item)))
    }),
  )
})

test('one of a thousand is found in few trials', () => {
  let trials = 0
  const items = Array.from({ length: 1000 }, (_, i) => i)
  const found = minimize(items, (some) => {
    trials++
    return some.includes(617)
  })
  expect(found).toEqual([617])
  expect(trials).toBeLessThan(50)
})
