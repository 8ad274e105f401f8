import fc from 'fast-check'
import { expect, it } from 'vitest'
import { missingOrigins, parseGtidSet } from '../../src/dal/engines/gtid-set.ts'
import { firstSeed } from '../effort.ts'

const A = '3e11fa47-71ca-11e1-9e33-c80aa9429562'
const B = 'ed102faf-eb00-11eb-8f20-0c5415bfaa1d'
const includes = (present, wanted) => missingOrigins(parseGtidSet(present), parseGtidSet(wanted)).length === 0

it.each([
  [`${A}:1-9`, `${A}:1-9,${B}:1`, false],
  [`${A}:1-9:batch:1-2`, `${A}:1-3:batch:1-3`, false],
  [`${A}:1-9,${A}:batch:1-3`, `${A}:1-3:batch:1-3`, true],
  [`${A}:1-9007199254740992`, `${A}:1-9007199254740993`, false],
  ['0-1-10,1-1-3', '0-1-9', true],
  ['0-1-10', '0-1-9,1-1-3', false],
  ['0-1-10', '0-2-9', false],
])('%s includes %s: %s', (present, wanted, expected) => expect(includes(present, wanted)).toBe(expected))

it('compares sets with gaps as it would compare their transactions', () => {
  const numbers = fc.subarray([1, 2, 3, 4, 5, 6, 7, 8, 9, 10], { minLength: 1 })
  const textOf = (list) =>
    A +
    list
      .map((n) => {
        if (!list.includes(n - 1)) return `:${n}`
        return list.includes(n + 1) ? '' : `-${n}`
      })
      .join('')

  fc.assert(
    fc.property(numbers, numbers, (present, wanted) => {
      expect(includes(textOf(present), textOf(wanted))).toBe(wanted.every((n) => present.includes(n)))
    }),
    { seed: firstSeed, numRuns: 500 },
  )
})

it('reads no text as a set that a server without transactions has reached', () => {
  const texts = fc.array(fc.constantFrom(A, ':', ',', '-', '0', '17', 'tag', '@', '0-1-5'), { maxLength: 7 })
  fc.assert(
    fc.property(texts, (parts) => {
      const set = parseGtidSet(parts.join(''))
      expect(set === undefined || missingOrigins(new Map(), set).length > 0).toBe(true)
    }),
    { seed: firstSeed, numRuns: 2_000 },
  )
})
