import type { ByteReader, ByteWriter } from '../../../../platform/bytes/index.ts'
import {
  AP_TYPES,
  type ApType,
  choiceAt,
  type Dot,
  readDot,
  readString,
  readVector,
  type VersionVector,
  writeDot,
  writeString,
  writeVector,
} from '../../../../protocols/data-sets/index.ts'

/** One immutable write to one key, and the unit of replication for all four CRDTs. */
export interface ApEntry extends Dot {
  readonly set: string
  readonly crdt: ApType
  /** A map's key or a set's element. Empty for a counter and a register. */
  readonly key: string
  /** JSON text; for a counter, the running total of this replica. Empty for a tombstone. */
  readonly value: string
  /** The writes to this key that this one supersedes. */
  readonly context: VersionVector
  /** The replica's wall clock. It orders only concurrent writes. */
  readonly wallMs: number
  /** The convergence bound that the writer asked for. */
  readonly convergeMs: number
}

/** Memory used by an entry in addition to its strings and context. */
const ENTRY_OVERHEAD_BYTES = 300
const DOT_BYTES = 50

export function isTombstone(entry: ApEntry): boolean {
  return entry.value === ''
}

/** Approximate memory used by an entry. */
export function entryBytes({ set, key, value, context }: ApEntry): number {
  return ENTRY_OVERHEAD_BYTES + set.length + key.length + value.length + context.length * DOT_BYTES
}

/** The last writer among concurrent writes: the latest wall clock, then the highest replica id. Ignores tombstones. */
export function winnerOf(siblings: readonly ApEntry[]): ApEntry | undefined {
  let winner: ApEntry | undefined
  for (const entry of siblings)
    if (!isTombstone(entry) && (winner === undefined || isLater(entry, winner))) winner = entry
  return winner
}

function isLater(one: ApEntry, other: ApEntry): boolean {
  if (one.wallMs !== other.wallMs) return one.wallMs > other.wallMs
  return one.replica === other.replica ? one.sequence > other.sequence : one.replica > other.replica
}

export function writeEntry(writer: ByteWriter, entry: ApEntry): void {
  writeDot(writer, entry)
  writeString(writer, entry.set)
  writer.uint8(AP_TYPES.indexOf(entry.crdt))
  writeString(writer, entry.key)
  writeString(writer, entry.value)
  writeVector(writer, entry.context)
  writer.varint(entry.wallMs)
  writer.varint(entry.convergeMs)
}

export function readEntry(reader: ByteReader): ApEntry {
  const { replica, sequence } = readDot(reader)
  return {
    replica,
    sequence,
    set: readString(reader),
    crdt: choiceAt(AP_TYPES, reader.uint8()),
    key: readString(reader),
    value: readString(reader),
    context: readVector(reader),
    wallMs: reader.varint(),
    convergeMs: reader.varint(),
  }
}
