import { ByteReader, type ByteWriter } from '../../platform/bytes/index.ts'
import { mqError } from './errors.ts'
import { type FieldTable, readTable, writeShortString, writeTable } from './field-table.ts'
import { skipTable, type TableChanges, writeChangedTable } from './raw-table.ts'

type PropertyType = 'shortstr' | 'octet' | 'timestamp' | 'table'

/** The message properties in wire order. The first has the highest flag bit (§4.2.6.1). */
export const PROPERTIES = {
  contentType: 'shortstr',
  contentEncoding: 'shortstr',
  headers: 'table',
  /** 2 is persistent. */
  deliveryMode: 'octet',
  priority: 'octet',
  correlationId: 'shortstr',
  replyTo: 'shortstr',
  /** Milliseconds, as a decimal string. */
  expiration: 'shortstr',
  messageId: 'shortstr',
  /** Seconds since 1970. */
  timestamp: 'timestamp',
  type: 'shortstr',
  userId: 'shortstr',
  appId: 'shortstr',
  clusterId: 'shortstr',
} as const

export type PropertyName = keyof typeof PROPERTIES

type Value<Type> = Type extends 'shortstr' ? string : Type extends 'table' ? FieldTable : number

export type MessageProperties = {
  readonly [Name in PropertyName]?: Value<(typeof PROPERTIES)[Name]>
}

const ENTRIES = Object.entries(PROPERTIES) as [PropertyName, PropertyType][]
const TYPES: readonly PropertyType[] = ENTRIES.map(([, type]) => type)
const FIRST_BIT = 15
/** Flag bits without a property. The lowest is the continuation bit, which AMQP 0-9-1 never needs. */
const UNKNOWN = 2 ** (FIRST_BIT + 1 - ENTRIES.length) - 1

/** The flag bit of each property. */
export const PROPERTY_FLAG: Readonly<Record<PropertyName, number>> = Object.fromEntries(
  ENTRIES.map(([name], index) => [name, 1 << (FIRST_BIT - index)]),
) as Record<PropertyName, number>

/**
 * Reads `u16 flags | values`. Throws `MQ_SYNTAX_ERROR` or a `BYTES_…`. This function and `writeProperties` name each
 * property, in the order of `PROPERTIES`: a loop with computed keys is several times slower, and clients run them for every message.
 */
export function readProperties(bytes: Uint8Array, start: number, end: number): MessageProperties {
  const reader = new ByteReader(bytes, start, end)
  const flags = reader.uint16()
  checkFlags(flags)
  const properties: { -readonly [Name in PropertyName]?: MessageProperties[Name] & {} } = {}
  if (flags & PROPERTY_FLAG.contentType) properties.contentType = reader.utf8(reader.uint8())
  if (flags & PROPERTY_FLAG.contentEncoding) properties.contentEncoding = reader.utf8(reader.uint8())
  if (flags & PROPERTY_FLAG.headers) properties.headers = readTable(reader)
  if (flags & PROPERTY_FLAG.deliveryMode) properties.deliveryMode = reader.uint8()
  if (flags & PROPERTY_FLAG.priority) properties.priority = reader.uint8()
  if (flags & PROPERTY_FLAG.correlationId) properties.correlationId = reader.utf8(reader.uint8())
  if (flags & PROPERTY_FLAG.replyTo) properties.replyTo = reader.utf8(reader.uint8())
  if (flags & PROPERTY_FLAG.expiration) properties.expiration = reader.utf8(reader.uint8())
  if (flags & PROPERTY_FLAG.messageId) properties.messageId = reader.utf8(reader.uint8())
  if (flags & PROPERTY_FLAG.timestamp) properties.timestamp = reader.uint32() * 2 ** 32 + reader.uint32()
  if (flags & PROPERTY_FLAG.type) properties.type = reader.utf8(reader.uint8())
  if (flags & PROPERTY_FLAG.userId) properties.userId = reader.utf8(reader.uint8())
  if (flags & PROPERTY_FLAG.appId) properties.appId = reader.utf8(reader.uint8())
  if (flags & PROPERTY_FLAG.clusterId) properties.clusterId = reader.utf8(reader.uint8())
  return properties
}

export function writeProperties(writer: ByteWriter, properties: MessageProperties): void {
  const flagsAt = writer.length
  writer.uint16(0)
  const flags =
    put(writer, PROPERTY_FLAG.contentType, properties.contentType, writeShortString) |
    put(writer, PROPERTY_FLAG.contentEncoding, properties.contentEncoding, writeShortString) |
    put(writer, PROPERTY_FLAG.headers, properties.headers, writeTable) |
    put(writer, PROPERTY_FLAG.deliveryMode, properties.deliveryMode, writeOctet) |
    put(writer, PROPERTY_FLAG.priority, properties.priority, writeOctet) |
    put(writer, PROPERTY_FLAG.correlationId, properties.correlationId, writeShortString) |
    put(writer, PROPERTY_FLAG.replyTo, properties.replyTo, writeShortString) |
    put(writer, PROPERTY_FLAG.expiration, properties.expiration, writeShortString) |
    put(writer, PROPERTY_FLAG.messageId, properties.messageId, writeShortString) |
    put(writer, PROPERTY_FLAG.timestamp, properties.timestamp, writeTimestamp) |
    put(writer, PROPERTY_FLAG.type, properties.type, writeShortString) |
    put(writer, PROPERTY_FLAG.userId, properties.userId, writeShortString) |
    put(writer, PROPERTY_FLAG.appId, properties.appId, writeShortString) |
    put(writer, PROPERTY_FLAG.clusterId, properties.clusterId, writeShortString)
  writer.setUint8At(flagsAt, flags >>> 8)
  writer.setUint8At(flagsAt + 1, flags & 0xff)
}

