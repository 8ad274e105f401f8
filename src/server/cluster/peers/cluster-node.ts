import {
  type AsyncClosable,
  assert,
  type FenbuError,
  type Files,
  isFenbuError,
  type Random,
  sleep,
  type Timers,
} from '../../../platform/base/index.ts'
import type { DialWorld, Service } from '../../../platform/host/index.ts'
import type { Member, Members, NodeId } from '../../../protocols/consensus/index.ts'
import { HUNG_SYNC_MS } from '../../storage/internal.ts'
import { clusterError } from '../errors.ts'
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
import { MemberChanges } from './membership/member-changes.ts'
import type { GroupReplica } from './membership/reconciler.ts'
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
  /** Age of the sync of the server's log that has not returned yet, or 0. */
  readonly pendingSyncMs?: () => number
  /** Reports a problem that an operator should look at. Repeats of the last one are suppressed. */
  readonly onProblem?: (problem: string) => void
  /** Reports a failure after which the server must stop. */
  readonly onFailure?: (error: FenbuError) => void
  /** Called when a group has been opened. */
  readonly onGroup?: (name: string, replica: GroupReplica) => void
  readonly peers?: PeerOptions
  /** The optional groups that this server can run, and the data directory that records which of them exist. */
  readonly optionalGroups?: { readonly supported: readonly string[]; readonly files: Files }
}

/** A member of 0.7.0 stores the broker's first policy only if every other member reports this capability. */
const CAPABILITIES = ['policies']
/** Delay between two polls of the seeds. */
const RETRY_MS = 250
const REPORT_TIMEOUT_MS = 2_000
/** Limit on concurrent admin changes. Each `add` makes this server connect to an address. */
const CHANGES_MAX = 16
/** Time limit for another member to remove this one. */
const REMOVAL_TIMEOUT_MS = 60_000
/** Delay before a missing server is reported, so that normal starts and restarts cause no warning. */
const WARN_AFTER_MS = 3_000

/**
 * The cluster membership of one server: bootstraps or joins the cluster, reports its status, and serves the admin
 * requests that change the members.
 */
export class ClusterNode implements AsyncClosable {
  readonly peers: Peers
  readonly consensus: ClusterConsensus
  readonly #setup: ClusterNodeSetup
  readonly #seeds: readonly string[]
  readonly #groups = new Map<string, GroupReplica>()
  readonly #optional: OptionalGroups | undefined
  readonly #changes: MemberChanges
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
      catchUp: () => this.#catchUp(),
      onProblem: (peer) => void world.unrefTimers.after(WARN_AFTER_MS, () => this.#warnIfUnreachable(peer)),
      ...(credentials && { credentials }),
      ...(onFailure && { onStaleData: onFailure }),
      ...(peers && { options: peers }),
    })
    this.#optional = setup.optionalGroups && this.#newOptionalGroups(setup.optionalGroups)
    this.#changes = this.#newMemberChanges()
    this.peers.group(ADMIN_GROUP, {
      message: () => undefined,
      request: (_from, payload, answer) =>
        handleAdminRequest(payload, (request) => this.#serve(request), answer),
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

  /** The group that is added first defines the members, and the others follow it. */
  addGroup(name: string, replica: GroupReplica): void {
    this.#groups.set(name, replica)
    this.#changes.addGroup(name, replica)
    this.#setup.onGroup?.(name, replica)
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

  /** Opens the optional groups that exist by now. */
  async refreshGroups(): Promise<void> {
    await this.#optional?.refresh()
  }

  /** Like `refreshGroups`. Rejects with `CLUSTER_REJECTED` if this server does not run one of them. */
  async requireAllGroups(): Promise<void> {
    await this.refreshGroups()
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
    const diskHungMs = this.#diskHungMs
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
      capabilities: CAPABILITIES,
      ...(diskHungMs !== undefined && { diskHungMs }),
    }
  }

  async close(): Promise<void> {
    this.#isClosed = true
    await this.stopOpeningGroups()
    await this.#changes.close()
    await this.peers.close()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  get #diskHungMs(): number | undefined {
    const pendingMs = this.#setup.pendingSyncMs?.() ?? 0
    return pendingMs >= HUNG_SYNC_MS ? Math.round(pendingMs) : undefined
  }

  /** Includes every group, because a member that has left the first may still be needed in another. */
  async #catchUp(): Promise<void> {
    if (this.#groups.size === 0)
      throw clusterError('CLUSTER_NOT_JOINED', 'the server has not opened its groups yet')
    await this.requireAllGroups()
    await Promise.all([...this.#groups.values()].map((replica) => replica.readBarrier()))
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
      reportOf: (member) => this.#reportOf(member),
      warn: (problem) => this.#warn(problem),
      failed: (cause) =>
        onFailure?.(
          isFenbuError(cause)
            ? cause
            : clusterError('CLUSTER_FAILED', `an optional group failed to open: ${cause}`, { cause }),
        ),
    })
  }

  #newMemberChanges(): MemberChanges {
    const { identity, world } = this.#setup
    return new MemberChanges({
      nodeId: identity.nodeId,
      timers: world.timers,
      background: { ...world, timers: world.unrefTimers },
      hasFixedMembers: this.consensus.hasFixedMembers,
      fetchReport: (address) => this.#fetchReport(address),
      checkNewcomer: (address, report) => this.#checkNewcomer(address, report),
      requestOwnRemoval: (address) => this.#requestOwnRemoval(address),
      refreshGroups: () => this.refreshGroups(),
      warn: (problem) => this.#warn(problem),
    })
  }

  #ask(address: string, request: AdminRequest, timeoutMs: number): Promise<NodeReport> {
    const { credentials, world } = this.#setup
    return askServer(address, request, { world, timeoutMs, ...(credentials && { credentials }) })
  }

  async #fetchReport(seed: string): Promise<NodeReport | Error> {
    try {
      return await this.#ask(seed, { ask: 'report' }, REPORT_TIMEOUT_MS)
    } catch (error) {
      if (!isFenbuError(error)) throw error
      return error
    }
  }

  /** Resolves with undefined if the member does not respond. */
  async #reportOf({ id, address }: Member): Promise<NodeReport | undefined> {
    const answer = await this.#fetchReport(address)
    return answer instanceof Error || answer.nodeId !== id ? undefined : answer
  }

  async #serve(request: AdminRequest): Promise<NodeReport> {
    const { hasFixedMembers } = this.consensus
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
    if (this.#diskHungMs !== undefined)
      throw clusterError(
        'CLUSTER_REJECTED',
        `the disk of ${this.#setup.address} hangs; send the request to another member`,
      )
    await this.requireAllGroups()
    if ('address' in request) await this.#changes.add(request.address, request.ask === 'move')
    else if (request.ask === 'remove') await this.#changes.remove(request.node as NodeId)
    else await this.#changes.transfer(request.node as NodeId)
  }

  #checkNewcomer(address: string, newcomer: NodeReport): void {
    checkConsensus(this.#setup.address, this.consensus, address, newcomer)
    if (newcomer.clusterId !== '' && newcomer.clusterId !== this.peers.identity.clusterId)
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
  }

  async #requestOwnRemoval(address: string): Promise<void> {
    try {
      await this.#ask(address, { ask: 'remove', node: this.peers.identity.nodeId }, REMOVAL_TIMEOUT_MS)
    } catch (cause) {
      if (!isFenbuError(cause) || cause.code === 'CLUSTER_REJECTED') throw cause
      throw clusterError('CLUSTER_UNKNOWN', `${address} did not confirm the removal: ${cause.message}`, {
        cause,
      })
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
