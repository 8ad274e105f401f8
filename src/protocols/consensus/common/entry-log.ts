import { assert } from '../../../platform/base/index.ts'
import { NOTHING_RECOVERED, type RecoveredState } from '../recovered-state.ts'
import type { Entry, LogIndex, LogWrite, SnapshotPosition } from '../replicated-log.ts'
import { EpochRuns } from './epoch-runs.ts'

/** Approximate memory overhead of an entry. */
const ENTRY_BYTES = 100

export function entryBytes({ data }: Pick<Entry, 'data'>): number {
  return ENTRY_BYTES + data.length
}

/** The longest run of `entries[start..end)` that fits into `bytesMax`, but at least one entry. */
export function fitting(
  entries: readonly Entry[],
  start: number,
  end: number,
  bytesMax: number,
): readonly Entry[] {
  let bytes = 0
  let cut = start
  while (cut < end) {
    bytes += entryBytes(entries[cut]!)
    if (bytes > bytesMax && cut > start) break
    cut++
  }
  return entries.slice(start, cut)
}

type Epochs = Pick<EntryLog, 'baseIndex' | 'lastIndex' | 'epochAt'>

/** An index at which two logs differ although they agree on the next entry. Correct logs have none. */
export function firstMismatch(one: Epochs, other: Epochs): number | undefined {
  const from = Math.max(one.baseIndex, other.baseIndex)
  let agree = false
  for (let index = Math.min(one.lastIndex, other.lastIndex); index >= from; index--) {
    const isSame = one.epochAt(index) === other.epochAt(index)
    if (agree && !isSame) return index
    agree = isSame
  }
  return undefined
}

/**
 * A node's log: the epochs of all entries, the newest entries in memory, and the durable index.
 *
 * Invariants:
 * - indices have no gaps;
 * - `memoryIndex - 1 <= durableIndex <= savedIndex <= lastIndex`: entries are written in order, and stay in memory until
 *   they are durable.
 */
export class EntryLog {
  readonly #memoryBytesMax: number
  #epochs: EpochRuns
  /** The newest entries, without gaps up to the last. */
  #entries: Entry[] = []
  #memoryBytes = 0
  #lastIndex: number
  #lastLeaseMs: number
  /** Last entry that was handed to `persist`. */
  #savedIndex: number
  #durableIndex: number
  /** Pending truncation: entries after this index must be removed from disk. */
  #truncateAfter: number | undefined
  /** Writes in flight, and the last untruncated index of each, oldest first. */
  #writes: number[] = []
  #writeEnds: number[] = []

  constructor(recovered: RecoveredState, memoryBytesMax: number) {
    const { snapshotIndex, snapshotEpoch, lastIndex, lastEntry, landmarks } = recovered
    this.#memoryBytesMax = memoryBytesMax
    this.#epochs = new EpochRuns(snapshotIndex, snapshotEpoch)
    this.#durableIndex = lastIndex
    this.#savedIndex = lastIndex
    if (isLeftover(recovered)) {
      this.#truncateAfter = snapshotIndex
      this.#durableIndex = snapshotIndex
      this.#savedIndex = snapshotIndex
    } else for (const { index, epoch } of landmarks) this.#epochs.add(index, epoch)
    this.#lastIndex = this.#savedIndex
    this.#lastLeaseMs =
      lastEntry && this.#lastIndex > snapshotIndex ? lastEntry.leaseMs : recovered.snapshotLeaseMs
    assert(
      this.#lastIndex === snapshotIndex || this.#epochs.lastEpoch === lastEntry?.epoch,
      `the landmarks lead to epoch ${lastEntry?.epoch} of entry ${lastIndex}`,
    )
  }

  get lastIndex(): number {
    return this.#lastIndex
  }

  get lastEpoch(): number {
    return this.#epochs.lastEpoch
  }

  get lastLeaseMs(): number {
    return this.#lastLeaseMs
  }

  /** Everything up to here survives a crash. */
  get durableIndex(): number {
    return this.#durableIndex
  }

  /** Index of the last compacted entry, whose epoch is still known. */
  get baseIndex(): number {
    return this.#epochs.baseIndex
  }

  /** First index in memory. Earlier entries are loaded with `readLog`. */
  get memoryIndex(): number {
    return this.#lastIndex - this.#entries.length + 1
  }

  /** Epoch of the entry at `index`; undefined outside the log. */
  epochAt(index: number): number | undefined {
    return index > this.#lastIndex ? undefined : this.#epochs.epochAt(index)
  }

  /** True if a log that ends with this entry is at least as up to date as this one (Raft thesis §3.6.1). */
  isCoveredBy(index: number, epoch: number): boolean {
    return epoch === this.lastEpoch ? index >= this.#lastIndex : epoch > this.lastEpoch
  }

  /** Highest index at which this log may match a peer's log that has `epoch` at `index`. */
  lastAtMost(index: number, epoch: number): number {
    return this.#epochs.lastAtMost(Math.min(index, this.#lastIndex), epoch)
  }

