import type { FenbuError } from '../../../base/index.ts'
import { ByteReader, ByteWriter } from '../../../bytes/index.ts'
import { rpcError } from '../errors/errors.ts'

/**
 * A body that is compressed: `u8 algorithm | u32 inflated bytes | what the algorithm made of it`. Its length is said
 * in front, so that a receiver refuses before it inflates, and knows what to reserve.
 */
export interface CompressedBody {
  readonly algorithm: CompressionAlgorithm
  readonly inflatedBytes: number
  readonly bytes: Uint8Array
}

/** `deflate` is that of RFC 1951, without a header; who announces the feature has it. */
export const COMPRESSION_ALGORITHMS = { deflate: 1 } as const
export type CompressionAlgorithm = keyof typeof COMPRESSION_ALGORITHMS

/** Up to here a body may be as much smaller on the wire as it likes, bytes. */
export const INFLATION_FREE_BYTES: number = 1024 * 1024
/** Above that, its inflated bytes for each byte on the wire: what promises more is a bomb. */
export const INFLATION_RATIO_MAX = 100

const HEAD_BYTES = 5
const NAMES = Object.keys(COMPRESSION_ALGORITHMS) as CompressionAlgorithm[]

/** Undefined if the body is not smaller for it, or so much that a receiver would take it for a bomb: it goes plain. */
export function encodeCompressed({
  algorithm,
  inflatedBytes,
  bytes,
}: CompressedBody): Uint8Array | undefined {
  const length = HEAD_BYTES + bytes.length
  if (length >= inflatedBytes || isBomb(inflatedBytes, length)) return undefined
  const writer = new ByteWriter(length)
  writer.uint8(COMPRESSION_ALGORITHMS[algorithm])
  writer.uint32(inflatedBytes)
  writer.bytes(bytes)
  return writer.take(0)
}

/**
 * What the receiver may inflate: bytes share the memory of the body. Throws `RPC_COMPRESSION_INVALID` for a bomb and
 * for what is no compressed body, `RPC_PAYLOAD_TOO_LARGE` above `inflatedBytesMax`.
 */
export function decodeCompressed(body: Uint8Array, inflatedBytesMax: number): CompressedBody {
  if (body.length < HEAD_BYTES) throw compressionInvalid(`a compressed body of ${body.length} bytes`)
  const reader = new ByteReader(body)
  const id = reader.uint8()
  const inflatedBytes = reader.uint32()
  const algorithm = NAMES.find((name) => COMPRESSION_ALGORITHMS[name] === id)
  if (algorithm === undefined)
    throw compressionInvalid(`a body compressed with algorithm ${id}; this side has ${NAMES.join(', ')}`)
  if (inflatedBytes > inflatedBytesMax)
    throw rpcError(
      'RPC_PAYLOAD_TOO_LARGE',
      `a compressed message of ${inflatedBytes} bytes once inflated; this side takes ${inflatedBytesMax}`,
    )
  if (isBomb(inflatedBytes, body.length))
    throw compressionInvalid(
      `${body.length} bytes that say they inflate to ${inflatedBytes}: above ${INFLATION_FREE_BYTES} at most ${INFLATION_RATIO_MAX} for each`,
    )
  return { algorithm, inflatedBytes, bytes: reader.bytes(reader.remaining) }
}

export function compressionInvalid(what: string): FenbuError {
  return rpcError('RPC_COMPRESSION_INVALID', what)
}

function isBomb(inflatedBytes: number, wireBytes: number): boolean {
  return inflatedBytes > INFLATION_FREE_BYTES && inflatedBytes > INFLATION_RATIO_MAX * wireBytes
}
