import { errorMessage } from '../../../../platform/base/index.ts'
import {
  type AnyFrame,
  type ByteWriter,
  type FrameOf,
  type FrameTable,
  frameCodec,
} from '../../../../platform/bytes/index.ts'
import { type PrefacedProtocol, prefacedProtocol } from '../../../../platform/host/index.ts'
import { clusterError } from '../../errors.ts'

/** The protocol between the members of a cluster. */
export const peerProtocol: PrefacedProtocol = prefacedProtocol(
  'cluster',
  'FNBPEER',
  1,
  'members of a cluster (fenbu server --cluster)',
)

/**
 * The purposes of a connection: `log` is a member's main link, `bulk` carries the entries of one group or snapshots, and
 * `admin` carries one request from a tool or from a server that is not a member yet.
 */
export const CONNECTION_KINDS = ['log', 'bulk', 'admin'] as const
export type ConnectionKind = (typeof CONNECTION_KINDS)[number]

/** Version of the frames. A hello names a range of versions, which must include this one. */
export const PEER_VERSION = 2

/**
 * The frames of the peer protocol. The connecting side sends hello, proof, message, request, fragment and ping. The accepting
 * side sends welcome, ready, answer and pong. Either side may end with a refusal.
 */
export interface PeerFrames {
  readonly hello: {
    readonly versionMin: number
    readonly versionMax: number
    /** Index into `CONNECTION_KINDS`. */
    readonly kind: number
    readonly clusterId: string
    readonly nodeId: string
    readonly incarnation: string
    /** Random id of the sender's process. */
    readonly bootId: string
    /** The sender's own address, so that a node that does not know it yet can connect back. */
    readonly address: string
    /** Total number of writes that the sender's disk has made durable. */
    readonly written: number
    readonly nonce: Uint8Array
  }
  readonly welcome: {
    readonly version: number
    readonly clusterId: string
    readonly nodeId: string
    readonly nonce: Uint8Array
    readonly proof: Uint8Array
  }
  readonly proof: { readonly proof: Uint8Array }
  readonly ready: object
  readonly refusal: { readonly code: string; readonly message: string }
  readonly message: { readonly group: string; readonly payload: Uint8Array }
  readonly request: { readonly id: number; readonly group: string; readonly payload: Uint8Array }
  readonly answer: { readonly id: number; readonly payload: Uint8Array }
  readonly ping: { readonly written: number }
  readonly pong: object
  /** A part of an encoded message or request on a bulk connection. Only pings come between the parts of one frame. */
  readonly fragment: { readonly isLast: number; readonly bytes: Uint8Array }
}

export type PeerFrameOf<Type extends keyof PeerFrames> = FrameOf<PeerFrames, Type>
export type PeerFrame = AnyFrame<PeerFrames>

export const PEER_FRAMES: FrameTable<PeerFrames> = {
  hello: {
    number: 1,
    fields: {
      versionMin: 'uint8',
      versionMax: 'uint8',
      kind: 'uint8',
      clusterId: 'text',
      nodeId: 'text',
      incarnation: 'text',
      bootId: 'text',
      address: 'text',
      written: 'counter',
      nonce: 'bytes',
    },
  },
  welcome: {
    number: 2,
    fields: { version: 'uint8', clusterId: 'text', nodeId: 'text', nonce: 'bytes', proof: 'bytes' },
  },
  proof: { number: 3, fields: { proof: 'bytes' } },
  ready: { number: 4, fields: {} },
  refusal: { number: 5, fields: { code: 'text', message: 'text' } },
  message: { number: 6, fields: { group: 'text', payload: 'rest' } },
  request: { number: 7, fields: { id: 'counter', group: 'text', payload: 'rest' } },
  answer: { number: 8, fields: { id: 'counter', payload: 'rest' } },
  ping: { number: 9, fields: { written: 'counter' } },
  pong: { number: 10, fields: {} },
  fragment: { number: 11, fields: { isLast: 'uint8', bytes: 'rest' } },
}

const codec = frameCodec(PEER_FRAMES)

/** Appends one frame. */
export function writePeerFrame(writer: ByteWriter, frame: PeerFrame): void {
  codec.write(writer, frame)
}

/** Reads the frame in [start, end); its bytes share memory. Throws `CLUSTER_PROTOCOL_VIOLATION`. */
export function readPeerFrame(bytes: Uint8Array, start: number, end: number): PeerFrame {
  try {
    return codec.read(bytes, start, end)
  } catch (cause) {
    const why = errorMessage(cause)
    throw clusterError('CLUSTER_PROTOCOL_VIOLATION', `malformed peer frame: ${why}`, { cause })
  }
}
