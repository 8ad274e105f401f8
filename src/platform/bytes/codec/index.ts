// The codecs of the values that RPC sends, and that idempotency keys and workflows store.

export { type Codec, type CodecName, DEPTH_MAX, objectsMax } from './codec.ts'
export { keysCollide } from './colliding-keys.ts'
export type { HostTypes } from './host-types.ts'
export { fromJson, jsonCodec, toJson } from './json.ts'
export { messagePackCodec } from './messagepack.ts'
export { unencodableIn } from './plain-value.ts'
