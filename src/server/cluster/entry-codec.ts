import { assert } from '../../platform/base/index.ts'
import { ByteReader, ByteWriter, bytesError } from '../../platform/bytes/index.ts'
import type { Entry, EntryType, Epoch, LogIndex } from '../../protocols/consensus/index.ts'

// Layout of an entry in the write-ahead log, big-endian. The entry's index is the record's index.
//
//   0  2  type, as an index into TYPES
//   2  6  epoch
//   8  8  wallMs
//  16  8  leaseMs
//  24     data

const HEADER_BYTES = 24
const TYPES: readonly EntryType[] = ['data', 'members', 'empty']
const EPOCH_END = 2 ** 48

/** Encoded size of an entry with `dataBytes` of data. */
export function entryBytes(dataBytes: number): number {
  return HEADER_BYTES + dataBytes
}

export function encodeEntry(entry: Entry): Uint8Array {
  const { epoch } = entry
  assert(epoch < EPOCH_END, `epoch ${epoch} fits in 48 bits`)
  const writer = new ByteWriter(HEADER_BYTES + entry.data.length)
  writer.uint16(TYPES.indexOf(entry.type))
  writer.uint16(Math.floor(epoch / 2 ** 32))
  writer.uint32(epoch % 2 ** 32)
  writer.counter(Math.max(0, Math.floor(entry.wallMs)))
  writer.counter(entry.leaseMs)
  writer.bytes(entry.data)
  return writer.view()
}

/** Shares memory with `record`. */
export function decodeEntry(index: number, record: Uint8Array): Entry {
  const reader = new ByteReader(record)
  const code = reader.uint16()
  const type = TYPES[code]
  if (!type)
    throw bytesError('BYTES_INVALID', `entry ${index} has type ${code}, which this version does not know`)
  const epoch = (reader.uint16() * 2 ** 32 + reader.uint32()) as Epoch
  const wallMs = reader.counter()
  const leaseMs = reader.counter()
  return { type, index: index as LogIndex, epoch, wallMs, leaseMs, data: reader.bytes(reader.remaining) }
}
