import { tooLarge } from './input.ts'

/** Limit on JSON without its white space and comments, which cost no memory once it is parsed. */
export const JSON_BYTES_MAX: number = 32 * 2 ** 20

const code = (character: string): number => character.charCodeAt(0)
const QUOTE = code('"')
const BACKSLASH = code('\\')
const SLASH = code('/')
const STAR = code('*')
const COMMA = code(',')
const COLON = code(':')
const SPACE = code(' ')
const LINE_FEED = code('\n')
const RETURN = code('\r')
const TAB = code('\t')
const LETTER_U = code('u')
const OPENING = [code('['), code('{')]
const CLOSING = [code(']'), code('}')]
const PUNCTUATION = new Set([...OPENING, ...CLOSING, QUOTE, COMMA, COLON])

export interface CompactJson {
  /** The text without white space, comments and trailing commas. It is valid JSON only if the input was well-formed. */
  readonly bytes: Uint8Array
  /** The number of keys in all objects, including repeated ones. */
  readonly keys: number
  /** The number of values that contain no others. */
  readonly values: number
  /** The deepest nesting of objects and arrays. */
  readonly depth: number
}

/** Prepares UTF-8 for `JSON.parse`, outside the JavaScript heap. Throws a `RangeError` above `JSON_BYTES_MAX`. */
export function compactJson(input: Buffer): CompactJson {
  const output = Buffer.allocUnsafe(input.length)
  let length = 0
  let escapeBytes = 0
  let keys = 0
  let values = 1
  let depth = 0
  let deepest = 0
  let isInString = false
  let isAfterGap = false

  for (let at = 0; at < input.length; at++) {
    const byte = input[at]!
    if (isInString) {
      output[length++] = byte
      isInString = byte !== QUOTE
      if (byte === BACKSLASH && at + 1 < input.length) {
        output[length++] = input[++at]!
        // An escape counts as one byte, so that the limit does not depend on the program that wrote the file.
        escapeBytes += input[at] === LETTER_U ? 5 : 1
      }
      continue
    }

    const gapEnd = endOfGap(input, at)
    if (gapEnd > at) {
      at = gapEnd - 1
      isAfterGap = true
      continue
    }

    const previous = output[length - 1] ?? COMMA
    if (byte === QUOTE) isInString = true
    else if (byte === COLON) keys++
    else if (byte === COMMA) values++
    else if (OPENING.includes(byte)) deepest = Math.max(deepest, ++depth)
    else if (CLOSING.includes(byte)) {
      depth--
      if (length > 1 && previous === COMMA && !OPENING.includes(output[length - 2]!)) length--
    } else if (isAfterGap && !PUNCTUATION.has(byte) && !PUNCTUATION.has(previous)) {
      // `1 2` must not become `12`.
      output[length++] = SPACE
    }
    output[length++] = byte
    isAfterGap = false
  }

  if (length - escapeBytes > JSON_BYTES_MAX)
    throw tooLarge('the content, without white space and comments,', JSON_BYTES_MAX)
  return { bytes: output.subarray(0, length), keys, values, depth: deepest }
}

/** Returns the index after the white space character or the complete comment at `at`, or else `at`. */
function endOfGap(input: Buffer, at: number): number {
  const byte = input[at]
  if (byte === SPACE || byte === LINE_FEED || byte === RETURN || byte === TAB) return at + 1
  if (byte !== SLASH) return at

  if (input[at + 1] === STAR) {
    const close = input.indexOf('*/', at + 2)
    if (close === -1) throw new SyntaxError('the file ends too early')
    return close + 2
  }
  if (input[at + 1] !== SLASH) return at
  let end = at
  while (end < input.length && input[end] !== LINE_FEED && input[end] !== RETURN) end++
  return end
}
