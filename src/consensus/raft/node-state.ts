import { assert } from '../../base/index.ts'
import type { Members } from '../members.ts'
import { decodeMembers } from '../members-codec.ts'
import type { RecoveredState } from '../recovered-state.ts'
import type { Entry, LogIndex, LogOutput, LogWrite, NodeId, WriteId } from '../replicated-log.ts'
import { AwakeClock } from './awake-clock.ts'
import { decodeHardState, encodeHardState } from './hard-state.ts'
import { allMembers, Configuration } from './membership/configuration.ts'
import type { ResolvedRaftOptions } from './options.ts'
import { Proposals } from './proposals.ts'
import { RaftLog } from './raft-log.ts'
import type { RaftMessage } from './wire/messages.ts'

export type RaftOutput = LogOutput<RaftMessage>

/** Collects the parts of a fingerprint that refer to another node, for symmetry reduction. */
export type About = (id: NodeId, what: string) => void

/** A gap between two inputs counts for at most the election timeout divided by this. */
const LATE_SHARE = 4

/**
 * The state that every node keeps in any role (Raft thesis, figure 3.1), with its persistence and its delivery to the
 * state machine. It contains no protocol decisions.
 */
export class NodeState {
  readonly id: NodeId
  readonly options: ResolvedRaftOptions
  readonly clock: AwakeClock
  readonly log: RaftLog
  readonly configuration: Configuration
  readonly proposals: Proposals
  /** The leader of the current term, if known. */
  leader: NodeId | undefined
  #term = 0
  #votedFor: NodeId | undefined
  #commitIndex = 0
  #deliveredIndex = 0
  #isHardStateSaved = true
  /** Id of the last write that included the hard state. */
  #hardStateWrite = 0
  #lastWrite = 0
  #written = 0
  /** First indices of the entries that are being read back. */
  #reading: readonly number[] = []
  #reportedMembers: Members | undefined

  private constructor(
    id: NodeId,
    options: ResolvedRaftOptions,
    log: RaftLog,
    configuration: Configuration,
    proposals: Proposals,
    clock: AwakeClock,
  ) {
    this.id = id
    this.options = options
    this.log = log
    this.configuration = configuration
    this.proposals = proposals
    this.clock = clock
  }

  /** Restores the state from disk. `firstMembers` applies only if there is no hard state. */
  static recover(
    id: NodeId,
    options: ResolvedRaftOptions,
    firstMembers: Members,
    recovered: RecoveredState,
  ): NodeState {
    const hardState = recovered.hardState && decodeHardState(recovered.hardState)
    const state = new NodeState(
      id,
      options,
      new RaftLog(recovered, options.maxMemoryBytes),
      new Configuration(hardState?.committed ?? { index: 0, members: firstMembers }),
      new Proposals(),
      new AwakeClock(options.electionTimeoutMs / LATE_SHARE),
    )
    state.#term = hardState?.term ?? 0
    state.#votedFor = hardState?.votedFor
    state.#commitIndex = recovered.snapshotIndex
    state.#deliveredIndex = recovered.snapshotIndex
    for (const entry of recovered.landmarks)
      if (entry.type === 'members' && entry.index <= state.log.lastIndex) state.#appendMembers(entry)
    return state
  }

  get term(): number {
    return this.#term
  }

  get votedFor(): NodeId | undefined {
    return this.#votedFor
  }

  get commitIndex(): number {
    return this.#commitIndex
  }

  get members(): Members {
    return this.configuration.latest.members
  }

  /**
   * True if the current term, vote and committed configuration are durable, as every durable acknowledgement requires.
   */
  get isHardStateDurable(): boolean {
    return this.#isHardStateSaved && this.#written >= this.#hardStateWrite
  }

  /** Lease that this node grants the leader: the time for which it votes for no other node (§6.4.1). */
  get leaseGrantMs(): number {
    const { leaseClockDriftPercent, electionTimeoutMs } = this.options
    // Without a durable hard state, a restart would look like a first start and ignore the lease.
    return leaseClockDriftPercent > 0 && this.isHardStateDurable ? electionTimeoutMs : 0
  }

  /** Id of the last completed write. */
  get written(): WriteId {
    return this.#written as WriteId
  }

