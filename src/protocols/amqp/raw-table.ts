import { ByteReader, type ByteWriter } from '../../platform/bytes/index.ts'
import { mqError } from './errors.ts'
import { checkDepth, type FieldValue, unknownType, writeEntry } from './field-table.ts'

// Validates and edits encoded field tables without decoding them. Unchanged numbers so keep the wire type that their
// publisher chose, which clients in statically typed languages rely on.

/** Size of each fixed-size value, by type tag. */
const FIXED_BYTES: Readonly<Record<string, number>> = {
  V: 0,
  t: 1,
  b: 1,
  B: 1,
  s: 2,
  u: 2,
  I: 4,
  i: 4,
  f: 4,
  D: 5,
  l: 8,
  L: 8,
  d: 8,
  T: 8,
}

/** New values by name. Undefined removes a field. */
export type TableChanges = ReadonlyMap<string, FieldValue | undefined>

/** Skips a table. Throws if `readTable` would. */
export function skipTable(reader: ByteReader, depth = 0): void {
  const end = endOf(reader)
  if (reader.offset < end) checkDepth(depth)
  while (reader.offset < end) {
    reader.utf8(reader.uint8())
    skipValue(reader, depth)
  }
  checkEnd(reader, end)
}

/** Copies the table at `at` with changes. `at` is -1 if there is no original table. */
export function writeChangedTable(
  writer: ByteWriter,
  bytes: Uint8Array,
  at: number,
  changes: TableChanges,
): void {
  const lengthAt = writer.length
  writer.uint32(0)
  if (at >= 0) {
    const reader = new ByteReader(bytes, at)
    const end = endOf(reader)
    while (reader.offset < end) {
      const from = reader.offset
      const name = reader.utf8(reader.uint8())
      skipValue(reader, 0)
      if (!changes.has(name)) writer.range(bytes, from, reader.offset)
    }
  }
  for (const [name, value] of changes) if (value !== undefined) writeEntry(writer, name, value)
  writer.setUint32At(lengthAt, writer.length - lengthAt - 4)
}

function skipValue(reader: ByteReader, depth: number): void {
  const type = String.fromCharCode(reader.uint8())
  const fixed = FIXED_BYTES[type]
  if (fixed !== undefined) reader.skip(fixed)
  else if (type === 'S' || type === 'x') reader.skip(reader.uint32())
  else if (type === 'F') skipTable(reader, depth + 1)
  else if (type === 'A') skipArray(reader, depth + 1)
  else throw unknownType(type)
}

function skipArray(reader: ByteReader, depth: number): void {
  checkDepth(depth)
  const end = endOf(reader)
  while (reader.offset < end) skipValue(reader, depth)
  checkEnd(reader, end)
}

function endOf(reader: ByteReader): number {
  const length = reader.uint32()
  if (length > reader.remaining)
    throw mqError('MQ_SYNTAX_ERROR', `a table declares ${length} bytes, but only ${reader.remaining} remain`)
  return reader.offset + length
}

function checkEnd(reader: ByteReader, end: number): void {
  if (reader.offset > end) throw mqError('MQ_SYNTAX_ERROR', 'a value extends beyond its table')
}
