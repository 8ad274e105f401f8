export { DATABASE_GROUP, type DatabaseGroup } from './database-group.ts'
