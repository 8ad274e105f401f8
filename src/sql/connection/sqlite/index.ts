export { sqliteObstacles } from './findings.ts'
export {
  type SqliteConnection,
  type SqliteDriver,
  type SqliteResult,
  sqliteOf,
  sqlitePathOf,
} from './sqlite.ts'
