import { shardKeys } from './keys.ts'
import { merges } from './merges.ts'
import { orderApplication } from './order-application.ts'
import { portability } from './portability.ts'
import { rebalancing } from './rebalance.ts'
import { schemaChanges } from './schema-changes.ts'
import { transactionSettings } from './settings.ts'
import { sharding } from './sharding.ts'
import { transactionsAcrossShards } from './transactions.ts'
import { sameValues } from './values.ts'

portability('mysql')
sameValues('mysql')
sharding('mysql')
merges('mysql')
orderApplication('mysql')
schemaChanges('mysql')
shardKeys('mysql')
transactionsAcrossShards('mysql')
transactionSettings('mysql')
rebalancing('mysql')

// A database whose tables `account` and `post` may be dropped. It needs `npm i --no-save tedious tarn`.
if (process.env.MSSQL_URL) portability('mssql', process.env.MSSQL_URL)
