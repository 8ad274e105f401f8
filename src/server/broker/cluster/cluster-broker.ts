import { BackgroundTask, type FenbuError, sleep } from '../../../platform/base/index.ts'
import {
  type Connection,
  type ConnectionHandler,
  hasFreeDescriptor,
  type Service,
} from '../../../platform/host/index.ts'
import { TaskLog } from '../../../platform/telemetry/index.ts'
import { mqError, type ReplyErrorCode } from '../../../protocols/amqp/index.ts'
import type { LogOptions, Member, Members } from '../../../protocols/consensus/index.ts'
import type { ClusterNode, Tunnels } from '../../cluster/peers/index.ts'
import type { BrokerInstance } from '../broker-instance.ts'
import type { BrokerStatistics } from '../broker-statistics.ts'
import { type BrokerStoreSetup, MQ_STREAM } from '../broker-store.ts'
import { peerOf } from '../client-connection.ts'
import { type Peer, resolveBrokerOptions, type UserOverview } from '../core/index.ts'
import type { DiskShortage } from '../disk-monitor.ts'
import { amqpProtocol, recognisesAmqp } from '../protocol.ts'
import { BrokerReplica, type BrokerReplicaSetup } from './broker-replica.ts'
import { answerThroughTunnel, askThroughTunnel, LOST } from './management-tunnel.ts'
import { forced } from './relay.ts'
import { RoutedClient } from './routed-client.ts'
import { amqpTunnel, decodeTunnelHeader } from './tunnel-header.ts'

/** Time for which a client waits for a leader. It covers an election, and is shorter than the handshake timeout. */
const WAIT_MS_MAX = 3_000
const POLL_MS = 50
/** Time for which relays stay open while this member knows no leader: it may only have missed some heartbeats. */
const LEADERLESS_MS_MAX = 1_500

/** The log keeps about as much in memory as publishers may have in flight. More would only duplicate the pages. */
const LOG_OPTIONS: LogOptions = { maxMemoryBytes: 8 * 2 ** 20 }

export interface ClusterBrokerSetup extends BrokerStoreSetup {
  readonly node: ClusterNode
  /** Limit on the clients that this member relays. Each is a connection at the leader. */
  readonly maxRelays: number
  /** If set, every login is refused with this explanation. */
  readonly lockedBecause?: string
  /** Answers a management request on the leader. The broker is undefined if every login is refused. */
  readonly manage: (broker: BrokerInstance | undefined, request: object) => Promise<string>
}

/**
 * The broker of a cluster member. The leader of the broker's group serves all clients; every other member accepts them
 * too, and relays them to the leader with their address and certificate name.
 */
export class ClusterBroker {
  readonly #setup: ClusterBrokerSetup
  readonly #tunnels: Tunnels
  /** The clients that wait for a route or are relayed. */
  readonly #clients = new Set<RoutedClient>()
  /** Waiting clients must time out before the group exists and has ticks of its own. */
  readonly #routing: BackgroundTask
  /** The options with the latest users. */
  #options: ClusterBrokerSetup['options']
  #member: BrokerReplica | undefined
  #leaderSeenMs = 0
  #routedMs = 0
  #isClosing = false

