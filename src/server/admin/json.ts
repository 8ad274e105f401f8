// JSON of the management API: AMQP tables as objects, and the checks of request bodies.
import {
  endOfJsonString,
  isFenbuError,
  parseExactJson,
  stringifyExactJson,
} from '../../platform/base/index.ts'
import { ByteWriter } from '../../platform/bytes/index.ts'
import { jsonValuesMax, RAISE_HEAP } from '../../platform/config/internal.ts'
import {
  EMPTY_TABLE,
  type FieldTable,
  type FieldValue,
  mqError,
  writeTable,
} from '../../protocols/amqp/index.ts'

export type Fields = Readonly<Record<string, unknown>>

const NAME_BYTES_MAX = 255
/** A table must fit into one AMQP frame together with the other fields. */
const TABLE_BYTES_MAX = 120 * 1024
const DEPTH_MAX = 15

/** Serialises a reply. Values of AMQP tables that JSON lacks become strings. */
export function toJson(value: unknown): string {
  return JSON.stringify(value, function (this: unknown, name, converted) {
    return typeof converted === 'bigint' ? `${converted}` : tableReplacer.call(this, name, converted)
  })
}

/** Like `toJson`, but a 64-bit integer stays an integer, so that the reply can be imported. */
export function toExactJson(value: object): string {
  return stringifyExactJson(value, { replacer: tableReplacer })!.text
}

function tableReplacer(this: unknown, name: string, converted: unknown): unknown {
  const inner = (this as Fields)[name]
  if (inner instanceof Uint8Array) return Buffer.from(inner).toString('base64')
  return inner instanceof Map ? Object.fromEntries(inner) : converted
}

/** Returns the error for status 400. */
export function invalid(reason: string): Error {
  return mqError('MQ_PRECONDITION_FAILED', reason)
}

/** Returns the error for a value that RabbitMQ accepts and this broker does not. It has status 400 too, but an import skips the entry. */
export function unsupported(reason: string): Error {
  return mqError('MQ_NOT_IMPLEMENTED', reason)
}

export function isUnsupported(error: unknown): boolean {
  return isFenbuError(error, 'MQ_NOT_IMPLEMENTED')
}

export function parseBody(body: string): Fields {
  const valuesMax = jsonValuesMax()
  if (body.length > valuesMax && countValues(body) > valuesMax)
    throw invalid(`the JSON exceeds the limit of ${valuesMax} values; ${RAISE_HEAP}`)

  let value: unknown
  try {
    value = body.trim() === '' ? {} : parseExactJson(body, 'exact')
  } catch {
    // The parser's message would quote the body, which may hold a password.
    throw invalid('the body is not valid JSON')
  }
  return fieldsOf(value, 'the body')
}

/** Counts without parsing. Each value but the outermost is the first of its container, or follows a comma. */
function countValues(json: string): number {
  let count = 1
  let isAfterOpening = false
  for (let at = 0; at < json.length; at++) {
    const character = json[at]!
    if (character <= ' ') continue
    if (character === ',' || (isAfterOpening && character !== ']' && character !== '}')) count++
    isAfterOpening = character === '[' || character === '{'
    if (character === '"') at = endOfJsonString(json, at)
  }
  return count
}

export function fieldsOf(value: unknown, what: string): Fields {
  if (typeof value === 'object' && value !== null && !Array.isArray(value)) return value as Fields
  throw invalid(`${what} must be a JSON object`)
}

export function text(fields: Fields, key: string, fallback?: string): string {
  const value = fields[key] ?? fallback
  if (typeof value === 'string') return value
  throw invalid(`'${key}' must be a string`)
}

/** Reads an AMQP short string. */
export function shortText(fields: Fields, key: string, fallback?: string): string {
  const value = text(fields, key, fallback)
  if (Buffer.byteLength(value) > NAME_BYTES_MAX) throw unsupported(`'${key}' exceeds ${NAME_BYTES_MAX} bytes`)
  if (/\p{Surrogate}/u.test(value)) throw invalid(`'${key}' is not valid Unicode`)
  return value
}

export function nameIn(fields: Fields, key: string, fallback?: string): string {
  const value = shortText(fields, key, fallback)
  if (value === '') throw unsupported(`'${key}' must not be empty`)
  return value
}

/** Reads a boolean, which `rabbitmqadmin` sends as a string. */
export function flag(fields: Fields, key: string, fallback: boolean): boolean {
  const value = fields[key] ?? fallback
  if (value === true || value === 'true') return true
  if (value === false || value === 'false') return false
  throw invalid(`'${key}' must be true or false`)
}

export function integer(fields: Fields, key: string, fallback: number, min: number, max: number): number {
  const given = fields[key] ?? fallback
  const value = typeof given === 'string' && /^\d+$/.test(given) ? Number(given) : given
  if (typeof value === 'number' && Number.isInteger(value) && value >= min && value <= max) return value
  throw invalid(`'${key}' must be an integer from ${min} to ${max}`)
}

export function choice<Value extends string>(
  fields: Fields,
  key: string,
  values: readonly Value[],
  fallback?: Value,
): Value {
  const found = values.find((value) => value === (fields[key] ?? fallback))
  if (found === undefined) throw invalid(`'${key}' must be one of ${values.join(', ')}`)
  return found
}

/** Reads a JSON object as an AMQP table. */
export function table(fields: Fields, key: string): FieldTable {
  const given = fields[key] ?? {}
  // Some versions of RabbitMQ export an empty table as an empty list.
  if (Array.isArray(given) && given.length === 0) return EMPTY_TABLE
  const value = fieldValue(fieldsOf(given, `'${key}'`), key, 0, { values: 0 }) as FieldTable
  const writer = new ByteWriter()
  writeTable(writer, value)
  if (writer.length > TABLE_BYTES_MAX) throw unsupported(`'${key}' exceeds ${TABLE_BYTES_MAX} bytes`)
  return value
}

function fieldValue(value: unknown, key: string, depth: number, seen: { values: number }): FieldValue {
  // Each value takes at least a byte, so the rest of a table that is too large need not be converted.
  if (++seen.values > TABLE_BYTES_MAX) throw unsupported(`'${key}' exceeds ${TABLE_BYTES_MAX} bytes`)
  if (typeof value === 'bigint' && BigInt.asIntN(64, value) !== value) {
    // JavaScript prints a double such as 2 ** 63 as digits.
    if (`${Number(value)}` === `${value}`) return Number(value)
    throw unsupported(`'${key}' has an integer beyond 64 bits; send it as a string`)
  }
  if (typeof value !== 'object' || value === null) return value as FieldValue
  if (depth > DEPTH_MAX) throw unsupported(`'${key}' is nested more than ${DEPTH_MAX} deep`)
  if (Array.isArray(value)) return value.map((inner) => fieldValue(inner, key, depth + 1, seen))
  const entries = Object.entries(value)
  if (entries.length === 0) return EMPTY_TABLE
  if (entries.some(([name]) => Buffer.byteLength(name) > NAME_BYTES_MAX))
    throw unsupported(`'${key}' has a key of more than ${NAME_BYTES_MAX} bytes`)
  return new Map(entries.map(([name, inner]) => [name, fieldValue(inner, key, depth + 1, seen)]))
}
