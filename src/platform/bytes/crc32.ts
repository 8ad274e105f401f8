import CRC32 from 'crc-32'

/**
 * CRC-32 (IEEE 802.3) of `bytes[start, end)`, unsigned. `seed` is the CRC of what came before: chained calls give the CRC of
 * the concatenation, and a record's identity mixed in first makes a valid record in the wrong place invalid.
 */
export function crc32(bytes: Uint8Array, start = 0, end: number = bytes.length, seed = 0): number {
  return CRC32.buf(bytes.subarray(start, end), seed) >>> 0
}
