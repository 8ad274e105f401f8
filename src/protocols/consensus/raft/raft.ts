// Sections of the Raft thesis, by file:
//
//   §3.3          roles and terms                this file
//   §3.4, §3.6.1  elections and restriction      election.ts, ../common/election-timeout.ts
//   §3.5          log replication                replication.ts, follower.ts, ../common/entry-log.ts
//   §3.6.2        commitment                     leader.ts, ../common/quorum.ts
//   §3.8          persisted state                hard-state.ts, node-state.ts
//   §3.10         leadership transfer            leader.ts
//   §4.1, §4.3    members, joint consensus       membership/
//   §4.2.1        catching up new servers        membership/catch-up.ts
//   §4.2.3, §9.6  disruptive servers, pre-vote   election.ts, sender-rules.ts
//   §5            snapshots                      replication.ts, follower.ts
//   §6.2          a leader without a majority    leader.ts
//   §6.4          reads                          leader.ts, ../common/follower-reads.ts
//   §10.2         batching and pipelining        replication.ts, progress.ts
//   figure 3.2    safety properties              sim/models/raft/invariants.ts

import { invalidOption, stringOption, unreachable, wholeNumberOption } from '../../../platform/base/index.ts'
import { FollowerReads } from '../common/follower-reads.ts'
import type { About, LogFingerprint } from '../common/log-state.ts'
import { rejectProposal } from '../common/proposals.ts'
import type { NodeId } from '../members.ts'
import { type Members, NO_MEMBERS } from '../members.ts'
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
import { Follower } from './follower.ts'
import { Leader } from './leader.ts'
import { allMembers } from './membership/configuration.ts'
import { violatedRule } from './membership/members-change.ts'
import { NodeState, type RaftOutput } from './node-state.ts'
import { type RaftOptions, resolveRaftOptions } from './options.ts'
import { senderProblem } from './sender-rules.ts'
import type { RaftView, RoleView } from './views.ts'
import { messageProblem } from './wire/message-rules.ts'
import type { RaftMessage } from './wire/messages.ts'

export interface RaftSetup {
  readonly id: NodeId
  /**
   * A random integer below 2^53, different at every start. It seeds the election timeouts, and distinguishes responses
   * to this process from those to an earlier one.
   */
  readonly incarnation: number
  /**
   * The bootstrap configuration, identical on all initial members and read only at the first start. Omit it on a node
   * that joins an existing group.
   */
  readonly firstMembers?: Members
  readonly options?: RaftOptions
}

/** Election timeouts for which a deposed leader waits to learn the outcome of its proposals. */
const PROPOSAL_TIMEOUTS = 8

/**
 * One Raft node (Ongaro, Consensus: Bridging Theory and Practice, 2014). This class dispatches inputs by role and term
 * to `Election`, `Follower` and `Leader`. The term of a log entry is called its `epoch`, as in `ReplicatedLog`.
 */
export class Raft implements ReplicatedLog<RaftMessage> {
  readonly #state: NodeState
  readonly #election: Election
  readonly #follower: Follower
  readonly #reads: FollowerReads<RaftMessage>
  #leader: Leader | undefined
  /** Time at which this node last stepped down, in `awakeMs`. */
  #deposedMs = 0

  /** Throws `OPTION_INVALID`, or `CONSENSUS_STATE_UNREADABLE` if the hard state is corrupt. */
  constructor(setup: RaftSetup, recovered: RecoveredState)
  /** @internal A copy of a node. */
  constructor(original: Raft)
  constructor(from: RaftSetup | Raft, recovered: RecoveredState = NOTHING_RECOVERED) {
    if (from instanceof Raft) {
      this.#state = from.#state.clone()
      this.#election = from.#election.clone(this.#state)
      this.#follower = from.#follower.clone(this.#state)
      this.#reads = from.#reads.clone(this.#state)
      this.#leader = from.#leader?.clone(this.#state)
      this.#deposedMs = from.#deposedMs
      return
    }
    const { id, incarnation, firstMembers, options } = checkedSetup(from)
    this.#state = new NodeState(id, resolveRaftOptions(options), recovered, firstMembers)
    this.#election = new Election(this.#state, incarnation, recovered.hardState === undefined)
    this.#follower = new Follower(this.#state)
    this.#reads = new FollowerReads<RaftMessage>(this.#state, incarnation)
  }

