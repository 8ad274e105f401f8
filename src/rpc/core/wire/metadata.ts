import { FenbuError } from '../../../platform/base/index.ts'
import { ByteReader, ByteWriter } from '../../../platform/bytes/index.ts'
import { rpcError } from '../errors/errors.ts'

/** Short strings sent with a call, such as trace context, tenant or locale. */
export type Metadata = Readonly<Record<string, string>>

export const METADATA_BYTES_MAX: number = 8 * 1024
export const METADATA_ENTRIES_MAX = 64

/** Metadata key of the routing tag, which keeps downstream calls in the same lane. */
export const TAG_KEY = 'routing-tag'

/** Keys that a handler's own calls inherit: W3C Trace Context and Baggage, and the routing tag. */
export const INHERITED_KEYS: readonly string[] = ['traceparent', 'tracestate', 'baggage', TAG_KEY]

/** Metadata key of the idempotency key. */
export const IDEMPOTENCY_KEY = 'idempotency-key'

/** Metadata key of the priority for load shedding: `high`, `normal` or `low`. */
export const PRIORITY_KEY = 'priority'

/** Metadata key of the call option `key`, by which a provider's per-key rate limits count. */
export const LIMIT_KEY = 'limit-key'

/** Metadata key of a non-default stream timeout, in ms. */
export const STREAM_TIMEOUT_KEY = 'stream-timeout-ms'

export const STREAM_TIMEOUT_MS_DEFAULT: number = 60 * 60 * 1000
/** Maximum stream timeout. */
export const STREAM_TIMEOUT_MS_MAX: number = 24 * 60 * 60 * 1000

/** Returns the stream timeout of a call, in ms. It is always finite, whatever the peer sent. */
export function streamTimeoutMs(metadata: Metadata): number {
  const text = metadata[STREAM_TIMEOUT_KEY]
  if (text === undefined || !/^[1-9]\d{0,8}$/.test(text)) return STREAM_TIMEOUT_MS_DEFAULT
  return Math.min(Number(text), STREAM_TIMEOUT_MS_MAX)
}

/** Every call reads keys from it. `Object.create(null)` would create a slow dictionary-mode object. */
export const NO_METADATA: Metadata = Object.freeze(Object.setPrototypeOf({}, null) as Metadata)
const NO_BYTES = new Uint8Array(0)
let spareWriter: ByteWriter | undefined

/** u8 count, then for each entry a key (u8 length) and a value (u16 length), UTF-8; nothing at all for no entry. */
export function encodeMetadata(metadata: Metadata): Uint8Array {
  const entries = Object.entries(metadata)
  if (entries.length === 0) return NO_BYTES
  if (entries.length > METADATA_ENTRIES_MAX)
    throw invalid(`${entries.length} entries; at most ${METADATA_ENTRIES_MAX}`)
  // Allocating a buffer costs more than encoding. After an error the buffer may be large, and is not reused.
  const writer = spareWriter ?? new ByteWriter()
  spareWriter = undefined
  writer.uint8(entries.length)
  for (const [key, value] of entries) encodeEntry(writer, key, value)
  if (writer.length > METADATA_BYTES_MAX)
    throw invalid(`${writer.length} bytes; at most ${METADATA_BYTES_MAX}`)
  spareWriter = writer
  return writer.copyAndReset()
}

function encodeEntry(writer: ByteWriter, key: string, value: unknown): void {
  if (typeof value !== 'string')
    throw invalid(`the value of ${JSON.stringify(key)} is a ${typeof value}, not a string`)
  if (key.length === 0 || key === '__proto__') throw invalid(`a key ${JSON.stringify(key)}`)
  if (key.length > METADATA_BYTES_MAX || value.length > METADATA_BYTES_MAX)
    throw invalid(`an entry above ${METADATA_BYTES_MAX} bytes`)
  const at = writer.length
  writer.uint8(0)
  const keyBytes = writer.utf8(key)
  if (keyBytes > 0xff) throw invalid(`a key of ${keyBytes} bytes; at most 255`)
  writer.setUint8At(at, keyBytes)
  const valueAt = writer.length
  writer.uint16(0)
  const valueBytes = writer.utf8(value)
  if (valueBytes > METADATA_BYTES_MAX) throw invalid(`a value of ${valueBytes} bytes`)
  writer.setUint8At(valueAt, valueBytes >> 8)
  writer.setUint8At(valueAt + 1, valueBytes & 0xff)
}

/** The entries as an object without a prototype. Throws `RPC_METADATA_INVALID`. */
export function decodeMetadata(bytes: Uint8Array): Metadata {
  if (bytes.length === 0) return NO_METADATA
  if (bytes.length > METADATA_BYTES_MAX) throw invalid(`${bytes.length} bytes; at most ${METADATA_BYTES_MAX}`)
  const metadata: Record<string, string> = Object.create(null)
  try {
    const reader = new ByteReader(bytes)
    const count = reader.uint8()
    if (count === 0 || count > METADATA_ENTRIES_MAX)
      throw invalid(`${count} entries; 1 to ${METADATA_ENTRIES_MAX}`)
    for (let i = 0; i < count; i++) {
      const key = reader.utf8(reader.uint8())
      if (key.length === 0 || key === '__proto__' || key in metadata)
        throw invalid(`a key ${JSON.stringify(key)}`)
      metadata[key] = reader.utf8(reader.uint16())
    }
    reader.finish()
  } catch (cause) {
    if (cause instanceof FenbuError && cause.code.startsWith('BYTES_')) throw invalid(cause.message)
    throw cause
  }
  return metadata
}

/**
 * Returns the metadata that a handler's own calls inherit: the trace context, and the routing tag if `lane` is true.
 */
export function inheritedMetadata(metadata: Metadata, lane: boolean): Metadata {
  if (metadata === NO_METADATA) return NO_METADATA
  const inherited: Record<string, string> = Object.create(null)
  let some = false
  for (const key of INHERITED_KEYS) {
    const value = metadata[key]
    if (value === undefined || (key === TAG_KEY && !lane)) continue
    inherited[key] = value
    some = true
  }
  return some ? inherited : NO_METADATA
}

function invalid(what: string): FenbuError {
  return rpcError('RPC_METADATA_INVALID', `metadata: ${what}`)
}
