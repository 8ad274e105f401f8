import { assert } from '../../../platform/base/index.ts'
import type { NodeId } from '../members.ts'
import type { SnapshotPosition } from '../replicated-log.ts'
import type { NodeState, RaftOutput } from './node-state.ts'
import type { RaftMessageOf } from './wire/messages.ts'

/**
 * The follower's side of AppendEntries (Raft thesis §3.5) and InstallSnapshot (§5).
 *
 * Invariants:
 * - an acknowledged index is durable, and matches the log of this term's leader;
 * - the log does not change while a snapshot is being installed.
 */
export class Follower {
  readonly #state: NodeState
  /** The log matches the leader's up to this index, durable or not. */
  #matchIndex = 0
  /** Progress is acknowledged early only beyond this index. */
  #storedIndex = 0
  #isAckDue = false
  #round = 0
  /** The snapshot being installed. Nothing else changes the log meanwhile. */
  #snapshot: SnapshotPosition | undefined

  constructor(state: NodeState) {
    this.#state = state
  }

  get isReplacingLog(): boolean {
    return this.#snapshot !== undefined
  }

  /** Resets for a new term: unacknowledged matches refer to the previous leader's log. */
  follow(): void {
    this.#matchIndex = 0
    this.#storedIndex = 0
    this.#isAckDue = false
    this.#round = 0
  }

  appendEntries(from: NodeId, message: RaftMessageOf<'AppendEntries'>, out: RaftOutput): void {
    const { log, term } = this.#state
    const { prevLogIndex, prevLogTerm, entries, round } = message
    const isNewRound = round > this.#round
    this.#round = Math.max(this.#round, round)
    if (this.isReplacingLog) {
      this.#ackHeartbeat(from, isNewRound, out)
      return
    }
    // Consistency check. Up to the commit index all logs match, and the terms of old entries may be compacted.
    if (prevLogIndex > this.#state.commitIndex && log.epochAt(prevLogIndex) !== prevLogTerm) {
      const hintIndex = Math.max(log.lastAtMost(prevLogIndex, prevLogTerm), this.#state.commitIndex)
      const hintTerm = log.epochAt(hintIndex)!
      out.sendNow(from, {
        type: 'AppendEntriesReject',
        term,
        round: this.#round,
        prevLogIndex,
        hintIndex,
        hintTerm,
      })
      return
    }
    const next = entries[this.#state.commitIndex - prevLogIndex]
    if (next && next.epoch < log.epochAt(this.#state.commitIndex)!) {
      out.dropped('entries conflict with committed ones')
      return
    }
    this.#appendNew(message)
    const matchIndex = prevLogIndex + entries.length
    this.#matchIndex = Math.max(this.#matchIndex, matchIndex)
    // Commit only up to the last new entry: later entries may come from an earlier leader.
    this.#state.commitTo(Math.min(message.leaderCommit, matchIndex))
    this.#isAckDue ||= isNewRound || entries.length > 0
    if (this.#isStored()) return
    this.#ackHeartbeat(from, isNewRound, out)
    // The next acknowledgement covers only what becomes durable from now on.
    this.#storedIndex = Math.max(this.#storedIndex, log.durableIndex)
  }

  /** Acknowledges the durable entries that match the current leader's log. */
  flush(out: RaftOutput): void {
    const { leader, log, term, written, isHardStateDurable } = this.#state
    if (!this.#isAckDue || !isHardStateDurable || leader === undefined) return
    const matchIndex = Math.min(this.#matchIndex, log.durableIndex)
    const isStored = this.#isStored()
    if (!isStored && matchIndex <= this.#storedIndex) return
    this.#storedIndex = matchIndex
    this.#isAckDue = !isStored
    out.sendAfter(written, leader, {
      type: 'AppendEntriesAck',
      claim: 'durable',
      term,
      round: this.#round,
      leaseGrantMs: 0,
      matchIndex,
    })
  }

  /** Handles InstallSnapshot. The sender's term does not matter: a snapshot contains only committed entries. */
  snapshotArrived(
    offer: RaftMessageOf<'InstallSnapshot'>,
    snapshot: SnapshotPosition,
    out: RaftOutput,
  ): void {
    const state = this.#state
    if (this.isReplacingLog) out.dropped('another snapshot is being installed')
    else if (snapshot.index <= state.commitIndex) out.dropped('old snapshot')
    else {
      state.adoptMembers(offer.membersIndex, offer.members)
      // A log that contains the snapshot's last entry is kept: its later entries may count towards a majority.
      if (state.log.epochAt(snapshot.index) === snapshot.epoch) state.commitTo(snapshot.index)
      else {
        this.#snapshot = snapshot
        state.endDelivery()
        // Persist the snapshot's configuration first: its entry is discarded with the log.
        state.save(out)
        out.installSnapshot(snapshot)
      }
    }
  }

  snapshotInstalled(snapshot: SnapshotPosition, out: RaftOutput): void {
    assert(
      this.#snapshot?.index === snapshot.index,
      `the installed snapshot is the requested one, not ${snapshot.index}`,
    )
    this.#snapshot = undefined
    this.#state.resetToSnapshot(snapshot)
    this.#state.proposals.abandon(snapshot.index, 'a snapshot replaced the log', out)
    this.#matchIndex = snapshot.index
    this.#isAckDue = true
    out.trace(`installed the snapshot at index ${snapshot.index}`)
  }

  fingerprint(): string {
    const answer = [this.#matchIndex, this.#storedIndex, this.#isAckDue, this.#round]
    return `${answer} ${this.#snapshot?.index ?? ''}`
  }

  clone(state: NodeState): Follower {
    const copy = new Follower(state)
    copy.#matchIndex = this.#matchIndex
    copy.#storedIndex = this.#storedIndex
    copy.#isAckDue = this.#isAckDue
    copy.#round = this.#round
    copy.#snapshot = this.#snapshot
    return copy
  }

  /** Appends the new entries. Truncates only on a conflict, so that a delayed message cannot remove newer entries. */
  #appendNew({ entries }: RaftMessageOf<'AppendEntries'>): void {
    assert(!this.isReplacingLog, 'the log does not change during the installation of a snapshot')
    const { log, commitIndex } = this.#state
    for (const entry of entries) {
      if (entry.index <= commitIndex || log.epochAt(entry.index) === entry.epoch) continue
      if (entry.index <= log.lastIndex) this.#state.truncateAfter(entry.index - 1)
      this.#state.append(entry)
    }
  }

  #isStored(): boolean {
    return this.#state.isHardStateDurable && this.#matchIndex <= this.#state.log.durableIndex
  }

  /**
   * Acknowledges a heartbeat without waiting for the disk, so that a slow disk does not cost the leader its quorum or
   * delay reads.
   */
  #ackHeartbeat(from: NodeId, isNewRound: boolean, out: RaftOutput): void {
    const { term } = this.#state
    if (isNewRound) out.sendNow(from, { type: 'HeartbeatAck', term, round: this.#round, leaseGrantMs: 0 })
  }
}