  /** Throws `OPTION_…`. */
  constructor(setup: ClusterBrokerSetup) {
    resolveBrokerOptions(setup.options)
    this.#setup = setup
    this.#options = setup.options
    this.#tunnels = setup.node.peers.tunnels(amqpTunnel)
    this.#routing = new BackgroundTask(setup.world, {
      run: async () => {
        this.#routeAll()
        return this.#member === undefined && this.#clients.size > 0 ? POLL_MS : undefined
      },
      timeoutMs: WAIT_MS_MAX,
      backoffMs: POLL_MS,
      backoffMsMax: WAIT_MS_MAX,
      reporter: new TaskLog('routing of clients that wait for the broker'),
    })
  }

  /** The AMQP service, for a dedicated or a shared listener. */
  service(): Service {
    return {
      protocol: amqpProtocol,
      recognises: recognisesAmqp,
      accept: (connection) => this.#accept(connection, peerOf(connection), false),
    }
  }

  /** The service for the other members' relays, for the listener at this member's address. */
  tunnelService(): Service {
    const serviceWith = (
      acceptClient: (connection: Connection, client: Peer) => ConnectionHandler,
    ): Service =>
      this.#tunnels.service((connection, bytes) => {
        const header = decodeTunnelHeader(bytes)
        if ('client' in header) return acceptClient(connection, header.client)
        return answerThroughTunnel(connection, async (request) => this.#manageHere(JSON.parse(request)))
      })
    return {
      ...serviceWith((connection, client) => this.#accept(connection, client, true)),
      // Management requests may use the listener's reserve. A relayed client may not, and waits at its member.
      acceptReserved: serviceWith((connection) => {
        connection.destroy()
        return { frame: () => undefined, closed: () => undefined }
      }).accept,
    }
  }

  /** Opens the broker's group once all members support it. Returns at once. */
  start(
    agreementOf: (firstMembers: Members | undefined, options: LogOptions) => BrokerReplicaSetup['agreement'],
  ): void {
    const { node } = this.#setup
    node.openWhenSupported(MQ_STREAM, async (firstMembers) => {
      this.#member = await BrokerReplica.open({
        ...this.#setup,
        network: node.peers,
        agreement: agreementOf(firstMembers, LOG_OPTIONS),
        onTick: () => this.#routeAll(),
      })
      this.#member.store.setUsers(this.#options)
      return this.#member.replica
    })
  }

  /** Takes the users and virtual hosts of these options. Only those of the leader decide about logins. */
  setUsers(options: ClusterBrokerSetup['options']): void {
    this.#options = options
    this.#member?.store.setUsers(options)
  }

  /**
   * Has the leader answer a management request. Rejects with `MQ_CONNECTION_FORCED` if there is none, or if the
   * leader is lost during a request that is not repeatable.
   */
  async manage(request: object, isRepeatable: boolean): Promise<string> {
    const { clock, timers } = this.#setup.world
    const untilMs = clock.monotonicMs() + WAIT_MS_MAX
    for (;;) {
      const leader = this.#otherLeader()
      const response = leader
        ? await askThroughTunnel(this.#tunnels, leader, JSON.stringify(request))
        : await this.#manageHere(request)
      if (typeof response === 'string') return response
      if (response === LOST && !isRepeatable)
        throw forced(
          "the broker's leader was lost during the request, which may or may not have taken effect",
        )
      if (this.#isClosing || clock.monotonicMs() >= untilMs) throw forced(this.#whyUnavailable())
      await sleep(timers, POLL_MS)
    }
  }

  /** Refuses new clients, and hands the broker over to another member if this one serves. */
  async resign(drainTimeoutMs: number): Promise<void> {
    this.#isClosing = true
    this.#routeAll()
    await this.#member?.resign(drainTimeoutMs)
  }

  get diskShortage(): DiskShortage | undefined {
    return this.#member?.diskShortage
  }

  /** The stored state, for a backup. Undefined until the group is open. */
  get store(): BrokerReplica['store'] | undefined {
    return this.#member?.store
  }

  /** The users in this member's copy of the state. Undefined until the group is open. */
  users(): UserOverview | undefined {
    if (this.#setup.lockedBecause === undefined) return this.#member?.store.current.broker.users.overview()
    return { configured: 0, stored: [], storedAdministrators: [], hasDefaultGuest: false }
  }

  /** Undefined unless this member serves the broker's clients. */
  statistics(): BrokerStatistics | undefined {
    return this.#member?.serving?.statistics()
  }

  async close(): Promise<void> {
    this.#isClosing = true
    void this.#routing.stop()
    await this.#member?.close()
  }

  #accept(connection: Connection, peer: Peer, isTunnelled: boolean): ConnectionHandler {
    return new RoutedClient(connection, peer, isTunnelled, this.#setup.world.clock.monotonicMs(), {
      arrived: (client) => {
        this.#clients.add(client)
        this.#route(client, this.#otherLeader())
        if (this.#member === undefined) this.#routing.schedule(POLL_MS)
      },
      left: (client) => void this.#clients.delete(client),
    })
  }

  #routeAll(): void {
    if (this.#clients.size === 0) return
    const leader = this.#otherLeader()
    const nowMs = this.#setup.world.clock.monotonicMs()
    const leaderId = this.#member?.replica.status().leader
    // A long gap between two calls means that there were no clients, or that this process was stalled.
    if (leaderId !== undefined || nowMs - this.#routedMs > LEADERLESS_MS_MAX) this.#leaderSeenMs = nowMs
    this.#routedMs = nowMs
    const isLeaderless = nowMs - this.#leaderSeenMs > LEADERLESS_MS_MAX
    for (const client of this.#clients) {
      if (client.leader && isLeaderless) client.abortRelay(this.#whyUnavailable())
      else if (client.leader && client.leader.id !== (leaderId ?? client.leader.id))
        client.abortRelay('the broker has moved to another server')
      if (client.leader === undefined) this.#route(client, leader)
    }
  }

  #route(client: RoutedClient, leader: Member | undefined): void {
    const { world, maxRelays, lockedBecause } = this.#setup
    const serving = this.#member?.serving
    const error = (code: ReplyErrorCode, why: string) => mqError(code, why) as FenbuError<ReplyErrorCode>
    if (lockedBecause !== undefined) client.refuse(error('MQ_ACCESS_REFUSED', lockedBecause))
    else if (serving) client.serveHere(serving)
    else if (this.#isClosing || world.clock.monotonicMs() - client.sinceMs >= WAIT_MS_MAX)
      client.refuse(forced(this.#whyUnavailable(client.problem)))
    else if (leader === undefined || client.isTunnelled) return
    else if (this.#clients.size > maxRelays)
      client.refuse(
        forced(
          `this member relays ${maxRelays} clients already; raise maxConnectionsPerPeer or --max-connections-per-address`,
        ),
      )
    else if (!hasFreeDescriptor())
      client.refuse(forced('this member has no file descriptor for a relay; raise its open-file limit'))
    else client.relayTo(leader, this.#tunnels)
  }

  #manageHere(request: object): Promise<string> | undefined {
    const { manage, lockedBecause } = this.#setup
    const serving = this.#member?.serving
    return serving && manage(lockedBecause === undefined ? serving : undefined, request)
  }

  /** The leader of the broker's group, unless it is unknown or this node. */
  #otherLeader(): Member | undefined {
    if (this.#member === undefined) return undefined
    const { leader, members } = this.#member.replica.status()
    if (leader === this.#setup.node.peers.identity.nodeId) return undefined
    return [...members.voters, ...members.outgoing].find(({ id }) => id === leader)
  }

  #whyUnavailable(problem?: string): string {
    if (this.#isClosing) return 'this server is shutting down'
    const awaited = this.#setup.node.awaitedBy(MQ_STREAM).map(({ address }) => address)
    if (awaited.length > 0)
      return `the cluster has no broker until all members are up and support it; waiting for ${awaited.join(', ')}`
    const leader = this.#otherLeader()
    if (leader)
      return `the broker's leader ${leader.address} is unreachable: ${problem ?? 'it does not respond'}`
    return 'the broker has no quorum: a majority of the members must be up and connected to this server'
  }
}
