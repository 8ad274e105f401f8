import { deflateRawSync } from 'node:zlib'
import fc from 'fast-check'
import { expect, it } from 'vitest'
import { isFenbuError } from '../../src/platform/base/index.ts'
import { ByteWriter } from '../../src/platform/bytes/index.ts'
import { codecNamed } from '../../src/platform/host/codecs/index.ts'
import { decodeCompressed, decodeError, encodeCompressed } from '../../src/rpc/core/index.ts'

const codec = codecNamed('messagepack')

it('a compressed body is read, or refused in one of two ways, whatever a peer sends', () => {
  const honest = fc.tuple(fc.nat(5_000), fc.nat(), fc.nat(255)).map(([length, at, byte]) => {
    const inflated = new Uint8Array(length + 100)
    const bytes = deflateRawSync(inflated)
    const body = encodeCompressed({ algorithm: 'deflate', inflatedBytes: inflated.length, bytes })!
    body[at % body.length] = byte
    return body
  })
  fc.assert(
    fc.property(fc.oneof(fc.uint8Array({ maxLength: 20 }), honest), fc.nat(10_000), (body, max) => {
      try {
        const { inflatedBytes, bytes } = decodeCompressed(body, max)
        expect(inflatedBytes).toBeLessThanOrEqual(max)
        expect(bytes.length).toBe(body.length - 5)
      } catch (error) {
        if (!isFenbuError(error) || !/^RPC_(COMPRESSION_INVALID|PAYLOAD_TOO_LARGE)$/.test(error.code))
          throw error
      }
    }),
    { numRuns: 2_000 },
  )
})

it('an error from a peer is an error with a code and an outcome, or no frame of this protocol', () => {
  const writer = new ByteWriter()
  const encoded = fc.jsonValue().map((value) => {
    codec.encode(writer, value)
    return writer.copyAndReset()
  })
  const fields = fc.record({
    handlerMicros: fc.nat(),
    outcome: fc.nat(4),
    code: fc.oneof(fc.string(), fc.constantFrom('SHOP_GONE', 'RPC_INTERNAL', 'constructor', '__proto__')),
    message: fc.string(),
    details: fc.oneof(fc.uint8Array({ maxLength: 20 }), encoded),
  })
  fc.assert(
    fc.property(fields, (given) => {
      try {
        const { code, outcome, message } = decodeError(given, codec)
        expect(code).toMatch(/^[A-Z][A-Z0-9_]*$/)
        expect(['not-executed', 'executed', 'unknown']).toContain(outcome)
        expect(message).toBe(given.message)
      } catch (error) {
        if (!isFenbuError(error) || !/^RPC_(FRAME|BODY)_INVALID$/.test(error.code)) throw error
      }
    }),
    { numRuns: 2_000 },
  )
})
