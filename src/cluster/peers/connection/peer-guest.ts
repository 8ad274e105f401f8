import type { FenbuError } from '../../../base/index.ts'
import { copyOf } from '../../../bytes/index.ts'
import type { Connection, ConnectionHandler } from '../../../host/index.ts'
import { clusterError } from '../../errors.ts'
import { checkPeer, proofOf } from './credentials.ts'
import {
  LANES,
  type Lane,
  PEER_VERSION,
  type PeerFrame,
  type PeerFrameOf,
  peerProtocol,
  readPeerFrame,
  writePeerFrame,
} from './peer-frames.ts'
import { type Dialler, newNonce, transcriptOf, unexpected } from './peer-line.ts'

/** Of each name in a hello, and of its nonce: they are remembered, of whoever calls. */
const FIELD_LENGTH_MAX = 255

/** Who came: a member, or a visitor without a voice. */
export interface Guest {
  readonly lane: Lane
  readonly nodeId: string
}

/** What the accepting side does with what comes. */
export interface Host {
  /** Throws a typed error for a node that may not come in. */
  admit(hello: PeerFrameOf<'hello'>, connection: Connection): void
  message(guest: Guest, group: string, payload: Uint8Array): void
  request(guest: Guest, group: string, payload: Uint8Array, answer: (payload: Uint8Array) => void): void
  heardOf(guest: Guest, written: number): void
  /** A connection is ended for what came over it. */
  refused(code: string): void
  /** Everything it sent was taken, and no more will come over this connection. */
  left(guest: Guest, connection: Connection): void
}

/** The accepted end of a connection between nodes: what another node has to say comes in here. */
export class PeerGuest implements ConnectionHandler {
  readonly #connection: Connection
  readonly #self: Dialler
  readonly #host: Host
  readonly #silenceMs: number
  #state: 'new' | 'greeting' | 'proving' | 'open' = 'new'
  #hello: PeerFrameOf<'hello'> | undefined
  #expectedProof: Uint8Array = new Uint8Array(0)
  #guest: Guest = { lane: 'visit', nodeId: '' }

  constructor(connection: Connection, self: Dialler, host: Host, silenceMs: number) {
    this.#connection = connection
    this.#self = self
    this.#host = host
    this.#silenceMs = silenceMs
  }

  frame(bytes: Uint8Array, start: number, end: number): void {
    if (this.#state === 'new') {
      if (!peerProtocol.isPreface(bytes, start, end))
        throw clusterError(
          'CLUSTER_PROTOCOL_VIOLATION',
          'a connection between nodes begins with FNBPEER, version 1',
        )
      this.#state = 'greeting'
      return
    }
    const frame = readPeerFrame(bytes, start, end)
    if (this.#state === 'open') this.#take(frame)
    else if (this.#state === 'greeting' && frame.type === 'hello') this.#greet(frame)
    else if (this.#state === 'proving' && frame.type === 'proof') this.#admit(frame)
    else throw unexpected(frame, this.#state)
  }

  refused({ code, message }: FenbuError): void {
    this.#host.refused(code)
    this.#write({ type: 'refusal', code, message })
  }

  /** The last word to it may still be on its way. */
  closed(): void {
    if (this.#state === 'open') this.#host.left(this.#guest, this.#connection)
  }

  #greet(hello: PeerFrameOf<'hello'>): void {
    const { versionMin, versionMax, lane } = hello
    if (versionMin > PEER_VERSION.MAX || versionMax < PEER_VERSION.MIN)
      throw clusterError(
        'CLUSTER_VERSION_MISMATCH',
        `it speaks versions ${versionMin} to ${versionMax} of the peer protocol, this node ${PEER_VERSION.MIN} to ${PEER_VERSION.MAX}; ` +
          'upgrade the older one, one version at a time',
      )
    if (LANES[lane] === undefined)
      throw clusterError('CLUSTER_PROTOCOL_VIOLATION', `there is no lane ${lane}`)
    if (Object.values(hello).some((field) => typeof field !== 'number' && field.length > FIELD_LENGTH_MAX))
      throw clusterError(
        'CLUSTER_PROTOCOL_VIOLATION',
        `it says hello in more than ${FIELD_LENGTH_MAX} letters`,
      )
    const { credentials, random } = this.#self
    const { clusterId, nodeId } = this.#self.identity()
    const welcome = {
      version: Math.min(versionMax, PEER_VERSION.MAX),
      clusterId,
      nodeId,
      nonce: newNonce(random),
    }
    // What outlives this call is copied.
    this.#hello = { ...hello, nonce: copyOf(hello.nonce) }
    const transcript = transcriptOf(this.#hello, welcome)
    this.#expectedProof = proofOf(credentials, 'dialler', transcript)
    this.#write({ type: 'welcome', ...welcome, proof: proofOf(credentials, 'accepter', transcript) })
    this.#state = 'proving'
  }

  #admit({ proof }: PeerFrameOf<'proof'>): void {
    const hello = this.#hello!
    checkPeer(this.#self.credentials, this.#connection, proof, this.#expectedProof)
    const lane = LANES[hello.lane]!
    if (lane !== 'visit') this.#host.admit(hello, this.#connection)
    this.#guest = { lane, nodeId: hello.nodeId }
    this.#state = 'open'
    this.#connection.established(this.#silenceMs)
    this.#write({ type: 'ready' })
  }

  #take(frame: PeerFrame): void {
    const guest = this.#guest
    if (frame.type === 'message' && guest.lane !== 'visit')
      this.#host.message(guest, frame.group, copyOf(frame.payload))
    else if (frame.type === 'request') this.#answer(frame)
    else if (frame.type === 'ping') {
      this.#host.heardOf(guest, frame.written)
      this.#write({ type: 'pong' })
    } else throw unexpected(frame, `it was ${guest.lane === 'visit' ? 'a visitor' : 'open'}`)
  }

  #answer({ id, group, payload }: PeerFrameOf<'request'>): void {
    this.#host.request(this.#guest, group, copyOf(payload), (answer) => {
      if (!this.#connection.closed) this.#write({ type: 'answer', id, payload: answer })
    })
  }

  #write(frame: PeerFrame): void {
    writePeerFrame(this.#connection.writer, frame)
  }
}
