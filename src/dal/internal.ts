export { Kysely, sql } from 'kysely'
export { abortRebalance, type RebalanceProgress, rebalance } from './sharding/rebalance.ts'
