export { isFenbuError } from '../platform/base/index.ts'
export type { RegistryErrorCode } from './errors.ts'
export { openRegistry } from './open-registry.ts'
export type { RegistryOptions } from './options.ts'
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
