// The stored form of the request and the result of an idempotency key.
import { createHash } from 'node:crypto'
import { invalidOption, shownError } from '../platform/base/index.ts'
import { ByteWriter } from '../platform/bytes/index.ts'
import { codecNamed, UNTAGGED_MESSAGEPACK } from '../platform/host/codecs/index.ts'

const RESULT_BYTES_MAX = 1024 * 1024
const CODEC = codecNamed('messagepack')
/** Databases reject or change control characters and lone surrogates. 200 characters have at most 800 bytes, and so fit into a key column. */
const KEY = /^[^\p{Cc}\p{Cs}]{1,200}$/u

/** Throws `OPTION_INVALID` unless `value` can be stored as a part of a key. */
export function checkKey(where: string, name: string, value: unknown): asserts value is string {
  if (!isKey(value)) throw invalidOption(where, name, value, 'a text of 1 to 200 printable characters')
}

export function isKey(value: unknown): value is string {
  return typeof value === 'string' && KEY.test(value)
}

export function digestOfRequest(where: string, request: unknown): string {
  return createHash('sha256')
    .update(encoded(where, 'request', request, UNTAGGED_MESSAGEPACK))
    .digest('base64url')
}

/** Returns MessagePack in base64. */
export function encodeResult(where: string, result: unknown): string {
  const bytes = encoded(where, 'the result', result, CODEC)
  if (bytes.length > RESULT_BYTES_MAX)
    throw invalidOption(where, 'the size of the result', bytes.length, `up to ${RESULT_BYTES_MAX} bytes`)
  return Buffer.from(bytes).toString('base64')
}

export function decodeResult<Result>(text: string): Result {
  const bytes = Buffer.from(text, 'base64')
  return CODEC.decode(bytes, 0, bytes.length) as Result
}

function encoded(where: string, name: string, value: unknown, codec: typeof CODEC): Uint8Array {
  const writer = new ByteWriter()
  try {
    codec.encode(writer, value)
    // The decoder refuses more than the encoder, such as the key `__proto__`. A request is never decoded.
    if (codec === CODEC) codec.decode(writer.view(), 0, writer.view().length)
  } catch (error) {
    throw invalidOption(where, name, value, `plain data, since there is a key (${shownError(error)})`)
  }
  return writer.view()
}
