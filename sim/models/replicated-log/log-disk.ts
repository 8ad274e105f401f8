import { assert } from '../../../src/platform/base/index.ts'
import type {
  Entry,
  LogWrite,
  Message,
  RecoveredState,
  SnapshotPosition,
} from '../../../src/protocols/consensus/index.ts'
import type { ExploredDisk, Fingerprint, Renaming } from '../../simulator/index.ts'

/** A snapshot transfer, with the protocol's accompanying message. */
export interface SnapshotMessage<M extends Message> {
  readonly type: 'snapshot'
  readonly offer: M
  readonly snapshot: SnapshotPosition
  readonly state: unknown
}

/** One atomic write of a node. */
export type LogUnit =
  | { readonly type: 'write'; readonly write: LogWrite }
  /** Stores a snapshot and compacts the log up to it. */
  | { readonly type: 'snapshot'; readonly snapshot: SnapshotPosition; readonly state: unknown }
  /** Discards the log after a received snapshot. A crash may come between the two writes. */
  | { readonly type: 'reset' }

const NO_SNAPSHOT = { index: 0, epoch: 0, leaseMs: 0 } as unknown as SnapshotPosition

/** Fingerprints a protocol's hard state, applying `renaming` to its node ids. */
export type FingerprintHardState = (hardState: Uint8Array, into: Fingerprint, renaming: Renaming) => void

/** The durable state of one node: the hard state, a snapshot, and the log after it. */
export class LogDisk implements ExploredDisk<LogUnit> {
  readonly #fingerprintHardState: FingerprintHardState
  hardState: Uint8Array | undefined
  snapshot: SnapshotPosition = NO_SNAPSHOT
  /** The machine's state in the snapshot; undefined without one. */
  state: unknown
  /** The entries after the snapshot, in order. */
  entries: Entry[] = []
  /** Number of the last discarded record of the journal, and the records after it. */
  journalBase = 0
  journal: readonly Uint8Array[] = []
  /** Records that no checker has taken. The next write of the same sync may already discard them from the journal. */
  #newRecords: readonly Uint8Array[] = []

  /** By default, the hard state is taken to contain no node ids. */
  constructor(fingerprintHardState: FingerprintHardState = (hardState, into) => into.bytes(hardState)) {
    this.#fingerprintHardState = fingerprintHardState
  }

  get lastIndex(): number {
    return this.snapshot.index + this.entries.length
  }

  /** Undefined for an entry that is not there, or is in the snapshot. */
  entryAt(index: number): Entry | undefined {
    return this.entries[index - this.snapshot.index - 1]
  }

  /** Whether this entry is in the log or in the snapshot. */
  has(index: number, epoch: number): boolean {
    return index <= this.snapshot.index || this.entryAt(index)?.epoch === epoch
  }

  write(unit: LogUnit): void {
    if (unit.type === 'write') this.#write(unit.write)
    else if (unit.type === 'reset') this.entries = []
    else {
      this.entries = this.entries.slice(Math.max(0, unit.snapshot.index - this.snapshot.index))
      this.snapshot = unit.snapshot
      this.state = unit.state
    }
  }

  /** The journal records that have become durable since the last call. */
  takeNewRecords(): readonly Uint8Array[] {
    const records = this.#newRecords
    if (records.length > 0) this.#newRecords = []
    return records
  }

  /** The state that a node recovers from this disk. */
  recovered(): RecoveredState {
    const { entries, snapshot } = this
    return {
      hardState: this.hardState,
      snapshotIndex: snapshot.index,
      snapshotEpoch: snapshot.epoch,
      snapshotLeaseMs: snapshot.leaseMs,
      lastIndex: this.lastIndex,
      lastEntry: entries.at(-1),
      landmarks: entries.filter(
        ({ type, epoch }, at) => type === 'members' || epoch !== (entries[at - 1] ?? snapshot).epoch,
      ),
      journal: { firstIndex: this.journalBase + 1, records: this.journal },
    }
  }

  copy(): LogDisk {
    const copy = new LogDisk(this.#fingerprintHardState)
    copy.hardState = this.hardState
    copy.snapshot = this.snapshot
    copy.state = this.state
    copy.entries = this.entries.slice()
    copy.journalBase = this.journalBase
    copy.journal = this.journal
    copy.#newRecords = this.#newRecords
    return copy
  }

  fingerprint(into: Fingerprint, renaming: Renaming): void {
    if (this.hardState) this.#fingerprintHardState(this.hardState, into, renaming)
    into.number(this.snapshot.index)
    fingerprintEntries(this.entries, into)
    for (const record of this.journal) into.bytes(record)
  }

  #write({ hardState, truncateAfter, entries, journal }: LogWrite): void {
    if (journal) {
      const base = journal.truncateUpTo ?? this.journalBase
      this.journal = [...this.journal, ...journal.records].slice(base - this.journalBase)
      this.journalBase = base
      this.#newRecords = [...this.#newRecords, ...journal.records]
    }
    if (hardState) this.hardState = hardState
    if (truncateAfter !== undefined) this.entries.length = Math.max(0, truncateAfter - this.snapshot.index)
    for (const entry of entries) {
      assert(entry.index === this.lastIndex + 1, `entry ${entry.index} is written behind ${this.lastIndex}`)
      this.entries.push(entry)
    }
  }
}

/** Fingerprints a message or write that contains no node ids. Write ids only count, so they are left out. */
export function fingerprintUnit(data: Message | SnapshotMessage<Message> | LogUnit, into: Fingerprint): void {
  into.value('write' in data ? { ...data.write, id: 0 } : data)
}

export function fingerprintEntries(entries: readonly Entry[], into: Fingerprint): void {
  into.number(entries.length)
  for (const { epoch, data } of entries) {
    into.number(epoch)
    into.bytes(data)
  }
}
