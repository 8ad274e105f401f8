export { isFenbuError } from '../platform/base/index.ts'
export { defaultCacheFolder } from './cache-file.ts'
export { REGISTRY_ERRORS, type RegistryErrorCode } from './errors.ts'
export { openRegistry } from './open-registry.ts'
export { REGISTRY_DEFAULTS, type RegistryOptions } from './options.ts'
export type {
  IgnoredReason,
  Instance,
  InstanceChange,
  InstanceDescription,
  InstanceList,
  InstanceState,
  ListSource,
  OpenedRegistry,
  Registration,
  RegistrationHandle,
  Registry,
  RegistryStatus,
  ServiceWatch,
  WaitOptions,
  WatchHandle,
} from './registry.ts'
