import type { Member, Members } from '../members.ts'
import type { NodeId } from '../replicated-log.ts'

export interface MembersAt {
  /** The entry that brought them; 0 for those of the first start. */
  readonly index: number
  readonly members: Members
}

/**
 * Who takes part, as this node's log says: a change is in force as soon as its entry is in the log, committed or not
 * (Raft thesis §4.1), and out of force if the entry is withdrawn.
 */
export class Configuration {
  #committed: MembersAt
  /** In the log and not known to be committed, oldest first. A leader allows itself one. */
  #pending: readonly MembersAt[] = []

  constructor(committed: MembersAt) {
    this.#committed = committed
  }

  get latest(): MembersAt {
    return this.#pending.at(-1) ?? this.#committed
  }

  /** What the hard state holds: after a restart, entries up to here may be gone into a snapshot. */
  get committed(): MembersAt {
    return this.#committed
  }

  get isCommitted(): boolean {
    return this.#pending.length === 0
  }

  /** Whether it takes part, or does so until its removal is committed. */
  knows(id: NodeId): boolean {
    return isOneOf(this.latest.members, id) || isOneOf(this.#committed.members, id)
  }

  isVoter(id: NodeId): boolean {
    return isVoterOf(this.latest.members, id)
  }

  /**
   * Whether this node stands for election. One that is removed does until that is committed: it may be the only one
   * that has the entry, and then nobody else can win (Raft thesis §4.2.2).
   */
  mayLead(id: NodeId): boolean {
    return this.isVoter(id) || isVoterOf(this.#committed.members, id)
  }

  append(index: number, members: Members): void {
    // After a peer's snapshot the committed members may be newer than the log, which then catches up with them.
    if (index > this.#committed.index) this.#pending = [...this.#pending, { index, members }]
  }

  truncateAfter(index: number): void {
    if (this.#pending.length > 0) this.#pending = this.#pending.filter((each) => each.index <= index)
  }

  /** The log is gone, and a snapshot has taken its place. What was not known to be committed never was. */
  forgetPending(): void {
    this.#pending = []
  }

  /** True if the committed members are others now: they belong into the hard state before they are delivered. */
  commitTo(index: number): boolean {
    const committed = this.#pending.filter((each) => each.index <= index).at(-1)
    if (!committed) return false
    this.#committed = committed
    this.#pending = this.#pending.filter((each) => each.index > index)
    return true
  }

  /** Takes over what a snapshot's sender knows to be committed. True if that was news. */
  adopt(offered: MembersAt): boolean {
    if (offered.index <= this.#committed.index) return false
    this.#committed = offered
    this.#pending = this.#pending.filter((each) => each.index > offered.index)
    return true
  }

  /** The members themselves are in the entries of these indices. */
  fingerprint(): string {
    return `${this.#committed.index}/${this.#pending.map(({ index }) => index)}`
  }

  clone(): Configuration {
    const copy = new Configuration(this.#committed)
    copy.#pending = this.#pending
    return copy
  }
}

/** Those whose majorities decide: two groups while a change is under way. */
export function votingGroups({ voters, outgoing }: Members): readonly (readonly Member[])[] {
  return outgoing.length > 0 ? [voters, outgoing] : [voters]
}

/** Everybody who gets entries, each once. */
export function everyone({ voters, outgoing, learners }: Members): readonly Member[] {
  const all = [...voters, ...outgoing, ...learners]
  return all.filter(({ id }, place) => all.findIndex((other) => other.id === id) === place)
}

function isVoterOf(members: Members, id: NodeId): boolean {
  return votingGroups(members).some((group) => group.some((member) => member.id === id))
}

function isOneOf({ voters, outgoing, learners }: Members, id: NodeId): boolean {
  const isIt = (member: Member): boolean => member.id === id
  return voters.some(isIt) || outgoing.some(isIt) || learners.some(isIt)
}
