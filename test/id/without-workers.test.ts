import { describe, expect, test } from 'vitest'
import { below, seededRandom } from '../../sim/simulator/index.ts'
import { ObjectIds, splitObjectId, splitUuid, UuidV7, uuidV4 } from '../../src/id/core/index.ts'

const T = 1_800_000_000_123

/** Words that are easy to find again. */
function words(...given: number[]): () => number {
  return () => given.shift() ?? 0xffff_ffff
}

const seeded = seededRandom(1)

function random(): number {
  return below(seeded, 2 ** 16) * 2 ** 16 + below(seeded, 2 ** 16)
}

describe('a UUID of version 7', () => {
  test('has the bits of RFC 9562: time, version, counter, variant, random', () => {
    const ids = new UuidV7(words(0xffff_ffff, 0x0000_1234, 0x5678_9abc))
    expect(ids.next(0x0123_4567_89ab)).toBe('01234567-89ab-77ff-bfff-123456789abc')
    expect(splitUuid('01234567-89ab-77ff-bfff-123456789abc')).toEqual({
      version: 7,
      timeMs: 0x0123_4567_89ab,
    })
  })

  test('grows within a millisecond, and when the clock is set back by seconds', () => {
    const ids = new UuidV7(random)
    const made = Array.from({ length: 5000 }, (_, count) => ids.next(count < 4000 ? T : T - 9000))
    expect(made.toSorted()).toEqual(made)
    expect(new Set(made).size).toBe(5000)
  })

  test('follows a clock that is corrected by more', () => {
    const ids = new UuidV7(random)
    ids.next(T + 3_600_000)
    expect(splitUuid(ids.next(T)).timeMs).toBe(T)
  })
})

test('a UUID of version 4 is random but for its version and variant', () => {
  expect(uuidV4(words(0x0123_4567, 0x89ab_cdef, 0xffff_ffff, 0x0246_8ace))).toBe(
    '01234567-89ab-4def-bfff-ffff02468ace',
  )
  expect(splitUuid(uuidV4(random))).toEqual({ version: 4 })
})

describe('an ObjectId', () => {
  test('decodes to second, process and counter', () => {
    const ids = new ObjectIds(words(0x0102_0304, 0xff05, 0x00ff_fffe))
    expect(ids.next(T)).toBe('6b49d200' + '0102030405' + 'ffffff')
    expect(splitObjectId(ids.next(T))).toEqual({
      timeMs: 1_800_000_000_000,
      process: '0102030405',
      counter: 0,
    })
  })

  test('takes the next second where one has no number left', () => {
    const ids = new ObjectIds(random, 3)
    const made = Array.from({ length: 7 }, () => ids.next(T))
    expect(made.map((id) => splitObjectId(id).timeMs - T + 123)).toEqual([0, 0, 0, 1000, 1000, 1000, 2000])
    expect(new Set(made).size).toBe(7)
  })
})

test.each(['', 'x', '01234567-89ab-77ff-cfff-123456789abc'])('%j is neither', (text) => {
  expect(() => splitUuid(text)).toThrow(expect.objectContaining({ code: 'ID_INVALID' }))
  expect(() => splitObjectId(text)).toThrow(expect.objectContaining({ code: 'ID_INVALID' }))
})
