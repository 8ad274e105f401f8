// The parts of Multi-Paxos, by section of "Paxos Made Simple":
//
//   §2.2  Phase 1a and 2a          candidate.ts, leader.ts, ballot.ts
//   §2.2  Phase 1b and 2b          acceptor.ts
//   §2.3  learning                 learner.ts, catch-up-source.ts
//   §2.4  distinguished proposer   election-timer.ts
//   §2.5  stable storage           paxos-state.ts, votes.ts
//   §3    no-ops and the window α  candidate.ts, leader.ts
//         primary order            primary-order.ts
//         safety properties        sim/models/multi-paxos/invariants.ts

import { unreachable } from '../../../platform/base/index.ts'
import { type FixedGroupSetup, fixedGroup } from '../common/fixed-group-state.ts'
import { FollowerReads } from '../common/follower-reads.ts'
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
import { Acceptor } from './acceptor.ts'
import { epochOf, nextBallot, ownerOf } from './ballot.ts'
import { Candidate } from './candidate.ts'
import { CatchUpSource } from './catch-up-source.ts'
import { ElectionTimer } from './election-timer.ts'
import { Leader } from './leader.ts'
import { Learner } from './learner.ts'
import { type MultiPaxosMessage, type MultiPaxosMessageOf, multiPaxosMessageProblem } from './messages.ts'
import { type MultiPaxosOptions, resolveMultiPaxosOptions } from './options.ts'
import { type PaxosOutput, PaxosState } from './paxos-state.ts'
import type { Vote } from './votes.ts'

export type MultiPaxosSetup = FixedGroupSetup<MultiPaxosOptions>

/** The status of a Multi-Paxos node. `epoch` is that of the values first proposed in the promised ballot. */
export interface MultiPaxosStatus extends LogStatus {
  readonly promised: number
  /** The ballot in which the node is a candidate or the leader, or else the promised one. */
  readonly ballot: number
}

/**
 * One node of Multi-Paxos (Lamport, Paxos Made Simple, 2001): an acceptor and a learner, and at times the proposer. A
 * slot is an index of the log. This class dispatches inputs by role and ballot.
 */
export class MultiPaxos implements ReplicatedLog<MultiPaxosMessage> {
  readonly #state: PaxosState
  readonly #acceptor: Acceptor
  readonly #learner: Learner
  readonly #source: CatchUpSource
  readonly #timer: ElectionTimer
  readonly #reads: FollowerReads<MultiPaxosMessage>
  #candidate: Candidate | undefined
  #leader: Leader | undefined
  /** The highest ballot that a Nack has reported. */
  #rejectedBy = 0

