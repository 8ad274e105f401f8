import {
  describeError,
  type FenbuError,
  isFenbuError,
  sleep,
  type World,
  withTimeout,
} from '../../platform/base/index.ts'
import {
  Listener,
  nodeClock,
  nodeDialWorld,
  nodeRandom,
  nodeTimers,
  purposeProblem,
  type Service,
  type TlsOptions,
} from '../../platform/host/index.ts'
import type { LogOptions, Members, NodeId } from '../../protocols/consensus/index.ts'
import { checkImported, definitionsRequest } from '../accounts/start-definitions.ts'
import { reportUsers } from '../accounts/user-report.ts'
import { type ManagementRequest, type ManagementResponse, refusedManagementRequest } from '../admin/index.ts'
import { BaseServer } from '../base-server.ts'
import { MQ_STREAM } from '../broker/internal.ts'
import { ClusterNode, membersOf } from '../cluster/peers/index.ts'
import { CoordinationServer, type EnsembleMember } from '../coordination/index.ts'
import { mapService, ReplicatedMap } from '../data-sets/index.ts'
import { DATA_GROUP, refusingMapService } from '../data-sets/internal.ts'
import { COORDINATION_FOLDER, type DataFolder } from '../directory/data-folder.ts'
import type { ServerIdentity } from '../directory/identity.ts'
import { OlderCopyMarker } from '../directory/older-copy-marker.ts'
import { openServerLog } from '../directory/open-log.ts'
import { serverError } from '../errors.ts'
import { mainPortManagement } from '../main-port-management.ts'
import type { FeatureState } from '../monitoring/server-state.ts'
import type { ResolvedServerOptions } from '../options.ts'
import type { WriteAheadLog } from '../storage/index.ts'
import type { ResolvedClusterOptions } from './cluster-options.ts'
import { CONSENSUS_PROTOCOLS } from './consensus-protocols.ts'
import { GroupCatchUp } from './group-catch-up.ts'
import { groupConsensus } from './group-consensus.ts'
import { MemberBroker } from './member-broker.ts'
import { memberCertificateProblems } from './member-certificate.ts'
import { ServerDataSets } from './server-data-sets.ts'

const IMPORT_RETRY_MS = 250
/** Interval of the report that the import of definitions is waiting, in ms. */
const IMPORT_REPORT_MS = 10_000
/** Longest time for which the start waits for the report of the users, in ms. */
const USER_REPORT_WAIT_MS = 1_000

/** A cluster member. Bootstraps or joins its cluster, then runs replicas of the coordination tree and of the map. */
export class ClusterServer extends BaseServer {
  readonly #cluster: ResolvedClusterOptions
  /** The peers read `tls` for each new connection, so replacing it renews this member's client certificate. */
  readonly #credentials: { secret?: string; certificateName?: string; tls?: TlsOptions }
  readonly #catchUp = new GroupCatchUp(nodeTimers)
  readonly #olderCopy: OlderCopyMarker
  #markingOlderCopy: Promise<void> | undefined
  #identity: ServerIdentity
  #node: ClusterNode | undefined
  #coordination: CoordinationServer | undefined
  #map: ReplicatedMap | undefined
  #dataSets: ServerDataSets | undefined
  #mq: MemberBroker | undefined
  /** True once all replicas are open, or wait for their group to be created. */
  #hasJoined = false

