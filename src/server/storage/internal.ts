export { storageError } from './errors.ts'
export { encodeEpoch, LocalLog } from './local-log.ts'
export type { FileExtent, OpenSnapshot } from './snapshot-store.ts'
export { HUNG_SYNC_MS } from './sync-times.ts'
