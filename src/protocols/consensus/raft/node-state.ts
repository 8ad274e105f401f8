import { assert } from '../../../platform/base/index.ts'
import type { ReadRequest } from '../common/follower-reads.ts'
import { type About, LogState } from '../common/log-state.ts'
import type { NodeId } from '../members.ts'
import { type Members, NO_MEMBERS } from '../members.ts'
import { decodeMembers } from '../members-codec.ts'
import type { RecoveredState } from '../recovered-state.ts'
import type { Entry, LogOutput, SnapshotPosition } from '../replicated-log.ts'
import { decodeHardState, encodeHardState } from './hard-state.ts'
import { allMembers, Configuration } from './membership/configuration.ts'
import type { ResolvedRaftOptions } from './options.ts'
import type { RaftMessage, RaftMessageOf } from './wire/messages.ts'

export type RaftOutput = LogOutput<RaftMessage>

/**
 * The state that a Raft node keeps in any role (Raft thesis, figure 3.1): the log, term, vote and configuration.
 *
 * Invariants:
 * - the term only increases, and the node votes for at most one candidate in it;
 * - no appended entry has a later term than the node.
 */
export class NodeState extends LogState<ResolvedRaftOptions> {
  readonly configuration: Configuration
  #term: number
  #votedFor: NodeId | undefined
  #reportedMembers: Members | undefined

  /** Restores the state from disk, or copies another. `firstMembers` applies only if there is no hard state. */
  constructor(
    id: NodeId,
    options: ResolvedRaftOptions,
    from: RecoveredState | NodeState,
    firstMembers: Members = NO_MEMBERS,
  ) {
    super(id, options, from)
    if (from instanceof NodeState) {
      this.configuration = from.configuration.clone()
      this.#term = from.#term
      this.#votedFor = from.#votedFor
      this.#reportedMembers = from.#reportedMembers
      return
    }
    const hardState = from.hardState && decodeHardState(from.hardState)
    this.configuration = new Configuration(hardState?.committed ?? { index: 0, members: firstMembers })
    this.#term = hardState?.term ?? 0
    this.#votedFor = hardState?.votedFor
    for (const entry of from.landmarks)
      if (entry.type === 'members' && entry.index <= this.log.lastIndex) this.#appendMembers(entry)
  }

  get term(): number {
    return this.#term
  }

  get votedFor(): NodeId | undefined {
    return this.#votedFor
  }

  get members(): Members {
    return this.configuration.latest.members
  }

  enterTerm(term: number, votedFor: NodeId | undefined): void {
    assert(term > this.#term, `term ${term} follows ${this.#term}`)
    this.#term = term
    this.#votedFor = votedFor
    this.leader = undefined
    this.hardStateChanged()
  }

  voteFor(candidate: NodeId): void {
    assert(this.#votedFor === undefined || this.#votedFor === candidate, `one vote in term ${this.#term}`)
    if (this.#votedFor === candidate) return
    this.#votedFor = candidate
    this.hardStateChanged()
  }

  append(entry: Entry): void {
    assert(entry.epoch <= this.#term, 'an entry has no later term than its node')
    this.log.append(entry)
    if (entry.type === 'members') this.#appendMembers(entry)
  }

  override truncateAfter(index: number): void {
    super.truncateAfter(index)
    this.configuration.truncateAfter(index)
  }

  override commitTo(index: number): void {
    if (index <= this.commitIndex) return
    super.commitTo(index)
    if (this.configuration.commitTo(index)) this.hardStateChanged()
  }

  /** Adopts the committed configuration of a snapshot that is not installed yet. */
  adoptMembers(index: number, members: Members): void {
    if (this.configuration.adopt({ index, members })) this.hardStateChanged()
  }

  override resetToSnapshot(snapshot: SnapshotPosition): void {
    super.resetToSnapshot(snapshot)
    this.configuration.forgetPending()
  }

  readIndexRequest(request: ReadRequest): RaftMessageOf<'ReadIndex'> {
    return { type: 'ReadIndex', term: this.#term, ...request }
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

  override fingerprint(about: About): string {
    if (this.#votedFor !== undefined) about(this.#votedFor, 'voted for')
    return `${this.#term} ${super.fingerprint(about)} ${this.configuration.fingerprint()}`
  }

  clone(): NodeState {
    return new NodeState(this.id, this.options, this)
  }

  protected encodeHardState(): Uint8Array {
    return encodeHardState({
      term: this.#term,
      votedFor: this.#votedFor,
      committed: this.configuration.committed,
    })
  }

  #appendMembers(entry: Entry): void {
    this.configuration.append(entry.index, decodeMembers(entry.data))
  }
}
