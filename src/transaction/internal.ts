export { DATABASE_GROUP, type DatabaseGroup } from './run/database-group.ts'
