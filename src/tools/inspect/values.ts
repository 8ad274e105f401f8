// Every text of the application passes through this file, which hides its secrets and limits its size.
import type { Value } from './types.ts'

const VALUE_BYTES_MAX = 64 * 1024
const SHORT_TEXT_MAX = 1_000
/** Text beyond the limit that is examined too, so that a cut does not split a secret from its marker. */
export const LOOKAHEAD = 512

export const HIDDEN = '***'

/** The end of a field's name that marks its value as a secret. */
const NAME =
  '(?:password|passwd|pwd|secret|token|authorization|cookie|(?:api|access|secret|private)[-_.]?key)'
const SECRET_NAME = new RegExp(`${NAME}$`, 'i')
/** The first group of each pattern stays, and the rest is replaced. */
const SECRETS = [
  // JSON, and JSON within a JSON string.
  String.raw`(${NAME}"\s{0,9}:\s{0,9}")(?:[^"\\]|\\.)+`,
  String.raw`(${NAME}"\s{0,9}:\s{0,9})\d+`,
  String.raw`(${NAME}\\"\s{0,9}:\s{0,9}\\")(?:\\\\\\.|[^\\]|\\[^"])+`,
  String.raw`(${NAME}"\s{0,9}:\s{0,9}\[\s{0,99})"(?:[^"\\]|\\.)*"?(?:\s{0,9},\s{0,99}"(?:[^"\\]|\\.)*"?)*`,
  // Objects as JavaScript and Python print them.
  String.raw`(${NAME}'?: ?')(?:[^'\\\n]|\\.)+`,
  // XML.
  String.raw`(<[\w.:-]{0,100}${NAME}>)(?:<!\[CDATA\[[^]*?(?:\]\]>|(?![^]))|[^<]+)`,
  // A line of properties, YAML or HTTP headers.
  String.raw`(^[ \t]{0,40}(?:- )?[\w.-]{0,100}${NAME}[ \t]{0,40}[:=][ \t]{0,40})\S.*`,
  // The same within a line, and queries. Dubbo stores a percent-encoded URL as the name of a znode.
  String.raw`(${NAME} ?= ?|(?:password|passwd|secret): )(?:"[^"\n]*"|'[^'\n]*'|[^\s&"']+)`,
  String.raw`(${NAME}%3D)(?:(?!%26)[^\s/])+`,
  String.raw`(\bBearer |authorization: Basic )[\w.~+/=-]{8,}`,
  // The password of a URL.
  String.raw`(://[^\s:/@]{0,200}:)[^\s/]{1,200}(?=@)`,
  String.raw`(%3A%2F%2F[\w.-]{0,200}%3A)(?:(?!%2F)\S){1,200}(?=%40)`,
].map((pattern) => new RegExp(pattern, 'gim'))

/** Replaces the passwords and tokens that it recognises by the name in front of them. */
export function hideSecrets(text: string): string {
  return SECRETS.reduce((rest, pattern) => rest.replace(pattern, `$1${HIDDEN}`), text)
}

export function withoutSecrets(fields: Readonly<Record<string, string>>): Readonly<Record<string, string>> {
  return Object.fromEntries(
    Object.entries(fields).map(([name, value]) => [name, SECRET_NAME.test(name) ? HIDDEN : shortText(value)]),
  )
}

/** An error or a label for one cell. A cut one ends with its length. */
export function shortText(text: string): string {
  const shown = hideSecrets(text.slice(0, SHORT_TEXT_MAX + LOOKAHEAD))
  if (text.length <= SHORT_TEXT_MAX) return shown
  const whole = text.length <= SHORT_TEXT_MAX + LOOKAHEAD ? shown : shown.slice(0, -LOOKAHEAD)
  // Half of a surrogate pair could not be an argument of the command that selects a group of errors.
  return `${whole.slice(0, SHORT_TEXT_MAX).replace(/\p{Cs}$/u, '')}… (${text.length} characters)`
}

export function shownValue(given: Uint8Array | string, bytesMax: number = VALUE_BYTES_MAX): Value {
  const data = typeof given === 'string' ? Buffer.from(given) : given
  const head = Buffer.from(data.subarray(0, bytesMax + LOOKAHEAD))
  // Latin-1 keeps each byte, so secrets are also found in binary data.
  const bytewise = head.toString('latin1')
  // The byte 0xa0 is a part of many UTF-8 characters, and as Latin-1 would be white space that ends a secret.
  const hidden = hideSecrets(bytewise.replaceAll('\xa0', '\u0100')).replaceAll('\u0100', '\xa0')
  const isCut = data.length > bytesMax
  const examined = head.length < data.length ? hidden.slice(0, -LOOKAHEAD) : hidden
  const shown = Buffer.from(isCut ? examined.slice(0, bytesMax) : examined, 'latin1')
  const rest = { bytes: data.length, isCut, hasHidden: hidden !== bytewise }
  try {
    // A streaming decoder leaves out a character that the cut has split.
    const text = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(shown, { stream: isCut })
    return { text, encoding: 'utf-8', ...rest }
  } catch {
    return { text: shown.toString('hex'), encoding: 'hex', ...rest }
  }
}

/** JSON replacer for values that MessagePack supports and JSON would reject or silently drop. */
export function readable(_key: string, value: unknown): unknown {
  if (typeof value === 'bigint' || (typeof value === 'number' && !Number.isFinite(value)))
    return String(value)
  if (value instanceof Uint8Array) return Buffer.from(value).toString('base64')
  if (value instanceof Map || value instanceof Set) return [...value]
  return value
}
