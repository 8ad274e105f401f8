import {
  builtInTypeOf,
  endOfJsonString,
  type FenbuError,
  type JsonSender,
  type JsonText,
  opaqueTypeOf,
  parseExactJson,
  stringifyExactJson,
} from '../../base/index.ts'
import type { ByteWriter } from '../byte-writer.ts'
import { type Codec, DEPTH_MAX, objectsMax, tooManyObjects } from './codec.ts'
import { codecError } from './errors.ts'
import { functionInside } from './plain-value.ts'
import { readText } from './text.ts'

/**
 * The JSON codec, for debugging and for other languages. Values that JSON cannot represent (bigint, Map, Set, bytes,
 * NaN) are rejected rather than altered. As usual in JSON, a Date becomes a string, undefined becomes null and -0
 * becomes 0.
 */
export function jsonCodec(): Codec {
  return {
    name: 'json',
    encode: encodeJson,
    decode: (bytes, start, end) => fromJson(bytes, start, end, 'javascript'),
  }
}

function encodeJson(writer: ByteWriter, value: unknown): void {
  const { text, hasBigint } = toJson(value)
  // A frame cannot declare its integers as exact, so the peer would round them.
  if (hasBigint) throw notInJson('it has no bigint')
  writer.utf8(text)
}

/** Serializes a value, with a bigint as its digits. Throws `RPC_VALUE_UNENCODABLE`. */
export function toJson(value: unknown): JsonText {
  let json: JsonText | undefined
  try {
    json = stringifyExactJson(value === undefined ? null : value, { replacer: refuseLossy })
  } catch (cause) {
    throw cause instanceof TypeError || cause instanceof RangeError ? notInJson(cause.message) : cause
  }
  if (json === undefined) throw notInJson(`it has no ${typeof value}`)
  const problem = sizeProblem(json.text)
  if (problem) throw notInJson(problem)
  return json
}

/** A replacer for `JSON.stringify`. `this[key]` is the value before `toJSON()`. */
function refuseLossy(this: unknown, key: string, value: unknown): unknown {
  if (typeof value === 'function') throw functionInside()
  if (typeof value === 'symbol') throw notInJson('it has no symbols')
  if (typeof value === 'number' && !Number.isFinite(value)) throw notInJson(`it has no ${value}`)
  const original: unknown = (this as Readonly<Record<string, unknown>>)[key]
  if (typeof original === 'object' && original !== null) refuseLossyObject(original, value)
  return value
}

/** Checks the original, because `toJSON()` disguises a Buffer and an invalid date. */
function refuseLossyObject(original: object, converted: unknown): void {
  if (ArrayBuffer.isView(original)) throw notInJson('it has no bytes')
  if (converted === null && builtInTypeOf(original) === 'Date') throw notInJson('it has no invalid dates')
  if (typeof converted !== 'object' || converted === null || Array.isArray(converted)) return
  const type = opaqueTypeOf(converted)
  if (type !== undefined) throw notInJson(`it has no ${type}`)
}

function notInJson(why: string): FenbuError {
  return codecError(
    'RPC_VALUE_UNENCODABLE',
    `not as JSON: ${why}; pass texts, numbers, booleans, null, arrays and objects, or use the binary protocol with MessagePack`,
  )
}

/** Parses a text within the limits of a message. Throws `RPC_BODY_INVALID`. */
export function fromJson(bytes: Uint8Array, start: number, end: number, sender: JsonSender): unknown {
  const text = readText(bytes, start, end - start)
  const problem = sizeProblem(text)
  if (problem) throw invalid(problem)
  try {
    const value = parseExactJson(text, sender)
    // The check visits every value, so it runs only if the text could contain the key, plain or escaped.
    if (text.includes('__proto__') || text.includes('\\u')) refusePrototype(value)
    return value
  } catch (cause) {
    if (cause instanceof SyntaxError) throw invalid('it cannot be parsed')
    throw cause
  }
}

function refusePrototype(value: unknown): void {
  if (typeof value !== 'object' || value === null) return
  if (Object.hasOwn(value, '__proto__')) throw invalid('a key __proto__')
  for (const inner of Object.values(value)) refusePrototype(inner)
}

/**
 * Checks depth and object count by scanning brackets outside strings. Parsing a million objects would already take
 * seconds.
 */
function sizeProblem(text: string): string | undefined {
  // A text this short cannot exceed the depth limit.
  if (text.length <= DEPTH_MAX * 2) return undefined
  let depth = 0
  let objects = 0
  for (let i = 0; i < text.length; i++) {
    const code = text.charCodeAt(i)
    if (code === QUOTE) i = endOfJsonString(text, i)
    else if (code === 0x5b || code === 0x7b) {
      if (++depth > DEPTH_MAX) return `nested deeper than ${DEPTH_MAX} levels`
      objects++
    } else if (code === 0x5d || code === 0x7d) depth--
  }
  return objects > objectsMax(text.length) ? tooManyObjects(text.length) : undefined
}

const QUOTE = 0x22

function invalid(what: string): FenbuError {
  return codecError('RPC_BODY_INVALID', `JSON: ${what}`)
}
