import { type ByteReader, type ByteWriter, bytesError } from '../../../platform/bytes/index.ts'
import { decodeMembers } from '../members-codec.ts'
import type { Entry, EntryType, Epoch, LogIndex } from '../replicated-log.ts'

// Encoding of the entries at the end of a message; integers are LEB128. Empty if there are none, otherwise the
// index of the first entry, then for each:
//
// ```
// u8 type, as its index in TYPES
// epoch, wallMs, leaseMs
// length of the data, data
// ```

const TYPES: readonly EntryType[] = ['data', 'members', 'empty']

export function writeEntries(writer: ByteWriter, entries: readonly Entry[]): void {
  if (entries.length === 0) return
  writer.varint(entries[0]!.index)
  for (const entry of entries) writeEntry(writer, entry)
}

/** Shares memory with the reader's bytes. */
export function readEntries(reader: ByteReader): readonly Entry[] {
  if (reader.remaining === 0) return []
  const first = reader.varint()
  const entries: Entry[] = []
  while (reader.remaining > 0) entries.push(readEntry(reader, first + entries.length))
  return entries
}

/** Writes an entry without its index. */
export function writeEntry(writer: ByteWriter, { type, epoch, wallMs, leaseMs, data }: Entry): void {
  writer.uint8(TYPES.indexOf(type))
  writer.varint(epoch)
  writer.varint(wallMs)
  writer.varint(leaseMs)
  writer.varint(data.length)
  writer.bytes(data)
}

export function readEntry(reader: ByteReader, index: number): Entry {
  const type = TYPES[reader.uint8()]
  if (!type) throw bytesError('BYTES_INVALID', 'unknown entry type')
  const epoch = reader.varint() as Epoch
  const wallMs = reader.varint()
  const leaseMs = reader.varint()
  const data = reader.bytes(reader.varint())
  // A configuration takes effect when it is appended, so it must be validated before that.
  if (type === 'members') decodeMembers(data)
  return { type, index: index as LogIndex, epoch, wallMs, leaseMs, data }
}
