export { type ConsulEngine, openConsul } from './consul.ts'
export { isCatalogHidden } from './findings.ts'
