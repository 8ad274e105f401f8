// The phases of ZAB, by file:
//
//   0  leader election    election.ts
//   1  discovery          leader.ts, follower.ts: CEPOCH, NEWEPOCH, ACKEPOCH
//   2  synchronization    follower-handler.ts, follower.ts, zxid.ts: DIFF, TRUNC, SNAP, NEWLEADER, ACKLD, UPTODATE
//   3  broadcast          leader.ts, follower-handler.ts, follower.ts: PROPOSE, ACK, COMMIT
//      safety properties  sim/models/zab/invariants.ts

import { unreachable } from '../../../platform/base/index.ts'
import { type FixedGroupSetup, fixedGroup } from '../common/fixed-group-state.ts'
import { FollowerReads } from '../common/follower-reads.ts'
import { type LogOptions, resolveLogOptions } from '../common/log-options.ts'
import type { LogFingerprint } from '../common/log-state.ts'
import { rejectProposal } from '../common/proposals.ts'
import type { NodeId } from '../members.ts'
import { NOTHING_RECOVERED, type RecoveredState } from '../recovered-state.ts'
import type {
  Epoch,
  LogIndex,
  LogInput,
  LogStatus,
  ReplicatedLog,
  SnapshotPosition,
} from '../replicated-log.ts'
import { Election } from './election.ts'
import { type EpochPhase, Follower } from './follower.ts'
import { Leader } from './leader.ts'
import { type ServerState, type ZabMessage, zabMessageProblem } from './messages.ts'
import type { ZabView } from './views.ts'
import { type ZabOutput, ZabState } from './zab-state.ts'

export type ZabSetup = FixedGroupSetup<LogOptions>

/** The status of a ZAB node. `epoch` is its accepted epoch, and only an established leader has the role `leader`. */
export interface ZabStatus extends LogStatus {
  readonly serverState: ServerState
  readonly phase: 'election' | EpochPhase
  /** The member that the node votes for, or has elected. */
  readonly vote: NodeId
  readonly currentEpoch: number
}

/**
 * One node of ZAB 1.0, ZooKeeper's atomic broadcast (Junqueira, Reed and Serafini, DSN 2011, with the election and
 * synchronization that ZooKeeper implements). This class dispatches inputs to `Election`, `Follower` and `Leader`.
 */
export class Zab implements ReplicatedLog<ZabMessage> {
  readonly #state: ZabState
  readonly #election: Election
  readonly #reads: FollowerReads<ZabMessage>
  #leader: Leader | undefined
  #follower: Follower | undefined
  /** The election round that the leader or follower results from. */
  #roleRound = 0
  /** The CEPOCHs of nodes that have elected this one before it knows: their accepted epochs. */
  #earlyJoins: ReadonlyMap<NodeId, number> = new Map()

