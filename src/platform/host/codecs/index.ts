// The codecs of values, with Node's `Date` and `Buffer`. A module imports this file only if it encodes values.
import {
  type Codec,
  type CodecName,
  type HostTypes,
  jsonCodec,
  messagePackCodec,
} from '../../bytes/codec/index.ts'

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

/** MessagePack that writes a `Buffer` like any `Uint8Array`, for the stored digests of requests, which must not depend on the class of the bytes. */
export const UNTAGGED_MESSAGEPACK: Codec = messagePackCodec({ ...NODE_TYPES, tagsBuffers: false })

export function codecNamed(name: CodecName): Codec {
  return CODECS[name]
}
