import { ByteWriter } from '../../platform/bytes/index.ts'
import { CODEC_IDS, FEATURE_BITS, jsonCodec, messagePackCodec } from '../core/codec/index.ts'
import type { Agreement, Codec, CodecName, HostTypes } from '../core/index.ts'

const NODE_TYPES: HostTypes = {
  toMs: (value) => (value instanceof Date ? value.getTime() : undefined),
  fromMs: (ms) => new Date(ms),
  isBuffer: (value) => Buffer.isBuffer(value),
  toBuffer: (bytes) => Buffer.from(bytes),
  tagsBuffers: true,
}

/** Codecs keep buffers and caches but no state between messages, so the process shares one of each. */
const CODECS: Readonly<Record<CodecName, Codec>> = {
  messagepack: messagePackCodec(NODE_TYPES),
  json: jsonCodec(),
}

/**
 * MessagePack that writes a `Buffer` like any `Uint8Array`. Used for peers without the `buffers` feature, and for
 * digests of requests, which must not depend on the class of the bytes.
 */
export const UNTAGGED_MESSAGEPACK: Codec = messagePackCodec({ ...NODE_TYPES, tagsBuffers: false })

export function codecNamed(name: CodecName): Codec {
  return CODECS[name]
}

/** The codec whose output the peer of a connection can read. */
export function agreedCodec({ codec, features }: Agreement): Codec {
  return codec === 'messagepack' && (features & FEATURE_BITS.buffers) === 0
    ? UNTAGGED_MESSAGEPACK
    : CODECS[codec]
}

/** First byte of an `ext 32` value, the only form in which a `Buffer` is written. */
const EXT_32 = 0xc9

/** Converts arguments, which are encoded before an instance is chosen, for a connection that uses `codec`. */
export function transcoded(args: Uint8Array, codec: Codec): Uint8Array {
  if (codec !== UNTAGGED_MESSAGEPACK || !args.includes(EXT_32)) return args
  const writer = new ByteWriter(args.length)
  codec.encode(writer, codec.decode(args, 0, args.length))
  return writer.take()
}

/** The `codecs` field of HELLO. */
export function codecIds(names: readonly CodecName[]): Uint8Array {
  return Uint8Array.from(names, (name) => CODEC_IDS[name])
}
