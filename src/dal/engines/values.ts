import type { QueryResult } from 'kysely'
import { shown, shownError } from '../../platform/base/index.ts'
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

/** A parameter for an engine without array or JSON parameters. */
export function scalarParameter(value: unknown): unknown {
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return value
  if (value instanceof Date) return value.toISOString()
  if (!Array.isArray(value)) return jsonParameter(value)
  const message = `a parameter is ${shown(value)}, which only PostgreSQL has; pass JSON.stringify(array) for JSON, or sql.join(array) for a list`
  throw dalError('DAL_UNSUPPORTED', message)
}

/** Fails with `DAL_UNSUPPORTED` for an object that has no JSON text. */
export function jsonParameter(value: object): string {
  try {
    return JSON.stringify(value)
  } catch (cause) {
    const message = `a parameter is an object that cannot be written as JSON (${shownError(cause)}); convert each bigint to a string or a number, and remove circular references`
    throw dalError('DAL_UNSUPPORTED', message, { cause })
  }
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
