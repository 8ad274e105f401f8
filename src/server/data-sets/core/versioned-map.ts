import { assert } from '../../../platform/base/index.ts'
import { crc32 } from '../../../platform/bytes/index.ts'

/** An immutable value. A put replaces the whole entry. */
export interface MapEntry {
  readonly value: Uint8Array
  /** The revision of the map at which this value was written. */
  readonly version: number
  readonly hash: number
}

/** Memory used by an entry in addition to its key and value. */
const ENTRY_OVERHEAD_BYTES = 300

/** A key and its entry. */
export type MapRecord = readonly [key: string, entry: MapEntry]

/**
 * A map with versioned values. The revision counts writes, and a value's version is the revision of its write, so a
 * version never repeats, even after a delete. `freeze` gives a copy-on-write view for snapshots.
 */
export class VersionedMap {
  readonly #entries = new Map<string, MapEntry>()
  #revision = 0
  #bytes = 0
  /** XOR of the hashes of all entries: incremental, and independent of the order of writes. */
  #hash = 0
  #freeze: Freeze | undefined

  get revision(): number {
    return this.#revision
  }

  get size(): number {
    return this.#entries.size
  }

  /** Approximate memory used by all entries. */
  get bytes(): number {
    return this.#bytes
  }

  get digest(): number {
    return (this.#hash ^ Math.imul(this.#revision, 0x9e3779b1)) >>> 0
  }

  get(key: string): MapEntry | undefined {
    return this.#entries.get(key)
  }

  /** Stores `value` without copying it, so the caller must not modify it. Returns the new version. */
  put(key: string, value: Uint8Array): number {
    this.#revision++
    this.#replace(key, entryOf(key, value, this.#revision))
    return this.#revision
  }

  delete(key: string): number {
    this.#revision++
    this.#replace(key, undefined)
    return this.#revision
  }

  /** Loads a record of a snapshot. Idempotent. */
  restore([key, { value, version }]: readonly [string, Pick<MapEntry, 'value' | 'version'>]): void {
    this.#replace(key, entryOf(key, value, version))
  }

  restoreRevision(revision: number): void {
    this.#revision = revision
  }

  /** Iterates over the current records, in any order and possibly with duplicates. Call `thaw` afterwards. */
  freeze(): Iterator<MapRecord> {
    assert(this.#freeze === undefined, 'one snapshot at a time')
    this.#freeze = { revision: this.#revision, before: new Map() }
    return this.#frozen(this.#freeze)
  }

  thaw(): void {
    this.#freeze = undefined
  }

  /** Unchanged entries are read from the live map, and changed ones from the copies saved before their first change. */
  *#frozen({ revision, before }: Freeze): Generator<MapRecord> {
    for (const record of this.#entries) if (record[1].version <= revision) yield record
    for (const [key, entry] of before) if (entry) yield [key, entry]
  }

  #replace(key: string, entry: MapEntry | undefined): void {
    const former = this.#entries.get(key)
    if (this.#freeze && !this.#freeze.before.has(key)) this.#freeze.before.set(key, former)
    this.#hash ^= (former?.hash ?? 0) ^ (entry?.hash ?? 0)
    this.#bytes += bytesOf(key, entry) - bytesOf(key, former)
    if (entry) this.#entries.set(key, entry)
    else this.#entries.delete(key)
  }
}

interface Freeze {
  readonly revision: number
  /** The original entries of the keys that have changed since the freeze. */
  readonly before: Map<string, MapEntry | undefined>
}

function entryOf(key: string, value: Uint8Array, version: number): MapEntry {
  const name = encoder.encode(`${version} ${key}`)
  return { value, version, hash: mixed(crc32(value, 0, value.length, crc32(name))) }
}

function bytesOf(key: string, entry: MapEntry | undefined): number {
  return entry === undefined ? 0 : key.length * 2 + entry.value.length + ENTRY_OVERHEAD_BYTES
}

/** CRCs are linear: without mixing, two keys that swap their values would leave the XOR unchanged. */
function mixed(crc: number): number {
  let hash = Math.imul(crc ^ (crc >>> 16), 0x85ebca6b)
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35)
  return hash ^ (hash >>> 16)
}

const encoder = new TextEncoder()
