export { isFenbuError } from '../../platform/base/index.ts'
export type { DalErrorCode } from '../core/internal.ts'
export type { Shards, ShardsOptions, ShardsTable } from './api.ts'
export { shards } from './shards.ts'
