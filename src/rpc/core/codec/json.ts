import { builtInTypeOf, type FenbuError, opaqueTypeOf } from '../../../base/index.ts'
import type { ByteWriter } from '../../../bytes/index.ts'
import { rpcError } from '../errors/errors.ts'
import { type Codec, DEPTH_MAX, objectsMax, tooManyObjects } from './codec.ts'
import { functionInside } from './plain-value.ts'
import { readText } from './text.ts'

/**
 * The JSON codec, for debugging and for other languages. Values that JSON cannot represent (bigint, Map, Set, bytes,
 * NaN) are rejected rather than altered. As usual in JSON, a Date becomes a string, undefined becomes null and -0
 * becomes 0.
 */
export function jsonCodec(): Codec {
  return { name: 'json', encode: encodeJson, decode: decodeJson }
}

function encodeJson(writer: ByteWriter, value: unknown): void {
  let text: string | undefined
  try {
    text = JSON.stringify(value === undefined ? null : value, refuseLossy)
  } catch (cause) {
    throw cause instanceof TypeError || cause instanceof RangeError ? notInJson(cause.message) : cause
  }
  if (text === undefined) throw notInJson(`it has no ${typeof value}`)
  const problem = sizeProblem(text)
  if (problem) throw notInJson(problem)
  writer.utf8(text)
}

/** A replacer for `JSON.stringify`. `this[key]` is the value before `toJSON()`. */
function refuseLossy(this: unknown, key: string, value: unknown): unknown {
  if (typeof value === 'function') throw functionInside()
  if (typeof value === 'symbol') throw notInJson('it has no symbols')
  if (typeof value === 'number' && !Number.isFinite(value)) throw notInJson(`it has no ${value}`)
  if (typeof value === 'bigint') throw notInJson('it has no bigint')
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
  return rpcError(
    'RPC_VALUE_UNENCODABLE',
    `not as JSON: ${why}; pass texts, numbers, booleans, null, arrays and objects, or use the binary protocol with MessagePack`,
  )
}

function decodeJson(bytes: Uint8Array, start: number, end: number): unknown {
  const text = readText(bytes, start, end - start)
  const problem = sizeProblem(text)
  if (problem) throw invalid(problem)
  try {
    // A reviver visits every value, so use it only if the text could contain the key, plain or escaped.
    return text.includes('__proto__') || text.includes('\\u')
      ? JSON.parse(text, refusePrototype)
      : JSON.parse(text)
  } catch (cause) {
    if (cause instanceof SyntaxError) throw invalid('it cannot be parsed')
    throw cause
  }
}

function refusePrototype(key: string, value: unknown): unknown {
  if (key === '__proto__') throw invalid('a key __proto__')
  return value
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
    if (code === QUOTE) i = endOfText(text, i)
    else if (code === 0x5b || code === 0x7b) {
      if (++depth > DEPTH_MAX) return `nested deeper than ${DEPTH_MAX} levels`
      objects++
    } else if (code === 0x5d || code === 0x7d) depth--
  }
  return objects > objectsMax(text.length) ? tooManyObjects(text.length) : undefined
}

const QUOTE = 0x22
const BACKSLASH = 0x5c

/** Returns the index of the quotation mark that closes the string opened at `open`. */
function endOfText(text: string, open: number): number {
  for (let close = text.indexOf('"', open + 1); close !== -1; close = text.indexOf('"', close + 1)) {
    let backslashes = 0
    while (text.charCodeAt(close - 1 - backslashes) === BACKSLASH) backslashes++
    if (backslashes % 2 === 0) return close
  }
  return text.length
}

function invalid(what: string): FenbuError {
  return rpcError('RPC_BODY_INVALID', `JSON: ${what}`)
}
