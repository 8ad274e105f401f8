import { assert } from '../../../platform/base/index.ts'
import type { NodeId } from '../members.ts'
import type { RecoveredState } from '../recovered-state.ts'
import type {
  Entry,
  JournalWrite,
  LocalOutput,
  LogIndex,
  LogWrite,
  SnapshotPosition,
  WriteId,
} from '../replicated-log.ts'
import { AwakeClock } from './awake-clock.ts'
import { EntryLog } from './entry-log.ts'
import type { LogOptions } from './log-options.ts'
import { Proposals } from './proposals.ts'

/** Collects the parts of a fingerprint that refer to another node, for symmetry reduction. */
export type About = (id: NodeId, what: string) => void

/** A state fingerprint with the node ids kept separate, for symmetry reduction. */
export interface LogFingerprint {
  readonly text: string
  /** The node's state about each other node, in any order. */
  readonly about: readonly (readonly [id: NodeId, what: string])[]
}

/** A gap between two inputs counts for at most the election timeout divided by this. */
const LATE_SHARE = 4
/** Limit of the election backoff. A larger one would tolerate slower disks, and delay recovery after an outage. */
export const BACKOFF_FACTOR_MAX = 4

/**
 * The state that a node of any protocol keeps in any role: its log, the writes in flight, and the delivery of committed
 * entries to the state machine. It contains no protocol decisions. Each protocol adds its hard state.
 *
 * Invariants:
 * - `deliveredIndex <= commitIndex <= log.lastIndex`, and the first two never decrease;
 * - entries are delivered in order, and only a snapshot skips any;
 * - writes complete in the order in which they started.
 */
export abstract class LogState<Options extends Required<LogOptions> = Required<LogOptions>> {
  readonly id: NodeId
  readonly options: Options
  readonly clock: AwakeClock
  readonly log: EntryLog
  readonly proposals: Proposals
  /** The current leader, if known. */
  leader: NodeId | undefined
  #commitIndex: number
  #deliveredIndex: number
  #isHardStateSaved = true
  /** Id of the last write that included the hard state. */
  #hardStateWrite = 0
  #lastWrite = 0
  #written = 0
  /** First indices of the entries that are being read back. */
  #reading: readonly number[] = []
  /** Elections that this node has taken part in since it last saw an entry committed. */
  #elections = 0

  /** Restores the state from disk, or copies another. */
  constructor(id: NodeId, options: Options, from: RecoveredState | LogState<Options>) {
    this.id = id
    this.options = options
    if (!(from instanceof LogState)) {
      this.clock = new AwakeClock(options.electionTimeoutMs / LATE_SHARE)
      this.log = new EntryLog(from, options.maxMemoryBytes)
      this.proposals = new Proposals()
      this.#commitIndex = from.snapshotIndex
      this.#deliveredIndex = from.snapshotIndex
      return
    }
    this.clock = from.clock.clone()
    this.log = from.log.clone()
    this.proposals = from.proposals.clone()
    this.leader = from.leader
    this.#commitIndex = from.#commitIndex
    this.#deliveredIndex = from.#deliveredIndex
    this.#isHardStateSaved = from.#isHardStateSaved
    this.#hardStateWrite = from.#hardStateWrite
    this.#lastWrite = from.#lastWrite
    this.#written = from.#written
    this.#reading = from.#reading
    this.#elections = from.#elections
  }

