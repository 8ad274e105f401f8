import { backoffMs, type FenbuError, isFenbuError, type Timer } from '../../../../platform/base/index.ts'
import { type DialWorld, dial, parseAddress } from '../../../../platform/host/index.ts'
import type { NodeId } from '../../../../protocols/consensus/index.ts'
import { clusterError } from '../../errors.ts'
import { type AnswerListener, type LocalPeer, OutboundConnection } from './outbound-connection.ts'
import { type ConnectionKind, peerProtocol } from './peer-frames.ts'
import type { ResolvedPeerOptions } from './peer-options.ts'

/** Initial backoff before reconnecting. It doubles with each failure, with jitter. */
const RECONNECT_MS_MIN = 20

export interface PeerLinkOwner {
  /** Called when the connection has opened. */
  reachable?(): void
  /** Called when an open connection has closed. The last messages may have been lost. */
  lost?(): void
  /** Called when connecting fails with a different error code than the last time. */
  failing?(reason: FenbuError): void
}

/**
 * An outbound connection of one kind to one peer. Reconnects with backoff, and drops messages that exceed its queue
 * limit.
 */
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
  #wasRefusedAsDuplicate = false
  #failures = 0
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

  /** The last connection error. Undefined while connected. */
  get problem(): FenbuError | undefined {
    return this.#problem
  }

  /** True from the peer's refusal with `CLUSTER_NODE_DUPLICATED` until it accepts this node. */
  get wasRefusedAsDuplicate(): boolean {
    return this.#wasRefusedAsDuplicate
  }

  get isOpen(): boolean {
    return this.#outbound?.isOpen ?? false
  }

  /** True while the link is open and not stalled. */
  get isDelivering(): boolean {
    return this.isOpen && !this.#outbound!.isStalled
  }

  /** Returns false if the message was dropped. The replicated log retransmits. */
  send(group: string, payload: Uint8Array): boolean {
    const outbound = this.#withCapacityFor(payload.length)
    outbound?.message(group, payload)
    return outbound !== undefined
  }

  /** Returns false if the request was not sent; `answered` is then not called. */
  request(group: string, payload: Uint8Array, answered: AnswerListener): boolean {
    const outbound = this.#withCapacityFor(payload.length)
    if (outbound === undefined || outbound.outstanding >= this.#options.maxRequests) return false
    outbound.request(group, payload, answered)
    return true
  }

  flush(): void {
    this.#outbound?.flush()
  }

  /** Closes the link. With `gracefully`, pending requests are answered first. */
  close(gracefully: boolean): void {
    this.#stopReconnecting()
    if (gracefully) this.#outbound?.drain()
    else this.#outbound?.close()
  }

  /** Closes the link at once. Unsent messages are lost, and pending requests end before this returns. */
  destroy(): void {
    this.#stopReconnecting()
    this.#outbound?.destroy()
  }

  #stopReconnecting(): void {
    this.#abort.abort(clusterError('CLUSTER_CLOSED', 'this node is closing its connections'))
    this.#timer?.cancel()
  }

  #withCapacityFor(bytes: number): OutboundConnection | undefined {
    const outbound = this.#outbound
    if (!outbound?.isOpen) return undefined
    const { queuedBytes } = outbound
    // An empty queue accepts any size, so that a message larger than the limit can still be sent.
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
      let isPeer = false
      const outbound = new OutboundConnection(connection, this.#kind, this.#local, {
        // Checked before this node authenticates: an impostor on the port could relay the handshake to another member.
        welcomed: (nodeId, clusterId) => {
          if (nodeId !== this.peer) throw this.#otherNode(nodeId, clusterId)
          isPeer = true
        },
        opened: () => {
          if (this.#kind === 'bulk') outbound.pace(this.#world.clock)
          this.#opened(connection)
        },
        closed: (reason) => {
          if (this.#wasOpen) this.#owner.lost?.()
          if (isPeer && reason.code === 'CLUSTER_NODE_DUPLICATED') this.#wasRefusedAsDuplicate = true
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
    this.#wasRefusedAsDuplicate = false
    this.#failures = 0
    this.#problem = undefined
    this.#ping()
    this.#owner.reachable?.()
  }

  #ping(): void {
    this.#timer = this.#world.unrefTimers.after(this.#options.pingMs, () => {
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
    this.#timer = this.#world.unrefTimers.after(delayMs, () => void this.#connect())
    if (isNewReason) this.#owner.failing?.(reason)
  }

  #otherNode(found: string, clusterId: string): FenbuError {
    const self = this.#local.identity()
    const what = `${this.address} is the address of node ${this.peer}, but node ${found} answers there`
    if (clusterId !== '' && clusterId !== self.clusterId)
      return clusterError(
        'CLUSTER_FOREIGN',
        `${what}; it belongs to cluster ${clusterId}, this one to ${self.clusterId}: ` +
          'the data directories of two clusters were mixed, or an address is wrong',
      )
    if (found === self.nodeId)
      return clusterError(
        'CLUSTER_NODE_DUPLICATED',
        `${what}, which is this node's own id: a data directory was copied, or two addresses lead to this node`,
      )
    return clusterError(
      'CLUSTER_NODE_REPLACED',
      `${what}: its data directory was lost or replaced; remove ${this.peer} and add ${found}, or restore the original directory`,
    )
  }
}
