// For the error table of RPC, which modules load without the codecs.
export { CODEC_FAILURES } from './errors.ts'
