import type { NodeId } from '../replicated-log.ts'
import { votingGroups } from './configuration.ts'
import { drawnTimeoutMs } from './election-timeout.ts'
import type { RaftMessageOf } from './messages.ts'
import type { About, NodeState, RaftOutput } from './node-state.ts'
import { reachedByQuorum } from './quorum.ts'

/**
 * A `pre-candidate` collects PreVotes without raising its term (Raft thesis §9.6); a `candidate` has started a term
 * (§3.4).
 */
export type ElectionPhase = 'waiting' | 'asking' | 'standing'

/** Leader election on a node that is not the leader: the election timer, granting votes and collecting them. */
export class Election {
  readonly #state: NodeState
  readonly #seed: number
  #phase: ElectionPhase = 'waiting'
  /** Nodes that granted their vote or PreVote in the current phase. */
  #granted: readonly NodeId[] = []
  /** True once the candidacy is durable and RequestVote has been sent. */
  #isAnnounced = false
  #isAppointed = false
  /** True if a vote was granted and the reply is waiting for the write. */
  #owesVote = false
  #attempt = 0
  /** Last reset of the election timer. This and the following times are in `awakeMs`. */
  #quietSinceMs = 0
  #patienceMs: number
  #askedMs = 0
  #leaderHeardMs: number

