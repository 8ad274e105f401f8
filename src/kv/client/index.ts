export type { Consistency, MapResult } from '../../protocols/data-sets/index.ts'
export { KV_ERRORS, type KvErrorCode } from '../../protocols/data-sets/index.ts'
export { connect, KvClient, type KvValue } from './kv-client.ts'
export {
  KV_CLIENT_DEFAULTS,
  type KvCallOptions,
  type KvChangeOptions,
  type KvClientOptions,
  type KvReadOptions,
} from './options.ts'
