import { shown, shownError, stringifyJson } from '../../platform/base/index.ts'
import { sessionError } from './errors.ts'

/** The top-level fields of a session. Names and values are JSON texts, so the names have quotes. */
export type Fields = ReadonlyMap<string, string>

/** The fields that a request changed. A deleted field is undefined. */
export type Patch = ReadonlyMap<string, string | undefined>

/** The field in which express-session and @fastify/session keep the cookie's attributes. */
export const COOKIE_FIELD = '"cookie"'

export const EMPTY_BODY = '{}'

/** JSON text has no raw line breaks, so a body splits into fields without being parsed. */
const SEPARATOR = ',\n'

/** Receives the error for a value that JSON damages, such as a `Map` or `NaN`. The value is then written as JSON writes it. */
export type OnLoss = (error: Error) => void

/** Serializes each field of `data`, except those in `skipped`. Throws `SESSION_VALUE_INVALID`. */
export function serializeFields(
  data: object,
  skipped: readonly string[] = [],
  onLoss?: OnLoss,
): Map<string, string> {
  const fields = new Map<string, string>()
  for (const name of Object.keys(data)) {
    if (skipped.includes(name)) continue
    const value = (data as Record<string, unknown>)[name]
    // Middleware wraps methods such as `session.destroy` by assignment, which makes them enumerable.
    if (typeof value === 'function' && name in (Object.getPrototypeOf(data) ?? {})) continue
    const json = serializeField(name, value, onLoss)
    if (json !== undefined) fields.set(JSON.stringify(name), json)
  }
  return fields
}

/** Returns undefined for a value that JSON omits. Throws `SESSION_VALUE_INVALID`. */
export function serializeField(name: string, value: unknown, onLoss?: OnLoss): string | undefined {
  // Frameworks copy fields by assignment, which would replace the session's prototype.
  if (name === '__proto__') throw invalidValue(name, new TypeError('the name is reserved'))
  try {
    if (typeof value === 'function' || typeof value === 'symbol')
      throw new TypeError(`JSON cannot hold a ${typeof value}`)
    return stringifyJson(value)
  } catch (cause) {
    const error = invalidValue(name, cause)
    if (onLoss === undefined) throw error
    let json: string | undefined
    try {
      json = JSON.stringify(value)
    } catch {
      throw error
    }
    onLoss(error)
    return json
  }
}

/** Joins fields into a body: a JSON object with one field per line. */
export function joinFields(fields: Fields): string {
  let lines = ''
  for (const [name, json] of fields) lines += `${lines && SEPARATOR}${name}:${json}`
  return `{${lines}}`
}

/** Splits a body that `joinFields` made. Throws `SESSION_RECORD_INVALID`. */
export function splitFields(body: string): Map<string, string> {
  const fields = new Map<string, string>()
  if (body === EMPTY_BODY) return fields
  for (let start = 1; start < body.length; ) {
    const separator = body.indexOf(SEPARATOR, start)
    const end = separator === -1 ? body.length - 1 : separator
    let quote = start + 1
    while (quote < end && body[quote] !== '"') quote += body[quote] === '\\' ? 2 : 1
    if (body[start] !== '"' || quote >= end) throw damaged()
    fields.set(body.slice(start, quote + 1), body.slice(quote + 2, end))
    start = end + SEPARATOR.length
  }
  return fields
}

/** Throws `SESSION_RECORD_INVALID`. */
export function parseBody(body: string): Record<string, unknown> {
  try {
    return JSON.parse(body)
  } catch {
    // The parser's message would quote the user's data.
    throw damaged()
  }
}

export function diffFields(before: Fields, after: Fields): Map<string, string | undefined> {
  const patch = new Map<string, string | undefined>()
  for (const [name, json] of after) if (before.get(name) !== json) patch.set(name, json)
  for (const name of before.keys()) if (!after.has(name)) patch.set(name, undefined)
  return patch
}

export function applyPatch(body: string, patch: Patch): string {
  if (patch.size === 0) return body
  const fields = splitFields(body)
  for (const [name, json] of patch)
    if (json === undefined) fields.delete(name)
    else fields.set(name, json)
  return joinFields(fields)
}

function invalidValue(name: string, cause: unknown): Error {
  const message = `the session field ${shown(name)} cannot be saved (${shownError(cause)}); store plain data`
  return sessionError('SESSION_VALUE_INVALID', message, { cause })
}

function damaged(): Error {
  return sessionError(
    'SESSION_RECORD_INVALID',
    'the data of a stored session is damaged; destroy the session',
  )
}
