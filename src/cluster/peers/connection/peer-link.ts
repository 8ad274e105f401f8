import { backoffMs, type FenbuError, isFenbuError, type Timer } from '../../../base/index.ts'
import type { NodeId } from '../../../consensus/index.ts'
import { type DialWorld, dial, parseAddress } from '../../../host/index.ts'
import { clusterError } from '../../errors.ts'
import { type AnswerListener, type LocalPeer, OutboundConnection } from './outbound-connection.ts'
import { type ConnectionKind, peerProtocol } from './peer-frames.ts'
import type { ResolvedPeerOptions } from './peer-options.ts'

/** First pause before connecting again; each failure doubles it, and half of it is random. */
const RECONNECT_MS_MIN = 20

export interface PeerLinkOwner {
  /** Messages get through from now on. */
  reachable(peer: NodeId): void
  /** They did: what was sent last may not have arrived. */
  lost(peer: NodeId): void
  /** There is no connection, for another reason than before. */
  failing(peer: NodeId, reason: FenbuError): void
}

/** The way to one peer, on one kind: connects, connects again, and drops what it has no room for. */
export class PeerLink {
  readonly peer: NodeId
  readonly address: string
  readonly #kind: ConnectionKind
  readonly #local: LocalPeer
  readonly #world: DialWorld
  readonly #options: ResolvedPeerOptions
  readonly #owner: PeerLinkOwner
  readonly #abort = new AbortController()
  #outbound: OutboundConnection | undefined
  #timer: Timer | undefined
  #wasOpen = false
  #failures = 0
  #dropped = 0
  #problem: FenbuError | undefined

  constructor(
    peer: NodeId,
    address: string,
    kind: ConnectionKind,
    local: LocalPeer,
    world: DialWorld,
    options: ResolvedPeerOptions,
    owner: PeerLinkOwner,
  ) {
    this.peer = peer
    this.address = address
    this.#kind = kind
    this.#local = local
    this.#world = world
    this.#options = options
    this.#owner = owner
    void this.#connect()
  }

  /** Messages that nobody will get: there was no connection, or no room. */
  get dropped(): number {
    return this.#dropped
  }

  /** Why there is no connection; undefined while there is one. */
  get problem(): FenbuError | undefined {
    return this.#problem
  }

  get isOpen(): boolean {
    return this.#outbound?.isOpen ?? false
  }

  /** False if it was dropped: logs send again what matters. */
  send(group: string, payload: Uint8Array): boolean {
    const outbound = this.#withCapacityFor(payload.length)
    if (outbound === undefined) this.#dropped++
    outbound?.message(group, payload)
    return outbound !== undefined
  }

  /** False if it was not sent, and `answered` is not called. */
  request(group: string, payload: Uint8Array, answered: AnswerListener): boolean {
    const outbound = this.#withCapacityFor(payload.length)
    if (outbound === undefined || outbound.outstanding >= this.#options.maxRequests) return false
    outbound.request(group, payload, answered)
    return true
  }

  flush(): void {
    this.#outbound?.flush()
  }

  /** Ends it; `patiently`: not before what was asked is answered. */
  close(gracefully: boolean): void {
    this.#abort.abort(clusterError('CLUSTER_CLOSED', 'this node closes its connections'))
    this.#timer?.cancel()
    if (gracefully) this.#outbound?.drain()
    else this.#outbound?.close()
  }

  #withCapacityFor(bytes: number): OutboundConnection | undefined {
    const outbound = this.#outbound
    if (!outbound?.isOpen) return undefined
    const { queuedBytes } = outbound
    // One that is larger than the bound alone still has to get through.
    return queuedBytes === 0 || queuedBytes + bytes <= this.#options.maxQueuedBytes ? outbound : undefined
  }

  async #connect(): Promise<void> {
    const { idleTimeoutMs, connectTimeoutMs } = this.#options
    const { tls } = this.#local.credentials
    try {
      const connection = await dial(
        parseAddress(this.address),
        peerProtocol,
        {
          connectTimeoutMs,
          signal: this.#abort.signal,
          connection: {
            handshakeTimeoutMs: connectTimeoutMs,
            unsentTimeoutMs: idleTimeoutMs,
            maxUnsentBytes: 2 ** 30,
          },
          ...(tls && { tls }),
        },
        this.#world,
      )
      if (this.#abort.signal.aborted) {
        connection.destroy()
        return
      }
      const outbound = new OutboundConnection(connection, this.#kind, this.#local, {
        // Whoever has the port may hand the hello on to another member, and would get in there with this node's proof.
        welcomed: (nodeId, clusterId) => {
          if (nodeId !== this.peer) throw this.#otherNode(nodeId, clusterId)
        },
        opened: () => this.#opened(connection),
        closed: (reason) => {
          if (this.#wasOpen) this.#owner.lost(this.peer)
          this.#failed(reason)
        },
      })
      this.#outbound = outbound
      outbound.begin()
    } catch (error) {
      if (isFenbuError(error)) this.#failed(error)
      else throw error
    }
  }

  #opened(connection: { established(idleTimeoutMs: number): void }): void {
    connection.established(this.#options.idleTimeoutMs)
    this.#wasOpen = true
    this.#failures = 0
    this.#problem = undefined
    this.#ping()
    this.#owner.reachable(this.peer)
  }

  #ping(): void {
    this.#timer = this.#world.upkeep.after(this.#options.pingMs, () => {
      this.#outbound?.ping()
      this.#ping()
    })
  }

  #failed(reason: FenbuError): void {
    this.#outbound = undefined
    this.#wasOpen = false
    this.#timer?.cancel()
    if (this.#abort.signal.aborted) return
    const isNewReason = this.#problem?.code !== reason.code
    this.#problem = reason
    const { reconnectMsMax } = this.#options
    const jitter = 1 - this.#local.random.uint32() / 2 ** 32
    const delayMs = backoffMs(RECONNECT_MS_MIN, reconnectMsMax, this.#failures++, jitter)
    this.#timer = this.#world.upkeep.after(delayMs, () => void this.#connect())
    if (isNewReason) this.#owner.failing(this.peer, reason)
  }

  #otherNode(found: string, clusterId: string): FenbuError {
    const self = this.#local.identity()
    const what = `${this.address} is the address of node ${this.peer}, and node ${found} answers there`
    if (clusterId !== '' && clusterId !== self.clusterId)
      return clusterError(
        'CLUSTER_FOREIGN',
        `${what}; it belongs to cluster ${clusterId}, this one to ${self.clusterId}: ` +
          'the data folders of two clusters were mixed, or an address is wrong',
      )
    if (found === self.nodeId)
      return clusterError(
        'CLUSTER_NODE_DUPLICATED',
        `${what}, which is the identity of this one: a data folder was copied, or two addresses are its own`,
      )
    return clusterError(
      'CLUSTER_NODE_REPLACED',
      `${what}: its data folder was lost or exchanged; remove ${this.peer} and add ${found}, or give the server its folder back`,
    )
  }
}