  /** Throws `OPTION_INVALID`, or `CONSENSUS_STATE_UNREADABLE` if the hard state or the journal is corrupt. */
  constructor(setup: MultiPaxosSetup, recovered: RecoveredState)
  /** @internal A copy of a node. */
  constructor(original: MultiPaxos)
  constructor(from: MultiPaxosSetup | MultiPaxos, recovered: RecoveredState = NOTHING_RECOVERED) {
    if (!(from instanceof MultiPaxos)) {
      const state = new PaxosState(
        fixedGroup('MultiPaxos', from),
        resolveMultiPaxosOptions(from.options),
        recovered,
      )
      this.#state = state
      this.#acceptor = new Acceptor(state, recovered)
      this.#learner = new Learner(state, this.#acceptor)
      this.#source = new CatchUpSource(state)
      this.#timer = new ElectionTimer(state)
      this.#reads = new FollowerReads<MultiPaxosMessage>(state, state.group.incarnation)
      return
    }
    const state = new PaxosState(from.#state.group, from.#state.options, from.#state)
    this.#state = state
    this.#acceptor = new Acceptor(state, from.#acceptor)
    this.#learner = new Learner(state, this.#acceptor, from.#learner)
    this.#source = new CatchUpSource(state, from.#source)
    this.#timer = new ElectionTimer(state, from.#timer)
    this.#reads = from.#reads.clone(state)
    this.#candidate = from.#candidate?.clone(state)
    this.#leader =
      from.#leader && new Leader(state, from.#leader.ballot, this.#acceptor, this.#learner, from.#leader)
    this.#rejectedBy = from.#rejectedBy
  }

  step(input: LogInput<MultiPaxosMessage>, out: PaxosOutput): void {
    const state = this.#state
    if ('now' in input) state.clock.advance(input.now)
    switch (input.type) {
      case 'tick':
        this.#tick(out)
        break
      case 'propose':
        if (this.#leader) this.#leader.propose(input.id, input.data, out)
        else rejectProposal(input.id, state.notLeaderReason, out)
        break
      case 'read':
        if (this.#leader) this.#leader.read(input.id, out)
        else this.#reads.add(input.id, out)
        break
      case 'written':
        state.writeCompleted(input.id)
        break
      case 'message':
        this.#receive(input.from, input.message, out)
        break
      case 'entries-read':
        if (state.entriesRead(input.entries, out)) this.#source.entriesRead(input.entries, out)
        else out.dropped('entries were truncated')
        break
      case 'change-members':
        rejectProposal(input.id, 'the members of a Multi-Paxos group are fixed', out)
        break
      case 'transfer':
        if (this.#leader) this.#leader.transfer(input.to, out)
        else out.dropped('not the leader')
        break
      case 'unreachable':
        // The connection breaks at once when the leader crashes.
        if (input.peer === state.leader && this.#timer.isLeaderAlive) this.#timer.backOff()
        break
      case 'snapshot-arrived':
        this.#snapshotArrived(input.from, input.offer, input.snapshot, out)
        break
      case 'snapshot-installed':
        this.#learner.snapshotInstalled(input.snapshot, out)
        break
      case 'snapshot-sent':
        this.#source.snapshotSent(input.to)
        break
      case 'entries-freed':
        state.entriesFreed(input.upTo)
        break
      default:
        unreachable(input)
    }
    this.#flush(out)
  }

  status(): MultiPaxosStatus {
    const { leader, promised, chosenIndex, group } = this.#state
    return {
      role: this.#leader ? 'leader' : this.#candidate ? 'candidate' : 'follower',
      leader,
      epoch: epochOf(promised) as Epoch,
      lastIndex: (this.#leader?.lastSlot ?? chosenIndex) as LogIndex,
      commitIndex: chosenIndex as LogIndex,
      members: group.members,
      promised,
      ballot: this.#candidate?.ballot ?? promised,
    }
  }

  /** The acceptor's votes after the chosen prefix, by slot. For tests and the lab. */
  get votes(): ReadonlyMap<number, Vote> {
    return this.#acceptor.votes
  }

  /** An independent copy, for the explorer. */
  clone(): MultiPaxos {
    return new MultiPaxos(this)
  }

  /** All state that determines the node's behavior, except elapsed time. */
  fingerprint(): LogFingerprint {
    const about: [NodeId, string][] = []
    const parts = [this.#acceptor, this.#learner, this.#source, this.#reads, this.#candidate, this.#leader]
    const state = this.#state.fingerprint((id, what) => about.push([id, what]))
    const text = [
      state,
      this.#rejectedBy,
      this.#timer.isLeaderAlive,
      ...parts.map((part) => part?.fingerprint()),
    ]
    return { text: text.join('|'), about }
  }

  /** Runs after every input: sends what was waiting for the disk, changes the role, and delivers chosen entries. */
  #flush(out: PaxosOutput): void {
    const state = this.#state
    for (let response = this.#acceptor.takeResponse(); response; response = this.#acceptor.takeResponse()) {
      const { to, message } = response
      if (to !== state.id) out.sendAfter(state.written, to, message)
      else if (message.type === 'Accepted') this.#leader?.accepted(to, message, out)
    }
    if (this.#candidate) this.#flushCandidate(this.#candidate, out)
    else if (!this.#leader && state.leader !== undefined) this.#learner.catchUp(state.leader, out)
    state.flush(out)
  }

  #flushCandidate(candidate: Candidate, out: PaxosOutput): void {
    const state = this.#state
    candidate.flush(out)
    if (!candidate.lacksOnlyOwnPromise) return
    state.promise(candidate.ballot)
    if (!state.isHardStateDurable) return
    out.trace(`becomes leader in ballot ${candidate.ballot}`)
    this.#candidate = undefined
    state.leader = state.id
    this.#leader = new Leader(state, candidate.ballot, this.#acceptor, this.#learner)
    this.#leader.start(candidate.recoveredValues(this.#acceptor.votes.values()), out)
  }

  #tick(out: PaxosOutput): void {
    const state = this.#state
    this.#reads.tick(out)
    this.#learner.save(out)
    this.#leader?.tick(out)
    if (this.#leader?.stepDownReason !== undefined) this.#stopProposing(this.#leader.stepDownReason, out)
    this.#timer.tick()
    if (this.#leader || !this.#timer.hasExpired || state.isInstalling) return
    // A candidate keeps its ballot until it is rejected. One that hears no quorum would otherwise preempt all others.
    if (this.#candidate?.isTransfer === false) this.#timer.restart()
    else this.#campaign(false, out)
  }

  #campaign(isTransfer: boolean, out: PaxosOutput): void {
    const state = this.#state
    const highest = Math.max(state.promised, state.lastTried, this.#rejectedBy)
    const ballot = nextBallot(highest, state.id, state.group.ids)
    out.trace(`becomes candidate in ballot ${ballot}`)
    state.tryBallot(ballot)
    state.electionStarted()
    this.#setLeader(undefined, out)
    this.#candidate = new Candidate(state, ballot, isTransfer)
    this.#timer.restart()
  }

  #receive(from: NodeId, message: MultiPaxosMessage, out: PaxosOutput): void {
    const problem = this.#problem(from, message)
    if (problem) {
      out.dropped(problem)
      return
    }
    switch (message.type) {
      case 'Prepare':
      case 'Accept':
      case 'Commit':
      case 'Heartbeat':
      case 'TakeOver':
        this.#receiveFromProposer(from, message, out)
        return
      case 'Promise':
        if (message.ballot === this.#candidate?.ballot) this.#candidate.promised(from, message, out)
        else out.dropped('late promise')
        return
      case 'Nack':
        this.#rejected(message.ballot, out)
        return
      case 'Accepted':
      case 'HeartbeatAck':
      case 'ReadIndex':
        this.#receiveAsLeader(from, message, out)
        return
      case 'CatchUp':
        this.#source.send(from, message.fromSlot, out)
        return
      case 'Chosen':
        this.#chosen(from, message, out)
        return
      case 'Snapshot':
        out.dropped('Snapshot without a snapshot')
        return
      case 'ReadIndexResponse':
        this.#reads.answered(message, out)
        return
      default:
        unreachable(message)
    }
  }

  #receiveFromProposer(
    from: NodeId,
    message: MultiPaxosMessageOf<'Prepare' | 'Accept' | 'Commit' | 'Heartbeat' | 'TakeOver'>,
    out: PaxosOutput,
  ): void {
    const state = this.#state
    const { ballot } = message
    if (ownerOf(ballot, state.group.ids) !== from) out.dropped('a ballot of another node')
    else if (ballot < state.promised) out.sendNow(from, { type: 'Nack', ballot: state.promised })
    else if (message.type === 'Prepare') this.#prepare(from, message, out)
    else if (this.#candidate?.isTransfer && ballot < this.#candidate.ballot)
      out.dropped('a leader that is handing over')
    else {
      // The sender has completed Phase 1.
      this.#stopProposing(`${from} leads in ballot ${ballot}`, out)
      if (state.leader !== from || ballot > state.promised) out.trace(`follows ${from} in ballot ${ballot}`)
      state.promise(ballot)
      this.#setLeader(from, out)
      this.#timer.leaderContacted()
      if (message.type !== 'TakeOver') this.#follow(from, message, out)
      else if (!state.isInstalling) this.#campaign(true, out)
    }
  }

  #follow(
    leader: NodeId,
    message: MultiPaxosMessageOf<'Accept' | 'Commit' | 'Heartbeat'>,
    out: PaxosOutput,
  ): void {
    const { ballot, chosenIndex } = message
    this.#learner.announced(ballot, chosenIndex, out)
    if (message.type === 'Heartbeat')
      out.sendNow(leader, { type: 'HeartbeatAck', ballot, round: message.round })
    if (message.type !== 'Accept') return
    if (this.#acceptor.isOverloaded(chosenIndex)) out.dropped('too many pending votes')
    else this.#acceptor.accept(leader, ballot, message.values, out)
    this.#learner.learnFromVotes(out)
  }

  #prepare(from: NodeId, prepare: MultiPaxosMessageOf<'Prepare'>, out: PaxosOutput): void {
    const state = this.#state
    const { ballot, fromSlot, isTransfer } = prepare
    const hasLeader = this.#leader !== undefined || (this.#timer.isLeaderAlive && from !== state.leader)
    if (hasLeader && !isTransfer && state.options.stickyLeader) out.dropped('leader is alive')
    // The votes of chosen slots are gone. The candidate must learn those slots, or it would fill them with no-ops.
    else if (fromSlot <= state.chosenIndex) this.#source.send(from, fromSlot, out)
    else if (state.isInstalling) out.dropped('a snapshot is being installed')
    else if (ballot < (this.#candidate?.ballot ?? 0)) out.dropped('a ballot below its own')
    else {
      if (ballot > state.promised) {
        state.electionStarted()
        this.#stopProposing(`${from} prepares ballot ${ballot}`, out)
        this.#setLeader(undefined, out)
        this.#timer.restart()
      }
      this.#acceptor.prepare(from, prepare, out)
    }
  }

  #chosen(from: NodeId, { entries }: MultiPaxosMessageOf<'Chosen'>, out: PaxosOutput): void {
    const nextSlot = this.#state.chosenIndex + 1
    // A leader announces its own values as chosen, so it learns from no other node.
    if (this.#leader) out.dropped('a leader needs no entries')
    // The acceptor has learned these slots between two pages of its promise. They start at the page that the candidate
    // asked for, so the candidate needs the slots before them first.
    else if (this.#candidate && entries[0]!.index > nextSlot)
      out.sendNow(from, { type: 'CatchUp', fromSlot: nextSlot })
    else if (this.#learner.chosen(entries, out)) this.#candidate?.prepare(from, out)
  }

  #receiveAsLeader(
    from: NodeId,
    message: MultiPaxosMessageOf<'Accepted' | 'HeartbeatAck' | 'ReadIndex'>,
    out: PaxosOutput,
  ): void {
    const leader = this.#leader
    if (!leader) out.dropped('not the leader')
    else if (message.type === 'Accepted') leader.accepted(from, message, out)
    else if (message.type === 'ReadIndex')
      leader.read({ from, incarnation: message.incarnation, batch: message.batch }, out)
    else if (message.ballot === leader.ballot) leader.heartbeatAnswered(from, message.round, out)
    else out.dropped('a heartbeat of another ballot')
  }

  /** Handles Nack. The proposer backs off, so that the owner of the higher ballot can finish. */
  #rejected(ballot: number, out: PaxosOutput): void {
    this.#rejectedBy = Math.max(this.#rejectedBy, ballot)
    const proposer = this.#leader ?? this.#candidate
    if (!proposer || ballot <= proposer.ballot) return
    this.#stopProposing(`ballot ${ballot} is promised`, out)
    if (this.#state.backoffFactor === 1) this.#timer.backOff()
  }

  #snapshotArrived(
    from: NodeId,
    offer: MultiPaxosMessage,
    snapshot: SnapshotPosition,
    out: PaxosOutput,
  ): void {
    const problem = offer.type === 'Snapshot' ? this.#problem(from, offer) : 'a snapshot without Snapshot'
    if (problem) out.dropped(problem)
    else if (this.#leader) out.dropped('a leader needs no snapshot')
    else {
      this.#learner.snapshotArrived(snapshot, out)
      if (this.#state.isInstalling) this.#stopProposing('a snapshot replaces the log', out)
    }
  }

  #stopProposing(reason: string, out: PaxosOutput): void {
    if (!this.#leader && !this.#candidate) return
    out.trace(`${this.#leader ? 'steps down' : 'withdraws'}: ${reason}`)
    this.#leader?.stepDown(out)
    this.#leader = undefined
    this.#candidate = undefined
    this.#state.leader = undefined
    this.#timer.restart()
  }

  #setLeader(leader: NodeId | undefined, out: PaxosOutput): void {
    if (leader === this.#state.leader) return
    this.#state.leader = leader
    this.#reads.reject(out)
  }

  #problem(from: NodeId, message: MultiPaxosMessage): string | undefined {
    return this.#state.group.others.includes(from)
      ? multiPaxosMessageProblem(message)
      : 'a message from a non-member'
  }
}
