import { types } from 'node:util'
import type { QueryResult } from 'kysely'
import { shown, shownError, stringifyJson } from '../../platform/base/index.ts'
import { dalError, parseMs, type RawRow } from '../core/index.ts'
import type { Decode, RawResult, ResultColumn } from './raw-result.ts'

/** The type of a result column, for the `columns` option. */
export type ColumnType =
  | 'boolean'
  | 'number'
  | 'bigint'
  | 'decimal'
  | `decimal(${number},${number})`
  | 'timestamp'
  | 'json'

const LONE_SURROGATE = /\p{Surrogate}/u

export const decodeBoolean: Decode = (raw) => raw === 't' || (raw !== 'f' && Number(raw) !== 0)

/**
 * Reads a text that has no offset at this one. Values that are no point in time, such as `infinity` and
 * `0000-00-00`, stay as they are.
 */
export function timeDecoder(utcOffsetMs: number): Decode {
  return (raw) => {
    const ms = typeof raw === 'string' ? parseMs(raw, utcOffsetMs) : undefined
    return ms === undefined ? raw : new Date(ms)
  }
}

export const decodeTime: Decode = timeDecoder(0)

/** The time at that offset, as MySQL takes it. */
export function localTimeText(date: Date, utcOffsetMs: number): string {
  const iso = new Date(date.getTime() + utcOffsetMs).toISOString()
  return iso.replace('T', ' ').replace(/(?:\.000)?Z/, '')
}

/** SQLite stores the JSON text `1` as a number. */
export const decodeJson: Decode = (raw) => (typeof raw === 'string' ? JSON.parse(raw) : raw)

/** The decoder for a type as `columns` or an SQLite table declares it; undefined for other types. */
export function decoderOf(declared: string): Decode | undefined {
  const [, name = '', scale] = /^\s*([a-z\d]*)[^(]*(?:\(\s*\d+\s*(?:,\s*(\d+)\s*)?\))?/i.exec(
    declared.toLowerCase(),
  )!
  if (/^bool(?:ean)?$/.test(name)) return decodeBoolean
  if (/^(?:date|datetime|timestamp|timestamptz)$/.test(name)) return decodeTime
  if (/^jsonb?$/.test(name)) return decodeJson
  if (/^(?:bigint|int8)$/.test(name)) return String
  if (name === 'number') return Number
  if (name !== 'decimal' && name !== 'numeric') return undefined
  if (scale === undefined) return String
  // The shortest digits of the double, rounded half away from zero as the servers do: 1.005 becomes 1.01.
  const digits = Number(scale)
  const format = new Intl.NumberFormat('en-US', {
    useGrouping: false,
    minimumFractionDigits: Math.min(digits, 20),
    maximumFractionDigits: Math.min(digits, 20),
    signDisplay: 'negative',
  })
  return (raw) => (typeof raw === 'number' || typeof raw === 'bigint' ? format.format(raw) : raw)
}

/** A parameter for an engine without array or JSON parameters, and without the number NaN. */
export function scalarParameter(value: unknown): unknown {
  if (Number.isNaN(value)) throw refused('NaN, which only PostgreSQL stores; pass a number, or null')
  if (typeof value !== 'object') return primitiveParameter(value)
  if (value === null || types.isUint8Array(value)) return value
  if (types.isDate(value)) return validDate(value).toISOString()
  if (!Array.isArray(value)) return jsonParameter(value)
  throw refused(
    `${shown(value)}, which only PostgreSQL has; pass JSON.stringify(array) for JSON, or sql.join(array) for a list`,
  )
}

/** Refuses what a driver would turn into other text. */
export function primitiveParameter(value: unknown): unknown {
  if (typeof value === 'function' || typeof value === 'symbol')
    throw refused(`a ${typeof value}; pass a value`)
  if (typeof value === 'string' && LONE_SURROGATE.test(value))
    throw refused(
      'a text with half of a surrogate pair, which UTF-8 cannot store; cut text between characters, or call toWellFormed()',
    )
  return value
}

export function validDate(date: Date): Date {
  if (Number.isNaN(date.getTime())) throw refused('an invalid Date; pass a valid one, or null')
  return date
}

/** Fails with `DAL_UNSUPPORTED` for an object that JSON would damage, or would write as a single value. */
export function jsonParameter(value: object): string {
  let text: string | undefined
  try {
    text = stringifyJson(value)
  } catch (cause) {
    throw refused(
      `an object that cannot be written as JSON (${shownError(cause)}); pass plain data, without a bigint or a circular reference`,
      cause,
    )
  }
  if (text?.startsWith('{') || text?.startsWith('[')) return text

  // A text column would store the quotes of a URL or a decimal, and a number column could store 0.
  throw refused(
    `an instance of ${value.constructor?.name ?? 'Object'}, which JSON writes as a single value; for a time pass a Date, such as value.toDate() of Day.js and Moment or value.toJSDate() of Luxon; otherwise pass String(value), or JSON.stringify(value) for a JSON column`,
  )
}

function refused(description: string, cause?: unknown): Error {
  return dalError('DAL_UNSUPPORTED', `a parameter is ${description}`, cause === undefined ? {} : { cause })
}

/** Turns a raw result into Kysely's. `overrides` holds decoders by column name. */
export function decoded<Row>(result: RawResult, overrides: ReadonlyMap<string, Decode>): QueryResult<Row> {
  const { columns, rows, numAffectedRows, numChangedRows, insertId } = result
  return {
    rows: decodeRows(columns, rows, overrides),
    numAffectedRows,
    numChangedRows,
    insertId,
  } as QueryResult<Row>
}

function decodeRows(
  columns: readonly ResultColumn[],
  rows: readonly RawRow[],
  overrides: ReadonlyMap<string, Decode>,
): unknown[] {
  const decoders = columns.map(({ name, decode }) => overrides.get(name) ?? decode)
  const hasProto = columns.some(({ name }) => name === '__proto__')
  return rows.map((raw) => {
    // An own property of that name keeps the assignment below from replacing the prototype.
    const row: Record<string, unknown> = hasProto ? { ['__proto__']: null } : {}
    for (let at = 0; at < columns.length; at++) {
      const value = raw[at] ?? null
      const decode = decoders[at]
      row[columns[at]!.name] = value === null || decode === undefined ? value : decode(value)
    }
    return row
  })
}