  step(input: LogInput<RaftMessage>, out: RaftOutput): void {
    const state = this.#state
    switch (input.type) {
      case 'tick':
        state.clock.advance(input.now)
        if (this.#leader) this.#leader.tick(out)
        else this.#tickFollower(out)
        break
      case 'propose':
        state.clock.advance(input.now)
        if (this.#leader) this.#leader.propose(input.id, input.data, out)
        else rejectProposal(input.id, this.#notLeaderReason(), out)
        break
      case 'read':
        state.clock.advance(input.now)
        if (this.#leader) this.#leader.read(input.id, out)
        else this.#reads.add(input.id, out)
        break
      case 'written':
        state.writeCompleted(input.id)
        this.#leader?.written(out)
        break
      case 'message':
        state.clock.advance(input.now)
        this.#receive(input.from, input.message, out)
        break
      case 'entries-read':
        if (!state.entriesRead(input.entries, out)) out.dropped('entries were truncated')
        else this.#leader?.replication.entriesRead(input.entries, out)
        break
      case 'change-members':
        state.clock.advance(input.now)
        if (this.#leader) this.#leader.changeMembers(input.id, input, out)
        else rejectProposal(input.id, this.#notLeaderReason(), out)
        break
      case 'transfer':
        state.clock.advance(input.now)
        if (this.#leader) this.#leader.transfer(input.to, out)
        else out.dropped('not the leader')
        break
      case 'unreachable':
        if (this.#leader) this.#leader.replication.unreachable(input.peer)
        else if (input.peer === state.leader) this.#election.lostLeader()
        break
      case 'snapshot-arrived':
        state.clock.advance(input.now)
        this.#snapshotArrived(input.from, input.offer, input.snapshot, out)
        break
      case 'snapshot-installed':
        this.#follower.snapshotInstalled(input.snapshot, out)
        break
      case 'snapshot-sent':
        this.#leader?.replication.snapshotSent(input.to, out)
        break
      case 'entries-freed':
        state.entriesFreed(input.upTo)
        this.#leader?.replication.entriesFreed(input.upTo, out)
        break
      default:
        unreachable(input)
    }
    this.#flush(out)
  }

  status(): LogStatus {
    const { id, leader, term, log, commitIndex, configuration, members } = this.#state
    const isCandidate = this.#election.phase !== 'follower'
    const follower = configuration.mayLead(id) ? 'follower' : 'learner'
    return {
      role: this.#leader ? 'leader' : isCandidate ? 'candidate' : follower,
      leader,
      epoch: term as Epoch,
      lastIndex: log.lastIndex as LogIndex,
      commitIndex: commitIndex as LogIndex,
      members,
    }
  }

  /** Internal state, for invariant checks only. */
  get view(): RaftView {
    return this.#state
  }

  /** @internal For the lab. */
  get roleView(): RoleView {
    if (!this.#leader) return this.#election.view
    const { replication } = this.#leader
    const matchIndexes = [replication.self, ...replication.voters()].map(({ matchIndex }) => matchIndex)
    return { votes: [], timer: undefined, matchIndexes }
  }

  /** An independent copy, for the explorer. */
  clone(): Raft {
    return new Raft(this)
  }

  /** All state that determines the node's behavior, except elapsed time. */
  fingerprint(): LogFingerprint {
    const about: [NodeId, string][] = []
    const note: About = (id, what) => void about.push([id, what])
    const text = [
      this.#state.fingerprint(note),
      this.#election.fingerprint(note),
      this.#follower.fingerprint(),
      this.#reads.fingerprint(),
      this.#leader?.fingerprint(note),
    ].join('|')
    return { text, about }
  }

  /**
   * Runs after every input: sends durable acknowledgements, changes the role, persists changes and delivers committed
   * entries.
   */
  #flush(out: RaftOutput): void {
    if (this.#leader) {
      if (this.#leader.stepDownReason !== undefined) this.#stepDown(this.#leader.stepDownReason, out)
    } else {
      this.#follower.flush(out)
      this.#election.flush(out)
      if (this.#election.isWon) this.#becomeLeader(out)
    }
    this.#state.save(out)
    this.#state.deliver(out)
    this.#state.reportMembers(out)
  }

  #tickFollower(out: RaftOutput): void {
    const { clock, options, proposals } = this.#state
    this.#reads.tick(out)
    if (
      !proposals.isEmpty &&
      clock.awakeMs - this.#deposedMs >= PROPOSAL_TIMEOUTS * options.electionTimeoutMs
    )
      proposals.abandon(Number.POSITIVE_INFINITY, 'no later leader reported the outcome', out)
    // A node does not campaign while a snapshot is replacing its log.
    if (!this.#follower.isReplacingLog && this.#election.tick(out)) this.#campaign(false, out)
  }

  #receive(from: NodeId, message: RaftMessage, out: RaftOutput): void {
    const problem = this.#messageProblem(from, message)
    if (problem) out.dropped(problem)
    else if (message.term < this.#state.term) this.#answerStale(from, message, out)
    else if (isDisruptive(message) && this.#inLease) out.dropped('leader is alive')
    else if (message.type === 'PreVote') this.#election.preVoteRequested(from, message, out)
    else if (message.type === 'StaleTerm') this.#learnTerm(message.term, out)
    else {
      if (message.term > this.#state.term) this.#enterTerm(message.term, undefined, out)
      this.#receiveInTerm(from, message, out)
    }
  }

  #messageProblem(from: NodeId, message: RaftMessage): string | undefined {
    return messageProblem(message) ?? senderProblem(from, message, this.#state, this.#inLease)
  }

  /**
   * Adopts a higher term. A pre-candidate repeats its PreVote at once, unless elections have failed: it may be the only
   * node whose log can win. A candidate has lost its election and waits for a randomized timeout. If it retried at
   * once, two candidates could each start a new term while the other's write is pending, without end.
   */
  #learnTerm(term: number, out: RaftOutput): void {
    if (term === this.#state.term) return
    const isPreCandidate = this.#election.phase === 'pre-candidate'
    this.#enterTerm(term, undefined, out)
    if (isPreCandidate && this.#state.backoffFactor === 1) this.#election.retry()
  }

  /** True while this node leads or has a live leader, in which case it grants no votes (§4.2.3, §9.6). */
  get #inLease(): boolean {
    return this.#leader ? this.#state.options.preVote : this.#election.inLease
  }

  /** Handles a message of the current term. */
  #receiveInTerm(
    from: NodeId,
    message: Exclude<RaftMessage, { type: 'PreVote' | 'StaleTerm' }>,
    out: RaftOutput,
  ): void {
    switch (message.type) {
      case 'AppendEntries':
        if (this.#leader) out.dropped('a second leader')
        else {
          this.#follow(from, out)
          this.#follower.appendEntries(from, message, out)
        }
        return
      case 'HeartbeatAck':
      case 'AppendEntriesAck':
      case 'AppendEntriesReject':
        if (this.#leader) this.#leader.answered(from, message, out)
        else out.dropped('not the leader')
        return
      case 'PreVoteGranted':
        if (this.#election.preVoteGranted(from, out)) this.#campaign(false, out)
        return
      case 'RequestVote':
        this.#election.voteRequested(from, message, out)
        return
      case 'VoteGranted':
        this.#election.voteGranted(from, out)
        return
      case 'TimeoutNow':
        if (from === this.#state.leader && !this.#follower.isReplacingLog && this.#election.mayCampaign)
          this.#campaign(true, out)
        else out.dropped('unexpected TimeoutNow')
        return
      case 'ReadIndex':
        if (this.#leader)
          this.#leader.read({ from, incarnation: message.incarnation, batch: message.batch }, out)
        else out.dropped('not the leader')
        return
      case 'ReadIndexResponse':
        this.#reads.answered(message, out)
        return
      case 'InstallSnapshot':
        out.dropped('InstallSnapshot without a snapshot')
        return
      default:
        unreachable(message)
    }
  }

  /** Sends the current term to a stale leader or candidate, and drops other messages of earlier terms. */
  #answerStale(from: NodeId, { type }: RaftMessage, out: RaftOutput): void {
    if (type !== 'AppendEntries' && type !== 'RequestVote' && type !== 'PreVote') out.dropped('stale term')
    // StaleTerm would overtake the RequestVote that waits for this write, and the sender would start a competing term.
    else if (!this.#state.isHardStateDurable) out.dropped('term is not durable yet')
    else out.sendNow(from, { type: 'StaleTerm', term: this.#state.term })
  }

  #snapshotArrived(from: NodeId, offer: RaftMessage, snapshot: SnapshotPosition, out: RaftOutput): void {
    const problem = this.#messageProblem(from, offer)
    if (offer.type !== 'InstallSnapshot') out.dropped('a snapshot without InstallSnapshot')
    else if (problem) out.dropped(problem)
    else if (snapshot.epoch > offer.term) out.dropped('a snapshot of a later term than its sender')
    else if (this.#leader && offer.term <= this.#state.term) out.dropped('a leader needs no snapshot')
    else {
      if (offer.term > this.#state.term) this.#enterTerm(offer.term, undefined, out)
      if (offer.term === this.#state.term) this.#follow(from, out)
      this.#follower.snapshotArrived(offer, snapshot, out)
      if (this.#follower.isReplacingLog) this.#election.withdraw()
    }
  }

  #follow(leader: NodeId, out: RaftOutput): void {
    if (this.#state.leader !== leader) out.trace(`follows ${leader} in term ${this.#state.term}`)
    this.#state.leader = leader
    this.#election.leaderContacted()
  }

  #campaign(isTransfer: boolean, out: RaftOutput): void {
    this.#enterTerm(this.#state.term + 1, this.#state.id, out)
    this.#election.campaign(isTransfer)
    out.trace(`becomes candidate in term ${this.#state.term}`)
  }

  #becomeLeader(out: RaftOutput): void {
    out.trace(`becomes leader in term ${this.#state.term}`)
    this.#election.follow()
    this.#state.leader = this.#state.id
    this.#leader = new Leader(this.#state)
    this.#leader.start(out)
  }

  #enterTerm(term: number, votedFor: NodeId | undefined, out: RaftOutput): void {
    if (this.#leader) this.#stepDown(`term ${term} has begun`, out)
    this.#state.enterTerm(term, votedFor)
    this.#follower.follow()
    this.#election.follow()
    this.#reads.reject(out)
  }

  #stepDown(reason: string, out: RaftOutput): void {
    out.trace(`steps down: ${reason}`)
    this.#leader!.stepDown(out)
    this.#leader = undefined
    this.#deposedMs = this.#state.clock.awakeMs
    this.#state.leader = undefined
    this.#election.stepDown()
  }

  #notLeaderReason(): string {
    const { leader } = this.#state
    return leader === undefined ? 'no leader' : `${leader} leads`
  }
}

/** True for vote requests that are not part of a leadership transfer. */
function isDisruptive(message: RaftMessage): boolean {
  return message.type === 'PreVote' || (message.type === 'RequestVote' && !message.isTransfer)
}

function checkedSetup(setup: RaftSetup): Required<RaftSetup> {
  const where = 'Raft'
  const { firstMembers = NO_MEMBERS, options = {} } = setup
  const id = stringOption(where, 'id', setup.id, '') as NodeId
  const incarnation = wholeNumberOption(where, 'incarnation', setup.incarnation, 0, 0)
  const rule = allMembers(firstMembers).length > 0 ? violatedRule(firstMembers) : undefined
  if (rule) throw invalidOption(where, 'firstMembers', firstMembers, rule)
  return { id, incarnation, firstMembers, options }
}
