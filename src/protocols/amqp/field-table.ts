import type { FenbuError } from '../../platform/base/index.ts'
import { invalidOption } from '../../platform/base/index.ts'
import { ByteReader, type ByteWriter } from '../../platform/bytes/index.ts'
import { mqError } from './errors.ts'

/** An AMQP timestamp, in seconds since 1970. */
export interface Timestamp {
  readonly timestamp: number
}

/**
 * A value in a field table. Integers are read from any AMQP integer type and written as 64 bits. Those beyond the safe
 * range of `number` are `bigint`.
 */
export type FieldValue =
  | string
  | number
  | bigint
  | boolean
  | null
  | Uint8Array
  | Timestamp
  | FieldTable
  | readonly FieldValue[]

/** An AMQP field table. It is a Map because the peer chooses the names, such as `__proto__`. */
export type FieldTable = ReadonlyMap<string, FieldValue>

/** Nesting limit, which keeps a malicious peer from overflowing the stack. */
export const TABLE_DEPTH_MAX = 16

export const EMPTY_TABLE: FieldTable = new Map()

/** Reads `u32 length | (shortstr name | u8 type | value)…`. Throws `MQ_SYNTAX_ERROR` or a `BYTES_…`. */
export function readTable(reader: ByteReader, depth = 0): FieldTable {
  const length = reader.uint32()
  if (length === 0) return EMPTY_TABLE
  checkDepth(depth)
  const bytes = reader.bytes(length)
  const inner = new ByteReader(bytes)
  const table = new Map<string, FieldValue>()
  let encoded: Map<string, EncodedValue> | undefined
  while (inner.remaining > 0) {
    const name = inner.utf8(inner.uint8())
    const at = inner.offset
    const type = String.fromCharCode(inner.uint8())
    const value = readValue(inner, type, depth)
    table.set(name, value)
    if (typeof value === 'string' || LOSSLESS_TYPES.includes(type)) encoded?.delete(name)
    else {
      encoded ??= new Map()
      encoded.set(name, new EncodedValue(bytes.subarray(at, inner.offset)))
    }
  }
  if (encoded) encodedValues.set(table, encoded)
  return table
}

/** Whether `readTable` read this field from a float, double or decimal, which a whole `number` does not show. */
export function isFloatField(table: FieldTable, name: string): boolean {
  const type = encodedValues.get(table)?.get(name)?.[0]
  return type !== undefined && 'fdD'.includes(String.fromCharCode(type))
}

/**
 * The fields of a table from `readTable`, in a form that `writeTable` writes with their original wire types, which clients in
 * statically typed languages depend on. The values are for writing only.
 */
export function withWireTypes(table: FieldTable): FieldTable {
  const encoded = encodedValues.get(table)
  return encoded ? new Map([...table, ...encoded]) : table
}

/** `u8 type | value`, as it was read. */
class EncodedValue extends Uint8Array {}

/** The types, besides UTF-8 text, that `writeValue` derives again from the decoded value. */
const LOSSLESS_TYPES = 'tlxV'
/** The fields of other types in each table that was read. */
const encodedValues = new WeakMap<FieldTable, ReadonlyMap<string, EncodedValue>>()

export function writeTable(writer: ByteWriter, table: FieldTable): void {
  const at = writer.length
  writer.uint32(0)
  for (const [name, value] of table) writeEntry(writer, name, value)
  writer.setUint32At(at, writer.length - at - 4)
}

export function writeEntry(writer: ByteWriter, name: string, value: FieldValue): void {
  writeShortString(writer, name)
  writeValue(writer, value)
}

/** `u8 length | UTF-8`; throws `MQ_SYNTAX_ERROR` for more than 255 bytes. */
export function writeShortString(writer: ByteWriter, text: string): void {
  const at = writer.length
  writer.uint8(0)
  const length = writer.utf8(text)
  if (length > 0xff) throw mqError('MQ_SYNTAX_ERROR', `a short string has ${length} bytes; the limit is 255`)
  writer.setUint8At(at, length)
}

/** Compares two values deeply, ignoring their numeric wire types. */
export function isSameValue(a: FieldValue | undefined, b: FieldValue | undefined): boolean {
  if (a === b) return true
  if (typeof a !== 'object' || typeof b !== 'object' || a === null || b === null) return false
  if (a instanceof Map && b instanceof Map) return isSameTable(a, b)
  if (a instanceof Uint8Array && b instanceof Uint8Array)
    return a.length === b.length && a.every((byte, index) => byte === b[index])
  if (Array.isArray(a) && Array.isArray(b))
    return a.length === b.length && a.every((value, index) => isSameValue(value, b[index]))
  return 'timestamp' in a && 'timestamp' in b && a.timestamp === b.timestamp
}

