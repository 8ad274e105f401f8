// Every text of the application passes through this file, which hides its secrets and limits its size.

import { HIDDEN, hideSecrets, hideSecretsInData, isSecretName } from '../../platform/base/index.ts'
import type { Value } from './types.ts'

const VALUE_BYTES_MAX = 64 * 1024
export const SHORT_TEXT_MAX = 1_000
/** Text beyond the limit that is examined too, so that a cut does not split a secret from its marker. */
export const LOOKAHEAD = 512

export function withoutSecrets(fields: Readonly<Record<string, string>>): Readonly<Record<string, string>> {
  return Object.fromEntries(
    Object.entries(fields).map(([name, value]) => [name, isSecretName(name) ? HIDDEN : shortText(value)]),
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
  const hidden = hideSecretsInData(bytewise.replaceAll('\xa0', '\u0100')).replaceAll('\u0100', '\xa0')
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
