import type { ByteWriter } from '../byte-writer.ts'

export type CodecName = 'messagepack' | 'json'

/** Maximum nesting depth, for encoding and decoding. */
export const DEPTH_MAX = 64

/** Cost of an array, record, date or bigint in the object budget. */
export const OBJECT_COST = 1
/** Cost of bytes, a Map or a Set, which take several times the time and memory. */
export const HEAVY_OBJECT_COST = 4
/** Enough for 50,000 rows of eight objects each, however short they are. */
const OBJECTS_MIN = 400_000
const BYTES_PER_OBJECT = 16

/**
 * Returns the object budget of a message of this size, for encoding and decoding. Without it, 4 MiB of empty arrays
 * would be four million objects and block the process for seconds.
 */
export function objectsMax(bytes: number): number {
  return OBJECTS_MIN + Math.floor(bytes / BYTES_PER_OBJECT)
}

export function tooManyObjects(bytes: number): string {
  return `more than ${objectsMax(bytes)} objects in ${bytes} bytes; send them in several messages, or as a stream`
}

/** Serializes arguments and results. Decoded values never share memory with the input buffer. */
export interface Codec {
  readonly name: CodecName
  /** Appends one value. Throws `RPC_VALUE_UNENCODABLE`; the caller must then discard the partial output. */
  encode(writer: ByteWriter, value: unknown): void
  /** Reads the one value that fills [start, end); throws `RPC_BODY_INVALID`. */
  decode(bytes: Uint8Array, start: number, end: number): unknown
}
