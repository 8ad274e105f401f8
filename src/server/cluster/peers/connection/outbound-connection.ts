import type { Clock, FenbuError, Random } from '../../../../platform/base/index.ts'
import { ByteWriter, copyOf } from '../../../../platform/bytes/index.ts'
import type { Connection, ConnectionHandler } from '../../../../platform/host/index.ts'
import { CLUSTER_ERRORS, type ClusterErrorCode, clusterError } from '../../errors.ts'
import { challengeResponse, checkPeer, NONCE_BYTES, type PeerCredentials } from './credentials.ts'
import type { NodeIdentity } from './node-identity.ts'
import { PacedWriter } from './paced-writer.ts'
import {
  CONNECTION_KINDS,
  type ConnectionKind,
  PEER_VERSION,
  type PeerFrame,
  type PeerFrameOf,
  peerProtocol,
  readPeerFrame,
  writePeerFrame,
} from './peer-frames.ts'

/** The local node, as it presents itself in a handshake. */
export interface LocalPeer {
  identity(): NodeIdentity
  /** This node's own address. Empty for an admin client. */
  readonly address: string
  /** Random id of this process. */
  readonly bootId: string
  readonly credentials: PeerCredentials
  readonly random: Random
  /** Total number of writes that this node's disk has made durable. */
  written(): number
}

export interface OutboundOwner {
  /**
   * Called after the peer has authenticated and before this node does. Throws a typed error if it is the wrong peer.
   */
  welcomed?(nodeId: string, clusterId: string): void
  /** Called when messages and requests may be sent. `clusterId` is the peer's, empty if it has not joined a cluster. */
  opened(nodeId: string, clusterId: string): void
  /** Called once, when the connection has closed. */
  closed(reason: FenbuError): void
}

/** Receives the answer to a request, or undefined if the connection broke and the outcome is unknown. */
export type AnswerListener = (answer: Uint8Array | undefined) => void

/** The connecting side of a peer connection. Sends this node's messages and requests, and receives the answers. */
export class OutboundConnection implements ConnectionHandler {
  readonly #connection: Connection
  readonly #local: LocalPeer
  readonly #owner: OutboundOwner
  readonly #hello: PeerFrameOf<'hello'>
  readonly #requests = new Map<number, AnswerListener>()
  #nextRequest = 1
  #isDraining = false
  #state: 'greeting' | 'proving' | 'open' | 'closed' = 'greeting'
  #peer: PeerFrameOf<'welcome'> | undefined
  #paced: PacedWriter | undefined

