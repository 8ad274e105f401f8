import {
  BackgroundTask,
  describeError,
  isFenbuError,
  type TaskWorld,
  withTimeout,
} from '../../../../platform/base/index.ts'
import type { Member, Members, NodeId } from '../../../../protocols/consensus/index.ts'
import { clusterError } from '../../errors.ts'
import type { Replica } from '../../replica.ts'
import { membersOf } from '../admin.ts'

/** The part of a replica that a cluster node uses. */
export type GroupReplica = Pick<
  Replica<never>,
  'status' | 'appliedIndex' | 'ignored' | 'changeMembers' | 'transfer' | 'readBarrier'
>

export interface ReconcilerSetup {
  readonly nodeId: NodeId
  readonly world: TaskWorld
  readonly name: string
  readonly replica: GroupReplica
  /** The cluster's first group, whose configuration defines the members. It may be `replica` itself. */
  readonly first: GroupReplica
  /** Polls these members, and returns the ids of those that respond and whose disk does not hang. */
  poll(members: readonly Member[]): Promise<ReadonlySet<NodeId>>
  warn(problem: string): void
}

const INTERVAL_MS = 1_000
const BACKOFF_MS_MAX = 5_000
/** A run stops waiting for its step after this time, because a step lasts as long as a new member copies the data. */
const WAIT_MS = 10_000
/** Number of failed steps in a row that is reported. An election causes fewer. */
const LASTING_FAILURES = 5

/**
 * Brings one group's configuration in line with the cluster's members. The configuration of the first group is the stored
 * intent of every membership change: its learners are to become voters, and its voters are to be the voters of every other
 * group. A step depends only on the present configurations, so any member can resume a change that another has begun.
 */
export class Reconciler {
  readonly #setup: ReconcilerSetup
  readonly #task: BackgroundTask
  #stepping: Promise<unknown> | undefined

  constructor(setup: ReconcilerSetup) {
    this.#setup = setup
    this.#task = new BackgroundTask(setup.world, {
      run: (signal) => this.#run(signal),
      timeoutMs: 2 * WAIT_MS,
      intervalMs: INTERVAL_MS,
      backoffMs: INTERVAL_MS,
      backoffMsMax: BACKOFF_MS_MAX,
      reporter: {
        failed: (error, failures) => {
          if (failures === LASTING_FAILURES)
            setup.warn(`the membership change of group ${setup.name} is incomplete: ${describeError(error)}`)
        },
        recovered: () => undefined,
      },
    })
  }

  /** Starts to take steps in the background, whenever the group differs from the intent. */
  start(): void {
    this.#task.schedule(INTERVAL_MS)
  }

  /**
   * Makes the next change, if there is one. Returns `busy` if the group has to finish another change first. Rejects with
   * `CLUSTER_…`.
   */
  async step(): Promise<'done' | 'busy'> {
    const { replica, first, poll } = this.#setup
    await Promise.all([first.readBarrier(), replica.readBarrier()])
    const responding = await poll(this.#wanted())
    // No await between reading the configurations and the request: it would revert a change made meanwhile.
    const present = replica.status().members
    if (this.#isJoint()) return 'busy'
    if (this.#isReconciled()) return 'done'
    const next = nextConfiguration(present, this.#wanted(), responding)
    if (isSame(present, next))
      throw clusterError(
        'CLUSTER_REJECTED',
        `no response from ${namesOf(next.learners)}, which cannot vote yet`,
      )
    requireMajority(next.voters, responding)
    try {
      await replica.changeMembers(next.voters, next.learners)
      return 'done'
    } catch (error) {
      // The leader takes one change at a time, and another member has asked for this promotion first.
      const isPromotion = next.voters.some(({ id }) => !has(present.voters, id))
      if (isPromotion && isFenbuError(error, 'CLUSTER_REJECTED')) return 'busy'
      throw error
    }
  }

  close(): Promise<void> {
    return this.#task.stop()
  }

  async #run(signal: AbortSignal): Promise<void> {
    if (this.#stepping === undefined && (this.#isReconciled() || !this.#mayStep())) return
    this.#stepping ??= this.step().finally(() => {
      this.#stepping = undefined
    })
    await withTimeout(this.#setup.world.timers, WAIT_MS, this.#stepping, () => undefined, signal)
  }

  /**
   * Only its leader changes the first group, because a follower's view may lack a removal. Any member changes the others:
   * their leader may be the member that was removed, and a change that is based on an old view is corrected by the next.
   */
  #mayStep(): boolean {
    const { nodeId, replica, first } = this.#setup
    if (replica === first) return first.status().role === 'leader'
    return [first, replica].every((group) => {
      const { leader, members } = group.status()
      return leader !== undefined && has(membersOf(members), nodeId)
    })
  }

  #wanted(): readonly Member[] {
    const { replica, first } = this.#setup
    const { voters, learners } = first.status().members
    return replica === first ? [...voters, ...learners] : voters
  }

  #isJoint(): boolean {
    const { replica, first } = this.#setup
    return [first, replica].some((group) => group.status().members.outgoing.length > 0)
  }

  #isReconciled(): boolean {
    return isSame(this.#setup.replica.status().members, { voters: this.#wanted(), learners: [] })
  }
}

export type Configuration = Pick<Members, 'voters' | 'learners'>

/**
 * A wanted member first becomes a learner, and is promoted only while it responds at the address that the group has for it.
 * So a new member that is down delays neither a removal nor a move.
 */
function nextConfiguration(
  present: Members,
  wanted: readonly Member[],
  responding: ReadonlySet<NodeId>,
): Configuration {
  const votes = (member: Member): boolean =>
    has(present.voters, member.id) || (responding.has(member.id) && hasAt(present.learners, member))
  return { voters: wanted.filter(votes), learners: wanted.filter((member) => !votes(member)) }
}

/**
 * Rejects a change whose new voters have no live majority: from its first entry on, both the change and its reversal would
 * need one. The voters are polled, because the connection to a frozen server stays open for a while.
 */
export function requireMajority(voters: readonly Member[], responding: ReadonlySet<NodeId>): void {
  if (voters.length === 0) throw clusterError('CLUSTER_REJECTED', 'a group needs at least one voter')
  const absent = voters.filter(({ id }) => !responding.has(id))
  if (absent.length * 2 >= voters.length)
    throw clusterError(
      'CLUSTER_REJECTED',
      `the ${voters.length} voters after this change would have no majority without ${namesOf(absent)}; ` +
        'first start or remove the servers that do not respond or whose disk hangs',
    )
}

export function has(members: readonly Member[], id: string): boolean {
  return members.some((member) => member.id === id)
}

export function hasAt(members: readonly Member[], { id, address }: Member): boolean {
  return members.some((member) => member.id === id && member.address === address)
}

export function isSame(left: Configuration, right: Configuration): boolean {
  return (['voters', 'learners'] as const).every(
    (kind) => left[kind].length === right[kind].length && left[kind].every((one) => hasAt(right[kind], one)),
  )
}

function namesOf(members: readonly Member[]): string {
  return members.map(({ id, address }) => `${id} at ${address}`).join(', ')
}
