import { rejectProposal } from '../../common/proposals.ts'
import type { Members } from '../../members.ts'
import type { Entry, LogIndex, RequestId } from '../../replicated-log.ts'
import type { NodeState, RaftOutput } from '../node-state.ts'
import type { Replication } from '../replication.ts'
import { CatchUp } from './catch-up.ts'
import { type MembersTarget, nextMembers, violatedRule } from './members-change.ts'

/** Number of election timeouts after which the leader stops waiting for an unresponsive new member. */
const UNRESPONSIVE_TIMEOUTS = 10

interface Change {
  readonly id: RequestId
  readonly target: MembersTarget
  readonly catchUp: CatchUp
}

/** Drives a membership change on the leader, one committed configuration entry at a time. */
export class MembersChanger {
  readonly #state: NodeState
  readonly #replication: Replication
  #change: Change | undefined

  constructor(state: NodeState, replication: Replication) {
    this.#state = state
    this.#replication = replication
  }

  begin(id: RequestId, target: MembersTarget, out: RaftOutput): void {
    const { clock, configuration, log, members, options } = this.#state
    const isBusy = this.#change !== undefined || !configuration.isCommitted || members.outgoing.length > 0
    const rule = violatedRule(target)
    if (isBusy) rejectProposal(id, 'another membership change is in progress', out)
    else if (rule) rejectProposal(id, `a group needs ${rule}`, out)
    else if (nextMembers(members, target, () => true) === 'arrived')
      out.proposalEnded(id, { type: 'committed', index: configuration.committed.index as LogIndex })
    else {
      const catchUp = new CatchUp(log.lastIndex, clock.awakeMs, options.electionTimeoutMs)
      this.#change = { id, target, catchUp }
    }
  }

  /** The configuration to append now, if any. Also completes a joint consensus that an earlier leader began. */
  next(): Members | undefined {
    const { configuration, members } = this.#state
    if (!configuration.isCommitted) return undefined
    const next = nextMembers(members, this.#change?.target ?? members, () => this.#change!.catchUp.isDone)
    return typeof next === 'string' ? undefined : next
  }

  /** Registers the change's last entry as a proposal, so that the request completes when that entry commits. */
  appended(members: Members, entry: Entry): void {
    if (!this.#change || nextMembers(members, this.#change.target, () => true) !== 'arrived') return
    this.#state.proposals.add(this.#change.id, entry)
    this.#change = undefined
  }

  /**
   * Monitors the catch-up of new members, and aborts the change if they are unresponsive or too slow (Raft thesis
   * §4.2.1).
   */
  watch(out: RaftOutput): void {
    if (!this.#change) return
    const { clock, log, members, options } = this.#state
    const { target, catchUp, id } = this.#change
    const added = target.voters
      .filter((voter) => !members.voters.some((member) => member.id === voter.id))
      .map((voter) => this.#replication.peer(voter.id))
      .filter((peer) => peer !== undefined)
    const silent = added.find(
      ({ lastAckMs }) => clock.awakeMs - lastAckMs >= UNRESPONSIVE_TIMEOUTS * options.electionTimeoutMs,
    )
    const matchIndex = Math.min(log.lastIndex, ...added.map((peer) => peer.matchIndex))
    catchUp.advance(matchIndex, log.lastIndex, clock.awakeMs)
    if (silent) this.#giveUp(id, `${silent.id} does not answer, and stays a learner`, out)
    else if (catchUp.isTooSlow)
      this.#giveUp(id, 'the new members catch up too slowly, and stay learners', out)
  }

  stepDown(out: RaftOutput): void {
    if (this.#change) this.#giveUp(this.#change.id, 'the leader changed during the membership change', out)
  }

  fingerprint(): string {
    return this.#change ? `${this.#change.id} ${this.#change.catchUp.isDone}` : ''
  }

  clone(state: NodeState, replication: Replication): MembersChanger {
    const copy = new MembersChanger(state, replication)
    copy.#change = this.#change && { ...this.#change, catchUp: this.#change.catchUp.clone() }
    return copy
  }

  #giveUp(id: RequestId, reason: string, out: RaftOutput): void {
    this.#change = undefined
    out.proposalEnded(id, { type: 'unknown', reason })
  }
}
