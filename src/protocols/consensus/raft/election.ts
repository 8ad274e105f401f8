import { assert } from '../../../platform/base/index.ts'
import { randomizedTimeoutMs } from '../common/election-timeout.ts'
import type { About } from '../common/log-state.ts'
import { reachedByQuorum } from '../common/quorum.ts'
import type { NodeId } from '../members.ts'
import { votingGroups } from './membership/configuration.ts'
import type { NodeState, RaftOutput } from './node-state.ts'
import type { RoleView } from './views.ts'
import type { RaftMessageOf } from './wire/messages.ts'

/**
 * A `pre-candidate` collects PreVotes without raising its term (Raft thesis §9.6); a `candidate` has started a term
 * (§3.4).
 */
export type ElectionPhase = 'follower' | 'pre-candidate' | 'candidate'

/** Election timeouts that a node allows at most for the writes of other voters, after its own. */
const WRITE_TIMEOUTS_MAX = 4

/**
 * Leader election on a node that is not the leader: the election timer, granting votes and collecting them.
 *
 * An election needs two writes in sequence, which may take longer than any timeout. So a node whose vote is not durable
 * yet neither times out nor grants a PreVote, and a candidate that has timed out still counts the votes of its term.
 *
 * Invariants:
 * - votes are counted only after the node's vote for itself is durable;
 * - VoteGranted is sent only after the vote is durable, and to the node that has it.
 */
export class Election {
  readonly #state: NodeState
  readonly #seed: number
  #phase: ElectionPhase = 'follower'
  /** Nodes that granted their vote in the current term, and their PreVote since the last timeout. */
  #votes: readonly NodeId[] = []
  #preVotes: readonly NodeId[] = []
  /** True once the candidacy of the current term is durable and RequestVote has been sent. */
  #isAnnounced = false
  #isTransfer = false
  /** True if a vote was granted and the reply is waiting for the write. */
  #owesVote = false
  #attempt = 0
  /** Last reset of the election timer. This and the following times are in `awakeMs`. */
  #timerStartMs = 0
  #timeoutMs: number
  #requestedMs = 0
  #votedMs = 0
  #leaderContactMs: number

