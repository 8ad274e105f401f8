// The codecs without the rest of the protocol, for the idempotency keys of transactions.
export { CODEC_IDS } from '../wire/handshake.ts'
export { jsonCodec } from './json.ts'
export { messagePackCodec } from './messagepack.ts'
