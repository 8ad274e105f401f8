import { isFenbuError, sleep, type TaskWorld, type Timers } from '../../../../platform/base/index.ts'
import type { Member, Members, NodeId } from '../../../../protocols/consensus/index.ts'
import { clusterError } from '../../errors.ts'
import { membersOf, type NodeReport } from '../admin.ts'
import {
  type Configuration,
  type GroupReplica,
  has,
  hasAt,
  isSame,
  Reconciler,
  requireMajority,
} from './reconciler.ts'

export interface MemberChangesSetup {
  readonly nodeId: NodeId
  readonly timers: Timers
  /** The environment of the reconcilers. */
  readonly background: TaskWorld
  readonly hasFixedMembers: boolean
  fetchReport(address: string): Promise<NodeReport | Error>
  /** Throws unless the server at `address`, which sent this report, can be a member of the cluster. */
  checkNewcomer(address: string, report: NodeReport): void
  /** Sends the request to remove this server to the member at `address`. */
  requestOwnRemoval(address: string): Promise<unknown>
  /** Opens the groups that were created by now. */
  refreshGroups(): Promise<void>
  warn(problem: string): void
}

/** Delay between two attempts. */
const RETRY_MS = 250
/** Attempts at each step before the intent is stored. */
const ATTEMPTS_MAX = 10
/** Attempts at each group afterwards. They outlast a leader's wait for a new member that has stopped. */
const COMPLETION_ATTEMPTS_MAX = 60

/**
 * The requests to add, move and remove a member. Each is validated, and then stored as one change of the first group. From
 * there the `Reconciler` of each group completes it, on any member. The request takes the same steps, so that it need not
 * wait for the background, and ends once every group has the change.
 */
export class MemberChanges {
  readonly #setup: MemberChangesSetup
  readonly #groups: { readonly replica: GroupReplica; readonly reconciler: Reconciler }[] = []
  #isClosed = false

  constructor(setup: MemberChangesSetup) {
    this.#setup = setup
  }

