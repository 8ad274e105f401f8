import { type JsonSender, parseExactJson, stringifyJson } from '../../platform/base/index.ts'
import { UserHook } from '../../platform/telemetry/index.ts'

const ENCODE = new UserHook('codec.encode')

/** Converts between message bodies and bytes. */
export interface MessageCodec {
  /** The `content-type` of every message, such as `application/json`. */
  readonly contentType: string
  /** Must be synchronous. If it throws, the message is not sent. */
  encode(value: unknown): Uint8Array
  /**
   * May return a promise; handlers still start in the order of the messages. If it fails, the message is
   * dead-lettered, except that the handler gets `undefined` for an empty body. The codec may keep the bytes.
   */
  decode(bytes: Uint8Array): unknown
}

const encoder = new TextEncoder()
const decoder = new TextDecoder('utf-8', { fatal: true })

const POOL_BYTES = 16 * 1024
let poolMemory = new ArrayBuffer(0)
let pool = Buffer.from(poolMemory)
let poolUsed = 0

/**
 * The default codec: JSON in UTF-8. It refuses values that JSON would damage, such as `NaN`, bytes and errors, and decodes an
 * integer that a `number` would round as a `bigint`.
 */
export const jsonCodec: MessageCodec = {
  contentType: 'application/json',
  encode: encodeJson,
  decode: decodeJson,
}

export function decodeBody(codec: MessageCodec, bytes: Uint8Array, sender: JsonSender): unknown {
  return codec.decode === decodeJson ? parseExactJson(decoder.decode(bytes), sender) : codec.decode(bytes)
}

/**
 * Encodes a body that only the client sees. Small JSON bodies share a buffer, which saves an allocation outside the heap.
 * Another codec may return memory that it or the caller reuses.
 */
export function encodeBody(codec: MessageCodec, value: unknown): Uint8Array {
  if (isJsonCodec(codec)) return pooled(jsonText(value))
  // Unlike the `slice` of a `Buffer`, this one shares no memory. It throws a `TypeError` for anything but a typed array.
  return Uint8Array.prototype.slice.call(ENCODE.value(codec.encode, codec.encode(value)))
}

export function isJsonCodec(codec: MessageCodec): boolean {
  return codec.encode === encodeJson
}

/** Node's own pool would let a message that waits for the broker retain unrelated buffers of the application. */
function pooled(text: string): Uint8Array {
  // A UTF-16 unit becomes at most three bytes.
  const bytesMax = text.length * 3
  if (bytesMax > POOL_BYTES / 2) return encoder.encode(text)
  if (poolUsed + bytesMax > pool.length) {
    pool = Buffer.allocUnsafeSlow(POOL_BYTES)
    poolMemory = pool.buffer
    poolUsed = 0
  }
  const start = poolUsed
  poolUsed += pool.write(text, start)
  // The `subarray` of a `Buffer` is slower.
  return new Uint8Array(poolMemory, start, poolUsed - start)
}

function decodeJson(bytes: Uint8Array): unknown {
  return decodeBody(jsonCodec, bytes, 'javascript')
}

function encodeJson(value: unknown): Uint8Array {
  return encoder.encode(jsonText(value))
}

function jsonText(value: unknown): string {
  const text = stringifyJson(value)
  if (text === undefined) throw new TypeError(`JSON has no ${typeof value}`)
  return text
}
