export { mysqlSetup, openMysqlPool } from './mysql.ts'
export { openTimedMysqlPool } from './timed-pool.ts'