  /** On the first start (`isFirstStart`) there is no leader to disrupt, so the first timeout is short. */
  constructor(state: NodeState, seed: number, isFirstStart: boolean) {
    this.#state = state
    this.#seed = seed
    const randomTimeoutMs = this.#randomTimeoutMs()
    this.#timeoutMs = isFirstStart ? randomTimeoutMs - state.options.electionTimeoutMs : randomTimeoutMs
    if (this.#isMajority([state.id])) this.#timeoutMs = 0
    // Leader stickiness also holds across a restart: the node may have been in contact with a leader just before.
    this.#leaderContactMs = isFirstStart ? Number.NEGATIVE_INFINITY : 0
  }

  get phase(): ElectionPhase {
    return this.#phase
  }

  get view(): RoleView {
    const { monotonicMs, awakeMs } = this.#state.clock
    const expiresMs = monotonicMs + this.#timerStartMs + this.#timeoutMs - awakeMs
    const timer = Number.isFinite(expiresMs) ? { timeoutMs: this.#timeoutMs, expiresMs } : undefined
    return { votes: this.#votes, timer, matchIndexes: [] }
  }

  get isWon(): boolean {
    return this.#isAnnounced && this.#isMajority(this.#votes)
  }

  /**
   * Becomes a follower, on a new term or a new leader. The election timer is not reset: otherwise a candidate that
   * cannot win would keep delaying the nodes that can.
   */
  follow(): void {
    this.#phase = 'follower'
    this.#votes = []
    this.#preVotes = []
    this.#isAnnounced = false
    this.#attempt = 0
    this.#timeoutMs = this.#state.backoffFactor * this.#randomTimeoutMs()
    this.#owesVote = false
  }

  /** Makes the election timer expire at the next tick. */
  retry(): void {
    this.#timeoutMs = 0
  }

  /** Becomes a follower after having been the leader. */
  stepDown(): void {
    this.follow()
    this.#timerStartMs = this.#state.clock.awakeMs
  }

  leaderContacted(): void {
    if (this.#phase !== 'follower' || this.#leaderContactMs === Number.NEGATIVE_INFINITY) this.follow()
    // The backoff applies only within an election.
    if (this.#state.backoffFactor > 1) this.#timeoutMs = this.#randomTimeoutMs()
    this.#leaderContactMs = this.#state.clock.awakeMs
    this.#timerStartMs = this.#leaderContactMs
  }

  /**
   * Shortens the election timeout when the connection to the leader breaks, as it does at once on a crash. The
   * remaining time lets a live leader reconnect.
   */
  lostLeader(): void {
    const { electionTimeoutMs, heartbeatMs } = this.#state.options
    // Every failed reconnect is reported again; only the first report counts.
    const isKnown = this.#leaderContactMs === Number.NEGATIVE_INFINITY
    if (this.#phase !== 'follower' || isKnown) return
    this.#leaderContactMs = Number.NEGATIVE_INFINITY
    this.#timerStartMs = this.#state.clock.awakeMs
    this.#timeoutMs = heartbeatMs + (this.#randomTimeoutMs() - electionTimeoutMs) / 4
  }

  /** Returns true if the node should become a candidate. */
  tick(out: RaftOutput): boolean {
    const { clock, options } = this.#state
    if (this.#isVotePending && this.#state.leader === undefined) this.#postponeTimer()
    if (clock.awakeMs - this.#timerStartMs >= this.#timeoutMs) return this.#timeOut(out)
    if (this.#phase !== 'follower' && clock.awakeMs - this.#requestedMs >= options.heartbeatMs)
      this.#requestVotes(out)
    return false
  }

  get mayCampaign(): boolean {
    return this.#state.configuration.mayLead(this.#state.id)
  }

  /**
   * Becomes a candidate in the term just entered. `isTransfer`: the leader sent TimeoutNow, so voters ignore its lease.
   */
  campaign(isTransfer: boolean): void {
    this.#begin('candidate')
    this.#isTransfer = isTransfer
    this.#voted()
    // There is no leader left to disrupt, so a split vote is retried after half the timeout.
    this.#timeoutMs = (this.#state.backoffFactor * this.#randomTimeoutMs()) / 2
  }

  /** Abandons the campaign because a snapshot is about to replace the log. */
  withdraw(): void {
    if (this.#phase !== 'follower') this.follow()
  }

  /**
   * Handles PreVote (§9.6). Granting one changes no state; it only keeps nodes that cannot win from raising the term.
   */
  preVoteRequested(from: NodeId, request: RaftMessageOf<'PreVote'>, out: RaftOutput): void {
    if (this.#isVotePending) out.dropped('vote is not durable yet')
    else if (this.#isUpToDate(request)) out.sendNow(from, { type: 'PreVoteGranted', term: request.term })
    else out.dropped('candidate log is behind')
  }

  /** Counts a PreVote. Returns true on a majority. */
  preVoteGranted(from: NodeId, out: RaftOutput): boolean {
    if (this.#phase === 'pre-candidate') this.#preVotes = including(this.#preVotes, from)
    else out.dropped('late pre-vote')
    return this.#phase === 'pre-candidate' && this.#isMajority(this.#preVotes)
  }

  /** Handles a RequestVote of the current term. */
  voteRequested(from: NodeId, request: RaftMessageOf<'RequestVote'>, out: RaftOutput): void {
    const { votedFor } = this.#state
    if (votedFor !== undefined && votedFor !== from) out.dropped('already voted')
    else if (!this.#isUpToDate(request)) out.dropped('candidate log is behind')
    else {
      if (votedFor === undefined) this.#voted()
      this.#state.voteFor(from)
      this.#owesVote = true
      this.#timerStartMs = Math.max(this.#timerStartMs, this.#state.clock.awakeMs)
    }
  }

  voteGranted(from: NodeId, out: RaftOutput): void {
    if (this.#isAnnounced) this.#votes = including(this.#votes, from)
    else out.dropped('late vote')
  }

  /**
   * Leader stickiness (Raft thesis §4.2.3): true within an election timeout of the last contact with the leader. The
   * node then grants no votes.
   */
  get inLease(): boolean {
    const { clock, options } = this.#state
    return options.preVote && clock.awakeMs - this.#leaderContactMs < options.electionTimeoutMs
  }

  /** Sends the messages that were waiting for the hard state to be durable. */
  flush(out: RaftOutput): void {
    const state = this.#state
    if (!state.isHardStateDurable) return
    if (this.#owesVote) {
      assert(state.votedFor !== undefined, 'an owed vote is recorded')
      this.#owesVote = false
      out.sendAfter(state.written, state.votedFor, {
        type: 'VoteGranted',
        claim: 'durable',
        term: state.term,
      })
    }
    if (this.#phase === 'candidate' && !this.#isAnnounced) {
      assert(state.votedFor === state.id, 'a candidate has voted for itself')
      this.#isAnnounced = true
      this.#votes = [state.id]
      this.#requestVotes(out)
    }
  }

  fingerprint(about: About): string {
    for (const id of this.#votes) about(id, 'votes')
    for (const id of this.#preVotes) about(id, 'pre-votes')
    const inLease = this.#phase === 'follower' && this.inLease
    const flags = [inLease, this.#isAnnounced, this.#isTransfer, this.#owesVote]
    return `${this.#phase} ${flags}`
  }

  clone(state: NodeState): Election {
    const copy = new Election(state, this.#seed, false)
    copy.#phase = this.#phase
    copy.#votes = this.#votes
    copy.#preVotes = this.#preVotes
    copy.#isAnnounced = this.#isAnnounced
    copy.#isTransfer = this.#isTransfer
    copy.#owesVote = this.#owesVote
    copy.#attempt = this.#attempt
    copy.#timerStartMs = this.#timerStartMs
    copy.#timeoutMs = this.#timeoutMs
    copy.#requestedMs = this.#requestedMs
    copy.#votedMs = this.#votedMs
    copy.#leaderContactMs = this.#leaderContactMs
    return copy
  }

  /** True while this node's vote, for itself or another, waits for the disk. */
  get #isVotePending(): boolean {
    return this.#owesVote || (this.#phase === 'candidate' && !this.#isAnnounced)
  }

  #timeOut(out: RaftOutput): boolean {
    const state = this.#state
    this.#timerStartMs = state.clock.awakeMs
    if (!this.mayCampaign) return false
    state.leader = undefined
    if (!state.options.preVote) return true
    this.#attempt++
    this.#begin('pre-candidate')
    this.#timeoutMs = this.#randomTimeoutMs()
    this.#preVotes = [state.id]
    if (this.#isMajority(this.#preVotes)) return true
    out.trace(`starts PreVote in term ${state.term}`)
    this.#requestVotes(out)
    return false
  }

  #begin(phase: ElectionPhase): void {
    this.#phase = phase
    this.#timerStartMs = this.#state.clock.awakeMs
  }

  /** Notes this node's vote in a new term, for itself or another. */
  #voted(): void {
    const state = this.#state
    state.electionStarted()
    this.#votedMs = state.clock.awakeMs
    if (state.backoffFactor > 1) this.#timeoutMs = state.backoffFactor * this.#randomTimeoutMs()
  }

  /** Starts the timer only after the other voters can have written too, if their disks are half as fast as this one. */
  #postponeTimer(): void {
    const { clock, options } = this.#state
    const othersMs = Math.min(
      2 * (clock.awakeMs - this.#votedMs),
      WRITE_TIMEOUTS_MAX * options.electionTimeoutMs,
    )
    this.#timerStartMs = clock.awakeMs + othersMs
  }

  /**
   * Sends PreVote or RequestVote to the voters that have not granted it. Repeated every `heartbeatMs`, since a request
   * may be lost or arrive during a lease.
   */
  #requestVotes(out: RaftOutput): void {
    const { id, term, log, written } = this.#state
    const position = { lastLogIndex: log.lastIndex, lastLogTerm: log.lastEpoch }
    const granted = this.#phase === 'pre-candidate' ? this.#preVotes : this.#votes
    this.#requestedMs = this.#state.clock.awakeMs
    for (const to of new Set(
      votingGroups(this.#state.members).flatMap((group) => group.map((member) => member.id)),
    )) {
      if (to === id || granted.includes(to)) continue
      if (this.#phase === 'pre-candidate') out.sendNow(to, { type: 'PreVote', term, ...position })
      else if (this.#isAnnounced)
        out.sendAfter(written, to, {
          type: 'RequestVote',
          claim: 'durable',
          term,
          ...position,
          isTransfer: this.#isTransfer,
        })
    }
  }

  /** Election restriction (Raft thesis §3.6.1): the candidate's log must be at least as up to date as the voter's. */
  #isUpToDate({ lastLogIndex, lastLogTerm }: RaftMessageOf<'PreVote' | 'RequestVote'>): boolean {
    return this.#state.log.isCoveredBy(lastLogIndex, lastLogTerm)
  }

  #isMajority(ids: readonly NodeId[]): boolean {
    return reachedByQuorum(votingGroups(this.#state.members), ({ id }) => (ids.includes(id) ? 1 : 0)) >= 1
  }

  #randomTimeoutMs(): number {
    const { id, term, options } = this.#state
    return randomizedTimeoutMs(options.electionTimeoutMs, this.#seed, id, term, this.#attempt)
  }
}

function including(ids: readonly NodeId[], id: NodeId): readonly NodeId[] {
  return ids.includes(id) ? ids : [...ids, id]
}