function isSameTable(a: FieldTable, b: FieldTable): boolean {
  return a.size === b.size && [...a].every(([name, value]) => isSameValue(value, b.get(name)))
}

/** Uses RabbitMQ's type tags, as all clients do. A few of them differ from the specification. */
function readValue(reader: ByteReader, type: string, depth: number): FieldValue {
  switch (type) {
    case 'S':
      return readText(reader)
    case 't':
      return reader.boolean()
    case 'b':
      return (reader.uint8() << 24) >> 24
    case 'B':
      return reader.uint8()
    case 's':
      return (reader.uint16() << 16) >> 16
    case 'u':
      return reader.uint16()
    case 'I':
      return reader.int32()
    case 'i':
      return reader.uint32()
    case 'l':
    case 'L':
      return narrowed(reader.int64())
    case 'f':
      return floatOf(reader.bytes(4))
    case 'd':
      return floatOf(reader.bytes(8))
    case 'D':
      return decimal(reader)
    case 'T':
      return { timestamp: Number(reader.uint64()) }
    case 'F':
      return readTable(reader, depth + 1)
    case 'A':
      return readArray(reader, depth + 1)
    case 'x':
      return reader.bytes(reader.uint32()).slice()
    case 'V':
      return null
    default:
      throw unknownType(type)
  }
}

export function unknownType(type: string): FenbuError {
  return mqError('MQ_SYNTAX_ERROR', `a table holds a value of the unknown type ${JSON.stringify(type)}`)
}

function readText(reader: ByteReader): string | Uint8Array {
  const length = reader.uint32()
  const bytes = reader.bytes(length)
  try {
    return new ByteReader(bytes).utf8(length)
  } catch {
    // A long string need not be UTF-8.
    return bytes.slice()
  }
}

function readArray(reader: ByteReader, depth: number): readonly FieldValue[] {
  checkDepth(depth)
  const inner = new ByteReader(reader.bytes(reader.uint32()))
  const values: FieldValue[] = []
  while (inner.remaining > 0) values.push(readValue(inner, String.fromCharCode(inner.uint8()), depth))
  return values
}

function writeValue(writer: ByteWriter, value: FieldValue): void {
  if (typeof value === 'string') writeLong(writer, 'S', () => void writer.utf8(value))
  else if (typeof value === 'boolean') {
    letter(writer, 't')
    writer.boolean(value)
  } else if (typeof value === 'bigint' || Number.isSafeInteger(value)) {
    letter(writer, 'l')
    writer.int64(BigInt(value as number))
  } else if (typeof value === 'number') {
    letter(writer, 'd')
    writer.float64(value)
  } else if (value === null) letter(writer, 'V')
  else if (value instanceof EncodedValue) writer.bytes(value)
  else if (value instanceof Uint8Array) writeLong(writer, 'x', () => writer.bytes(value))
  else if (value instanceof Map) {
    letter(writer, 'F')
    writeTable(writer, value)
  } else if (Array.isArray(value)) {
    writeLong(writer, 'A', () => {
      for (const item of value) writeValue(writer, item)
    })
  } else {
    const { timestamp } = value as Partial<Timestamp>
    if (timestamp === undefined)
      throw invalidOption(
        'headers',
        'a value',
        value,
        'a string, number, boolean, null, Uint8Array, array, Map or { timestamp }',
      )
    letter(writer, 'T')
    writer.uint64(BigInt(timestamp))
  }
}

function letter(writer: ByteWriter, type: string): void {
  writer.uint8(type.charCodeAt(0))
}

function writeLong(writer: ByteWriter, type: string, write: () => void): void {
  letter(writer, type)
  const at = writer.length
  writer.uint32(0)
  write()
  writer.setUint32At(at, writer.length - at - 4)
}

/** Throws `MQ_SYNTAX_ERROR` if a table or array is nested too deeply. */
export function checkDepth(depth: number): void {
  if (depth >= TABLE_DEPTH_MAX)
    throw mqError('MQ_SYNTAX_ERROR', `tables are nested more than ${TABLE_DEPTH_MAX} deep`)
}

function narrowed(value: bigint): number | bigint {
  const number = Number(value)
  return Number.isSafeInteger(number) ? number : value
}

function floatOf(bytes: Uint8Array): number {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  return bytes.length === 4 ? view.getFloat32(0) : view.getFloat64(0)
}

function decimal(reader: ByteReader): number {
  const scale = reader.uint8()
  return reader.int32() / 10 ** scale
}
