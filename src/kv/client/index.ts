export type { Consistency, KvErrorCode, MapResult } from '../../protocols/data-sets/index.ts'
export { connect, KvClient, type KvValue } from './kv-client.ts'
export type {
  KvCallOptions,
  KvChangeOptions,
  KvClientOptions,
  KvReadOptions,
} from './options.ts'
