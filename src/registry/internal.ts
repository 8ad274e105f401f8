export { cacheTimeoutName } from './options.ts'
