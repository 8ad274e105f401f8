import { BACKOFF_FACTOR_MAX } from '../common/log-state.ts'
import { reachedByQuorum } from '../common/quorum.ts'
import type { NodeId } from '../members.ts'
import type { ServerState, ZabMessageOf } from './messages.ts'
import type { ZabOutput, ZabState } from './zab-state.ts'
import { compareHistories, type HistorySummary } from './zxid.ts'

/** A vote for the member of rank `leader`, with that member's history. */
interface Vote extends HistorySummary {
  readonly leader: number
}

/** The lowest vote, which every other one replaces. */
const ABSTENTION: Vote = { leader: 0, currentEpoch: 0, lastZxid: { epoch: 0, index: 0 } }

/**
 * Fast Leader Election, the leader oracle of ZAB. Each node votes for the most recent history that it knows of, and
 * follows that node once a quorum has the same vote. Nothing is persisted: discovery verifies the result, so a wrong
 * one costs only time.
 *
 * Votes are relayed, so a node that few others can reach could win every election and never lead. Such a node abstains:
 * it still supports other candidates, but does not offer its own history.
 */
export class Election {
  readonly #state: ZabState
  #serverState: ServerState = 'LOOKING'
  /** The logical clock of elections. 0 until the node has voted. */
  #round = 0
  #vote: Vote
  /** The rank that each member votes for in this round, by rank. */
  #votes: readonly (number | undefined)[] = []
  /** Times in `awakeMs`: the last broadcast of the vote, and since when it has had a quorum. */
  #sentMs = 0
  #quorumMs: number | undefined
  /** Time of each member's last notification by rank, and the end of an abstention after a failure to lead. */
  #notifiedMs: readonly number[]
  #abstainsUntilMs = 0

  constructor(state: ZabState, original?: Election) {
    this.#state = state
    this.#vote = original ? original.#vote : this.#ownVote()
    this.#notifiedMs = original ? original.#notifiedMs : state.group.ids.map(() => 0)
    if (!original) return
    this.#abstainsUntilMs = original.#abstainsUntilMs
    this.#serverState = original.#serverState
    this.#round = original.#round
    this.#votes = original.#votes
    this.#sentMs = original.#sentMs
    this.#quorumMs = original.#quorumMs
  }

  get serverState(): ServerState {
    return this.#serverState
  }

  get round(): number {
    return this.#round
  }

  /** The member that this node votes for, or has elected. */
  get candidate(): NodeId {
    return this.#state.group.ids[this.#vote.leader]!
  }

  /** Starts a new round with a vote for this node. */
  look(out: ZabOutput): void {
    this.#enterRound(this.#round + 1, out)
    this.#vote = this.#ownVote()
    this.flush(out)
  }

  /** Starts a new round after this node could not get a quorum to follow it. Its messages may not be arriving. */
  failedToLead(out: ZabOutput): void {
    const { clock, options, backoffFactor } = this.#state
    if (backoffFactor === BACKOFF_FACTOR_MAX)
      this.#abstainsUntilMs = clock.awakeMs + options.electionTimeoutMs
    this.look(out)
  }