  /** The factor of the timeouts within an election. Each failed election doubles it, and a commit resets it to 1. */
  get backoffFactor(): number {
    return Math.min(2 ** Math.max(0, this.#elections - 1), BACKOFF_FACTOR_MAX)
  }

  get commitIndex(): number {
    return this.#commitIndex
  }

  get deliveredIndex(): number {
    return this.#deliveredIndex
  }

  /** True if the current hard state is durable, as every durable acknowledgement requires. */
  get isHardStateDurable(): boolean {
    return this.#isHardStateSaved && this.#written >= this.#hardStateWrite
  }

  /** Id of the last write that was started. */
  get lastWrite(): WriteId {
    return this.#lastWrite as WriteId
  }

  /** Id of the last completed write. */
  get written(): WriteId {
    return this.#written as WriteId
  }

  /** Counts an election in which this node is a candidate or supports one. */
  electionStarted(): void {
    this.#elections++
  }

  truncateAfter(index: number): void {
    assert(index >= this.#commitIndex, `entry ${index + 1} is committed and cannot be truncated`)
    this.log.truncateAfter(index)
    this.#reading = []
  }

  commitTo(index: number): void {
    if (index <= this.#commitIndex) return
    assert(index <= this.log.lastIndex, `entry ${index} is in the log`)
    this.#commitIndex = index
    this.#elections = 0
  }

  /**
   * Stops the delivery of entries that are still being read from disk, because a snapshot will replace the state
   * machine.
   */
  endDelivery(): void {
    this.#deliveredIndex = this.#commitIndex
  }

  resetToSnapshot(snapshot: SnapshotPosition): void {
    assert(snapshot.index >= this.#commitIndex, 'a snapshot covers every committed entry')
    this.log.reset(snapshot)
    this.#commitIndex = snapshot.index
    this.#deliveredIndex = snapshot.index
    this.#reading = []
  }

  /** Persists all changes since the last call in one write. */
  save(out: LocalOutput): void {
    if (!this.#isHardStateSaved || !this.log.isSaved) this.persist(Number.POSITIVE_INFINITY, undefined, out)
  }

  writeCompleted(id: WriteId): void {
    assert(id === this.#written + 1, `writes complete in order: ${id} after ${this.#written}`)
    assert(id <= this.#lastWrite, 'a completed write was started')
    this.#written = id
    this.log.written(id)
  }

  /** Delivers committed entries in order. Entries that are not in memory are read from disk first, in batches. */
  deliver(out: LocalOutput): void {
    if (this.#deliveredIndex === this.#commitIndex) return
    const next = this.#deliveredIndex + 1
    if (next < this.log.memoryIndex)
      this.readLog(next, Math.min(this.#commitIndex, this.log.memoryIndex - 1), out)
    else this.#deliverEntries(this.log.slice(next, this.#commitIndex, Number.POSITIVE_INFINITY), out)
  }

  readLog(from: number, to: number, out: LocalOutput): void {
    if (this.#reading.includes(from)) return
    this.#reading = [...this.#reading, from]
    out.readLog(from as LogIndex, to as LogIndex)
  }

  /** Takes entries read from disk. Returns false if they were truncated in the meantime. */
  entriesRead(entries: readonly Entry[], out: LocalOutput): boolean {
    const first = entries[0]
    if (!first || entries.some(({ index, epoch }) => this.log.epochAt(index) !== epoch)) return false
    this.#reading = this.#reading.filter((from) => from !== first.index)
    if (first.index === this.#deliveredIndex + 1 && first.index <= this.#commitIndex)
      this.#deliverEntries(
        entries.filter(({ index }) => index <= this.#commitIndex),
        out,
      )
    return true
  }

  entriesFreed(upTo: number): void {
    this.log.free(upTo)
    this.#reading = this.#reading.filter((from) => from > upTo)
  }

  fingerprint(about: About): string {
    if (this.leader !== undefined) about(this.leader, 'leader')
    const disk = [
      this.#isHardStateSaved,
      this.#hardStateWrite - this.#written,
      this.#lastWrite - this.#written,
    ]
    const { log, proposals } = this
    return [
      this.#commitIndex,
      this.#deliveredIndex,
      disk,
      this.#reading,
      log.fingerprint(),
      proposals.fingerprint(),
    ].join(' ')
  }

  protected abstract encodeHardState(): Uint8Array

  protected get isHardStateSaved(): boolean {
    return this.#isHardStateSaved
  }

  /** Includes the hard state in the next write. */
  protected hardStateChanged(): void {
    this.#isHardStateSaved = false
  }

  /** Starts a write of the hard state if it has changed, of up to `entryBytesMax` of new entries, and of `journal`. */
  protected persist(entryBytesMax: number, journal: JournalWrite | undefined, out: LocalOutput): void {
    const id = ++this.#lastWrite as WriteId
    const write: { -readonly [Field in keyof LogWrite]: LogWrite[Field] } =
      this.log.isSaved || entryBytesMax === 0
        ? { id, entries: [] }
        : { id, ...this.log.unsaved(id, entryBytesMax) }
    if (journal) write.journal = journal
    if (!this.#isHardStateSaved) {
      write.hardState = this.encodeHardState()
      this.#hardStateWrite = id
      this.#isHardStateSaved = true
    }
    out.persist(write)
  }

  #deliverEntries(entries: readonly Entry[], out: LocalOutput): void {
    assert(entries[0]!.index === this.#deliveredIndex + 1, 'entries are delivered without a gap')
    this.#deliveredIndex = entries.at(-1)!.index
    assert(this.#deliveredIndex <= this.#commitIndex, 'a delivered entry is committed')
    out.committed(entries)
    this.proposals.settle(this.#deliveredIndex, this.log, out)
    this.deliver(out)
  }
}
