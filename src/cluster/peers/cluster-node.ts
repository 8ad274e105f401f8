import {
  type AsyncClosable,
  assert,
  type FenbuError,
  type Files,
  isFenbuError,
  type Random,
  sleep,
  type Timers,
} from '../../base/index.ts'
import type { Member, Members, NodeId } from '../../consensus/index.ts'
import type { DialWorld, Service } from '../../host/index.ts'
import { clusterError } from '../errors.ts'
import type { Replica } from '../replica.ts'
import {
  type AdminRequest,
  askServer,
  type GroupReport,
  handleAdminRequest,
  type NodeName,
  type NodeReport,
} from './admin.ts'
import {
  type ClusterConsensus,
  checkConsensus,
  decideBootstrap,
  type Membership,
  membersFixed,
  RAFT,
} from './bootstrap.ts'
import type { PeerCredentials } from './connection/credentials.ts'
import type { NodeIdentity } from './connection/node-identity.ts'
import type { PeerOptions } from './connection/peer-options.ts'
import { ADMIN_GROUP, Peers } from './connection/peers.ts'
import { OptionalGroups } from './optional/optional-groups.ts'

export interface ClusterNodeSetup {
  readonly world: DialWorld & { readonly random: Random; readonly timers: Timers }
  readonly identity: NodeIdentity
  /** Address at which the other members reach this server. */
  readonly address: string
  /** Addresses of the initial members, including this server's. */
  readonly seeds: readonly string[]
  /** Empty for a server that has not bootstrapped yet, or was added later. */
  readonly initialMembers: Membership['founders']
  /** Default: Raft. */
  readonly consensus?: ClusterConsensus
  readonly credentials?: PeerCredentials
  /** Total number of writes that the disk has made durable. */
  readonly written: () => number
  /** Reports a problem that an operator should look at. Repeats of the last one are suppressed. */
  readonly onProblem?: (problem: string) => void
  /** Reports a failure after which the server must stop. */
  readonly onFailure?: (error: FenbuError) => void
  readonly peers?: PeerOptions
  /** The optional groups that this server can run, and the data directory that records which of them exist. */
  readonly optionalGroups?: { readonly supported: readonly string[]; readonly files: Files }
}

/** Delay between two polls of the seeds, and between two attempts at a membership change. */
const RETRY_MS = 250
const REPORT_TIMEOUT_MS = 2_000
/** Limit on concurrent admin changes. Each `add` makes this server connect to an address. */
const CHANGES_MAX = 16
/** Attempts at each step of a membership change. */
const ATTEMPTS_MAX = 10
/** Delay before a missing server is reported, so that normal starts and restarts cause no warning. */
const WARN_AFTER_MS = 3_000

type GroupReplica = Pick<
  Replica<never>,
  'status' | 'appliedIndex' | 'ignored' | 'changeMembers' | 'transfer' | 'readBarrier'
>

/**
 * The cluster membership of one server: bootstraps or joins the cluster, reports its status, and adds and removes
 * members in each of its replica groups.
 */
export class ClusterNode implements AsyncClosable {
  readonly peers: Peers
  readonly consensus: ClusterConsensus
  readonly #setup: ClusterNodeSetup
  readonly #seeds: readonly string[]
  readonly #groups = new Map<string, GroupReplica>()
  readonly #optional: OptionalGroups | undefined
  #initialMembers: Membership['founders']
  #lastProblem = ''
  #changesInFlight = 0
  #isClosed = false

