import type { ByteWriter } from '../../../bytes/index.ts'
import type { CodecName } from '../wire/handshake.ts'

/** Containers inside containers, at most: deeper values are refused in both directions. */
export const DEPTH_MAX = 64

/** What an array or record of a message counts as, and a date or bigint. */
export const OBJECT_COST = 1
/** What bytes, a Map or a Set count as: they take several times the time and memory. */
export const HEAVY_OBJECT_COST = 4
/** Enough for 50,000 rows of eight objects each, however short they are. */
const OBJECTS_MIN = 400_000
const BYTES_PER_OBJECT = 16

/**
 * Objects in a message of so many bytes, at most: 4 MiB of empty arrays would be four million of them, and keep a
 * process busy for seconds. Refused in both directions.
 */
export function objectsMax(bytes: number): number {
  return OBJECTS_MIN + Math.floor(bytes / BYTES_PER_OBJECT)
}

export function tooManyObjects(bytes: number): string {
  return `more than ${objectsMax(bytes)} objects in ${bytes} bytes; send them in several messages, or as a stream`
}

/** How arguments and results lie in bytes. Decoded values never share memory with the buffer. */
export interface Codec {
  readonly name: CodecName
  /** Appends one value; throws `RPC_VALUE_UNENCODABLE`. What was written before it threw is the caller's to undo. */
  encode(writer: ByteWriter, value: unknown): void
  /** Reads the one value that fills [start, end); throws `RPC_BODY_INVALID`. */
  decode(bytes: Uint8Array, start: number, end: number): unknown
}
