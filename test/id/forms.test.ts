import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { ID_FORMATS, type IdForm, Seal, type SealKey } from '../../src/id/core/index.ts'
import { Speck } from '../../src/id/core/speck.ts'

const word = fc.integer({ min: 0, max: 0xffff_ffff })
const bits64 = fc.record({ high: word, low: word })
const id = fc.record({ high: fc.integer({ min: 0, max: 0x7fff_ffff }), low: word })
const KEY: SealKey = { words: [1, 2, 3, 4] }

describe.each(['bigint', 'decimal', 'base32', 'base62'] as const)('an id as %s', (form) => {
  test('is read as it was written', () => {
    fc.assert(
      fc.property(bits64, (halves) => {
        const format = ID_FORMATS[form] as { write(id: unknown): never; read(id: never): unknown }
        expect(format.read(format.write(halves))).toEqual(halves)
      }),
    )
  })
})

test.each(['base32', 'base62'] as const)('ids as %s sort as texts like as numbers', (form) => {
  fc.assert(
    fc.property(bits64, bits64, (one, other) => {
      const isFirst = ID_FORMATS.bigint.write(one) < ID_FORMATS.bigint.write(other)
      expect(ID_FORMATS[form].write(one) < ID_FORMATS[form].write(other)).toBe(isFirst)
    }),
  )
})

test.each<[IdForm, unknown]>([
  ['bigint', -1n],
  ['bigint', 1n << 64n],
  ['bigint', 12],
  ['decimal', '12x'],
  ['decimal', '99999999999999999999'],
  ['decimal', ''],
  ['decimal', 2 ** 60],
  ['base32', '0000000000000'.slice(1)],
  ['base32', 'zzzzzzzzzzzzz'],
  ['base32', '000000000000u'],
  ['base62', 'zzzzzzzzzzz'],
  ['base62', '0000000000-'],
  ['number', 2 ** 53],
  ['number', 1.5],
])('%s: %s is no id', (form, text) => {
  const { read } = ID_FORMATS[form] as { read(id: unknown): unknown }
  expect(() => read(text)).toThrow(expect.objectContaining({ code: 'ID_INVALID' }))
})

test('the number format refuses an id above the safe integers', () => {
  expect(ID_FORMATS.number.write({ high: 2 ** 21 - 1, low: 2 ** 32 - 1 })).toBe(Number.MAX_SAFE_INTEGER)
  expect(() => ID_FORMATS.number.write({ high: 2 ** 21, low: 0 })).toThrow(
    expect.objectContaining({ code: 'ID_INVALID' }),
  )
})

describe('a sealed id', () => {
  test('is that of the cipher that its page names: the vector of the paper', () => {
    const speck = new Speck([0x1b1a1918, 0x13121110, 0x0b0a0908, 0x03020100])
    const sealed = speck.encrypt({ high: 0x3b726574, low: 0x7475432d })
    expect(sealed).toEqual({ high: 0x8c6fa548, low: 0x454e028b })
  })

  test('opens to the id that it was made of, and no other id has it', () => {
    const seal = new Seal([KEY])
    fc.assert(
      fc.property(id, (one) => {
        expect(seal.open(seal.seal(one))).toEqual(one)
      }),
    )
    // The other way round: two texts never open to one id.
    const opened = fc.sample(bits64, 10_000).filter((halves) => {
      const text = `0${ID_FORMATS.base62.write(halves)}`
      try {
        expect(seal.seal(seal.open(text))).toBe(text)
        return true
      } catch (error) {
        expect(error).toMatchObject({ code: 'ID_INVALID' })
        return false
      }
    })
    // Of 64 bits ids have 63.
    expect(opened.length / 10_000).toBeCloseTo(0.5, 1)
  })

  test('refuses values that a BIGINT column cannot hold', () => {
    const seal = new Seal([KEY])
    const beyond = { high: 0x8000_0000, low: 0 }
    expect(() => seal.seal(beyond)).toThrow(expect.objectContaining({ code: 'ID_INVALID' }))
    const text = `0${ID_FORMATS.base62.write(new Speck(KEY.words).encrypt(beyond))}`
    expect(() => seal.open(text)).toThrow(expect.objectContaining({ code: 'ID_INVALID' }))
  })

  test('hides the order: neighbours differ in half of their bits', () => {
    const seal = new Speck(KEY.words)
    let bits = 0
    for (let low = 0; low < 1000; low++) {
      const [one, other] = [seal.encrypt({ high: 5, low }), seal.encrypt({ high: 5, low: low + 1 })]
      bits += onesOf(one.high ^ other.high) + onesOf(one.low ^ other.low)
    }
    expect(bits / 1000).toBeGreaterThan(31)
    expect(bits / 1000).toBeLessThan(33)
  })

  test('is opened with the key that it names when there are newer ones', () => {
    const old = new Seal([KEY])
    const rotated = new Seal([KEY, { words: [5, 6, 7, 8] }])
    const one = { high: 1, low: 2 }
    expect(rotated.open(old.seal(one))).toEqual(one)
    expect(rotated.seal(one)).toMatch(/^1/)
    expect(() => old.open(rotated.seal(one))).toThrow(expect.objectContaining({ code: 'ID_KEY_UNKNOWN' }))
  })

  test.each(['', '0', '0zzzzzzzzzzz', '0000000000-0', undefined])('%s is refused', (text) => {
    expect(() => new Seal([KEY]).open(text as string)).toThrow(
      expect.objectContaining({ code: 'ID_INVALID' }),
    )
  })
})

function onesOf(word: number): number {
  let count = 0
  for (let rest = word >>> 0; rest > 0; rest = Math.floor(rest / 2)) count += rest % 2
  return count
}