  constructor(setup: ClusterNodeSetup) {
    const { world, identity, address, credentials, written, onFailure, peers } = setup
    this.#setup = setup
    this.consensus = setup.consensus ?? RAFT
    this.#seeds = [...setup.seeds].sort()
    this.#initialMembers = setup.initialMembers
    this.peers = new Peers({
      world,
      identity,
      address,
      written,
      onProblem: (peer) => void world.upkeep.after(WARN_AFTER_MS, () => this.#warnIfUnreachable(peer)),
      ...(credentials && { credentials }),
      ...(onFailure && { onStaleData: onFailure }),
      ...(peers && { options: peers }),
    })
    this.#optional = setup.optionalGroups && this.#newOptionalGroups(setup.optionalGroups)
    this.peers.group(ADMIN_GROUP, {
      message: () => undefined,
      request: (_from, payload, answer) =>
        handleAdminRequest(payload, (request, assumesRaft) => this.#serve(request, assumesRaft), answer),
    })
  }

  /** The cluster protocol, for the listener at `address`. */
  service(): Service {
    return this.peers.service()
  }

  /** The initial members of each group. Undefined for a server that was added later: it learns them from the leader. */
  get firstMembers(): Members | undefined {
    if (this.#initialMembers.length === 0) return undefined
    return { voters: this.#initialMembers.map(memberOf), outgoing: [], learners: [] }
  }

  /**
   * Bootstraps a server without data. Resolves once it has formed a cluster with all other seeds, or was added to one.
   * `persist` makes the membership durable before any peer sees it. Rejects with `CLUSTER_MISCONFIGURED`.
   */
  async findCluster(persist: (membership: Membership) => Promise<void>): Promise<void> {
    const { address, identity, world } = this.#setup
    const others = this.#seeds.filter((seed) => seed !== address)
    const sinceMs = world.clock.monotonicMs()
    while (!this.#isClosed) {
      const answers = await Promise.all(others.map((seed) => this.#fetchReport(seed)))
      const server = { nodeId: identity.nodeId, address, seats: this.#seeds, consensus: this.consensus }
      const verdict = decideBootstrap(server, new Map(others.map((seed, i) => [seed, answers[i]!])))
      if ('membership' in verdict) {
        await persist(verdict.membership)
        this.#initialMembers = verdict.membership.founders
        this.peers.join(verdict.membership.clusterId)
        return
      }
      if (world.clock.monotonicMs() - sinceMs > WARN_AFTER_MS)
        this.#warn(`waiting for the cluster: ${verdict.waiting.join('; ')}`)
      await sleep(world.timers, RETRY_MS)
    }
    throw clusterError('CLUSTER_CLOSED', 'the server was closed before it had joined a cluster')
  }

  addGroup(name: string, replica: GroupReplica): void {
    this.#groups.set(name, replica)
  }

  /**
   * Opens an optional group once it exists, and creates it from the current members once all of them support it.
   * Returns at once. Call it after the first `addGroup`: that group defines the current members. `firstMembers` is
   * undefined on a server that joined after the group was created. A failure of `open` goes to `onFailure`.
   */
  openWhenSupported(name: string, open: (firstMembers: Members | undefined) => Promise<GroupReplica>): void {
    assert(this.#setup.optionalGroups?.supported.includes(name), `group ${name} is announced as supported`)
    this.#optional!.openWhenSupported(name, async (first) => this.addGroup(name, await open(first)))
  }

  /** The members that keep an optional group from being created: they do not respond, or do not support it. */
  awaitedBy(name: string): readonly NodeName[] {
    return this.#optional?.awaited(name) ?? []
  }

  /** Opens the groups that exist by now. Rejects with `CLUSTER_REJECTED` if this server does not run one of them. */
  async requireAllGroups(): Promise<void> {
    await this.#optional?.refresh()
    const absent = this.#optional?.created.find((name) => !this.#groups.has(name))
    if (absent !== undefined)
      throw clusterError(
        'CLUSTER_REJECTED',
        `${this.#setup.address} does not run the cluster's group ${absent}; send the request to a member that does`,
      )
  }

  /** Opens no further optional group, and waits for those that are being opened. Call it before closing the groups. */
  async stopOpeningGroups(): Promise<void> {
    await this.#optional?.close()
  }

  report(): NodeReport {
    const { clusterId, nodeId } = this.peers.identity
    return {
      clusterId,
      nodeId,
      address: this.#setup.address,
      seats: this.#seeds,
      founders: this.#initialMembers,
      consensus: this.consensus.name,
      ...(this.consensus.restoreId !== undefined && { restoreId: this.consensus.restoreId }),
      groups: [...this.#groups].map(([name, replica]) => groupReport(name, replica)),
      peers: this.peers.status(),
      refused: Object.fromEntries(this.peers.refused),
      ...(this.#optional && { optionalGroups: this.#optional.report() }),
    }
  }

  async close(): Promise<void> {
    this.#isClosed = true
    await this.stopOpeningGroups()
    await this.peers.close()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #newOptionalGroups(groups: NonNullable<ClusterNodeSetup['optionalGroups']>): OptionalGroups {
    const { identity, world, onFailure } = this.#setup
    const first = (): GroupReplica => this.#groups.values().next().value!
    return new OptionalGroups({
      ...groups,
      nodeId: identity.nodeId,
      world,
      members: () => first().status().members,
      readBarrier: () => first().readBarrier(),
      reportOf: async ({ id, address }) => {
        const answer = await this.#fetchReport(address)
        return answer instanceof Error || answer.nodeId !== id ? undefined : answer
      },
      warn: (problem) => this.#warn(problem),
      failed: (cause) =>
        onFailure?.(
          isFenbuError(cause)
            ? cause
            : clusterError('CLUSTER_FAILED', `an optional group failed to open: ${cause}`, { cause }),
        ),
    })
  }

  async #fetchReport(seed: string): Promise<NodeReport | Error> {
    const { credentials, world } = this.#setup
    try {
      return await askServer(
        seed,
        { ask: 'report' },
        { world, timeoutMs: REPORT_TIMEOUT_MS, ...(credentials && { credentials }) },
      )
    } catch (error) {
      if (!isFenbuError(error)) throw error
      return error
    }
  }

  async #serve(request: AdminRequest, assumesRaft: boolean): Promise<NodeReport> {
    const { name, hasFixedMembers } = this.consensus
    // Given a report, a server of the first release would found a Raft cluster with this one.
    if (assumesRaft && name !== RAFT.name)
      throw clusterError(
        'CLUSTER_CONSENSUS_DIFFERS',
        `${this.#setup.address} runs --consensus ${name}, and this version of fenbu knows only Raft; upgrade it`,
      )
    if (request.ask === 'add' && hasFixedMembers)
      throw membersFixed(`${request.address} cannot be added`, this.consensus)
    if (request.ask === 'move' && hasFixedMembers)
      throw membersFixed(`no member can move to ${request.address}`, this.consensus)
    if (request.ask === 'remove' && hasFixedMembers)
      throw membersFixed(`${request.node} cannot be removed`, this.consensus)
    await this.#optional?.loaded
    if (request.ask === 'report') return this.report()
    if (this.#changesInFlight >= CHANGES_MAX)
      throw clusterError(
        'CLUSTER_REJECTED',
        `${CHANGES_MAX} membership changes are already in progress; retry later`,
      )
    this.#changesInFlight++
    try {
      await this.#execute(request)
    } finally {
      this.#changesInFlight--
    }
    return this.report()
  }

  async #execute(request: Exclude<AdminRequest, { readonly ask: 'report' }>): Promise<void> {
    await this.requireAllGroups()
    if ('address' in request) await this.#add(request.address, request.ask === 'move')
    else if (request.ask === 'remove') await this.#remove(request.node as NodeId)
    else await this.#transfer(request.node as NodeId)
  }

  async #transfer(node: NodeId): Promise<void> {
    if (!(await this.#allMembers()).some(({ id }) => id === node))
      throw clusterError(
        'CLUSTER_REJECTED',
        `${node} is not the id of a member; fenbu cluster status lists the ids`,
      )
    for (const replica of this.#groups.values()) await replica.transfer(node)
  }

  /** Makes the server at `address` a voter. With `isMove` it must be a member already. */
  async #add(address: string, isMove: boolean): Promise<void> {
    const { clusterId } = this.peers.identity
    const newcomer = await this.#withRetries(async () => {
      const answer = await this.#fetchReport(address)
      if (answer instanceof Error) throw answer
      return answer
    })
    const id = newcomer.nodeId as NodeId
    checkConsensus(this.#setup.address, this.consensus, address, newcomer)
    if (newcomer.clusterId !== '' && newcomer.clusterId !== clusterId)
      throw clusterError(
        'CLUSTER_FOREIGN',
        `${address} has the data of cluster ${newcomer.clusterId}; start it with an empty directory`,
      )
    const lacking = this.#optional?.created.find((name) => !newcomer.optionalGroups?.supported.includes(name))
    if (lacking !== undefined)
      throw clusterError(
        'CLUSTER_REJECTED',
        `${address} cannot run the cluster's group ${lacking}; start it with the version and features of the other members`,
      )
    const isOther = (member: Member): boolean => member.id !== id
    const members = await this.#allMembers()
    if (isMove && members.every(isOther))
      throw clusterError(
        'CLUSTER_REJECTED',
        `the server at ${address} is not a member; start it with the data directory of the member that has moved, or use fenbu cluster add`,
      )
    const elsewhere = members.find((member) => member.id === id && member.address !== address)
    // A member that has moved must report the new address itself. An alias such as localhost may mean another host to
    // the others.
    if (elsewhere && newcomer.address !== address)
      throw clusterError(
        'CLUSTER_REJECTED',
        `${address} is member ${id} already, at ${elsewhere.address}; to move it, start it with its new address first`,
      )
    const former = members.find((member) => member.address === address && isOther(member))
    if (former)
      throw clusterError(
        'CLUSTER_REJECTED',
        `${address} is the address of member ${former.id}; remove it first`,
      )
    await this.#change(({ voters, learners }) => [
      [...voters.filter(isOther), { id, address }],
      learners.filter(isOther),
    ])
  }

  async #remove(node: NodeId): Promise<void> {
    const stays = ({ id }: Member): boolean => id !== node
    // A node that is in only some groups, after a removal that failed halfway, can still be removed.
    if ((await this.#allMembers()).every(stays))
      throw clusterError('CLUSTER_REJECTED', `${node} is not a member of the cluster`)
    await this.#change(({ voters, learners }) => [voters.filter(stays), learners.filter(stays)])
  }

  /** The members of all groups. */
  async #allMembers(): Promise<Member[]> {
    const replicas = [...this.#groups.values()]
    const members = await Promise.all(
      replicas.map((replica) => this.#withRetries(() => newestMembers(replica))),
    )
    return members.flatMap(({ voters, learners }) => [...voters, ...learners])
  }

  /** Applies a membership change to each group in sequence. */
  async #change(
    wanted: (present: Members) => readonly [voters: readonly Member[], learners: readonly Member[]],
  ): Promise<void> {
    let mayHaveChanged = false
    const attempt = async (replica: GroupReplica): Promise<void> => {
      const [voters, learners] = wanted(await newestMembers(replica))
      await this.#checkMajority(voters)
      await replica.changeMembers(voters, learners).catch((error: unknown) => {
        if (isFenbuError(error) && error.outcome !== 'not-executed') mayHaveChanged = true
        throw error
      })
      mayHaveChanged = true
    }
    try {
      for (const replica of this.#groups.values()) {
        await this.#withRetries(() => attempt(replica))
        // A group that was created meanwhile, from the previous members, joins this iteration.
        await this.#optional?.refresh()
      }
    } catch (cause) {
      if (!mayHaveChanged || !isFenbuError(cause)) throw cause
      throw clusterError(
        'CLUSTER_UNKNOWN',
        `the membership change may have been applied, fully or in part; last error: ${cause.message}`,
        { cause },
      )
    }
  }

  /**
   * Rejects a change whose new voters have no live majority: from its first entry on, both the change and its reversal
   * would need one. The voters are polled, because the connection to a frozen server stays open for a while.
   */
  async #checkMajority(voters: readonly Member[]): Promise<void> {
    const answers = await Promise.all(voters.map((voter) => this.#responds(voter)))
    const absent = voters.filter((_, at) => !answers[at]).map(({ id, address }) => `${id} at ${address}`)
    if (absent.length > 0 && absent.length * 2 >= voters.length)
      throw clusterError(
        'CLUSTER_REJECTED',
        `the ${voters.length} voters after this change would have no majority without ${absent.join(', ')}; ` +
          'first start or remove the servers that do not respond',
      )
  }

  async #responds({ id, address }: Member): Promise<boolean> {
    if (id === this.peers.identity.nodeId) return true
    const answer = await this.#fetchReport(address)
    return !(answer instanceof Error) && answer.nodeId === id
  }

  /** Retries an idempotent step, to ride out an election or a busy server. */
  async #withRetries<Result>(work: () => Promise<Result>): Promise<Result> {
    for (let attempts = 1; ; attempts++)
      try {
        return await work()
      } catch (error) {
        if (!isFenbuError(error) || this.#isClosed || attempts === ATTEMPTS_MAX) throw error
        await sleep(this.#setup.world.timers, RETRY_MS)
      }
  }

  #warnIfUnreachable({ id, address }: Member): void {
    const problem = this.peers.status().find((peer) => peer.id === id)?.problem
    if (problem !== undefined && !this.#isClosed)
      this.#warn(`member ${id} at ${address} is unreachable: ${problem}`)
  }

  #warn(problem: string): void {
    if (problem === this.#lastProblem) return
    this.#lastProblem = problem
    this.#setup.onProblem?.(problem)
  }
}

function memberOf({ id, address }: Membership['founders'][number]): Member {
  return { id: id as NodeId, address }
}

/** Reads the members behind a read barrier: a lagging server would otherwise drop a recently added member. */
async function newestMembers(replica: GroupReplica): Promise<Members> {
  await replica.readBarrier()
  return replica.status().members
}

function groupReport(name: string, replica: GroupReplica): GroupReport {
  const { members, ...status } = replica.status()
  return {
    name,
    ...status,
    ...members,
    appliedIndex: replica.appliedIndex,
    ignored: Object.fromEntries(replica.ignored),
  }
}
