import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { isFenbuError } from '../../../src/platform/base/index.ts'
import { decodeMembers, encodeMembers, type Members } from '../../../src/protocols/consensus/index.ts'
import {
  decodeHardState,
  encodeHardState,
  type HardState,
} from '../../../src/protocols/consensus/raft/hard-state.ts'

const text = fc.string({ unit: 'grapheme', maxLength: 20 })
const list = fc.array(fc.record({ id: text, address: text }), { maxLength: 4 })
const members = fc.record({
  voters: list,
  outgoing: list,
  learners: list,
}) as unknown as fc.Arbitrary<Members>
const states = fc.record({
  term: fc.maxSafeNat(),
  votedFor: fc.option(fc.string({ minLength: 1, maxLength: 20 }), { nil: undefined }),
  committed: fc.record({ index: fc.maxSafeNat(), members }),
}) as unknown as fc.Arbitrary<HardState>
const changes = fc.array(fc.tuple(fc.nat(), fc.nat(255)), { maxLength: 4 })

describe.each([
  ['a list of members', members, encodeMembers, decodeMembers, /^BYTES_/],
  ['what a node promised', states, encodeHardState, decodeHardState, /^CONSENSUS_STATE_UNREADABLE$/],
] as const)('%s', (_what, values, encode, decode, refusals) => {
  it('is read as it was written', () => {
    fc.assert(
      fc.property(values as fc.Arbitrary<Members & HardState>, (value) => {
        expect(decode(encode(value).slice())).toEqual(value)
      }),
    )
  })

  it('is read or refused, whatever its bytes are', () => {
    const garbage = fc.oneof(
      fc.uint8Array({ maxLength: 60 }),
      fc.tuple(values as fc.Arbitrary<Members & HardState>, changes, fc.nat(20)).map(([value, some, cut]) => {
        const bytes = encode(value).slice()
        for (const [at, byte] of some) bytes[at % bytes.length] = byte
        return bytes.subarray(0, bytes.length - cut)
      }),
    )
    fc.assert(
      fc.property(garbage, (bytes) => {
        try {
          decode(bytes)
        } catch (error) {
          if (!isFenbuError(error) || !refusals.test(error.code)) throw error
        }
      }),
      { numRuns: 2_000 },
    )
  })
})
