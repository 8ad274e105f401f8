// Exports for other modules of fenbu. Not part of the public API.
export { ambientCall, outsideCalls, runningCall } from './call-context.ts'
export { incomingHolders, nameHoldersWith } from './connection-holders.ts'
export { rpcError } from './core/index.ts'
export { withCertificates } from './provider-tls.ts'
export { codecNamed, UNTAGGED_MESSAGEPACK } from './transport/codecs.ts'
