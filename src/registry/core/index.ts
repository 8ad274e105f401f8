export { type CachedLists, type CacheOwner, decodeCache, encodeCache } from './cache-record.ts'
export { decodeForeignInstance, readForeignInstance } from './foreign-instance.ts'
export type {
  Instance,
  InstanceChange,
  InstanceDescription,
  InstanceList,
  InstanceState,
  ListSource,
} from './instance.ts'
export { INSTANCE_FIELDS, invalidField, WEIGHT_MAX } from './instance-fields.ts'
export {
  type DecodedRecord,
  decodeInstance,
  encodeInstance,
  type IgnoredReason,
  type IgnoredRecord,
  parseInstance,
  pick,
  RECORD_FORMAT,
  readInstance,
} from './instance-record.ts'
export {
  DEFAULT_ROOT,
  decodeName,
  encodeName,
  foldersOf,
  providerPath,
  providersPath,
  servicesPath,
} from './layout.ts'
export { byId, ListGuard, type ListGuardOptions, type ListGuardOutput, sameList } from './list-guard.ts'
export { departedIds, mergeLists } from './merge-lists.ts'
