import fc from 'fast-check'
import { expect, it } from 'vitest'
import { parseExactJson, stringifyExactJson } from '../../../src/platform/base/index.ts'
import { effort, firstSeed } from '../../effort.ts'

const RUNS = { seed: firstSeed, numRuns: Math.ceil(2_000 * effort) }
const large = fc.bigInt(2n ** 53n, 2n ** 70n)
const texts = fc.oneof(
  fc.string({ unit: fc.constantFrom('"', '\\', ':', '[', '.', '-', '1234567890123456789', '键') }),
  fc.constantFrom('__proto__', `${Number.MAX_VALUE}`),
)
const numbers = fc.oneof(
  fc.double({ noNaN: true, noDefaultInfinity: true }).filter((value) => !Object.is(value, -0)),
  large.map(Number),
  fc.constant(Number.MAX_VALUE),
)
const treesOf = (...leaves) =>
  fc.letrec((tie) => ({
    value: fc.oneof(
      { maxDepth: 4 },
      fc.oneof(texts, fc.boolean(), ...leaves),
      fc.array(tie('value'), { maxLength: 4 }),
      fc.array(fc.tuple(texts, tie('value')), { maxLength: 4 }).map(Object.fromEntries),
    ),
  })).value

it('treats the values of JavaScript as JSON.stringify and JSON.parse do', () => {
  const property = fc.property(treesOf(numbers), fc.nat(2), (value, indent) => {
    const text = JSON.stringify(value, undefined, indent)
    expect(stringifyExactJson(value, { indent })).toEqual({ text, hasBigint: false })
    expect(parseExactJson(text, 'javascript')).toEqual(value)
  })
  fc.assert(property, RUNS)
})

it('keeps bigints and numbers apart in one text', () => {
  const odd = fc.tuple(large, fc.constantFrom(1n, -1n)).map(([value, sign]) => (value | 1n) * sign)
  const property = fc.property(treesOf(numbers, odd), fc.nat(2), (value, indent) => {
    const { text, hasBigint } = stringifyExactJson(value, { indent })
    expect(parseExactJson(text, hasBigint ? 'exact' : 'javascript')).toEqual(value)
  })
  fc.assert(property, RUNS)
})

it('returns a value with the same digits at every position', () => {
  const ids = fc.oneof(
    large,
    large.map((id) => BigInt(Number(id))),
    large.map((id) => BigInt(`${Number(id / 2n)}`)),
  )
  const property = fc.property(ids, fc.nat(40), (id, spaces) => {
    const text = `${' '.repeat(spaces)}${id}`
    const value = parseExactJson(text, 'exact')
    expect([BigInt(value), BigInt(`${value}`.includes('e') ? value : `${value}`)]).toEqual([id, id])
  })
  fc.assert(property, RUNS)
})

it('refuses exactly the texts that JSON.parse refuses', () => {
  const tokens = fc.constantFrom(...'[]{}:,"\\-.e0 ', '1234567890123456789', '"a"')
  const outcome = (parse) => {
    try {
      return JSON.stringify(parse(), (_, value) => (typeof value === 'bigint' ? Number(value) : value))
    } catch (error) {
      return error.name
    }
  }
  const property = fc.property(fc.string({ unit: tokens, maxLength: 7 }), (text) => {
    expect(outcome(() => parseExactJson(text, 'exact'))).toBe(outcome(() => JSON.parse(text)))
  })
  fc.assert(property, RUNS)
})

it('changes only the integers that a number would change, and limits their length', () => {
  const text = `[9007199254740992,9007199254740993,1${'0'.repeat(23)},1152921504606847000,1234567890123456789.0]`
  const last = Number('1234567890123456789')
  expect(parseExactJson(text, 'javascript')).toEqual([2 ** 53, 2n ** 53n + 1n, 1e23, 2 ** 60, last])
  expect(parseExactJson(text, 'exact')).toEqual([
    2 ** 53,
    2n ** 53n + 1n,
    10n ** 23n,
    1152921504606847000n,
    last,
  ])
  expect(() => parseExactJson('1'.repeat(1_001), 'exact')).toThrow('more than 1000 digits')
})
