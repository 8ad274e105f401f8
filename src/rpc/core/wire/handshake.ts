import type { CodecName } from '../../../platform/bytes/codec/index.ts'
import { rpcError } from '../errors/errors.ts'
import type { FeatureName, FrameFields } from './frames.ts'

/** The only protocol version. HELLO carries it as both ends of its range. */
export const PROTOCOL_VERSION = 1

/** Bits of `features`; a frame of a feature is sent only if both sides announced it. MessagePack requires `buffers`. */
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

export const CODEC_IDS: Readonly<Record<CodecName, number>> = { messagepack: 1, json: 2 }

/** The `codecs` field of HELLO. */
export function codecIds(names: readonly CodecName[]): Uint8Array {
  return Uint8Array.from(names, (name) => CODEC_IDS[name])
}

export type Hello = FrameFields<'HELLO'>

/** Returns a copy of HELLO without the feature. */
export function helloWithout(hello: Hello, feature: FeatureName): Hello {
  return { ...hello, features: hello.features & ~FEATURE_BITS[feature] }
}

/** The negotiated parameters. Each side computes them from the two HELLO frames. */
export interface Agreement {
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

/** Checks the peer's version, and chooses the first of the client's codecs that the server supports. */
export function agree(own: Hello, peer: Hello, side: 'client' | 'server'): Agreement {
  if (peer.versionMin > PROTOCOL_VERSION || peer.versionMax < PROTOCOL_VERSION)
    throw rpcError(
      'RPC_VERSION_MISMATCH',
      `this side speaks version ${PROTOCOL_VERSION}, the peer ${peer.versionMin} to ${peer.versionMax}`,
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

  // Otherwise a call with a `Buffer` in its result would run, and the peer could not read that result.
  if (codec === 'messagepack' && (peer.features & FEATURE_BITS.buffers) === 0)
    throw rpcError(
      'RPC_CODEC_MISMATCH',
      `the ${side === 'client' ? 'server' : 'client'} does not announce the buffers feature, which MessagePack requires; upgrade it, or use the JSON codec`,
    )

  return {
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
