import { type FenbuError, Semaphore, type World } from '../../platform/base/index.ts'
import {
  Listener,
  type ListenerOptions,
  peerShareOf,
  type Service,
  type TlsOptions,
} from '../../platform/host/index.ts'
import {
  answerManagementRequest,
  type ManagementRequest,
  type ManagementResponse,
  ManagementServer,
  refusedManagementRequest,
} from '../admin/index.ts'
import { ClusterBroker } from '../broker/internal.ts'
import type { ClusterNode } from '../cluster/peers/index.ts'
import { MQ_FOLDER } from '../directory/data-folder.ts'
import type { ResolvedServerOptions } from '../options.ts'
import type { WriteAheadLog } from '../storage/index.ts'

/** Connections from one address that stay free at the leader for the peer protocol and for tools. */
const PEER_CONNECTIONS = 32
/** Management requests in flight. Each takes a connection to the leader, before its credentials are known to be valid. */
const MANAGEMENT_REQUESTS_MAX = PEER_CONNECTIONS / 2
/** Longest wait of a further request, in ms. */
const MANAGEMENT_WAIT_MS = 10_000

export interface MemberBrokerSetup {
  readonly world: World
  readonly wal: WriteAheadLog
  readonly node: ClusterNode
  readonly onFailure: (error: FenbuError) => void
}

/** The message broker of a cluster member, with its optional AMQP and management ports. */
export class MemberBroker {
  readonly broker: ClusterBroker
  readonly #options: ResolvedServerOptions
  readonly #managementPermits: Semaphore
  #amqp: Listener | undefined
  #management: ManagementServer | undefined

  constructor(options: ResolvedServerOptions, setup: MemberBrokerSetup) {
    const {
      mq,
      coordination,
      tls,
      maxConnections,
      maxConnectionsPerPeer = peerShareOf(maxConnections),
    } = options
    // An upgrade must not add the well-known login `guest` to a server that has required authentication so far.
    const isLocked =
      coordination.requireAuth !== undefined && mq.users === undefined && !tls?.requireClientCertificate
    this.#options = options
    this.#managementPermits = new Semaphore(setup.world.timers, MANAGEMENT_REQUESTS_MAX)
    this.broker = new ClusterBroker({
      ...setup,
      folder: MQ_FOLDER,
      options: mq,
      maxRelays: Math.max(1, maxConnectionsPerPeer - PEER_CONNECTIONS),
      manage: async (broker, request) =>
        JSON.stringify(await answerManagementRequest(broker, request as ManagementRequest)),
      ...(isLocked && {
        lockedBecause:
          'a cluster with --require-auth has no user guest; define users with --users or --amqp-users',
      }),
    })
  }

  get amqpListener(): Listener | undefined {
    return this.#amqp
  }

  get amqpPort(): number | undefined {
    return this.#amqp?.address.port
  }

  get managementPort(): number | undefined {
    return this.#management?.address.port
  }

  /** The services for the main port. */
  services(): Service[] {
    return [this.broker.service(), this.broker.tunnelService()]
  }

  async openPorts(admission: Omit<ListenerOptions, 'port' | 'services'>): Promise<void> {
    const { amqpPort, managementHost, managementPort, tls } = this.#options
    if (amqpPort !== undefined) {
      const amqp = { port: amqpPort, services: [this.broker.service()], authenticated: true }
      this.#amqp = await Listener.open({ ...admission, ...amqp })
    }
    if (managementPort !== undefined)
      this.#management = await ManagementServer.open({
        host: managementHost,
        port: managementPort,
        tls,
        answer: (request) => this.manage(request),
      })
  }

  async manage(request: ManagementRequest): Promise<ManagementResponse> {
    if (!(await this.#managementPermits.acquire(MANAGEMENT_WAIT_MS)))
      return refusedManagementRequest(
        503,
        'service_unavailable',
        'too many management requests at once; retry later',
      )
    try {
      const isRepeatable = request.method === 'GET' || request.method === 'HEAD'
      return JSON.parse(await this.broker.manage(request, isRepeatable))
    } finally {
      this.#managementPermits.release()
    }
  }

  setManagementTls(tls: TlsOptions): void {
    this.#management?.setTls(tls)
  }

  async closePorts(drainTimeoutMs: number): Promise<void> {
    await Promise.all([this.#amqp?.close({ drainTimeoutMs }), this.#management?.close({ drainTimeoutMs })])
  }
}
