import type { ApType } from '../../../../protocols/data-sets/index.ts'
import {
  compareKeys,
  type Dot,
  EMPTY_VECTOR,
  hashOf,
  sequenceIn,
  type VersionVector,
} from '../../../../protocols/data-sets/index.ts'
import { SortedList } from '../sorted-list.ts'
import { type ApEntry, entryBytes, isTombstone } from './entry.ts'

/** One AP data set on one replica. */
export interface ApSet {
  readonly name: string
  readonly crdt: ApType
  /** For each key, its concurrent entries. No list is empty. */
  readonly keys: SortedList<string, readonly ApEntry[]>
  convergeMs: number
  /** Number of writes that lost to a concurrent write on this replica. */
  discardedWrites: number
  tombstones: number
}

const NO_ENTRIES: readonly ApEntry[] = []

/** The entries of all AP data sets on one replica, indexed by key for reads and by dot for anti-entropy. */
export class ApState {
  /** Keyed by type and name: two sides of a partition may create one name with different types. */
  readonly #sets = new Map<string, ApSet>()
  readonly #byReplica = new Map<string, SortedList<number, ApEntry>>()
  readonly tombstones: Set<ApEntry> = new Set()
  /** The writes whose effect this replica has: it holds each of them, or knows that it was superseded. */
  vector: VersionVector = EMPTY_VECTOR
  /** Includes every tombstone that was purged. A peer whose vector does not include it needs a full transfer. */
  purged: VersionVector = EMPTY_VECTOR
  #bytes = 0
  #hash = 0

  /** Approximate memory used by all entries. */
  get bytes(): number {
    return this.#bytes
  }

  /** Equal on replicas that hold the same entries. */
  get digest(): number {
    return this.#hash >>> 0
  }

  get sets(): Iterable<ApSet> {
    return this.#sets.values()
  }

  set(name: string, crdt: ApType): ApSet | undefined {
    return this.#sets.get(`${crdt} ${name}`)
  }

  ensureSet(name: string, crdt: ApType, convergeMs: number): ApSet {
    let set = this.set(name, crdt)
    if (set === undefined) {
      const keys = new SortedList<string, readonly ApEntry[]>((key, [entry]) => compareKeys(key, entry!.key))
      set = { name, crdt, keys, convergeMs, discardedWrites: 0, tombstones: 0 }
      this.#sets.set(`${crdt} ${name}`, set)
    }
    return set
  }

  siblings(name: string, crdt: ApType, key: string): readonly ApEntry[] {
    return this.set(name, crdt)?.keys.get(key) ?? NO_ENTRIES
  }

  entryAt({ replica, sequence }: Dot): ApEntry | undefined {
    return this.#byReplica.get(replica)?.get(sequence)
  }

  /** The entries that `vector` does not include. The state must not change during the iteration. */
  *entriesAfter(vector: VersionVector): Generator<ApEntry> {
    for (const [replica, entries] of this.#byReplica) yield* entries.from(sequenceIn(vector, replica) + 1)
  }

  /** True if an interrupted transfer has left entries of this replica that the vector does not include. */
  hasEntriesBeyondVector(replica: string): boolean {
    const [entry] = this.#byReplica.get(replica)?.from(sequenceIn(this.vector, replica) + 1) ?? []
    return entry !== undefined
  }

  /** All entries in chunks, which later changes do not affect. */
  frozen(): ApEntry[][] {
    return [...this.#byReplica.values()].flatMap((entries) => entries.frozen())
  }

  add(entry: ApEntry): void {
    const set = this.ensureSet(entry.set, entry.crdt, entry.convergeMs)
    set.keys.set(entry.key, (set.keys.get(entry.key) ?? NO_ENTRIES).concat(entry))
    let entries = this.#byReplica.get(entry.replica)
    if (entries === undefined) {
      entries = new SortedList((sequence, other) => sequence - other.sequence)
      this.#byReplica.set(entry.replica, entries)
    }
    entries.set(entry.sequence, entry)
    if (isTombstone(entry)) this.tombstones.add(entry)
    this.#count(set, entry, 1)
  }

  remove(entry: ApEntry): void {
    const set = this.set(entry.set, entry.crdt)!
    const others = set.keys.get(entry.key)!.filter((sibling) => sibling !== entry)
    if (others.length > 0) set.keys.set(entry.key, others)
    else set.keys.delete(entry.key)
    this.#byReplica.get(entry.replica)!.delete(entry.sequence)
    this.tombstones.delete(entry)
    this.#count(set, entry, -1)
  }

  #count(set: ApSet, entry: ApEntry, sign: 1 | -1): void {
    if (isTombstone(entry)) set.tombstones += sign
    this.#bytes += sign * entryBytes(entry)
    this.#hash ^= hashOf(entry.replica, entry.sequence)
  }
}