  enterTerm(term: number, votedFor: NodeId | undefined): void {
    assert(term > this.#term, `term ${term} follows ${this.#term}`)
    this.#term = term
    this.#votedFor = votedFor
    this.leader = undefined
    this.#isHardStateSaved = false
  }

  voteFor(candidate: NodeId): void {
    assert(this.#votedFor === undefined || this.#votedFor === candidate, `one vote in term ${this.#term}`)
    if (this.#votedFor === candidate) return
    this.#votedFor = candidate
    this.#isHardStateSaved = false
  }

  append(entry: Entry): void {
    this.log.append(entry)
    if (entry.type === 'members') this.#appendMembers(entry)
  }

  truncateAfter(index: number): void {
    assert(index >= this.#commitIndex, `entry ${index + 1} is committed and cannot be truncated`)
    this.log.truncateAfter(index)
    this.configuration.truncateAfter(index)
    this.#reading = []
  }

  commitTo(index: number): void {
    if (index <= this.#commitIndex) return
    assert(index <= this.log.lastIndex, `entry ${index} is in the log`)
    this.#commitIndex = index
    if (this.configuration.commitTo(index)) this.#isHardStateSaved = false
  }

  /** Adopts the committed configuration of a snapshot that is not installed yet. */
  adoptMembers(index: number, members: Members): void {
    if (this.configuration.adopt({ index, members })) this.#isHardStateSaved = false
  }

  /**
   * Stops the delivery of entries that are still being read from disk, because a snapshot will replace the state
   * machine.
   */
  endDelivery(): void {
    this.#deliveredIndex = this.#commitIndex
  }

  resetToSnapshot(snapshot: Parameters<RaftLog['reset']>[0]): void {
    this.log.reset(snapshot)
    this.configuration.forgetPending()
    this.#commitIndex = snapshot.index
    this.#deliveredIndex = snapshot.index
    this.#reading = []
  }

  /** Persists all changes since the last call in one write. */
  save(out: RaftOutput): void {
    if (this.#isHardStateSaved && this.log.isSaved) return
    const id = ++this.#lastWrite as WriteId
    const write: { -readonly [Field in keyof LogWrite]: LogWrite[Field] } = this.log.isSaved
      ? { id, entries: [] }
      : { id, ...this.log.unsaved(id) }
    if (!this.#isHardStateSaved) {
      write.hardState = encodeHardState({
        term: this.#term,
        votedFor: this.#votedFor,
        committed: this.configuration.committed,
      })
      this.#hardStateWrite = id
      this.#isHardStateSaved = true
    }
    out.persist(write)
  }

  writeCompleted(id: WriteId): void {
    assert(id === this.#written + 1, `writes complete in order: ${id} after ${this.#written}`)
    this.#written = id
    this.log.written(id)
  }

  /** Delivers committed entries in order. Entries that are not in memory are read from disk first, in batches. */
  deliver(out: RaftOutput): void {
    if (this.#deliveredIndex === this.#commitIndex) return
    const next = this.#deliveredIndex + 1
    if (next < this.log.memoryIndex)
      this.readLog(next, Math.min(this.#commitIndex, this.log.memoryIndex - 1), out)
    else this.#deliverEntries(this.log.slice(next, this.#commitIndex, Number.POSITIVE_INFINITY), out)
  }

  readLog(from: number, to: number, out: RaftOutput): void {
    if (this.#reading.includes(from)) return
    this.#reading = [...this.#reading, from]
    out.readLog(from as LogIndex, to as LogIndex)
  }

  /** Takes entries read from disk. Returns false if they were truncated in the meantime. */
  entriesRead(entries: readonly Entry[], out: RaftOutput): boolean {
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

  /**
   * Reports the members to the host. New members are reported at once, since committing the change may need them.
   * Removed ones stay until the change is committed: they may be needed too, and must learn of their removal.
   */
  reportMembers(out: RaftOutput): void {
    const { members } = this.configuration.latest
    if (members === this.#reportedMembers) return
    const staying = new Set(allMembers(members).map(({ id }) => id))
    const isLeaving = allMembers(this.#reportedMembers ?? members).some(({ id }) => !staying.has(id))
    if (isLeaving && !this.configuration.isCommitted) return
    this.#reportedMembers = members
    out.membersChanged(members)
  }

  fingerprint(about: About): string {
    if (this.#votedFor !== undefined) about(this.#votedFor, 'voted for')
    if (this.leader !== undefined) about(this.leader, 'leader')
    const disk = [
      this.#isHardStateSaved,
      this.#hardStateWrite - this.#written,
      this.#lastWrite - this.#written,
    ]
    return [
      this.#term,
      this.#commitIndex,
      this.#deliveredIndex,
      disk,
      this.#reading,
      this.log.fingerprint(),
      this.configuration.fingerprint(),
      this.proposals.fingerprint(),
    ].join(' ')
  }

  clone(): NodeState {
    const copy = new NodeState(
      this.id,
      this.options,
      this.log.clone(),
      this.configuration.clone(),
      this.proposals.clone(),
      this.clock.clone(),
    )
    copy.leader = this.leader
    copy.#term = this.#term
    copy.#votedFor = this.#votedFor
    copy.#commitIndex = this.#commitIndex
    copy.#deliveredIndex = this.#deliveredIndex
    copy.#isHardStateSaved = this.#isHardStateSaved
    copy.#hardStateWrite = this.#hardStateWrite
    copy.#lastWrite = this.#lastWrite
    copy.#written = this.#written
    copy.#reading = this.#reading
    copy.#reportedMembers = this.#reportedMembers
    return copy
  }

  #appendMembers(entry: Entry): void {
    this.configuration.append(entry.index, decodeMembers(entry.data))
  }

  #deliverEntries(entries: readonly Entry[], out: RaftOutput): void {
    this.#deliveredIndex = entries.at(-1)!.index
    out.committed(entries)
    this.proposals.settle(this.#deliveredIndex, this.log, out)
    this.deliver(out)
  }
}
