export { Kysely, sql } from 'kysely'
export { type RebalanceProgress, rebalance } from './sharding/rebalance.ts'
