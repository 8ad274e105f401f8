export { toDubboVersion } from './versions.ts'
