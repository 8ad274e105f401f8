import {
  firstMismatch,
  type Members,
  type NodeId,
  reachedByQuorum,
} from '../../../src/protocols/consensus/index.ts'
import {
  type DurableView,
  type RaftMessage,
  type RaftView,
  votingGroups,
} from '../../../src/protocols/consensus/raft/index.ts'

interface Commit {
  /** Term of the leader that committed the entry; it may be later than the entry's own term. */
  readonly term: number
  readonly index: number
  readonly epoch: number
}

interface Leadership {
  readonly leader: NodeId
  /** Index of the leader's first entry. */
  readonly firstIndex: number
  readonly lastIndex: number
  /** Index of the current configuration entry. */
  readonly membersIndex: number
}

/**
 * Checks Raft's safety properties (listed in `docs/internals/raft.md`) for the simulator, the explorer and the lab.
 * Most checks are cheap enough to run after every step.
 */
export class RaftInvariants {
  readonly #violated: (invariant: string, detail: string) => void
  readonly #diskOf: (id: NodeId) => DurableView
  // These fields are immutable values, so copying the checker is cheap.
  /** By term. */
  #leaderships: ReadonlyMap<number, Leadership> = new Map()
  /** By term and voter. */
  #votes: ReadonlyMap<string, NodeId> = new Map()
  /** The last commit of each term, in index order. */
  #commits: readonly Commit[] = []

  constructor(violated: (invariant: string, detail: string) => void, diskOf: (id: NodeId) => DurableView) {
    this.#violated = violated
    this.#diskOf = diskOf
  }

  /** Number of terms that had a leader. */
  get leaderships(): number {
    return this.#leaderships.size
  }

  /** Runs after every step of a node. */
  stepped(node: RaftView): void {
    if (node.leader !== node.id) return
    const { id, term, log, commitIndex } = node
    if (commitIndex > (this.#commits.at(-1)?.index ?? 0)) this.#committed(node)
    const leadership = this.#leaderships.get(term)
    if (!leadership) this.#checkCompleteness(node)
    else if (leadership.leader !== id)
      this.#violated('Election Safety', `${leadership.leader} and ${id} in term ${term}`)
    else if (log.lastIndex < leadership.lastIndex)
      this.#violated(
        'Leader Append-Only',
        `${id} in term ${term}: ${leadership.lastIndex} to ${log.lastIndex}`,
      )
    const membersIndex = node.configuration.latest.index
    if (
      leadership &&
      membersIndex !== leadership.membersIndex &&
      commitIndex < Math.max(leadership.firstIndex, leadership.membersIndex)
    )
      this.#violated('one membership change at a time', `${id} in term ${term}, entry ${membersIndex}`)
    if (leadership?.lastIndex === log.lastIndex) return
    const firstIndex = leadership?.firstIndex ?? log.lastIndex
    this.#leaderships = new Map(this.#leaderships).set(term, {
      leader: id,
      firstIndex,
      lastIndex: log.lastIndex,
      membersIndex,
    })
  }

  /** Checks a durable acknowledgement against the sender's disk when it is sent. */
  claimed(from: NodeId, to: NodeId, claim: RaftMessage): void {
    const disk = this.#diskOf(from)
    if (disk.term < claim.term)
      this.#violated('a term is durable before it is sent', `${from}: ${claim.term}`)
    if (claim.type === 'VoteGranted' || claim.type === 'RequestVote') {
      const key = `${claim.term} ${from}`
      const candidate = claim.type === 'VoteGranted' ? to : from
      const earlier = this.#votes.get(key) ?? candidate
      if (!this.#votes.has(key)) this.#votes = new Map(this.#votes).set(key, candidate)
      if (earlier !== candidate || (disk.term === claim.term && disk.votedFor !== candidate))
        this.#violated('one durable vote per term', `${from} in term ${claim.term}: ${earlier}, ${candidate}`)
    } else if (claim.type === 'AppendEntriesAck' && claim.matchIndex > disk.lastIndex)
      this.#violated('acknowledged entries are durable', `${from}: ${claim.matchIndex} of ${disk.lastIndex}`)
  }

  /** Checks that two successive configurations share a voter set, so that their majorities overlap. */
  membersFollowed(before: Members, after: Members): void {
    const shown = (members: Members): string[] =>
      votingGroups(members).map((group) => `${group.map(({ id }) => id).sort()}`)
    if (!shown(before).some((group) => shown(after).includes(group)))
      this.#violated(
        'majorities of successive configurations overlap',
        `${shown(before)} and ${shown(after)}`,
      )
  }

  /**
   * Log Matching: logs that agree on an entry agree on all earlier ones. It runs for every pair of nodes, so only
   * periodically.
   */
  compared(one: RaftView, other: RaftView): void {
    const index = firstMismatch(one.log, other.log)
    if (index !== undefined)
      this.#violated('Log Matching', `${one.id} and ${other.id} differ in ${index}, not in ${index + 1}`)
  }

  copy(
    violated: (invariant: string, detail: string) => void,
    diskOf: (id: NodeId) => DurableView,
  ): RaftInvariants {
    const copy = new RaftInvariants(violated, diskOf)
    copy.#leaderships = this.#leaderships
    copy.#votes = this.#votes
    copy.#commits = this.#commits
    return copy
  }

  /** Leader Completeness, checked against the entries committed in earlier terms. */
  #checkCompleteness({ id, term, log }: RaftView): void {
    const last = this.#commits.filter((commit) => commit.term < term).at(-1)
    if (last && last.index > log.baseIndex && log.epochAt(last.index) !== last.epoch)
      this.#violated('Leader Completeness', `${id} in term ${term} lacks ${last.index}@${last.epoch}`)
  }

  #committed({ id, term, log, commitIndex, configuration }: RaftView): void {
    const epoch = log.epochAt(commitIndex)!
    const earlier = this.#commits.filter((commit) => commit.term !== term)
    this.#commits = [...earlier, { term, index: commitIndex, epoch }].sort(
      (one, other) => one.index - other.index,
    )
    const hasIt = (member: { readonly id: NodeId }): number =>
      this.#diskOf(member.id).has(commitIndex, epoch) ? 1 : 0
    // The step may have appended a new configuration after counting, or counted with an uncommitted one.
    const { latest, committed } = configuration
    const isOnMajority = [latest, committed].some(
      ({ members }) => reachedByQuorum(votingGroups(members), hasIt) >= 1,
    )
    if (!isOnMajority)
      this.#violated('committed entries are durable on a majority', `${commitIndex}@${epoch} by ${id}`)
  }
}
