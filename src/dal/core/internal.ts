// For `fenbu/dal/shards`, whose declarations must not lead to Kysely's types as those of index.ts do.
export type { DalErrorCode } from './errors.ts'
