export { storageError } from './errors.ts'
export { encodeEpoch, LocalLog } from './local-log.ts'