  /** Votes once the node's writes have completed. A node whose disk is stuck could otherwise win every election. */
  flush(out: ZabOutput): void {
    if (this.#serverState !== 'LOOKING' || this.#round === 0 || !this.#state.isDurable) return
    const offer = this.#offer()
    // An offer above the current vote means that an abstention has ended.
    if (this.#hasVoted && compareVotes(offer, this.#vote) <= 0) return
    this.#castVote(offer, out)
    this.#count(out)
  }

  /** Makes this node the prospective leader in a new round, which the others join when they are notified. */
  takeOver(out: ZabOutput): void {
    this.#round++
    this.#decide(this.#ownVote(), out)
  }

  tick(out: ZabOutput): void {
    if (this.#serverState !== 'LOOKING' || !this.#state.isDurable) return
    const { clock, options } = this.#state
    if (this.#round === 0) this.look(out)
    // The wait lets a better vote arrive, which would otherwise make discovery fail.
    else if (this.#quorumMs !== undefined) {
      if (clock.awakeMs - this.#quorumMs >= options.heartbeatMs) this.#decide(this.#vote, out)
    } else if (clock.awakeMs - this.#sentMs >= options.heartbeatMs) this.#broadcast(out)
  }

  notified(from: NodeId, notification: ZabMessageOf<'NOTIFICATION'>, out: ZabOutput): void {
    const { state, round, leader } = notification
    const { ids } = this.#state.group
    const isLooking = this.#serverState === 'LOOKING'
    this.#notifiedMs = this.#notifiedMs.with(ids.indexOf(from), this.#state.clock.awakeMs)
    if (leader >= ids.length || (state === 'LEADING' && ids[leader] !== from))
      out.dropped('an impossible vote')
    else if (state === 'LEADING') {
      if (!isLooking && round <= this.#round) return
      this.#round = round
      this.#decide(notification, out)
    } else if (isLooking && !this.#state.isDurable) out.dropped('writes are pending')
    else if (state === 'FOLLOWING') {
      if (isLooking && round === this.#round) this.#record(from, leader, out)
    } else if (isLooking || (from === this.candidate && round > this.#round))
      this.#consider(from, notification, out)
    // A node that has a leader does not vote, so one that has lost contact cannot depose that leader.
    else this.#notify(from, out)
  }

  fingerprint(): string {
    const { leader, currentEpoch, lastZxid } = this.#vote
    const vote = [leader, currentEpoch, lastZxid.epoch, lastZxid.index]
    return `${this.#serverState} ${this.#round} ${vote} ${this.#votes}`
  }

  get #hasVoted(): boolean {
    const { id, group } = this.#state
    return this.#votes[group.ids.indexOf(id)] !== undefined
  }

  /** Handles the vote of a node that is looking too. */
  #consider(from: NodeId, vote: ZabMessageOf<'NOTIFICATION'>, out: ZabOutput): void {
    if (vote.round > this.#round) {
      this.#enterRound(vote.round, out)
      const own = this.#offer()
      this.#vote = own
      if (!this.#state.isDurable) return
      this.#castVote(compareVotes(vote, own) > 0 ? vote : own, out)
    } else if (vote.round < this.#round || compareVotes(vote, this.#vote) < 0) this.#notify(from, out)
    else if (compareVotes(vote, this.#vote) > 0) this.#castVote(vote, out)
    if (vote.round === this.#round) this.#record(from, vote.leader, out)
  }

  #enterRound(round: number, out: ZabOutput): void {
    out.trace(`is LOOKING in round ${round}`)
    // Notifications are sent only during an election, so each member gets a timeout to send its first.
    if (this.#serverState !== 'LOOKING')
      this.#notifiedMs = this.#notifiedMs.map(() => this.#state.clock.awakeMs)
    this.#serverState = 'LOOKING'
    this.#round = round
    this.#votes = this.#state.group.ids.map(() => undefined)
  }

  #castVote({ leader, currentEpoch, lastZxid }: Vote, out: ZabOutput): void {
    const { id, group } = this.#state
    this.#vote = { leader, currentEpoch, lastZxid }
    this.#votes = this.#votes.with(group.ids.indexOf(id), leader)
    this.#quorumMs = undefined
    this.#broadcast(out)
  }

  #record(from: NodeId, leader: number, out: ZabOutput): void {
    if (this.#round === 0) return
    this.#votes = this.#votes.with(this.#state.group.ids.indexOf(from), leader)
    this.#count(out)
  }

  #count(out: ZabOutput): void {
    const { clock, group } = this.#state
    const agreeing = this.#votes.filter((leader) => leader === this.#vote.leader).length
    if (agreeing === group.ids.length) this.#decide(this.#vote, out)
    else this.#quorumMs = agreeing >= group.quorum ? (this.#quorumMs ?? clock.awakeMs) : undefined
  }

  #decide({ leader, currentEpoch, lastZxid }: Vote, out: ZabOutput): void {
    this.#vote = { leader, currentEpoch, lastZxid }
    this.#votes = []
    this.#state.electionStarted()
    this.#serverState = this.candidate === this.#state.id ? 'LEADING' : 'FOLLOWING'
    out.trace(this.#serverState === 'LEADING' ? 'is LEADING' : `is FOLLOWING ${this.candidate}`)
    if (this.#serverState === 'LEADING') this.#broadcast(out)
  }

  #broadcast(out: ZabOutput): void {
    this.#sentMs = this.#state.clock.awakeMs
    for (const to of this.#state.group.others) this.#notify(to, out)
  }

  #notify(to: NodeId, out: ZabOutput): void {
    out.sendNow(to, { type: 'NOTIFICATION', state: this.#serverState, round: this.#round, ...this.#vote })
  }

  /** The node's vote before it knows a better one: for itself, unless it cannot expect a quorum to follow it. */
  #offer(): Vote {
    const { id, group, clock, options } = this.#state
    const contactsMs = this.#notifiedMs.with(group.ids.indexOf(id), clock.awakeMs)
    const isCutOff = clock.awakeMs - reachedByQuorum([contactsMs], (ms) => ms) >= options.electionTimeoutMs
    return isCutOff || clock.awakeMs < this.#abstainsUntilMs ? ABSTENTION : this.#ownVote()
  }

  #ownVote(): Vote {
    const { id, group, currentEpoch, lastZxid } = this.#state
    return { leader: group.ids.indexOf(id), currentEpoch, lastZxid }
  }
}

/** Orders votes by current epoch, last zxid and id. */
function compareVotes(a: Vote, b: Vote): number {
  return compareHistories(a, b) || a.leader - b.leader
}