  constructor(options: ResolvedServerOptions, cluster: ResolvedClusterOptions, folder: DataFolder) {
    super(options, folder)
    this.#cluster = cluster
    this.#identity = folder.identity
    this.#olderCopy = new OlderCopyMarker(folder.files, folder.identity.nodeId)
    const { secret, certificateName } = cluster
    this.#credentials = {
      ...(secret !== undefined && { secret }),
      ...(certificateName !== undefined && { certificateName }),
      ...(options.tls && { tls: { ...options.tls, requireClientCertificate: false } }),
    }
  }

  override get identity(): ServerIdentity {
    return this.#identity
  }

  override get amqpPort(): number {
    return this.#mq?.amqpPort ?? this.port
  }

  override get managementPort(): number | undefined {
    return this.#mq?.managementPort
  }

  protected get amqpListener(): Listener | undefined {
    return this.#mq?.amqpListener
  }

  protected features(): FeatureState {
    return {
      coordination: this.#coordination,
      broker: () => this.#mq?.broker.statistics(),
      brokerDiskShortage: this.#mq?.broker.diskShortage,
      isBrokerAtObjectLimit: this.#mq?.broker.store?.current.isAtObjectLimit,
      dataSets: this.#dataSets?.usage,
      cluster: this.#node?.report(),
      laggingGroups: this.#catchUp.lagging,
    }
  }

  protected override useTls(tls: TlsOptions): void {
    super.useTls(tls)
    this.#mq?.setManagementTls(tls)
    this.#credentials.tls = { ...tls, requireClientCertificate: false }
  }

  /** A member presents its certificate as a client too. Only the other members would see why they refuse it. */
  protected override purposeProblem(tls: TlsOptions): string | undefined {
    const { members, certificateName } = this.#cluster
    const hasPeers = members.length > 1 || Boolean(this.#node?.peers.status().length)
    const isChecked = hasPeers && (tls?.requireClientCertificate || certificateName !== undefined)
    const problem = isChecked ? purposeProblem(tls.cert!, 'clientAuth') : undefined
    if (problem === undefined) return super.purposeProblem(tls)
    return `the other members will refuse this member: its ${problem}; issue one with both serverAuth and clientAuth`
  }

  protected override reloadProblems(tls: TlsOptions, previous: TlsOptions): Promise<readonly string[]> {
    return memberCertificateProblems(tls, previous, this.#cluster)
  }

  protected useUsers(): void {
    this.#coordination?.setUsers(this.options.coordination)
    this.#mq?.broker.setUsers(this.options.mq)
    this.#dataSets?.setUsers(this.options.coordination)
  }

  protected manage(request: ManagementRequest): Promise<ManagementResponse> | undefined {
    return this.#mq?.manage(request)
  }

  /** Resolves once a majority of the members is up and this server has caught up. */
  protected async openComponents(): Promise<void> {
    const { isNew, identity, files, path } = this.folder
    if (!isNew && identity.founders === undefined)
      throw serverError(
        'SERVER_ROLE_DIFFERS',
        `${path} belongs to a standalone server; start it without --cluster, or with an empty folder`,
      )
    const { consensus } = this.#cluster
    const recorded = identity.consensus ?? (isNew ? consensus : 'raft')
    if (recorded !== consensus)
      throw serverError(
        'SERVER_CONSENSUS_DIFFERS',
        `${path} belongs to a cluster that runs ${recorded}, not ${consensus}; start it with --consensus ${recorded}`,
      )
    const definitions = this.options.definitions && definitionsRequest(this.options.definitions)
    await this.#olderCopy.check(path)
    const world: World = { clock: nodeClock, timers: nodeTimers, random: nodeRandom, files }
    const onFailure = (error: FenbuError): void => {
      if (error.code === 'CLUSTER_DATA_OLDER') this.#markingOlderCopy ??= this.#stopAsOlderCopy(error)
      else this.die(error)
    }
    const log = await openServerLog(world, this.folder, this.options)
    log.onFailure = onFailure
    await this.useLog(log)
    const node = this.#openNode(log, onFailure)
    this.#node = node
    const { port, coordination } = this.options
    const tree = CoordinationServer.serviceOf(() => this.#coordination)
    if (this.options.only.includes('mq'))
      this.#mq = new MemberBroker(this.options, { world, wal: log, node, onFailure })
    const services = [
      node.service(),
      tree,
      this.#mapService(),
      this.#backupService(node),
      ...(this.#mq?.services() ?? []),
    ]
    if (this.options.only.includes('kv')) {
      this.#dataSets = new ServerDataSets(this.options, {
        world,
        wal: log,
        nodeId: identity.nodeId,
        clusterId: () => node.peers.identity.clusterId,
        onFailure,
      })
      services.push(this.#dataSets.service())
    }
    const management = mainPortManagement(this.options, (request) => this.#mq!.manage(request))
    this.listener = await Listener.open({ ...this.admission, ...management, port, services })
    await this.openZookeeperPort(tree)
    await this.#mq?.openPorts(this.admission)
    this.useReloadedTls()
    if (isNew)
      await node.findCluster(async (found) => {
        const membership = { ...found, ...(consensus !== 'raft' && { consensus }) }
        await this.folder.confirm(membership)
        this.#identity = { ...identity, ...membership }
      })
    const agreementOf = (firstMembers: Members | undefined, options?: LogOptions) =>
      groupConsensus(node, firstMembers, { ...this.#cluster.timing, ...options })
    const agreement = agreementOf(node.firstMembers)
    const common = { world, wal: log, onFailure }
    this.#coordination = await CoordinationServer.open({
      ...common,
      folder: COORDINATION_FOLDER,
      cluster: agreement,
      options: coordination,
      facts: { disk: this.diskSpace, members: () => this.#ensemble(node) },
    })
    this.useUsers()
    this.#map = await ReplicatedMap.open({ ...common, ...agreement })
    node.addGroup('coordination', this.#coordination.replica)
    node.addGroup('kv', this.#map.replica)
    this.#mq?.broker.start(agreementOf)
    const members = (): Members => this.#coordination!.replica.status().members
    await this.#dataSets?.join({ node, agreementOf, members, onProblem: this.#cluster.onProblem })
    this.#hasJoined = true
    if (this.#cluster.waitForMajority) await this.#caughtUp(node, isNew)
    if (definitions) await this.#import(definitions)
    if (this.#mq) await this.#reportUsers(this.#mq)
  }

  /** The report needs the broker's stored users. If its group has no majority yet, the report follows after the start. */
  async #reportUsers({ broker }: MemberBroker): Promise<void> {
    const reported = this.#catchUp.again(MQ_STREAM).then(
      () => reportUsers(broker.users()!),
      // The server is closing, or has failed and says so itself.
      () => undefined,
    )
    if (this.#cluster.waitForMajority && broker.store !== undefined)
      await withTimeout(nodeTimers, USER_REPORT_WAIT_MS, reported, () => undefined)
  }

  /** Repeats the import until a leader of the broker has answered. A new cluster has none until all its members are up. */
  async #import(request: ManagementRequest): Promise<void> {
    let reportAtMs = nodeClock.monotonicMs() + IMPORT_REPORT_MS
    while (!this.isClosing) {
      const response = await this.#mq!.manage(request).catch((error: unknown) => {
        if (!isFenbuError(error, 'MQ_CONNECTION_FORCED')) throw error
        return refusedManagementRequest(503, 'service_unavailable', error.message)
      })
      if (response.status !== 503) return checkImported(response)
      if (nodeClock.monotonicMs() >= reportAtMs) {
        reportAtMs = nodeClock.monotonicMs() + IMPORT_REPORT_MS
        this.#cluster.onProblem(`the definitions are not imported yet: ${JSON.parse(response.body).reason}`)
      }
      await sleep(nodeTimers, IMPORT_RETRY_MS)
    }
  }

  /** Disconnects at once, but reports the failure only after the marker is stored, because the process may then exit. */
  async #stopAsOlderCopy(error: FenbuError): Promise<void> {
    try {
      await Promise.all([this.#node?.peers.close(), this.#olderCopy.store()])
    } catch (cause) {
      this.#cluster.onProblem(
        `${this.folder.path} could not be marked as an older copy; do not restart this server: ${describeError(cause)}`,
      )
    } finally {
      this.die(error)
    }
  }

  #ensemble({ peers }: ClusterNode): readonly EnsembleMember[] {
    const { voters, learners } = this.#coordination!.replica.status().members
    const connected = new Set(peers.status().flatMap((peer) => (peer.connected ? peer.id : [])))
    return [...voters, ...learners].map(({ id, address }, index) => ({
      address,
      isVoter: index < voters.length,
      isSelf: id === peers.identity.nodeId,
      isConnected: connected.has(id),
    }))
  }

  /** The map's protocol has no passwords, so it must not bypass `requireAuth`. */
  #mapService(): Service {
    const { coordination, tls } = this.options
    if (coordination.requireAuth === undefined || tls?.requireClientCertificate)
      return mapService(() => this.#map)
    return refusingMapService(
      'a server with requireAuth (--users) serves the map only if it requires client certificates (--tls-ca); use connectDataSets',
    )
  }

  #backupService(node: ClusterNode): Service {
    return this.backupService({
      credentials: this.#credentials,
      status: () => this.status(),
      parts: async () => {
        if (!this.#hasJoined)
          throw serverError('SERVER_BACKUP_FAILED', 'the server has not joined its cluster yet')
        await node.requireAllGroups()
        const { voters, outgoing, learners } = this.#coordination!.replica.status().members
        const members = new Map([...voters, ...outgoing, ...learners].map(({ id, address }) => [id, address]))
        members.delete(node.peers.identity.nodeId)
        return {
          coordination: this.#coordination!.replica,
          map: this.#map!.replica,
          mq: this.#mq && { store: this.#mq.broker.store },
          dataSets: this.#dataSets?.replicas,
          otherMembers: [...members.values()],
        }
      },
      apVector: () => this.#dataSets?.replicas.ap?.machine.state.vector,
    })
  }

  #openNode(log: WriteAheadLog, onFailure: (error: FenbuError) => void): ClusterNode {
    const { nodeId, incarnation, clusterId, founders, restoreId } = this.#identity
    const { members, consensus, address, onProblem } = this.#cluster
    return new ClusterNode({
      world: { ...nodeDialWorld, random: nodeRandom, timers: nodeTimers },
      // Without `founders` the server has not joined a cluster yet, and its cluster id is only provisional.
      identity: { nodeId: nodeId as NodeId, incarnation, clusterId: founders ? clusterId : '' },
      address,
      seeds: members,
      initialMembers: founders ?? [],
      consensus: {
        name: consensus,
        hasFixedMembers: CONSENSUS_PROTOCOLS[consensus].hasFixedMembers,
        restoreId,
      },
      credentials: this.#credentials,
      optionalGroups: {
        supported: [
          ...(this.options.only.includes('mq') ? [MQ_STREAM] : []),
          ...(this.options.only.includes('kv') ? [DATA_GROUP] : []),
        ],
        files: this.folder.files,
      },
      written: () => log.status().batches,
      pendingSyncMs: () => log.pendingSyncMs,
      onGroup: (name, replica) => this.#catchUp.add(name, replica),
      onProblem,
      onFailure,
    })
  }

  /** Resolves once this server has caught up in the groups that exist. */
  async #caughtUp(node: ClusterNode, isNew: boolean): Promise<void> {
    await this.#catchUp.of(['coordination', 'kv'])
    // In a new cluster, the other groups have nothing to catch up with.
    if (isNew && node.firstMembers) return
    await node.refreshGroups()
    // A group that an interrupted change has left without this server may have no member yet that resumes changes.
    const { groups, nodeId } = node.report()
    const joined = groups.filter((group) => isNew || membersOf(group).some(({ id }) => id === nodeId))
    await this.#catchUp.of(joined.map(({ name }) => name))
  }

  /** Aborts a bootstrap or a catch-up that is still waiting for other servers. */
  protected override async abortOpening(): Promise<void> {
    this.#catchUp.close()
    if (this.#map === undefined) await this.#node?.close()
  }

  protected async closeComponents(drainTimeoutMs: number): Promise<void> {
    await this.#node?.stopOpeningGroups()
    await Promise.all([
      this.#coordination?.replica.resign(),
      this.#map?.replica.resign(),
      this.#dataSets?.resign(),
    ])
    await this.#mq?.broker.resign(drainTimeoutMs)
    await Promise.all([this.closePorts(drainTimeoutMs), this.#mq?.closePorts(drainTimeoutMs)])
    await this.#mq?.broker.close()
    await this.#coordination?.close()
    await this.#map?.close()
    await this.#dataSets?.close()
    await this.#node?.close()
    await this.#markingOlderCopy
  }
}
