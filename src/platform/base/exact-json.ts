// JSON whose integers keep all their digits. `JSON.parse` rounds those beyond 2^53, and `JSON.stringify` refuses a bigint.

/** Every integer beyond 2^53 has at least this many digits. */
const UNSAFE_DIGITS_MIN = 16
/** Limit of one integer. The time to convert it grows faster than its length. */
const DIGITS_MAX = 1_000
const UNSAFE_INTEGER = /^-?\d{16,}$/
/** Takes the place of a value whose text `JSON.stringify` cannot write. */
const PLACEHOLDER = Number.MAX_VALUE
const QUOTE = 0x22
const BACKSLASH = 0x5c

/** The HTTP header by which a sender declares, with the value `true`, that every integer in its body is exact. */
export const EXACT_INTEGERS_HEADER = 'exact-integers'

/**
 * The meaning of digits such as 1152921504606847000. From `javascript` they are the number 2^60, which it prints that way
 * although the value ends in 976. From an `exact` sender, such as Java, they are that very integer.
 */
export type JsonSender = 'javascript' | 'exact'

export interface JsonText {
  readonly text: string
  /** True if the text contains a bigint. It must then be read as that of an `exact` sender. */
  readonly hasBigint: boolean
}

type Replacer = (this: unknown, key: string, value: unknown) => unknown
type Container = Record<string, unknown>

/**
 * `JSON.parse`, but an integer that a number would change becomes a bigint. Throws a `SyntaxError`, also for an integer of
 * more than 1,000 digits.
 */
export function parseExactJson(text: string, sender: JsonSender): unknown {
  const value: unknown = JSON.parse(text)
  if (!mayHaveUnsafeInteger(text)) return value
  const quoted = replaceNumbers(text, (literal) => (needsBigint(literal, sender) ? `"${literal}"` : literal))
  return quoted.length === text.length ? value : withBigints(value, JSON.parse(quoted))
}

/** `JSON.stringify`, but writes a bigint as its digits. Undefined for a value without a JSON form. */
export function stringifyExactJson(
  value: unknown,
  { replacer, indent }: { readonly replacer?: Replacer; readonly indent?: number } = {},
): JsonText | undefined {
  const large: (number | bigint)[] = []
  const withPlaceholders: Replacer = function (key, given) {
    const inner = replacer ? replacer.call(this, key, given) : given
    if (typeof inner !== 'bigint' && !isLargeNumber(inner)) return inner
    large.push(inner)
    return PLACEHOLDER
  }
  const draft: string | undefined = JSON.stringify(value, withPlaceholders, indent)
  if (draft === undefined) return undefined
  if (large.length === 0) return { text: draft, hasBigint: false }
  const hasBigint = large.some((one) => typeof one === 'bigint')
  // Beside a bigint, a large number has an exponent, so that it is not read as an exact integer.
  const literals = large.map((one) => (hasBigint && typeof one === 'number' ? one.toExponential() : `${one}`))
  let next = 0
  const text = replaceNumbers(draft, (literal) =>
    literal === `${PLACEHOLDER}` ? literals[next++]! : literal,
  )
  return { text, hasBigint }
}

/** Returns the index of the quotation mark that closes the string opened at `open`, or else the length of the text. */
export function endOfJsonString(text: string, open: number): number {
  for (let close = text.indexOf('"', open + 1); close !== -1; close = text.indexOf('"', close + 1)) {
    let backslashes = 0
    while (text.charCodeAt(close - 1 - backslashes) === BACKSLASH) backslashes++
    if (backslashes % 2 === 0) return close
  }
  return text.length
}

/** Samples every 16th character, which hits each long run of digits. Fractions and strings of digits do not count. */
function mayHaveUnsafeInteger(text: string): boolean {
  for (let at = UNSAFE_DIGITS_MIN - 1; at < text.length; at += UNSAFE_DIGITS_MIN) {
    if (!isDigit(text.charCodeAt(at))) continue
    let start = at
    while (start > 0 && isDigit(text.charCodeAt(start - 1))) start--
    while (at < text.length && isDigit(text.charCodeAt(at))) at++
    if (at - start >= UNSAFE_DIGITS_MIN && text[start - 1] !== '"' && text[start - 1] !== '.') return true
  }
  return false
}

/** Replaces each number of a valid JSON text. */
function replaceNumbers(text: string, replace: (literal: string) => string): string {
  const number = /-?\d[\d.eE+-]*/y
  let result = ''
  let copied = 0
  for (let at = 0; at < text.length; at++) {
    const code = text.charCodeAt(at)
    if (code === QUOTE) at = endOfJsonString(text, at)
    else if (isDigit(code) || text[at] === '-') {
      number.lastIndex = at
      const literal = number.exec(text)![0]
      const replaced = replace(literal)
      if (replaced !== literal) {
        result += text.slice(copied, at) + replaced
        copied = at + literal.length
      }
      at += literal.length - 1
    }
  }
  return result + text.slice(copied)
}

/** An integer stays a number if that prints as the same integer and, from an exact sender, also has that value. */
function needsBigint(literal: string, sender: JsonSender): boolean {
  if (!UNSAFE_INTEGER.test(literal)) return false
  const digits = literal.replace('-', '')
  if (digits.length > DIGITS_MAX) throw new SyntaxError(`an integer has more than ${DIGITS_MAX} digits`)
  const number = Number(digits)
  if (Number.isSafeInteger(number)) return false
  const [mantissa = '', exponent] = number.toExponential().replace('.', '').split('e')
  if (mantissa.padEnd(Number(exponent) + 1, '0') !== digits) return true
  return sender === 'exact' && BigInt(number) !== BigInt(digits)
}

/** Walks two parses of one text. Where the first has a number and the second a string, the first gets the bigint. */
function withBigints(rounded: unknown, quoted: unknown): unknown {
  const root = { value: rounded }
  const pending: [Container, Container][] = [[root, { value: quoted }]]
  for (let pair = pending.pop(); pair !== undefined; pair = pending.pop()) {
    const [target, source] = pair
    for (const key of Object.keys(target)) {
      const [value, twin] = [target[key], source[key]]
      if (typeof value === 'number' && typeof twin === 'string') target[key] = BigInt(twin)
      else if (typeof value === 'object' && value !== null)
        pending.push([value as Container, twin as Container])
    }
  }
  return root.value
}

function isLargeNumber(value: unknown): value is number {
  return Number.isInteger(value) && !Number.isSafeInteger(value)
}

function isDigit(code: number): boolean {
  return code >= 0x30 && code <= 0x39
}