  /** Entries in memory from `from` to `to`: as many as fit into `bytesMax`, at least one. */
  slice(from: number, to: number, bytesMax: number): readonly Entry[] {
    const start = from - this.memoryIndex
    assert(start >= 0 && to <= this.#lastIndex, `entries ${from} to ${to} are in memory`)
    return fitting(this.#entries, start, to - this.memoryIndex + 1, bytesMax)
  }

  append(entry: Entry): void {
    assert(entry.index === this.#lastIndex + 1, `entry ${entry.index} follows ${this.#lastIndex}`)
    this.#epochs.add(entry.index, entry.epoch)
    this.#entries.push(entry)
    this.#memoryBytes += entryBytes(entry)
    this.#lastIndex = entry.index
    this.#lastLeaseMs = entry.leaseMs
  }

  /** Removes entries that conflict with the leader's log. */
  truncateAfter(index: number): void {
    assert(index <= this.#lastIndex, 'truncation does not extend the log')
    const removed = this.#entries.splice(Math.max(0, index - this.memoryIndex + 1))
    for (const entry of removed) this.#memoryBytes -= entryBytes(entry)
    this.#epochs.truncateAfter(index)
    this.#lastIndex = index
    if (index >= this.#savedIndex) return
    this.#truncateAfter = Math.min(index, this.#truncateAfter ?? index)
    this.#savedIndex = index
    this.#durableIndex = Math.min(this.#durableIndex, index)
    // A write in flight must not mark as durable the entries that replace its own.
    this.#writeEnds = this.#writeEnds.map((end) => Math.min(end, index))
    this.#assertInvariants()
  }

  get isSaved(): boolean {
    return this.#savedIndex === this.#lastIndex && this.#truncateAfter === undefined
  }

  /** Takes the changes that are not persisted yet, for the write with this id: as many entries as fit `bytesMax`. */
  unsaved(id: number, bytesMax: number): Pick<LogWrite, 'truncateAfter' | 'entries'> {
    const entries = this.slice(this.#savedIndex + 1, this.#lastIndex, bytesMax)
    const truncateAfter = this.#truncateAfter
    this.#truncateAfter = undefined
    this.#savedIndex += entries.length
    this.#writes.push(id)
    this.#writeEnds.push(this.#savedIndex)
    this.#assertInvariants()
    return truncateAfter === undefined ? { entries } : { entries, truncateAfter: truncateAfter as LogIndex }
  }

  written(id: number): void {
    while (this.#writes.length > 0 && this.#writes[0]! <= id) {
      this.#writes.shift()
      this.#durableIndex = Math.max(this.#durableIndex, this.#writeEnds.shift()!)
    }
    if (this.#memoryBytes > this.#memoryBytesMax) this.#evict()
    this.#assertInvariants()
  }

  /** Compacts the log up to this index, which a snapshot covers. */
  free(upTo: number): void {
    if (upTo <= this.baseIndex) return
    assert(upTo <= this.#lastIndex, `entry ${upTo} was in the log`)
    this.#epochs.free(upTo)
  }

  /** Replaces the log with an installed snapshot. */
  reset({ index, epoch, leaseMs }: SnapshotPosition): void {
    assert(this.isSaved && this.#writes.length === 0, 'no write is pending while a snapshot replaces the log')
    this.#epochs = new EpochRuns(index, epoch)
    this.#entries = []
    this.#memoryBytes = 0
    this.#lastIndex = index
    this.#savedIndex = index
    this.#durableIndex = index
    this.#lastLeaseMs = leaseMs
  }

  clone(): EntryLog {
    const copy = new EntryLog(NOTHING_RECOVERED, this.#memoryBytesMax)
    copy.#epochs = this.#epochs.clone()
    copy.#entries = this.#entries.slice()
    copy.#memoryBytes = this.#memoryBytes
    copy.#lastIndex = this.#lastIndex
    copy.#lastLeaseMs = this.#lastLeaseMs
    copy.#savedIndex = this.#savedIndex
    copy.#durableIndex = this.#durableIndex
    copy.#truncateAfter = this.#truncateAfter
    copy.#writes = this.#writes.slice()
    copy.#writeEnds = this.#writeEnds.slice()
    return copy
  }

  /** Index and epoch identify an entry, so the data is left out. */
  fingerprint(): string {
    const disk = [this.#savedIndex, this.#durableIndex, this.#truncateAfter ?? '', this.#writeEnds]
    return `${this.#epochs.fingerprint()}/${this.memoryIndex}/${this.#lastIndex}/${disk}`
  }

  #assertInvariants(): void {
    assert(this.memoryIndex - 1 <= this.#durableIndex, 'an entry stays in memory until it is durable')
    assert(this.#durableIndex <= this.#savedIndex, 'a durable entry has been written')
    assert(this.#savedIndex <= this.#lastIndex, 'a written entry is in the log')
  }

  /** Evicts durable entries down to three quarters of the limit, so that eviction does not run for every entry. */
  #evict(): void {
    const goal = this.#memoryBytesMax * 0.75
    const durable = this.#durableIndex - this.memoryIndex + 1
    let count = 0
    while (count < durable && this.#memoryBytes > goal)
      this.#memoryBytes -= entryBytes(this.#entries[count++]!)
    this.#entries.splice(0, count)
  }
}

/**
 * Detects entries left by a crash during InstallSnapshot: their term is lower than the snapshot's. Leftovers with a
 * higher term are harmless. Their leader lacked the snapshot's entries and was replaced before those were committed, so
 * they win no election and the next leader truncates them.
 */
function isLeftover({ landmarks, snapshotEpoch }: RecoveredState): boolean {
  return landmarks.some(({ epoch }) => epoch < snapshotEpoch)
}
