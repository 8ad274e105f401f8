import type { FenbuError } from '../../../../platform/base/index.ts'
import { ByteWriter, copyOf } from '../../../../platform/bytes/index.ts'
import type { Connection, ConnectionHandler } from '../../../../platform/host/index.ts'
import { clusterError } from '../../errors.ts'
import { challengeResponse, checkPeer } from './credentials.ts'
import { type LocalPeer, newNonce, transcriptOf, unexpected } from './outbound-connection.ts'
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

/** Longest string or nonce in a hello. These fields are retained for every peer that connects. */
const FIELD_LENGTH_MAX = 255
/** Longest frame that may arrive in fragments, several times the largest log entry. */
const FRAGMENTED_BYTES_MAX = 16 * 2 ** 20

/** The remote side of an inbound connection: a node, or an admin client. */
export interface InboundPeer {
  readonly kind: ConnectionKind
  readonly nodeId: string
}

/** Callbacks for the events of inbound connections. */
export interface InboundHandler {
  /** Throws a typed error to reject the node. */
  admit(hello: PeerFrameOf<'hello'>, connection: Connection): void
  message(peer: InboundPeer, group: string, payload: Uint8Array): void
  request(peer: InboundPeer, group: string, payload: Uint8Array, answer: (payload: Uint8Array) => void): void
  pinged(peer: InboundPeer, written: number): void
  /** Called when a connection is closed because of what the peer sent. */
  refused(code: string): void
  /** Called when an open connection has closed, after all of its frames were delivered. */
  disconnected(peer: InboundPeer): void
}

/**
 * The accepting side of a peer connection. Authenticates the peer, then receives its messages and answers its requests.
 */
export class InboundConnection implements ConnectionHandler {
  readonly #connection: Connection
  readonly #self: LocalPeer
  readonly #handler: InboundHandler
  readonly #idleTimeoutMs: number
  #state: 'new' | 'greeting' | 'proving' | 'open' = 'new'
  #hello: PeerFrameOf<'hello'> | undefined
  #expectedProof: Uint8Array = new Uint8Array(0)
  #peer: InboundPeer = { kind: 'admin', nodeId: '' }
  /** The beginning of a frame that arrives in fragments. */
  #fragments: ByteWriter | undefined

  constructor(connection: Connection, self: LocalPeer, handler: InboundHandler, idleTimeoutMs: number) {
    this.#connection = connection
    this.#self = self
    this.#handler = handler
    this.#idleTimeoutMs = idleTimeoutMs
  }

  frame(bytes: Uint8Array, start: number, end: number): void {
    if (this.#state === 'new') {
      if (!peerProtocol.isPreface(bytes, start, end))
        throw clusterError(
          'CLUSTER_PROTOCOL_VIOLATION',
          'a peer connection must begin with the preface FNBPEER, version 1',
        )
      this.#state = 'greeting'
      return
    }
    const frame = readPeerFrame(bytes, start, end)
    if (this.#state === 'open') this.#dispatch(frame)
    else if (this.#state === 'greeting' && frame.type === 'hello') this.#onHello(frame)
    else if (this.#state === 'proving' && frame.type === 'proof') this.#admit(frame)
    else throw unexpected(frame, this.#state)
  }

  refused({ code, message }: FenbuError): void {
    this.#handler.refused(code)
    this.#write({ type: 'refusal', code, message })
  }

  /** Does not destroy the socket: the last frame to the peer may still be unsent. */
  closed(): void {
    if (this.#state === 'open') this.#handler.disconnected(this.#peer)
  }

  #onHello(hello: PeerFrameOf<'hello'>): void {
    const { versionMin, versionMax, kind } = hello
    if (versionMin > PEER_VERSION || versionMax < PEER_VERSION)
      throw clusterError(
        'CLUSTER_VERSION_MISMATCH',
        `the peer supports versions ${versionMin} to ${versionMax} of the peer protocol, this node only ${PEER_VERSION}; ` +
          'run the same version of fenbu on both',
      )
    if (CONNECTION_KINDS[kind] === undefined)
      throw clusterError('CLUSTER_PROTOCOL_VIOLATION', `unknown connection kind ${kind}`)
    if (Object.values(hello).some((field) => typeof field !== 'number' && field.length > FIELD_LENGTH_MAX))
      throw clusterError(
        'CLUSTER_PROTOCOL_VIOLATION',
        `a field of the hello frame is longer than ${FIELD_LENGTH_MAX} characters`,
      )
    const { credentials, random } = this.#self
    const { clusterId, nodeId } = this.#self.identity()
    const welcome = { version: PEER_VERSION, clusterId, nodeId, nonce: newNonce(random) }
    // The nonce is copied because it shares the connection's read buffer.
    this.#hello = { ...hello, nonce: copyOf(hello.nonce) }
    const transcript = transcriptOf(this.#hello, welcome)
    this.#expectedProof = challengeResponse(credentials, 'dialler', transcript)
    this.#write({
      type: 'welcome',
      ...welcome,
      proof: challengeResponse(credentials, 'accepter', transcript),
    })
    this.#state = 'proving'
  }

  #admit({ proof }: PeerFrameOf<'proof'>): void {
    const hello = this.#hello!
    checkPeer(this.#self.credentials, this.#connection, proof, this.#expectedProof)
    const kind = CONNECTION_KINDS[hello.kind]!
    if (kind !== 'admin') this.#handler.admit(hello, this.#connection)
    this.#peer = { kind, nodeId: hello.nodeId }
    this.#state = 'open'
    this.#connection.established(this.#idleTimeoutMs)
    this.#write({ type: 'ready' })
  }

  #dispatch(frame: PeerFrame): void {
    const peer = this.#peer
    if (frame.type === 'message' && peer.kind !== 'admin')
      this.#handler.message(peer, frame.group, copyOf(frame.payload))
    else if (frame.type === 'request') this.#answer(frame)
    else if (frame.type === 'fragment' && peer.kind === 'bulk') this.#assemble(frame)
    else if (frame.type === 'ping') {
      this.#handler.pinged(peer, frame.written)
      this.#write({ type: 'pong' })
    } else throw unexpected(frame, `${peer.kind === 'admin' ? 'open for admin requests' : 'open'}`)
  }

  #assemble({ isLast, bytes }: PeerFrameOf<'fragment'>): void {
    this.#fragments ??= new ByteWriter()
    if (this.#fragments.length + bytes.length > FRAGMENTED_BYTES_MAX)
      throw clusterError(
        'CLUSTER_PROTOCOL_VIOLATION',
        `a fragmented frame is longer than ${FRAGMENTED_BYTES_MAX} bytes`,
      )
    this.#fragments.bytes(bytes)
    if (isLast === 0) return

    const whole = this.#fragments.view()
    this.#fragments = undefined
    const frame = readPeerFrame(whole, 0, whole.length)
    if (frame.type !== 'message' && frame.type !== 'request') throw unexpected(frame, 'assembling fragments')
    this.#dispatch(frame)
  }

  #answer({ id, group, payload }: PeerFrameOf<'request'>): void {
    this.#handler.request(this.#peer, group, copyOf(payload), (answer) => {
      if (!this.#connection.closed) this.#write({ type: 'answer', id, payload: answer })
    })
  }

  #write(frame: PeerFrame): void {
    writePeerFrame(this.#connection.writer, frame)
  }
}
