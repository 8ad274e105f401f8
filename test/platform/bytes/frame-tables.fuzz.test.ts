import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { isFenbuError } from '../../../src/platform/base/index.ts'
import { ByteWriter, type FieldKind, frameCodec } from '../../../src/platform/bytes/index.ts'
import {
  DATA_FRAMES,
  MAP_FRAMES,
  readDataFrame,
  readMapFrame,
} from '../../../src/protocols/data-sets/index.ts'
import { PEER_FRAMES, readPeerFrame } from '../../../src/server/cluster/peers/connection/peer-frames.ts'
import { decodeGroupFrame, GROUP_FRAMES } from '../../../src/server/cluster/peers/group/group-frames.ts'
import { MAP_COMMANDS } from '../../../src/server/data-sets/core/map-commands.ts'

type AnyTable = Readonly<Record<string, { readonly number: number; readonly fields: object }>>
type Read = (bytes: Uint8Array) => { readonly type: string }

const TABLES: readonly [name: string, table: AnyTable, read: Read, code: string][] = [
  [
    'between nodes',
    PEER_FRAMES,
    (bytes) => readPeerFrame(bytes, 0, bytes.length),
    'CLUSTER_PROTOCOL_VIOLATION',
  ],
  ['within a group', GROUP_FRAMES, decodeGroupFrame, 'CLUSTER_PROTOCOL_VIOLATION'],
  [
    'of clients of a map',
    MAP_FRAMES,
    (bytes) => readMapFrame(bytes, 0, bytes.length),
    'KV_PROTOCOL_VIOLATION',
  ],
  [
    'of clients of data sets',
    DATA_FRAMES,
    (bytes) => readDataFrame(bytes, 0, bytes.length),
    'KV_PROTOCOL_VIOLATION',
  ],
  [
    'in entries of a map',
    MAP_COMMANDS,
    (bytes) => frameCodec(MAP_COMMANDS).read(bytes, 0, bytes.length),
    'BYTES_',
  ],
]

const VALUES: Readonly<Record<FieldKind, fc.Arbitrary<unknown>>> = {
  uint8: fc.nat(255),
  counter: fc.maxSafeNat(),
  text: fc.string({ unit: 'grapheme', maxLength: 200 }),
  bytes: fc.uint8Array({ maxLength: 200 }),
  rest: fc.uint8Array({ maxLength: 2000 }),
}

function framesOf(table: AnyTable): fc.Arbitrary<{ readonly type: string }> {
  const ofType = Object.entries(table).map(([type, { fields }]) =>
    fc.record({
      type: fc.constant(type),
      ...Object.fromEntries(Object.entries(fields).map(([name, kind]) => [name, VALUES[kind as FieldKind]])),
    }),
  )
  return fc.oneof(...ofType)
}

describe.each(TABLES)('frames %s', (_name, table, read, code) => {
  const encoded = (frame: { readonly type: string }): Uint8Array => {
    const writer = new ByteWriter()
    frameCodec(table as never).write(writer, frame as never)
    return writer.take()
  }

  test('come back as they were sent', () => {
    const property = fc.property(framesOf(table), (frame) => {
      expect(read(encoded(frame))).toEqual(frame)
    })
    fc.assert(property)
  })

  test('have numbers of their own', () => {
    expect(new Set(Object.values(table).map(({ number }) => number)).size).toBe(Object.keys(table).length)
  })

  test('are refused with one error code if they are malformed, whatever a peer sends', () => {
    const edits = fc.array(fc.tuple(fc.nat(60), fc.nat(255)), { maxLength: 4 })
    const changed = fc.tuple(framesOf(table), edits, fc.nat(4)).map(([frame, changes, cut]) => {
      const bytes = encoded(frame)
      for (const [at, value] of changes) if (at < bytes.length) bytes[at] = value
      return bytes.subarray(0, Math.max(4, bytes.length - cut))
    })
    const garbage = fc.uint8Array({ minLength: 4, maxLength: 300 })
    const property = fc.property(fc.oneof(changed, garbage), (bytes) => {
      try {
        expect(Object.keys(table)).toContain(read(bytes).type)
      } catch (error) {
        if (!isFenbuError(error) || !error.code.startsWith(code)) throw error
      }
    })
    fc.assert(property, { numRuns: 500 })
  })
})
