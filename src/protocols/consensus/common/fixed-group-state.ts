import { assert, invalidOption, stringOption, wholeNumberOption } from '../../../platform/base/index.ts'
import type { Member, Members, NodeId } from '../members.ts'
import type { RecoveredState } from '../recovered-state.ts'
import type { LocalOutput, SnapshotPosition } from '../replicated-log.ts'
import type { LogOptions } from './log-options.ts'
import { type About, LogState } from './log-state.ts'

/** The setup of a node whose group never changes its members. */
export interface FixedGroupSetup<Options> {
  readonly id: NodeId
  /**
   * A random integer below 2^53, different at every start. It seeds the timeouts, and distinguishes responses to this
   * process from those to an earlier one.
   */
  readonly incarnation: number
  /** All members, including this node: at most 31, and the same on every node at every start. */
  readonly members: readonly Member[]
  readonly options?: Options
}

/** The members of a fixed group, as one of them sees them. */
export interface FixedGroup {
  readonly id: NodeId
  readonly incarnation: number
  readonly members: Members
  /** All ids in ascending order. A member's rank is its position here. */
  readonly ids: readonly NodeId[]
  readonly others: readonly NodeId[]
  /** Size of a majority. */
  readonly quorum: number
}

/** Sets of members are bit masks. */
const MEMBERS_MAX = 31
/** Election timeouts for which a deposed leader waits to learn the outcome of its proposals. */
const PROPOSAL_TIMEOUTS = 8

/** Checks the setup of the protocol `where`. Throws `OPTION_INVALID`. */
export function fixedGroup(where: string, setup: FixedGroupSetup<unknown>): FixedGroup {
  const id = stringOption(where, 'id', setup.id, '') as NodeId
  const incarnation = wholeNumberOption(where, 'incarnation', setup.incarnation, 0, 0)
  const ids = Array.isArray(setup.members) ? setup.members.map((member: Member) => member.id).sort() : []
  if (!ids.includes(id) || new Set(ids).size < ids.length || ids.length > MEMBERS_MAX)
    throw invalidOption(
      where,
      'members',
      ids.join(', '),
      `up to ${MEMBERS_MAX} distinct members, including ${id}`,
    )
  return {
    id,
    incarnation,
    members: { voters: setup.members, outgoing: [], learners: [] },
    ids,
    others: ids.filter((other) => other !== id),
    quorum: Math.floor(ids.length / 2) + 1,
  }
}

/**
 * The state of a node in a group with fixed members, as ZAB and Multi-Paxos have.
 *
 * Invariants:
 * - one snapshot is installed at a time, and it is beyond the commit index.
 */
export abstract class FixedGroupState<
  Options extends Required<LogOptions> = Required<LogOptions>,
> extends LogState<Options> {
  readonly group: FixedGroup
  /** Index of the snapshot that is being installed, or 0. Nothing else changes the log meanwhile. */
  #installingIndex = 0
  #hasReportedMembers = false
  /** Time at which this node last led, in `awakeMs`. */
  #ledMs = 0

  constructor(group: FixedGroup, options: Options, from: RecoveredState | FixedGroupState<Options>) {
    super(group.id, options, from)
    this.group = group
    if (!(from instanceof FixedGroupState)) return
    this.#installingIndex = from.#installingIndex
    this.#hasReportedMembers = from.#hasReportedMembers
    this.#ledMs = from.#ledMs
  }

  get isInstalling(): boolean {
    return this.#installingIndex > 0
  }

  /** Starts to replace the log with a snapshot. All changes must have been saved. */
  install(snapshot: SnapshotPosition, out: LocalOutput): void {
    assert(!this.isInstalling && snapshot.index > this.commitIndex, 'one new snapshot is installed at a time')
    this.#installingIndex = snapshot.index
    this.endDelivery()
    out.installSnapshot(snapshot)
  }

  installed(snapshot: SnapshotPosition, out: LocalOutput): void {
    assert(
      this.#installingIndex === snapshot.index,
      `the installed snapshot is the requested one, not ${snapshot.index}`,
    )
    this.#installingIndex = 0
    this.resetToSnapshot(snapshot)
    this.proposals.abandon(snapshot.index, 'a snapshot replaced the log', out)
    out.trace(`installed the snapshot at index ${snapshot.index}`)
  }

  /** Runs after every input: persists changes, delivers committed entries and settles a former leader's proposals. */
  flush(out: LocalOutput): void {
    if (!this.#hasReportedMembers) out.membersChanged(this.group.members)
    this.#hasReportedMembers = true
    this.save(out)
    this.deliver(out)
    const { clock, log, options, proposals } = this
    if (this.leader === this.id) this.#ledMs = clock.awakeMs
    if (proposals.isEmpty || this.isInstalling) return
    proposals.rejectBefore(log.epochAt(this.deliveredIndex) ?? 0, out)
    if (clock.awakeMs - this.#ledMs >= PROPOSAL_TIMEOUTS * options.electionTimeoutMs)
      proposals.abandon(Number.POSITIVE_INFINITY, 'no later leader reported the outcome', out)
  }

  /** The reason for rejecting a request that only the leader accepts. */
  get notLeaderReason(): string {
    return this.leader === undefined ? 'no leader' : `${this.leader} leads`
  }

  override fingerprint(about: About): string {
    return `${super.fingerprint(about)} ${this.#installingIndex}`
  }
}