/**
 * Returns the offset of a property's value in [start, end), which holds `u16 flags | values`, or -1 if it is absent.
 * Skips other properties without decoding them. Throws like `readProperties`.
 */
export function propertyAt(bytes: Uint8Array, start: number, end: number, wanted: PropertyName): number {
  const flags = (bytes[start]! << 8) | bytes[start + 1]!
  const flag = PROPERTY_FLAG[wanted]
  if ((flags & flag) === 0) return -1
  // Earlier properties have higher bits.
  return walk(bytes, start + 2, end, flags & ~(flag * 2 - 1))
}

/**
 * Checks that the properties fill the range exactly and that the headers are well-formed. Dead-lettering may decode
 * them later, when the error could no longer be reported to the publisher.
 */
export function checkProperties(bytes: Uint8Array, start: number, end: number): void {
  if (end - start < 2) throw mqError('MQ_SYNTAX_ERROR', 'a content header frame has no property flags')
  const flags = (bytes[start]! << 8) | bytes[start + 1]!
  checkFlags(flags)
  if (walk(bytes, start + 2, end, flags) !== end)
    throw mqError('MQ_SYNTAX_ERROR', 'a content header frame has bytes after its properties')
  const headers = propertyAt(bytes, start, end, 'headers')
  if (headers >= 0) skipTable(new ByteReader(bytes, headers, end))
}

/** Changes to message properties. Undefined removes a value. */
export interface PropertyChanges {
  readonly headers?: TableChanges
  readonly replyTo?: string
  readonly expiration?: undefined
}

/** Copies the properties in [start, end) byte for byte, except for the changes. */
export function writeChangedProperties(
  writer: ByteWriter,
  bytes: Uint8Array,
  start: number,
  end: number,
  changes: PropertyChanges,
): void {
  const flagsAt = writer.length
  const present = (bytes[start]! << 8) | bytes[start + 1]!
  let flags = present
  writer.uint16(0)
  let at = start + 2
  for (const [name, type] of ENTRIES) {
    const flag = PROPERTY_FLAG[name]
    const from = (present & flag) === 0 ? -1 : at
    if (from >= 0) at = skip(bytes, at, end, type)
    if (name === 'headers' && changes.headers) {
      writeChangedTable(writer, bytes, from, changes.headers)
      flags |= flag
    } else if (name === 'replyTo' && changes.replyTo !== undefined) {
      writeShortString(writer, changes.replyTo)
      flags |= flag
    } else if (name === 'expiration' && 'expiration' in changes) flags &= ~flag
    else if (from >= 0) writer.range(bytes, from, at)
  }
  writer.setUint8At(flagsAt, flags >>> 8)
  writer.setUint8At(flagsAt + 1, flags & 0xff)
}

/** Skips the properties in `flags` and returns the offset after them. */
function walk(bytes: Uint8Array, start: number, end: number, flags: number): number {
  let at = start
  for (let rest = flags; rest !== 0; ) {
    const bit = 31 - Math.clz32(rest)
    rest &= ~(1 << bit)
    at = skip(bytes, at, end, TYPES[FIRST_BIT - bit]!)
  }
  return at
}

function checkFlags(flags: number): void {
  if (flags & UNKNOWN) throw mqError('MQ_SYNTAX_ERROR', 'a content header frame has unknown property flags')
}

function skip(bytes: Uint8Array, at: number, end: number, type: PropertyType): number {
  let next = at
  if (type === 'shortstr') next += 1 + (bytes[at] ?? 0)
  else if (type === 'octet') next += 1
  else if (type === 'timestamp') next += 8
  else if (at + 4 <= end) next += 4 + new ByteReader(bytes, at, end).uint32()
  else next = end + 1
  if (next > end) throw mqError('MQ_SYNTAX_ERROR', 'a property is longer than its frame')
  return next
}

/** Writes a value that is present and returns its flag, or else 0. */
function put<Type>(
  writer: ByteWriter,
  flag: number,
  value: Type | undefined,
  write: (writer: ByteWriter, value: Type) => void,
): number {
  if (value === undefined) return 0
  write(writer, value)
  return flag
}

function writeOctet(writer: ByteWriter, value: number): void {
  writer.uint8(value)
}

function writeTimestamp(writer: ByteWriter, seconds: number): void {
  if (Number.isSafeInteger(seconds) && seconds >= 0) writer.counter(seconds)
  else writer.uint64(BigInt(seconds))
}