  /** Throws `OPTION_INVALID`, or `CONSENSUS_STATE_UNREADABLE` if the hard state is corrupt. */
  constructor(setup: ZabSetup, recovered: RecoveredState)
  /** @internal A copy of a node. */
  constructor(original: Zab)
  constructor(from: ZabSetup | Zab, recovered: RecoveredState = NOTHING_RECOVERED) {
    if (from instanceof Zab) {
      const state = new ZabState(from.#state.group, from.#state.options, from.#state)
      this.#state = state
      this.#election = new Election(state, from.#election)
      this.#reads = from.#reads.clone(state)
      this.#leader = from.#leader && new Leader(state, from.#leader)
      this.#follower = from.#follower && new Follower(state, from.#follower.leader, from.#follower)
      this.#roleRound = from.#roleRound
      this.#earlyJoins = from.#earlyJoins
      return
    }
    this.#state = new ZabState(fixedGroup('Zab', from), resolveLogOptions('Zab', from.options), recovered)
    this.#election = new Election(this.#state)
    this.#reads = new FollowerReads<ZabMessage>(this.#state, this.#state.group.incarnation)
  }

  step(input: LogInput<ZabMessage>, out: ZabOutput): void {
    const state = this.#state
    const established = this.#leader?.isEstablished ? this.#leader : undefined
    if ('now' in input) state.clock.advance(input.now)
    switch (input.type) {
      case 'tick':
        this.#tick(out)
        break
      case 'propose':
        if (established) established.propose(input.id, input.data, out)
        else rejectProposal(input.id, state.notLeaderReason, out)
        break
      case 'read':
        if (established) established.read(input.id, out)
        else this.#reads.add(input.id, out)
        break
      case 'written':
        state.writeCompleted(input.id)
        established?.commit(out)
        break
      case 'message':
        this.#receive(input.from, input.message, out)
        break
      case 'entries-read':
        if (!state.entriesRead(input.entries, out)) out.dropped('entries were truncated')
        else for (const handler of this.#leader?.handlers ?? []) handler.entriesRead(input.entries, out)
        break
      case 'change-members':
        rejectProposal(input.id, 'the members of a ZAB group are fixed', out)
        break
      case 'transfer':
        if (established) established.transfer(input.to, out)
        else out.dropped('not the leader')
        break
      case 'unreachable':
        this.#leader?.handler(input.peer)?.suspend()
        if (input.peer === this.#follower?.leader && !state.isInstalling) this.#election.look(out)
        break
      case 'snapshot-arrived':
        this.#snapshotArrived(input.from, input.offer, input.snapshot, out)
        break
      case 'snapshot-installed':
        state.installed(input.snapshot, out)
        break
      case 'snapshot-sent':
        this.#leader?.handler(input.to)?.snapshotSent()
        break
      case 'entries-freed':
        state.entriesFreed(input.upTo)
        this.#leader?.sendPending(out)
        break
      default:
        unreachable(input)
    }
    this.#flush(out)
  }

  status(): ZabStatus {
    const { id, leader, acceptedEpoch, currentEpoch, log, commitIndex, group } = this.#state
    return {
      role: leader === id ? 'leader' : this.#follower ? 'follower' : 'candidate',
      leader,
      epoch: acceptedEpoch as Epoch,
      lastIndex: log.lastIndex as LogIndex,
      commitIndex: commitIndex as LogIndex,
      members: group.members,
      serverState: this.#election.serverState,
      phase: (this.#leader ?? this.#follower)?.phase ?? 'election',
      vote: this.#election.candidate,
      currentEpoch,
    }
  }

  /** Internal state, for invariant checks and the lab only. */
  get view(): ZabView {
    return this.#state
  }

  /** An independent copy, for the explorer. */
  clone(): Zab {
    return new Zab(this)
  }

  /** All state that determines the node's behavior, except elapsed time. */
  fingerprint(): LogFingerprint {
    const about: [NodeId, string][] = []
    const parts = [this.#election, this.#leader, this.#follower, this.#reads].map((part) =>
      part?.fingerprint(),
    )
    return {
      text: [
        this.#state.fingerprint((id, what) => about.push([id, what])),
        [...this.#earlyJoins].sort(),
        ...parts,
      ].join('|'),
      about,
    }
  }

  /** Runs after every input: takes the role that the election gives, and sends what was waiting for the disk. */
  #flush(out: ZabOutput): void {
    this.#election.flush(out)
    this.#takeRole(out)
    this.#leader?.flush(out)
    if (this.#leader?.stepDownReason !== undefined) {
      out.trace(`steps down: ${this.#leader.stepDownReason}`)
      if (this.#leader.isEstablished) this.#election.look(out)
      else this.#election.failedToLead(out)
      this.#takeRole(out)
    }
    this.#follower?.flush(out)
    this.#state.flush(out)
  }

  #takeRole(out: ZabOutput): void {
    const { serverState, round, candidate } = this.#election
    const elected = this.#leader ? this.#state.id : this.#follower?.leader
    if (
      serverState === 'LOOKING' ? elected === undefined : elected === candidate && round === this.#roleRound
    )
      return
    this.#leader?.stepDown(out)
    this.#reads.reject(out)
    this.#state.leader = undefined
    this.#roleRound = round
    this.#leader = serverState === 'LEADING' ? new Leader(this.#state) : undefined
    this.#follower = serverState === 'FOLLOWING' ? new Follower(this.#state, candidate) : undefined
    this.#follower?.join(out)
    for (const [from, acceptedEpoch] of this.#earlyJoins) this.#leader?.join(from, acceptedEpoch)
    this.#earlyJoins = new Map()
  }

  #tick(out: ZabOutput): void {
    this.#reads.tick(out)
    if (this.#leader) this.#leader.tick(out)
    else if (!this.#follower) this.#election.tick(out)
    // A node does not vote while a snapshot is replacing its history.
    else if (this.#follower.hasTimedOut && !this.#state.isInstalling) this.#election.look(out)
    else this.#follower.tick(out)
  }

  #receive(from: NodeId, message: ZabMessage, out: ZabOutput): void {
    const problem = this.#problem(from, message)
    if (problem) {
      out.dropped(problem)
      return
    }
    switch (message.type) {
      case 'NOTIFICATION':
        if (this.#state.isInstalling) out.dropped('a snapshot is being installed')
        else this.#election.notified(from, message, out)
        return
      case 'CEPOCH':
        if (this.#leader) this.#leader.join(from, message.acceptedEpoch)
        else if (this.#follower) out.dropped('not the leader')
        else this.#earlyJoins = new Map(this.#earlyJoins).set(from, message.acceptedEpoch)
        return
      case 'ACKEPOCH':
      case 'ACKLD':
      case 'ACK':
      case 'PONG':
      case 'SYNC':
        if (message.epoch === this.#leader?.epoch) this.#leader.receive(from, message, out)
        else out.dropped('not the leader of that epoch')
        return
      default:
        this.#receiveFromLeader(from, message, out)
    }
  }

  #receiveFromLeader(
    from: NodeId,
    message: Exclude<
      ZabMessage,
      { type: 'NOTIFICATION' | 'CEPOCH' | 'ACKEPOCH' | 'ACKLD' | 'ACK' | 'PONG' | 'SYNC' }
    >,
    out: ZabOutput,
  ): void {
    const follower = this.#follower
    if (from !== follower?.leader) out.dropped('not from the leader')
    else if (message.type === 'NEWEPOCH') follower.newEpoch(message, out)
    else if (message.type === 'PING' && follower.epoch === 0) follower.leaderContacted()
    else if (message.epoch !== follower.epoch) out.dropped('another epoch')
    else if (message.type === 'SYNCED') this.#reads.answered(message, out)
    else if (message.type === 'SNAP') out.dropped('SNAP without a snapshot')
    else if (message.type !== 'TRANSFER') follower.receive(message, out)
    else if (this.#state.isInstalling) out.dropped('a snapshot is being installed')
    else this.#election.takeOver(out)
  }

  #snapshotArrived(from: NodeId, offer: ZabMessage, snapshot: SnapshotPosition, out: ZabOutput): void {
    const follower = this.#follower
    if (offer.type !== 'SNAP') out.dropped('a snapshot without SNAP')
    else if (from !== follower?.leader || offer.epoch !== follower.epoch) out.dropped('not from the leader')
    else if (snapshot.epoch > offer.epoch) out.dropped('a snapshot of a later epoch than its sender')
    else follower.snap(snapshot, out)
  }

  #problem(from: NodeId, message: ZabMessage): string | undefined {
    return this.#state.group.others.includes(from)
      ? zabMessageProblem(message)
      : 'a message from a non-member'
  }
}
