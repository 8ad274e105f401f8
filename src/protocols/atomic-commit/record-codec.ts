import { ByteReader, ByteWriter } from '../../platform/bytes/index.ts'
import type { NodeId } from '../consensus/index.ts'
import { commitError } from './errors.ts'
import type { CoordinatorRecord } from './records.ts'
import type { TransactionId } from './transaction-id.ts'

// Encoding of the coordinator's log records. Each write is one unit: the format version (1 byte), then its records. A
// record is its code (1 byte) followed by its fields in table order. Strings and lists have a LEB128 length prefix;
// counters are 8 bytes, big-endian.

const VERSION = 1

interface Field<Value> {
  write(writer: ByteWriter, value: Value): void
  read(reader: ByteReader): Value
}

type Fields<Shape> = { readonly [Name in Exclude<keyof Shape, 'type'>]: Field<Shape[Name]> }

/** Code and fields of each record type. Codes are never reused. */
type Table<Any extends { readonly type: string }> = {
  readonly [Type in Any['type']]: {
    readonly code: number
    readonly fields: Fields<Extract<Any, { readonly type: Type }>>
  }
}

export interface RecordCodec<Any> {
  encode(records: readonly Any[]): Uint8Array
  /** Throws a `BYTES_…` error on malformed input. */
  decode(unit: Uint8Array): readonly Any[]
}

const encoder = new TextEncoder()

const counter: Field<number> = {
  write: (writer, value) => writer.counter(value),
  read: (reader) => reader.counter(),
}

/** A branded string. Only branded values are written, so the cast on reading is safe. */
function text<Name extends string>(): Field<Name> {
  return {
    write(writer, value) {
      const bytes = encoder.encode(value)
      writer.varint(bytes.length)
      writer.bytes(bytes)
    },
    read: (reader) => reader.utf8(reader.varint()) as Name,
  }
}

function list<Item>(item: Field<Item>): Field<readonly Item[]> {
  return {
    write(writer, items) {
      writer.varint(items.length)
      for (const each of items) item.write(writer, each)
    },
    read(reader) {
      const items: Item[] = []
      // A wrong length fails at the end of the input, since every item takes at least one byte.
      for (let left = reader.varint(); left > 0; left--) items.push(item.read(reader))
      return items
    },
  }
}

const transaction = text<TransactionId>()
const node = text<NodeId>()

export const coordinatorRecords: RecordCodec<CoordinatorRecord> = codecOf<CoordinatorRecord>({
  epoch: { code: 1, fields: { epoch: counter } },
  precommit: { code: 2, fields: { transaction, participants: list(node) } },
  commit: { code: 3, fields: { transaction, participants: list(node) } },
  end: { code: 4, fields: { transaction } },
})

function codecOf<Any extends { readonly type: string }>(table: Table<Any>): RecordCodec<Any> {
  const entries = Object.entries(table) as [Any['type'], Table<Any>[Any['type']]][]
  const types = new Map(entries.map(([type, { code }]) => [code, type]))
  const fieldsOf = (type: Any['type']): [string, Field<unknown>][] => Object.entries(table[type].fields)
  return {
    encode(records) {
      const writer = new ByteWriter(64)
      writer.uint8(VERSION)
      for (const record of records) {
        writer.uint8(table[record.type as Any['type']].code)
        for (const [name, field] of fieldsOf(record.type)) field.write(writer, record[name as keyof Any])
      }
      return writer.take()
    },
    decode(unit) {
      const reader = new ByteReader(unit)
      const version = reader.uint8()
      if (version !== VERSION)
        throw commitError(
          'COMMIT_RECORD_UNKNOWN',
          `a transaction log record has the unknown version ${version}`,
        )
      const records: Any[] = []
      while (reader.remaining > 0) {
        const code = reader.uint8()
        const type = types.get(code)
        if (type === undefined)
          throw commitError('COMMIT_RECORD_UNKNOWN', `a transaction log record has the unknown code ${code}`)
        const fields = fieldsOf(type).map(([name, field]) => [name, field.read(reader)])
        records.push({ type, ...Object.fromEntries(fields) } as Any)
      }
      return records
    },
  }
}
