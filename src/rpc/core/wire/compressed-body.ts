import type { FenbuError } from '../../../platform/base/index.ts'
import { ByteReader, ByteWriter } from '../../../platform/bytes/index.ts'
import { rpcError } from '../errors/errors.ts'

/**
 * A compressed body: `u8 algorithm | u32 inflated length | compressed bytes`. The length comes first, so that the
 * receiver can reject the body or reserve memory before inflating.
 */
export interface CompressedBody {
  readonly algorithm: CompressionAlgorithm
  readonly inflatedBytes: number
  readonly bytes: Uint8Array
}

/** `deflate` is raw RFC 1951. Every peer with the `compression` feature supports it. */
export const COMPRESSION_ALGORITHMS = { deflate: 1 } as const
export type CompressionAlgorithm = keyof typeof COMPRESSION_ALGORITHMS

/** Bodies up to this inflated size may have any compression ratio. */
export const INFLATION_FREE_BYTES: number = 1024 * 1024
/** Maximum compression ratio of larger bodies. A higher one is treated as a decompression bomb. */
export const INFLATION_RATIO_MAX = 100

const HEAD_BYTES = 5
const NAMES = Object.keys(COMPRESSION_ALGORITHMS) as CompressionAlgorithm[]

/**
 * Returns undefined if the body did not shrink, or shrank so much that the receiver would reject it. It is then sent
 * uncompressed.
 */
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
 * Parses and checks the header. The returned bytes are a view of `body`. Throws `RPC_COMPRESSION_INVALID` for a bomb or
 * a malformed body, and `RPC_PAYLOAD_TOO_LARGE` above `inflatedBytesMax`.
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
      `a compressed message inflates to ${inflatedBytes} bytes; the limit is ${inflatedBytesMax}`,
    )
  if (isBomb(inflatedBytes, body.length))
    throw compressionInvalid(
      `${body.length} bytes declare an inflated size of ${inflatedBytes}; above ${INFLATION_FREE_BYTES} bytes the ratio may be at most ${INFLATION_RATIO_MAX}`,
    )
  return { algorithm, inflatedBytes, bytes: reader.bytes(reader.remaining) }
}

export function compressionInvalid(what: string): FenbuError {
  return rpcError('RPC_COMPRESSION_INVALID', what)
}

function isBomb(inflatedBytes: number, wireBytes: number): boolean {
  return inflatedBytes > INFLATION_FREE_BYTES && inflatedBytes > INFLATION_RATIO_MAX * wireBytes
}
