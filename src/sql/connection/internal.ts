// For the diagnosis of `fenbu doctor`. This file loads the clients of all SQL databases.

export { mysqlRightsFindings } from './mysql/findings.ts'
export { mysqlQuery, openMysqlPool } from './mysql/mysql.ts'
export { postgresRightsFindings } from './postgres/findings.ts'
export { openPostgres } from './postgres/postgres.ts'
export { sqliteFindings } from './sqlite/findings.ts'
export { sqliteOf } from './sqlite/sqlite.ts'
