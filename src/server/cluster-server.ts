import { type FenbuError, sleep, type World } from '../base/index.ts'
import type { Replica } from '../cluster/index.ts'
import { ClusterNode, networkPeers } from '../cluster/peers/index.ts'
import type { NodeId, RecoveredState } from '../consensus/index.ts'
import { decodeRaftMessage, encodeRaftMessage, Raft } from '../consensus/raft/index.ts'
import { CoordinationServer } from '../coordination/server/index.ts'
import { Listener, nodeClock, nodeDialWorld, nodeRandom, nodeTimers, type Service } from '../host/index.ts'
import { mapService, ReplicatedMap } from '../kv/server/index.ts'
import { BaseServer } from './base-server.ts'
import type { ResolvedClusterOptions } from './cluster-options.ts'
import { COORDINATION_FOLDER, type DataFolder } from './data-folder.ts'
import { serverError } from './errors.ts'
import type { ServerIdentity } from './identity.ts'
import { openServerLog } from './open-log.ts'
import type { ResolvedServerOptions } from './options.ts'

/** Pause before a server that could not read its data through the leader tries again. */
const RETRY_MS = 50

/** A server among several: finds its cluster, then keeps its copy of the tree and of the map. */
export class ClusterServer extends BaseServer {
  readonly #cluster: ResolvedClusterOptions
  #identity: ServerIdentity
  #node: ClusterNode | undefined
  #coordination: CoordinationServer | undefined
  #map: ReplicatedMap | undefined

  constructor(options: ResolvedServerOptions, cluster: ResolvedClusterOptions, folder: DataFolder) {
    super(options, folder)
    this.#cluster = cluster
    this.#identity = folder.identity
  }

  override get identity(): ServerIdentity {
    return this.#identity
  }

  /** Ends once the cluster answers: a majority of its members has to be there. */
  protected async openComponents(): Promise<void> {
    const { isNew, identity, files, path } = this.folder
    if (!isNew && identity.founders === undefined)
      throw serverError(
        'SERVER_ROLE_DIFFERS',
        `${path} belongs to a server that stands alone; start it without --cluster, or with an empty folder`,
      )
    const world: World = { clock: nodeClock, timers: nodeTimers, random: nodeRandom, files }
    const onFailure = (error: FenbuError): void => this.die(error)
    const log = await openServerLog(world, this.folder)
    this.log = log
    log.onFailure = onFailure
    const node = this.#openNode(() => log.status().batches, onFailure)
    this.#node = node
    const { port, coordination } = this.options
    const tree = CoordinationServer.serviceOf(() => this.#coordination)
    const services = [node.service(), tree, this.#mapService()]
    this.listener = await Listener.open({ ...this.admission, port, services })
    await this.openZookeeperPort(tree)
    if (isNew)
      await node.findCluster(async (membership) => {
        await this.folder.confirm(membership)
        this.#identity = { ...identity, ...membership }
      })
    const { firstMembers } = node
    const id = identity.nodeId as NodeId
    const agreement = {
      peers: networkPeers(node.peers, { encode: encodeRaftMessage, decode: decodeRaftMessage }),
      createLog: (recovered: RecoveredState) =>
        new Raft({ id, incarnation: newLife(), ...(firstMembers && { firstMembers }) }, recovered),
    }
    const common = { world, wal: log, onFailure }
    this.#coordination = await CoordinationServer.open({
      ...common,
      folder: COORDINATION_FOLDER,
      cluster: agreement,
      options: coordination,
    })
    this.#map = await ReplicatedMap.open({ ...common, ...agreement })
    node.addGroup('coordination', this.#coordination.replica)
    node.addGroup('kv', this.#map.replica)
    await Promise.all([this.#caughtUp(this.#coordination.replica), this.#caughtUp(this.#map.replica)])
  }

  /** The protocol of the map has no passwords: it must not be the open door of a server that asks for them. */
  #mapService(): Service {
    const { coordination, tls } = this.options
    if (coordination.requireAuth === undefined || tls?.requireClientCertificate)
      return mapService(() => this.#map)
    return mapService(
      () => undefined,
      'a server with requireAuth serves the map only if it requires client certificates',
    )
  }

  #openNode(written: () => number, onFailure: (error: FenbuError) => void): ClusterNode {
    const { nodeId, incarnation, clusterId, founders } = this.#identity
    const { members, address, secret, certificateName, onProblem } = this.#cluster
    const { tls } = this.options
    return new ClusterNode({
      world: { ...nodeDialWorld, random: nodeRandom, timers: nodeTimers },
      // One that has no founders has not found its cluster yet: it is nobody's until then.
      identity: { nodeId: nodeId as NodeId, incarnation, clusterId: founders ? clusterId : '' },
      address,
      seeds: members,
      initialMembers: founders ?? [],
      credentials: {
        ...(secret !== undefined && { secret }),
        ...(certificateName !== undefined && { certificateName }),
        ...(tls && { tls: { ...tls, requireClientCertificate: false } }),
      },
      written,
      onProblem,
      onFailure,
    })
  }

  /** What was acknowledged to anybody before the start is here. */
  async #caughtUp(replica: Pick<Replica<never>, 'readBarrier'>): Promise<void> {
    for (;;) {
      const failure = await replica.readBarrier().then(
        () => undefined,
        (error: FenbuError) => error,
      )
      if (failure === undefined) return
      if (failure.code !== 'CLUSTER_REJECTED' || this.isClosing) throw failure
      await sleep(nodeTimers, RETRY_MS)
    }
  }

  /** Whoever waits for its cluster stops waiting. */
  protected override async abortOpening(): Promise<void> {
    if (this.#map === undefined) await this.#node?.close()
  }

  protected async closeComponents(drainTimeoutMs: number): Promise<void> {
    await Promise.all([this.#coordination?.replica.resign(), this.#map?.replica.resign()])
    await this.closePorts(drainTimeoutMs)
    await this.#coordination?.close()
    await this.#map?.close()
    await this.#node?.close()
  }
}

/** A whole number below 2^53 that no start of this server had before. */
function newLife(): number {
  return (nodeRandom.uint32() % 2 ** 21) * 2 ** 32 + nodeRandom.uint32()
}