  /** On the first start (`isFirstStart`) there is no leader to disrupt, so the first timeout is short. */
  constructor(state: NodeState, seed: number, isFirstStart: boolean) {
    this.#state = state
    this.#seed = seed
    const drawnMs = this.#drawnMs()
    this.#patienceMs = isFirstStart ? drawnMs - state.options.electionTimeoutMs : drawnMs
    this.#granted = [state.id]
    if (this.#hasMajority()) this.#patienceMs = 0
    this.#granted = []
    // Before a restart, the node may have granted a lease to a leader.
    this.#leaderHeardMs = isFirstStart ? Number.NEGATIVE_INFINITY : 0
  }

  get phase(): ElectionPhase {
    return this.#phase
  }

  get isWon(): boolean {
    return this.#phase === 'standing' && this.#isAnnounced && this.#hasMajority()
  }

  /**
   * Becomes a follower, on a new term or a new leader. The election timer is not reset: otherwise a candidate that
   * cannot win would keep delaying the nodes that can.
   */
  follow(): void {
    this.#phase = 'waiting'
    this.#granted = []
    this.#attempt = 0
    this.#patienceMs = this.#drawnMs()
    this.#owesVote = false
  }

  /** Makes the election timer expire at the next tick. */
  retry(): void {
    this.#patienceMs = 0
  }

  /** Becomes a follower after having been the leader. */
  stepDown(): void {
    this.follow()
    this.#quietSinceMs = this.#state.clock.awakeMs
  }

  heardLeader(): void {
    if (this.#phase !== 'waiting' || this.#leaderHeardMs === Number.NEGATIVE_INFINITY) this.follow()
    this.#leaderHeardMs = this.#state.clock.awakeMs
    this.#quietSinceMs = this.#leaderHeardMs
  }

  /**
   * Shortens the election timeout when the connection to the leader breaks, as it does at once on a crash. The
   * remaining time lets a live leader reconnect. With lease reads, the full timeout applies.
   */
  lostLeader(): void {
    const { electionTimeoutMs, heartbeatMs, leaseClockDriftPercent } = this.#state.options
    // Every failed reconnect is reported again; only the first report counts.
    const isKnown = this.#leaderHeardMs === Number.NEGATIVE_INFINITY
    if (this.#phase !== 'waiting' || isKnown || leaseClockDriftPercent > 0) return
    this.#leaderHeardMs = Number.NEGATIVE_INFINITY
    this.#quietSinceMs = this.#state.clock.awakeMs
    this.#patienceMs = heartbeatMs + (this.#drawnMs() - electionTimeoutMs) / 4
  }

  /** Returns true if the node should become a candidate. */
  tick(out: RaftOutput): boolean {
    const { clock, options } = this.#state
    if (clock.awakeMs - this.#quietSinceMs >= this.#patienceMs) return this.#losePatience(out)
    if (this.#phase !== 'waiting' && clock.awakeMs - this.#askedMs >= options.heartbeatMs) this.#ask(out)
    return false
  }

  get mayStand(): boolean {
    return this.#state.configuration.mayLead(this.#state.id)
  }

  /**
   * Becomes a candidate in the term just entered. `isTransfer`: the leader sent TimeoutNow, so voters ignore its lease.
   */
  stand(isAppointed: boolean): void {
    this.#begin('standing')
    this.#isAppointed = isAppointed
    this.#isAnnounced = false
    // There is no leader left to disrupt, so a split vote is retried after half the timeout.
    this.#patienceMs = this.#drawnMs() / 2
  }

  /** Abandons the campaign because a snapshot is about to replace the log. */
  withdraw(): void {
    if (this.#phase !== 'waiting') this.follow()
  }

  /**
   * Handles PreVote (§9.6). Granting one changes no state; it only keeps nodes that cannot win from raising the term.
   */
  preVoteRequested(from: NodeId, request: RaftMessageOf<'pre-vote-request'>, out: RaftOutput): void {
    if (this.#isUpToDate(request)) out.sendNow(from, { type: 'pre-vote-granted', term: request.term })
    else out.dropped('candidate log is behind')
  }

  /** Counts a PreVote. Returns true on a majority. */
  preVoteGranted(from: NodeId, out: RaftOutput): boolean {
    if (this.#phase === 'asking') this.#count(from)
    else out.dropped('late pre-vote')
    return this.#phase === 'asking' && this.#hasMajority()
  }

  /** Handles a RequestVote of the current term. */
  voteRequested(from: NodeId, request: RaftMessageOf<'vote-request'>, out: RaftOutput): void {
    const { votedFor } = this.#state
    if (votedFor !== undefined && votedFor !== from) out.dropped('already voted')
    else if (!this.#isUpToDate(request)) out.dropped('candidate log is behind')
    else {
      this.#state.voteFor(from)
      this.#owesVote = true
      this.#quietSinceMs = this.#state.clock.awakeMs
    }
  }

  voteGranted(from: NodeId, out: RaftOutput): void {
    if (this.#phase === 'standing' && this.#isAnnounced) this.#count(from)
    else out.dropped('late vote')
  }

  /**
   * Leader stickiness (Raft thesis §4.2.3): true within an election timeout of the last contact with the leader. The
   * node then grants no votes.
   */
  get isLoyal(): boolean {
    const { clock, options } = this.#state
    return options.preVote && clock.awakeMs - this.#leaderHeardMs < options.electionTimeoutMs
  }

  /** Sends the messages that were waiting for the hard state to be durable. */
  settle(out: RaftOutput): void {
    const state = this.#state
    if (!state.isHardStateDurable) return
    if (this.#owesVote) {
      this.#owesVote = false
      out.sendAfter(state.written, state.votedFor!, {
        type: 'vote-granted',
        claim: 'durable',
        term: state.term,
      })
    }
    if (this.#phase === 'standing' && !this.#isAnnounced) {
      this.#isAnnounced = true
      this.#count(state.id)
      this.#ask(out)
    }
  }

  fingerprint(about: About): string {
    for (const id of this.#granted) about(id, 'votes')
    const isLoyal = this.#phase === 'waiting' && this.isLoyal
    const flags = [isLoyal, this.#isAnnounced, this.#isAppointed, this.#owesVote]
    return `${this.#phase} ${flags}`
  }

  clone(state: NodeState): Election {
    const copy = new Election(state, this.#seed, false)
    copy.#phase = this.#phase
    copy.#granted = this.#granted
    copy.#isAnnounced = this.#isAnnounced
    copy.#isAppointed = this.#isAppointed
    copy.#owesVote = this.#owesVote
    copy.#attempt = this.#attempt
    copy.#quietSinceMs = this.#quietSinceMs
    copy.#patienceMs = this.#patienceMs
    copy.#askedMs = this.#askedMs
    copy.#leaderHeardMs = this.#leaderHeardMs
    return copy
  }

  #losePatience(out: RaftOutput): boolean {
    const state = this.#state
    this.#quietSinceMs = state.clock.awakeMs
    if (!this.mayStand) return false
    state.leader = undefined
    if (!state.options.preVote) return true
    this.#attempt++
    this.#begin('asking')
    this.#patienceMs = this.#drawnMs()
    this.#count(state.id)
    if (this.#hasMajority()) return true
    out.trace(`starts PreVote in term ${state.term}`)
    this.#ask(out)
    return false
  }

  #begin(phase: ElectionPhase): void {
    this.#phase = phase
    this.#granted = []
    this.#quietSinceMs = this.#state.clock.awakeMs
  }

  /**
   * Sends PreVote or RequestVote to the voters that have not granted it. Repeated every `heartbeatMs`, since a request
   * may be lost or arrive during a lease.
   */
  #ask(out: RaftOutput): void {
    const { id, term, log, written } = this.#state
    const position = { lastIndex: log.lastIndex, lastEpoch: log.lastEpoch }
    this.#askedMs = this.#state.clock.awakeMs
    for (const to of new Set(
      votingGroups(this.#state.members).flatMap((group) => group.map((member) => member.id)),
    )) {
      if (to === id || this.#granted.includes(to)) continue
      if (this.#phase === 'asking') out.sendNow(to, { type: 'pre-vote-request', term, ...position })
      else if (this.#isAnnounced)
        out.sendAfter(written, to, {
          type: 'vote-request',
          claim: 'durable',
          term,
          ...position,
          isAppointed: this.#isAppointed,
        })
    }
  }

  /** Election restriction (Raft thesis §3.6.1): the candidate's log must be at least as up to date as the voter's. */
  #isUpToDate({ lastIndex, lastEpoch }: { readonly lastIndex: number; readonly lastEpoch: number }): boolean {
    return this.#state.log.isCoveredBy(lastIndex, lastEpoch)
  }

  #count(from: NodeId): void {
    if (!this.#granted.includes(from)) this.#granted = [...this.#granted, from]
  }

  #hasMajority(): boolean {
    return (
      reachedByQuorum(votingGroups(this.#state.members), ({ id }) => (this.#granted.includes(id) ? 1 : 0)) >=
      1
    )
  }

  #drawnMs(): number {
    const { id, term, options } = this.#state
    return drawnTimeoutMs(options.electionTimeoutMs, this.#seed, id, term, this.#attempt)
  }
}
