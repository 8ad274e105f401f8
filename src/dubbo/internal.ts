export { DUBBO_ERRORS } from './errors.ts'
export { toDubboVersion } from './versions.ts'
