export { pingPostgres } from './ping.ts'
export { openInterruptiblePostgresPool, openPostgresPool, openTimedPostgresPool } from './pool.ts'
export { BY_INDEX, loadPostgresParsers, openPostgres, type PostgresEngine } from './postgres.ts'
