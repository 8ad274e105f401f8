import fc from 'fast-check'
import { expect, it } from 'vitest'
import { decodePageFrame, encodePageFrame } from '../../../src/server/broker/cluster/page-frames.ts'
import { decodeTunnelHeader, encodeTunnelHeader } from '../../../src/server/broker/cluster/tunnel-header.ts'
import { firstSeed } from '../../effort.ts'

const HEADER = '{"client":{"address":"10.0.0.7:51000","isLoopback":false,"certificateName":"shop"}}'
const FETCH = { type: 'fetch', snapshot: 1, file: 2, at: 3, bytes: 4, crc: 5, offset: 6 }

it('a tunnel header of version 1 is read and written unchanged', () => {
  const header = decodeTunnelHeader(Buffer.from(HEADER))
  expect(header).toEqual(JSON.parse(HEADER))
  expect(Buffer.from(encodeTunnelHeader(header)).toString()).toBe(HEADER)
})

it.each(['null', '[]', '{"client":{"address":"a:1","isLoopback":"yes"}}', '{"management":1}', '{'])(
  'the tunnel header %s is refused',
  (text) => {
    expect(() => decodeTunnelHeader(Buffer.from(text))).toThrow(
      expect.objectContaining({ code: 'CLUSTER_PROTOCOL_VIOLATION' }),
    )
  },
)

it('page frames of version 1 are read and written unchanged', () => {
  const frames = [
    FETCH,
    { type: 'part', bytes: Uint8Array.of(7) },
    { type: 'settled' },
    { type: 'unavailable' },
  ]
  const encoded = frames.map((frame) => encodePageFrame(frame))
  expect(encoded.map((bytes) => Buffer.from(bytes).toString('hex'))).toMatchInlineSnapshot(`
    [
      "0000003101000000000000000100000000000000020000000000000003000000000000000400000000000000050000000000000006",
      "000000020207",
      "0000000103",
      "0000000104",
    ]
  `)
  expect(encoded.map(decodePageFrame)).toEqual(frames)
})

it('a damaged page frame is decoded or refused with a typed error', () => {
  const valid = encodePageFrame(FETCH)
  const damage = fc.tuple(fc.nat(valid.length - 1), fc.nat(255), fc.nat(valid.length))
  fc.assert(
    fc.property(damage, ([at, byte, length]) => {
      try {
        expect(decodePageFrame(valid.with(at, byte).subarray(0, length)).type).toBeTypeOf('string')
      } catch (error) {
        expect(error).toMatchObject({ code: 'CLUSTER_PROTOCOL_VIOLATION' })
      }
    }),
    { seed: firstSeed, numRuns: 500 },
  )
})
