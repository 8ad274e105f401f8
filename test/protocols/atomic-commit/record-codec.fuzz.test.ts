import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { isFenbuError } from '../../../src/platform/base/index.ts'
import { coordinatorRecords, type RecordCodec } from '../../../src/protocols/atomic-commit/index.ts'
import { effort } from '../../effort.ts'

const RUNS = { numRuns: Math.ceil(500 * effort) }

const counter = fc.integer({ min: 0, max: Number.MAX_SAFE_INTEGER })
const text = fc.string({ unit: 'grapheme' })

const record: fc.Arbitrary<unknown> = fc.oneof(
  fc.record({ type: fc.constant('epoch'), epoch: counter }),
  fc.record({
    type: fc.constantFrom('precommit', 'commit'),
    transaction: text,
    participants: fc.array(text),
  }),
  fc.record({ type: fc.constant('end'), transaction: text }),
)

describe('the records of a coordinator', () => {
  const codec = coordinatorRecords as RecordCodec<unknown>

  test('are read as they were written', () => {
    fc.assert(
      fc.property(fc.array(record), (records) => {
        expect(codec.decode(codec.encode(records))).toEqual(records)
      }),
      RUNS,
    )
  })

  test('are refused with a typed error, whatever the bytes', () => {
    const mangled = fc.array(record).chain((records) => {
      const unit = codec.encode(records)
      const place = fc.nat({ max: unit.length - 1 })
      return fc.tuple(fc.constant(unit), place, fc.nat({ max: 255 }), place)
    })
    fc.assert(
      fc.property(
        fc.oneof(
          fc.uint8Array().map((unit) => [unit, 0, 0, 0] as const),
          mangled,
        ),
        ([unit, at, value, end]) => {
          const bad = end > 0 ? unit.slice(0, end) : unit.slice()
          if (end > 0 && at < bad.length) bad[at] = value
          try {
            codec.decode(bad)
          } catch (error) {
            expect(isFenbuError(error) && /^(?:BYTES|COMMIT)_/.test(error.code)).toBe(true)
          }
        },
      ),
      RUNS,
    )
  })
})
