// A default import: with a named one, an old Node would fail on the missing export before the version check runs.
import * as zlib from 'node:zlib'
import { crc32 } from '../../platform/bytes/index.ts'

/** Size from which zlib's native CRC is faster than the JavaScript one. Without it, group commit needs a tenth more CPU time. */
const NATIVE_BYTES_MIN = 512

/** CRC-32 of `bytes[start, end)`, seeded: the same function as `crc32` of `bytes`, faster for whole batches. */
export function checksum(bytes: Uint8Array, start: number, end: number, seed: number): number {
  if (end - start < NATIVE_BYTES_MIN) return crc32(bytes, start, end, seed)
  return zlib.crc32(bytes.subarray(start, end), seed)
}
