import fc from 'fast-check'
import { expect, it } from 'vitest'
import {
  encodeMessage,
  MalformedMessageError,
  MESSAGE_BYTES_MAX,
  MessageReader,
} from '../../src/platform/engines/nacos/payload.ts'
import { effort, firstSeed } from '../effort.ts'

const check = (property) => fc.assert(property, { seed: firstSeed, numRuns: 4_000 * effort })
const text = fc.string({ unit: 'grapheme', maxLength: 200 })
const message = fc.record({ type: text, body: fc.dictionary(fc.stringMatching(/^[a-z]+$/), text) })

function frameOf(payload) {
  const header = Buffer.alloc(5)
  header.writeUInt32BE(payload.length, 1)
  return Buffer.concat([header, payload])
}

it('messages survive a round trip, however their bytes are split', () => {
  check(
    fc.property(
      fc.array(message, { maxLength: 4 }),
      fc.dictionary(text, text),
      fc.nat(40),
      (messages, headers, size) => {
        const bytes = Buffer.concat(messages.map((one) => encodeMessage(one, headers, '::1')))
        const [reader, read] = [new MessageReader(), []]
        for (let at = 0; at < bytes.length; at += size + 1)
          read.push(...reader.push(bytes.subarray(at, at + size + 1)))
        expect(read).toEqual(messages)
      },
    ),
  )
})

it('damaged or random bytes give a message or a MalformedMessageError', () => {
  const outcomes = new Set()
  const damaged = fc
    .tuple(message, fc.array(fc.tuple(fc.nat(), fc.nat(255)), { maxLength: 3 }))
    .map(([one, edits]) => {
      const bytes = encodeMessage(one)
      for (const [at, byte] of edits) bytes[at % bytes.length] = byte
      return bytes
    })

  check(
    fc.property(fc.oneof(damaged, fc.uint8Array().map(frameOf)), (bytes) => {
      try {
        for (const { type, body } of new MessageReader().push(bytes))
          outcomes.add(`${typeof type} ${typeof body}`)
      } catch (error) {
        expect(error).toBeInstanceOf(MalformedMessageError)
        outcomes.add('refused')
      }
    }),
  )
  expect([...outcomes].sort()).toEqual(['refused', 'string object'])
})

it('skips unknown fields of each wire type, and refuses a message above the limit from its header', () => {
  const known = encodeMessage({ type: 'A', body: { a: 1 } }).subarray(5)
  const unknown = Buffer.from('08ff01 210102030405060708 2d01020304 820102aabb'.replaceAll(' ', ''), 'hex')
  expect(new MessageReader().push(frameOf(Buffer.concat([unknown, known])))).toEqual([
    { type: 'A', body: { a: 1 } },
  ])

  const header = Buffer.alloc(5)
  header.writeUInt32BE(MESSAGE_BYTES_MAX + 1, 1)
  expect(() => new MessageReader().push(header)).toThrow(`the limit is ${MESSAGE_BYTES_MAX}`)
})
