export { ZAB_MESSAGES, type ZabMessage, zabCodec } from './messages.ts'
export type { ZabDiskView, ZabView } from './views.ts'
export { Zab, type ZabSetup, type ZabStatus } from './zab.ts'
export { decodeZabEpochs, encodeZabEpochs, type ZabEpochs } from './zab-state.ts'
