export { isFenbuError } from '../platform/base/index.ts'
export {
  createSpringClient,
  type SpringClient,
  type SpringClientOptions,
  type SpringRequestInit,
  type SpringService,
  type SpringServiceOptions,
} from './spring-client.ts'
export { openSpringRegistry, type SpringRegistryOptions } from './spring-registry.ts'