  /** The group that is added first defines the members. */
  addGroup(name: string, replica: GroupReplica): void {
    const { nodeId, background: world, hasFixedMembers, warn } = this.#setup
    const first = this.#groups[0]?.replica ?? replica
    const poll = (members: readonly Member[]): Promise<ReadonlySet<NodeId>> => this.#poll(members)
    const reconciler = new Reconciler({ nodeId, world, name, replica, first, poll, warn })
    this.#groups.push({ replica, reconciler })
    if (!hasFixedMembers && !this.#isClosed) reconciler.start()
  }

  /** Makes the server at `address` a voter. With `isMove` it must be a member already. */
  async add(address: string, isMove: boolean): Promise<void> {
    const report = await this.#withRetries(async () => {
      const answer = await this.#setup.fetchReport(address)
      if (answer instanceof Error) throw answer
      return answer
    })
    this.#setup.checkNewcomer(address, report)
    const newcomer = { id: report.nodeId as NodeId, address }
    const members = (await this.#configurations()).flatMap(membersOf)
    checkAddress(newcomer, report, members, isMove)
    await this.#checkHasLeft(newcomer, members)
    const isOther = ({ id }: Member): boolean => id !== newcomer.id
    await this.#change(
      ({ voters, learners }) =>
        has(voters, newcomer.id)
          ? { voters: [...voters.filter(isOther), newcomer], learners }
          : { voters, learners: [...learners.filter(isOther), newcomer] },
      ({ voters, outgoing }) => outgoing.length === 0 && hasAt(voters, newcomer),
    )
  }

  async remove(node: NodeId): Promise<void> {
    const stays = ({ id }: Member): boolean => id !== node
    const groups = await this.#configurations()
    if (groups.flatMap(membersOf).every(stays))
      throw clusterError('CLUSTER_REJECTED', `${node} is not a member of the cluster`)
    // The groups differ while an earlier change is incomplete, and each must be able to follow.
    const responding = await this.#withRetries(async () => {
      const remaining = (await this.#configurations()).map(({ voters }) => voters.filter(stays))
      const ids = await this.#poll(remaining.flat())
      for (const voters of remaining) requireMajority(voters, ids)
      return remaining[0]!.filter(({ id }) => ids.has(id))
    })
    // A server that has left the first group cannot observe the rest of its removal.
    if (node === this.#setup.nodeId) await this.#setup.requestOwnRemoval(responding[0]!.address)
    else
      await this.#change(
        ({ voters, learners }) => ({ voters: voters.filter(stays), learners: learners.filter(stays) }),
        (members) => membersOf(members).every(stays),
      )
  }

  async transfer(node: NodeId): Promise<void> {
    if (!has((await this.#configurations()).flatMap(membersOf), node))
      throw clusterError(
        'CLUSTER_REJECTED',
        `${node} is not the id of a member; fenbu cluster status lists the ids`,
      )
    for (const { replica } of this.#groups) await replica.transfer(node)
  }

  async close(): Promise<void> {
    this.#isClosed = true
    await Promise.all(this.#groups.map(({ reconciler }) => reconciler.close()))
  }

  get #first(): GroupReplica {
    return this.#groups[0]!.replica
  }

  #configurations(): Promise<Members[]> {
    return Promise.all(this.#groups.map(({ replica }) => this.#withRetries(() => newestMembers(replica))))
  }

  /** Throws if a second process with the id of `moved` answers at the member's old address. */
  async #checkHasLeft(moved: Member, members: readonly Member[]): Promise<void> {
    const former = members.filter(({ id, address }) => id === moved.id && address !== moved.address)
    for (const address of new Set(former.map((member) => member.address))) {
      const answer = await this.#setup.fetchReport(address)
      // The old address may still lead to the moved server, which then reports the new one.
      if (!(answer instanceof Error) && answer.nodeId === moved.id && answer.address !== moved.address)
        throw clusterError(
          'CLUSTER_REJECTED',
          `member ${moved.id} still runs at ${address}, so ${moved.address} runs on a copy of its data directory; stop both, and move the directory from ${address}`,
        )
    }
  }

  async #change(
    intent: (present: Members) => Configuration,
    isComplete: (members: Members) => boolean,
  ): Promise<void> {
    await this.#store(intent)
    const isReverted = (): boolean => {
      const { members } = this.#first.status()
      return !isSame(members, intent(members))
    }
    try {
      for (const { replica, reconciler } of this.#groups) {
        await this.#withRetries(async () => {
          while (!isComplete(await newestMembers(replica)) && !isReverted())
            if ((await reconciler.step()) === 'busy') await sleep(this.#setup.timers, RETRY_MS)
        }, COMPLETION_ATTEMPTS_MAX)
        // A group that was created meanwhile, from the previous members, joins this iteration.
        await this.#setup.refreshGroups()
      }
    } catch (cause) {
      if (!isFenbuError(cause)) throw cause
      throw clusterError(
        'CLUSTER_UNKNOWN',
        `the membership change is stored but incomplete, and the members go on with it; last error: ${cause.message}`,
        { cause },
      )
    }
    if (isReverted())
      throw clusterError('CLUSTER_REJECTED', 'a later request has reverted the membership change')
  }

  async #store(intent: (present: Members) => Configuration): Promise<void> {
    const first = this.#first
    let mayBeStored = false
    try {
      await this.#withRetries(async () => {
        const responding = await this.#poll(intent(await newestMembers(first)).voters)
        // Read again, because the poll may take seconds.
        const { members } = first.status()
        const next = intent(members)
        if (members.outgoing.length === 0 && isSame(members, next)) return
        requireMajority(next.voters, responding)
        await first.changeMembers(next.voters, next.learners).catch((error: unknown) => {
          if (isFenbuError(error) && error.outcome !== 'not-executed') mayBeStored = true
          throw error
        })
      })
    } catch (cause) {
      if (!mayBeStored || !isFenbuError(cause)) throw cause
      throw clusterError(
        'CLUSTER_UNKNOWN',
        `the membership change may have been stored, and is then completed by the members; last error: ${cause.message}`,
        { cause },
      )
    }
  }

  async #poll(members: readonly Member[]): Promise<ReadonlySet<NodeId>> {
    const { nodeId, fetchReport } = this.#setup
    const responding = new Set([nodeId])
    const others = members.filter((one, at) => one.id !== nodeId && !hasAt(members.slice(0, at), one))
    await Promise.all(
      others.map(async ({ id, address }) => {
        const answer = await fetchReport(address)
        if (!(answer instanceof Error) && answer.nodeId === id && answer.diskHungMs === undefined)
          responding.add(id)
      }),
    )
    return responding
  }

  /** Retries an idempotent step, to ride out an election or a busy server. */
  async #withRetries<Result>(work: () => Promise<Result>, attemptsMax = ATTEMPTS_MAX): Promise<Result> {
    for (let attempts = 1; ; attempts++)
      try {
        return await work()
      } catch (error) {
        if (!isFenbuError(error) || this.#isClosed || attempts === attemptsMax) throw error
        await sleep(this.#setup.timers, RETRY_MS)
      }
  }
}

/** Throws unless the server that sent `report` can be added or moved to the address of `newcomer`. */
function checkAddress(
  { id, address }: Member,
  report: NodeReport,
  members: readonly Member[],
  isMove: boolean,
): void {
  if (isMove && !has(members, id))
    throw clusterError(
      'CLUSTER_REJECTED',
      `the server at ${address} is not a member; start it with the data directory of the member that has moved, or use fenbu cluster add`,
    )
  const elsewhere = members.find((member) => member.id === id && member.address !== address)
  // A member that has moved must report the new address itself. An alias such as localhost may mean another host to
  // the others.
  if (elsewhere && report.address !== address)
    throw clusterError(
      'CLUSTER_REJECTED',
      `${address} is member ${id} already, at ${elsewhere.address}; to move it, start it with its new address first`,
    )
  const former = members.find((member) => member.address === address && member.id !== id)
  if (former)
    throw clusterError(
      'CLUSTER_REJECTED',
      `${address} is the address of member ${former.id}; remove it first`,
    )
}

/** Reads the members behind a read barrier: a lagging server would otherwise drop a recently added member. */
async function newestMembers(replica: GroupReplica): Promise<Members> {
  await replica.readBarrier()
  return replica.status().members
}
