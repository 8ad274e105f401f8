import { ByteReader, ByteWriter } from '../../../platform/bytes/index.ts'

const VERSION = 1
const TYPES = { begun: 1, answered: 2, forgotten: 3 } as const

/**
 * A record of the log of keys: u8 version | u8 type | u16 length of the key | key. Then for `begun` the time at which
 * it expires (a counter, wall clock ms) and the digest up to the end; for `answered` the answer up to the end.
 */
export type KeyRecord =
  | { readonly type: 'begun'; readonly key: string; readonly expiresMs: number; readonly digest: string }
  | { readonly type: 'answered'; readonly key: string; readonly answer: Uint8Array }
  | { readonly type: 'forgotten'; readonly key: string }

export function encodeKeyRecord(record: KeyRecord): Uint8Array {
  const writer = new ByteWriter()
  writer.uint8(VERSION)
  writer.uint8(TYPES[record.type])
  const at = writer.length
  writer.uint16(0)
  const length = writer.utf8(record.key)
  writer.setUint8At(at, length >> 8)
  writer.setUint8At(at + 1, length & 0xff)
  if (record.type === 'begun') {
    writer.counter(record.expiresMs)
    writer.utf8(record.digest)
  } else if (record.type === 'answered') writer.bytes(record.answer)
  return writer.copyAndReset()
}

/** Returns undefined for an unknown version or type. Throws `BYTES_…` for a malformed record. */
export function decodeKeyRecord(bytes: Uint8Array): KeyRecord | undefined {
  const reader = new ByteReader(bytes)
  const [version, type] = [reader.uint8(), reader.uint8()]
  if (version !== VERSION) return undefined
  const key = reader.utf8(reader.uint16())
  switch (type) {
    case TYPES.begun:
      return { type: 'begun', key, expiresMs: reader.counter(), digest: reader.utf8(reader.remaining) }
    case TYPES.answered:
      return { type: 'answered', key, answer: Uint8Array.from(reader.bytes(reader.remaining)) }
    case TYPES.forgotten:
      return { type: 'forgotten', key }
    default:
      return undefined
  }
}
