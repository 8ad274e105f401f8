import { assert } from '../../../../platform/base/index.ts'
import type { Member, Members, NodeId } from '../../members.ts'

export interface MembersAt {
  /** Index of the configuration entry; 0 for the bootstrap configuration. */
  readonly index: number
  readonly members: Members
}

/**
 * The membership configuration according to this node's log. A change takes effect when its entry is appended,
 * committed or not (Raft thesis §4.1), and is undone if the entry is truncated.
 *
 * Invariants:
 * - the indices increase from the committed configuration through the pending ones;
 * - the committed configuration is replaced only by a later one.
 */
export class Configuration {
  #committed: MembersAt
  /** Configurations in the log that are not known to be committed, oldest first. A leader appends one at a time. */
  #pending: readonly MembersAt[] = []

  constructor(committed: MembersAt) {
    this.#committed = committed
  }

  get latest(): MembersAt {
    return this.#pending.at(-1) ?? this.#committed
  }

  /** The last committed configuration. It is kept in the hard state, because its entry may be compacted. */
  get committed(): MembersAt {
    return this.#committed
  }

  get isCommitted(): boolean {
    return this.#pending.length === 0
  }

  /** True for a member, including one whose removal is not committed yet. */
  knows(id: NodeId): boolean {
    return isOneOf(this.latest.members, id) || isOneOf(this.#committed.members, id)
  }

  isVoter(id: NodeId): boolean {
    return isVoterOf(this.latest.members, id)
  }

  /**
   * True if the node may become a candidate. A removed voter may until its removal is committed: it can be the only
   * node with that entry, in which case no other node can win (Raft thesis §4.2.2).
   */
  mayLead(id: NodeId): boolean {
    return this.isVoter(id) || isVoterOf(this.#committed.members, id)
  }

  append(index: number, members: Members): void {
    // After InstallSnapshot, the committed configuration may be newer than the log.
    if (index <= this.#committed.index) return
    assert(index > this.latest.index, 'a configuration follows the latest one')
    this.#pending = [...this.#pending, { index, members }]
  }

  truncateAfter(index: number): void {
    if (this.#pending.length > 0) this.#pending = this.#pending.filter((each) => each.index <= index)
  }

  /** Drops the uncommitted configurations when a snapshot replaces the log. */
  forgetPending(): void {
    this.#pending = []
  }

  /** Returns true if the committed configuration changed; it must be persisted before its entry is delivered. */
  commitTo(index: number): boolean {
    const committed = this.#pending.filter((each) => each.index <= index).at(-1)
    if (!committed) return false
    this.#committed = committed
    this.#pending = this.#pending.filter((each) => each.index > index)
    return true
  }

  /** Adopts the committed configuration that came with a snapshot. Returns true if it is newer. */
  adopt(offered: MembersAt): boolean {
    if (offered.index <= this.#committed.index) return false
    this.#committed = offered
    this.#pending = this.#pending.filter((each) => each.index > offered.index)
    return true
  }

  /** Indices suffice: the entries determine the members. */
  fingerprint(): string {
    return `${this.#committed.index}/${this.#pending.map(({ index }) => index)}`
  }

  clone(): Configuration {
    const copy = new Configuration(this.#committed)
    copy.#pending = this.#pending
    return copy
  }
}

/** The voter sets that each need a majority: two during joint consensus, otherwise one. */
export function votingGroups({ voters, outgoing }: Members): readonly (readonly Member[])[] {
  return outgoing.length > 0 ? [voters, outgoing] : [voters]
}

/** All voters and learners, without duplicates. */
export function allMembers({ voters, outgoing, learners }: Members): readonly Member[] {
  const all = [...voters, ...outgoing, ...learners]
  return all.filter(({ id }, index) => all.findIndex((other) => other.id === id) === index)
}

function isVoterOf(members: Members, id: NodeId): boolean {
  return votingGroups(members).some((group) => group.some((member) => member.id === id))
}

function isOneOf({ voters, outgoing, learners }: Members, id: NodeId): boolean {
  const isIt = (member: Member): boolean => member.id === id
  return voters.some(isIt) || outgoing.some(isIt) || learners.some(isIt)
}
