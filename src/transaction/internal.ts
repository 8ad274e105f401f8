import type { DatabaseGroup as Group } from './run/database-group.ts'
import type { Transactions } from './transactions.ts'

export { DATABASE_GROUP } from './run/database-group.ts'

export type DatabaseGroup = Group<Transactions>
