import { rpcError } from '../errors/errors.ts'
import type { FeatureName, FrameFields } from './frames.ts'

/** The supported protocol versions. */
export const PROTOCOL_VERSION_MIN = 1
export const PROTOCOL_VERSION_MAX = 1

/** Bits of `features`; a frame of a feature is sent only if both sides announced it. */
export const FEATURE_BITS: Readonly<Record<FeatureName, number>> = {
  streams: 0x01,
  authentication: 0x02,
  compression: 0x04,
  callbacks: 0x08,
  buffers: 0x10,
}

/** The smallest `maxFrameBytes` that a server may announce. */
const FRAME_BYTES_MIN = 64

/** All supported features. */
export const FEATURES: number = Object.values(FEATURE_BITS).reduce((all, bit) => all | bit, 0)

/** Returns the feature bits without the listed features. */
export function featuresWithout(off: readonly FeatureName[]): number {
  return off.reduce((left, name) => left & ~FEATURE_BITS[name], FEATURES)
}

export const CODEC_IDS = { messagepack: 1, json: 2 } as const
export type CodecName = keyof typeof CODEC_IDS

export type Hello = FrameFields<'HELLO'>

/** Returns a copy of HELLO without the feature. */
export function helloWithout(hello: Hello, feature: FeatureName): Hello {
  return { ...hello, features: hello.features & ~FEATURE_BITS[feature] }
}

/** The negotiated parameters. Each side computes them from the two HELLO frames. */
export interface Agreement {
  readonly version: number
  readonly codec: CodecName
  readonly features: number
  /** Largest frame that the peer accepts, including the length field. */
  readonly peerMaxFrameBytes: number
  /** The peer's limit on concurrent calls on this connection. */
  readonly peerMaxInFlight: number
  readonly peerMaxDefinitions: number
}

/** Rejects a server whose limits allow no call. The client would otherwise reconnect to it endlessly. */
function checkServer({ maxInFlight, maxDefinitions, maxFrameBytes }: Hello): void {
  if (maxInFlight === 0 || maxDefinitions === 0 || maxFrameBytes < FRAME_BYTES_MIN)
    throw rpcError(
      'RPC_PROTOCOL_VIOLATION',
      `the server allows ${maxInFlight} calls, ${maxDefinitions} methods and frames of ${maxFrameBytes} bytes; the minimums are 1, 1 and ${FRAME_BYTES_MIN}`,
    )
}

/** Negotiates the highest common version, and the first of the client's codecs that the server supports. */
export function agree(own: Hello, peer: Hello, side: 'client' | 'server'): Agreement {
  const version = Math.min(own.versionMax, peer.versionMax)
  if (version < own.versionMin || version < peer.versionMin || peer.versionMin > peer.versionMax)
    throw rpcError(
      'RPC_VERSION_MISMATCH',
      `this side speaks versions ${own.versionMin} to ${own.versionMax}, the peer ${peer.versionMin} to ${peer.versionMax}`,
    )
  if (side === 'client') checkServer(peer)
  const [client, server] = side === 'client' ? [own, peer] : [peer, own]
  const codecId = client.codecs.find((id) => server.codecs.includes(id))
  const codec = (Object.keys(CODEC_IDS) as CodecName[]).find((name) => CODEC_IDS[name] === codecId)
  if (codec === undefined)
    throw rpcError(
      'RPC_CODEC_MISMATCH',
      `the client offers codecs [${client.codecs.join(', ')}], the server has [${server.codecs.join(', ')}]`,
    )
  return {
    version,
    codec,
    features: usableFeatures(own.features & peer.features),
    peerMaxFrameBytes: peer.maxFrameBytes,
    peerMaxInFlight: peer.maxInFlight,
    peerMaxDefinitions: peer.maxDefinitions,
  }
}

/** Compression requires `streams`, because large compressed bodies are sent in MORE frames. */
function usableFeatures(common: number): number {
  return (common & FEATURE_BITS.streams) === 0 ? common & ~FEATURE_BITS.compression : common
}
