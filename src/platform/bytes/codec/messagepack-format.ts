/** Extension types (MessagePack specification, "Extension types"): -1 is the specification's, the rest are ours. */
export const EXTENSION = {
  /** Date, as seconds and nanoseconds since 1970. */
  timestamp: -1,
  /** `undefined` in an array, or as a whole value; no bytes. */
  undefined: 1,
  /** Two's complement, big-endian. */
  bigint: 2,
  /** A Map: one array of key, value, key, value. */
  map: 3,
  /** A Set: one array of its members. */
  set: 4,
  /** A Node `Buffer`: its bytes, always as `ext 32`. */
  buffer: 5,
} as const

export const UINT32 = 0x1_0000_0000

/** Maximum size of a bigint, for encoding and decoding. Converting a longer one takes quadratic time. */
export const BIGINT_BYTES_MAX = 1024