  constructor(connection: Connection, kind: ConnectionKind, local: LocalPeer, owner: OutboundOwner) {
    this.#connection = connection
    this.#local = local
    this.#owner = owner
    const { identity, address, bootId, random } = local
    this.#hello = {
      type: 'hello',
      versionMin: PEER_VERSION,
      versionMax: PEER_VERSION,
      kind: CONNECTION_KINDS.indexOf(kind),
      ...identity(),
      bootId,
      address,
      written: local.written(),
      nonce: newNonce(random),
    }
  }

  /** Starts the handshake. `handler` must pass the frames of the handshake on to this object. */
  begin(handler: ConnectionHandler = this): void {
    this.#connection.writer.bytes(peerProtocol.preface)
    this.#connection.start(handler)
    this.#write(this.#hello)
  }

  /** Keeps the connection's data from queueing in the network. Call it when the connection has opened. */
  pace(clock: Clock): void {
    this.#paced = new PacedWriter({
      connection: this.#connection,
      clock,
      writePing: () => this.#writePing(),
    })
    // The first round trip is measured before any data can delay it.
    this.#paced.ping()
  }

  get isOpen(): boolean {
    return this.#state === 'open'
  }

  /** True while a paced connection gets no pongs. */
  get isStalled(): boolean {
    return this.#paced?.isStalled ?? false
  }

  get queuedBytes(): number {
    return this.#connection.unsentBytes + (this.#paced?.waitingBytes ?? 0)
  }

  get outstanding(): number {
    return this.#requests.size
  }

  message(group: string, payload: Uint8Array): void {
    this.#writeData({ type: 'message', group, payload })
  }

  request(group: string, payload: Uint8Array, answered: AnswerListener): void {
    const id = this.#nextRequest++
    this.#requests.set(id, answered)
    this.#writeData({ type: 'request', id, group, payload })
  }

  flush(): void {
    this.#connection.flush()
  }

  ping(): void {
    if (this.#paced) this.#paced.ping()
    else this.#writePing()
  }

  close(): void {
    this.#paced?.writeAll()
    this.#connection.end()
  }

  destroy(): void {
    this.#connection.destroy()
  }

  /** Closes once all requests are answered. The idle timeout still applies. */
  drain(): void {
    this.#isDraining = true
    if (this.#requests.size === 0) this.close()
  }

  frame(bytes: Uint8Array, start: number, end: number): void {
    const frame = readPeerFrame(bytes, start, end)
    if (frame.type === 'refusal') throw refusalOf(frame, this.#state !== 'greeting')
    if (this.#state === 'greeting' && frame.type === 'welcome') this.#prove(frame)
    else if (this.#state === 'proving' && frame.type === 'ready') this.#open()
    else if (this.#state === 'open' && frame.type === 'answer') this.#answered(frame)
    else if (this.#state === 'open' && frame.type === 'pong') this.#paced?.pongReceived()
    else throw unexpected(frame, this.#state)
  }

  closed(reason: FenbuError): void {
    this.#state = 'closed'
    this.#connection.destroy()
    const requests = [...this.#requests.values()]
    this.#requests.clear()
    for (const answered of requests) answered(undefined)
    this.#owner.closed(reason)
  }

  #prove(welcome: PeerFrameOf<'welcome'>): void {
    const { credentials } = this.#local
    const transcript = transcriptOf(this.#hello, welcome)
    checkPeer(
      credentials,
      this.#connection,
      welcome.proof,
      challengeResponse(credentials, 'accepter', transcript),
    )
    this.#owner.welcomed?.(welcome.nodeId, welcome.clusterId)
    this.#state = 'proving'
    this.#peer = welcome
    this.#write({ type: 'proof', proof: challengeResponse(credentials, 'dialler', transcript) })
  }

  #open(): void {
    this.#state = 'open'
    const { nodeId, clusterId } = this.#peer!
    this.#owner.opened(nodeId, clusterId)
  }

  #answered({ id, payload }: PeerFrameOf<'answer'>): void {
    const answered = this.#requests.get(id)
    if (answered === undefined)
      throw clusterError('CLUSTER_PROTOCOL_VIOLATION', `the peer answered the unknown request ${id}`)
    this.#requests.delete(id)
    answered(copyOf(payload))
    if (this.#isDraining) this.drain()
  }

  #writeData(frame: PeerFrameOf<'message'> | PeerFrameOf<'request'>): void {
    if (this.#paced) this.#paced.write(frame)
    else this.#write(frame)
  }

  #writePing(): void {
    this.#write({ type: 'ping', written: this.#local.written() })
  }

  #write(frame: PeerFrame): void {
    writePeerFrame(this.#connection.writer, frame)
  }
}

export function newNonce(random: Random): Uint8Array {
  const writer = new ByteWriter(NONCE_BYTES)
  while (writer.length < NONCE_BYTES) writer.uint32(random.uint32())
  return writer.take()
}

/** The handshake fields that the challenge-response of both sides covers. */
export function transcriptOf(
  hello: PeerFrameOf<'hello'>,
  welcome: Pick<PeerFrameOf<'welcome'>, 'version' | 'clusterId' | 'nodeId' | 'nonce'>,
): Parameters<typeof challengeResponse>[2] {
  return {
    dialler: [hello.clusterId, hello.nodeId, hello.incarnation, hello.bootId, String(hello.kind)],
    diallerNonce: hello.nonce,
    accepter: [welcome.clusterId, welcome.nodeId, String(welcome.version)],
    accepterNonce: welcome.nonce,
  }
}

export function unexpected({ type }: PeerFrame, state: string): Error {
  return clusterError(
    'CLUSTER_PROTOCOL_VIOLATION',
    `unexpected frame "${type}" while the connection is ${state}`,
  )
}

/**
 * The refusals that are accepted from an unauthenticated peer. Any listener can send them, so none may trigger an
 * action.
 */
const REFUSALS_OF_HELLO: readonly ClusterErrorCode[] = [
  'CLUSTER_VERSION_MISMATCH',
  'CLUSTER_PROTOCOL_VIOLATION',
  'CLUSTER_REFUSED',
]

/** Converts a refusal frame into an error. A newer peer may send codes that this version does not know. */
function refusalOf({ code, message }: PeerFrameOf<'refusal'>, isProven: boolean): Error {
  const known = Object.hasOwn(CLUSTER_ERRORS, code) ? (code as ClusterErrorCode) : 'CLUSTER_REFUSED'
  if (!isProven && !REFUSALS_OF_HELLO.includes(known))
    return clusterError(
      'CLUSTER_UNAUTHENTICATED',
      'the peer refused this node before it had authenticated itself',
    )
  return clusterError(known, `the peer refuses this node: ${message}`, { outcome: 'not-executed' })
}
