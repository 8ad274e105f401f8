export { MysqlEngine, type MysqlTransport, openMysql } from './engine.ts'
export { mysqlQuery, mysqlSetup, openMysqlPool } from './mysql.ts'
export { openTimedMysqlPool } from './timed-pool.ts'
