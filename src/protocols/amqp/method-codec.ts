import { ByteReader, type ByteWriter } from '../../platform/bytes/index.ts'
import { mqError } from './errors.ts'
import { type FieldTable, readTable, writeShortString, writeTable } from './field-table.ts'
import { FRAME_END, FRAME_HEAD_BYTES, FRAME_TYPE } from './frame.ts'
import {
  type AnyMethod,
  type FieldType,
  METHODS,
  type MethodFields,
  type MethodName,
  type MethodSpec,
} from './methods.ts'

interface CompiledMethod {
  readonly name: MethodName
  readonly key: number
  readonly fields: readonly (readonly [string, FieldType])[]
}

const COMPILED: readonly CompiledMethod[] = Object.entries<MethodSpec>(METHODS).map(
  ([name, { classId, methodId, fields }]) => ({
    name: name as MethodName,
    key: methodKey(classId, methodId),
    fields: Object.entries(fields),
  }),
)
const BY_KEY: ReadonlyMap<number, CompiledMethod> = new Map(COMPILED.map((method) => [method.key, method]))
const BY_NAME: ReadonlyMap<string, CompiledMethod> = new Map(COMPILED.map((method) => [method.name, method]))
const DELIVER_KEY = methodKey(METHODS['basic.deliver'].classId, METHODS['basic.deliver'].methodId)

/** Combines class id and method id into one number, in wire order. */
function methodKey(classId: number, methodId: number): number {
  return classId * 0x1_0000 + methodId
}

/** The class and method of the method frame at `start`. */
export function methodKeyAt(bytes: Uint8Array, start: number): number {
  const at = start + FRAME_HEAD_BYTES
  return ((bytes[at]! << 24) | (bytes[at + 1]! << 16) | (bytes[at + 2]! << 8) | bytes[at + 3]!) >>> 0
}

/**
 * Reads the method frame in [start, end). Throws `MQ_NOT_IMPLEMENTED` for an unknown method, and `MQ_SYNTAX_ERROR` or
 * `BYTES_…` for malformed fields.
 */
export function readMethod(bytes: Uint8Array, start: number, end: number): AnyMethod {
  const reader = new ByteReader(bytes, start + FRAME_HEAD_BYTES, end - 1)
  const key = reader.uint32()
  if (key === DELIVER_KEY) return { name: 'basic.deliver', fields: readDeliverFields(reader) }

  const method = BY_KEY.get(key)
  if (method === undefined)
    throw mqError('MQ_NOT_IMPLEMENTED', `unknown method ${key >>> 16}.${key & 0xffff}`)
  const fields: Record<string, unknown> = {}
  let bits = 0
  let bit = 0
  for (const [name, type] of method.fields) {
    if (type !== 'bit') {
      bit = 0
      fields[name] = readField(reader, type)
      continue
    }
    if (bit === 0) bits = reader.uint8()
    fields[name] = (bits & (1 << bit)) !== 0
    bit = (bit + 1) % 8
  }
  return { name: method.name, fields } as unknown as AnyMethod
}

/** Appends one method frame. */
export function writeMethod<Name extends MethodName>(
  writer: ByteWriter,
  channel: number,
  name: Name,
  values: MethodFields<Name>,
): void {
  const start = writer.length
  const { key, fields } = BY_NAME.get(name)!
  writer.uint8(FRAME_TYPE.METHOD)
  writer.uint16(channel)
  writer.uint32(0)
  writer.uint32(key)
  const source = values as Readonly<Record<string, unknown>>
  let bit = 0
  let bits = 0
  for (const [field, type] of fields) {
    if (type !== 'bit') {
      bit = 0
      writeField(writer, type, source[field])
      continue
    }
    if (bit === 0) {
      bits = 0
      writer.uint8(0)
    }
    if (source[field]) bits |= 1 << bit
    writer.setUint8At(writer.length - 1, bits)
    bit = (bit + 1) % 8
  }
  writer.setUint32At(start + 3, writer.length - start - FRAME_HEAD_BYTES)
  writer.uint8(FRAME_END)
}

/** Names each field, as `readProperties` does: computed keys are slow, and a consumer reads this method for every message. */
function readDeliverFields(reader: ByteReader): MethodFields<'basic.deliver'> {
  return {
    consumerTag: reader.utf8(reader.uint8()),
    deliveryTag: reader.counter(),
    redelivered: (reader.uint8() & 1) !== 0,
    exchange: reader.utf8(reader.uint8()),
    routingKey: reader.utf8(reader.uint8()),
  }
}

function readField(reader: ByteReader, type: Exclude<FieldType, 'bit'>): unknown {
  switch (type) {
    case 'octet':
      return reader.uint8()
    case 'short':
      return reader.uint16()
    case 'long':
      return reader.uint32()
    case 'longlong':
      return reader.counter()
    case 'shortstr':
      return reader.utf8(reader.uint8())
    case 'longstr':
      return reader.bytes(reader.uint32())
    case 'table':
      return readTable(reader)
  }
}

function writeField(writer: ByteWriter, type: Exclude<FieldType, 'bit'>, value: unknown): void {
  switch (type) {
    case 'octet':
      writer.uint8(value as number)
      return
    case 'short':
      writer.uint16(value as number)
      return
    case 'long':
      writer.uint32(value as number)
      return
    case 'longlong':
      writer.counter(value as number)
      return
    case 'shortstr':
      writeShortString(writer, value as string)
      return
    case 'longstr':
      writer.uint32((value as Uint8Array).length)
      writer.bytes(value as Uint8Array)
      return
    case 'table':
      writeTable(writer, value as FieldTable)
  }
}
