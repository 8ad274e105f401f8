export { pingPostgres } from './ping.ts'
export { openInterruptiblePostgresPool, openPostgresPool, openTimedPostgresPool } from './pool.ts'
export { loadPostgresParsers, openPostgres, type PostgresEngine } from './postgres.ts'
