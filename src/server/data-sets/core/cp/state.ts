import type { DataKind, DataRecord } from '../../../../protocols/data-sets/index.ts'
import { compareKeys, hashOf } from '../../../../protocols/data-sets/index.ts'
import { SortedList } from '../sorted-list.ts'

/** A named data set. An AP data set has no records here: only its name is reserved. */
export interface CpSet {
  readonly name: string
  readonly kind: DataKind
  readonly records: SortedList<string, CpRecord>
  /** Version of its latest change. */
  version: number
  /** Version of the latest change that is no longer in this server's history. */
  trimmedVersion: number
}

/** An immutable record. A put replaces it. */
export interface CpRecord extends DataRecord {
  readonly set: CpSet
  /** Replicated time at which it expires, or 0. */
  readonly expiresAtMs: number
}

/** Memory used by a record in addition to its key and value. */
const RECORD_OVERHEAD_BYTES = 150
const SET_OVERHEAD_BYTES = 500

/** The records of all CP data sets, with an index by expiry. */
export class CpState {
  readonly sets: Map<string, CpSet> = new Map()
  /** The order is total, so that every node expires the same keys with the same entry. */
  readonly #expiring = new SortedList<CpRecord, CpRecord>(
    (one, other) =>
      one.expiresAtMs - other.expiresAtMs || one.version - other.version || compareKeys(one.key, other.key),
  )
  /** The latest version. It counts the writes to all data sets, so a version never repeats. */
  version = 0
  /** Replicated time of the last applied entry. */
  nowMs = 0
  #bytes = 0
  #hash = 0

  /** Approximate memory used by all records. */
  get bytes(): number {
    return this.#bytes
  }

  get digest(): number {
    return (this.#hash ^ hashOf('', this.version)) >>> 0
  }

  get nextToExpire(): CpRecord | undefined {
    return this.#expiring.first
  }

  isExpired({ expiresAtMs }: CpRecord): boolean {
    return expiresAtMs !== 0 && expiresAtMs <= this.nowMs
  }

  addSet(name: string, kind: DataKind, version = 0): CpSet {
    const records = new SortedList<string, CpRecord>((key, record) => compareKeys(key, record.key))
    const set = { name, kind, records, version, trimmedVersion: version }
    this.sets.set(name, set)
    this.#bytes += SET_OVERHEAD_BYTES + name.length
    this.#hash ^= hashOf(`${kind} ${name}`, 0)
    return set
  }

  put(record: CpRecord): void {
    const former = record.set.records.set(record.key, record)
    if (former) this.#forget(former)
    if (record.expiresAtMs !== 0) this.#expiring.set(record, record)
    this.#bytes += recordBytes(record)
    this.#hash ^= recordHash(record)
  }

  delete(record: CpRecord): void {
    record.set.records.delete(record.key)
    this.#forget(record)
  }

  #forget(record: CpRecord): void {
    if (record.expiresAtMs !== 0) this.#expiring.delete(record)
    this.#bytes -= recordBytes(record)
    this.#hash ^= recordHash(record)
  }
}

/** A string with one such character takes two bytes for each of its characters. */
const BEYOND_LATIN1 = /[\u0100-\uffff]/

/** Approximate memory used by a record. */
export function recordBytes({ key, value }: Pick<DataRecord, 'key' | 'value'>): number {
  return RECORD_OVERHEAD_BYTES + key.length + value.length * (BEYOND_LATIN1.test(value) ? 2 : 1)
}

/** The version identifies the write, so the value itself need not be hashed. */
function recordHash({ key, value, version, expiresAtMs }: CpRecord): number {
  return hashOf(key, version) ^ hashOf('', expiresAtMs + value.length + version)
}
