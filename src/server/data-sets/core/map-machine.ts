import { ByteReader, ByteWriter, copyOf } from '../../../platform/bytes/index.ts'
import type {
  Entry,
  ReplicatedStateMachine,
  SnapshotCursor,
  SnapshotLoader,
} from '../../../protocols/consensus/index.ts'
import type { MapResult } from '../../../protocols/data-sets/index.ts'
import { kvError } from '../../../protocols/data-sets/index.ts'
import { type MapCommand, readMapCommands } from './map-commands.ts'
import { type MapEntry, VersionedMap } from './versioned-map.ts'

export interface MapOutput {
  changed(ticket: number, result: MapResult): void
  /** Reports an entry, or the rest of one, that this version cannot decode. */
  ignored(reason: string): void
}

// Snapshot layout: u8 version, counter revision, then records of (varint length, key, counter version, varint length,
// value). Every chunk holds whole records, and no chunk is empty.

const SNAPSHOT_VERSION = 1
/** The bits of a safe integer that remain beside a 31-bit epoch. */
const VERSIONS_PER_EPOCH = 2 ** 22

/** The state machine of the replicated map. Every node applies the same commands in log order. */
export class MapMachine implements ReplicatedStateMachine<MapOutput> {
  readonly level = 1
  #map = new VersionedMap()

  get(key: string): MapEntry | undefined {
    return this.#map.get(key)
  }

  get size(): number {
    return this.#map.size
  }

  /** Approximate memory used by all entries. */
  get bytes(): number {
    return this.#map.bytes
  }

  get revision(): number {
    return this.#map.revision
  }

  apply(entry: Entry, out: MapOutput): void {
    readMapCommands(
      entry.data,
      (command) => out.changed(command.ticket, this.#change(command)),
      (reason) => out.ignored(reason),
    )
  }

  /**
   * Starts a new cluster from a backup. The revision jumps with the epoch, past all versions that the lost cluster
   * issued.
   */
  beginAfterRestore({ epoch }: Entry): void {
    this.#map.restoreRevision(Math.max(this.#map.revision, epoch * VERSIONS_PER_EPOCH))
  }

  snapshot(): SnapshotCursor {
    const map = this.#map
    const records = map.freeze()
    const header = new ByteWriter()
    header.uint8(SNAPSHOT_VERSION)
    header.counter(map.revision)
    let first: Uint8Array | undefined = header.take()
    return {
      next(bytes) {
        if (first !== undefined) {
          const chunk = first
          first = undefined
          return chunk
        }
        const writer = new ByteWriter(bytes)
        while (writer.length < bytes) {
          const { done, value: record } = records.next()
          if (done) break
          writeRecord(writer, record)
        }
        return writer.length > 0 ? writer.take() : undefined
      },
      close: () => map.thaw(),
    }
  }

  restore(): SnapshotLoader {
    const map = new VersionedMap()
    let isBegun = false
    return {
      add(chunk) {
        const reader = new ByteReader(chunk)
        if (!isBegun) map.restoreRevision(readHeader(reader))
        isBegun = true
        while (reader.remaining > 0) readRecord(reader, map)
      },
      finish: () => {
        if (!isBegun) throw kvError('KV_SNAPSHOT_INVALID', 'the snapshot of the map has no header')
        this.#map = map
      },
    }
  }

  digest(): number {
    return this.#map.digest
  }

  #change(command: MapCommand): MapResult {
    const present = this.#map.get(command.key)?.version ?? 0
    if (command.ifVersion === 1 && command.expected !== present) return { done: false, version: present }
    // The value is copied so that it does not retain the whole entry.
    if (command.type === 'put')
      return { done: true, version: this.#map.put(command.key, copyOf(command.value)) }
    return present === 0
      ? { done: false, version: 0 }
      : { done: true, version: this.#map.delete(command.key) }
  }
}

function readHeader(reader: ByteReader): number {
  const version = reader.uint8()
  if (version !== SNAPSHOT_VERSION)
    throw kvError(
      'KV_SNAPSHOT_INVALID',
      `the snapshot of the map has version ${version}; this version of fenbu reads ${SNAPSHOT_VERSION}`,
    )
  return reader.counter()
}

function writeRecord(writer: ByteWriter, [key, { value, version }]: readonly [string, MapEntry]): void {
  const name = encoder.encode(key)
  writer.varint(name.length)
  writer.bytes(name)
  writer.counter(version)
  writer.varint(value.length)
  writer.bytes(value)
}

function readRecord(reader: ByteReader, map: VersionedMap): void {
  const key = reader.utf8(reader.varint())
  const version = reader.counter()
  map.restore([key, { version, value: copyOf(reader.bytes(reader.varint())) }])
}

const encoder = new TextEncoder()
