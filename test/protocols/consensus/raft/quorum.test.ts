import fc from 'fast-check'
import { expect, test } from 'vitest'
import { reachedByQuorum } from '../../../../src/protocols/consensus/common/quorum.ts'

const itself = (value: number): number => value
const group = fc.array(fc.nat(9), { minLength: 1, maxLength: 7 })

/** The same by sorting: in a group of five the third largest is what three have reached. */
function reachedByMajority(values: readonly number[]): number {
  return values.toSorted((one, other) => other - one)[Math.floor(values.length / 2)]!
}

test('the quorum index is the highest that more than half of a group have reached', () => {
  fc.assert(
    fc.property(group, (values) => {
      expect(reachedByQuorum([values], itself)).toBe(reachedByMajority(values))
    }),
  )
})

test('two groups have reached only what both majorities have', () => {
  fc.assert(
    fc.property(group, group, (old, young) => {
      const expected = Math.min(reachedByMajority(old), reachedByMajority(young))
      expect(reachedByQuorum([old, young], itself)).toBe(expected)
    }),
  )
})

test('a group without voters reaches nothing', () => {
  expect(reachedByQuorum([[]], itself)).toBe(Number.NEGATIVE_INFINITY)
})
