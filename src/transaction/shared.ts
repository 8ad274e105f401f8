// For `fenbu/dal`, which loads the transaction manager only if it has transactions across shards.
import type { DatabaseGroup as Group } from './run/database-group.ts'
import type { Transactions } from './transactions.ts'

export { DATABASE_GROUP } from './run/database-group-key.ts'
export type { OpenTransaction } from './run/open-transaction.ts'
export { originalOf } from './run/transaction-view.ts'

export type DatabaseGroup = Group<Transactions>
