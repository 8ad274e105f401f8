import { differential } from './differential.ts'
import { portability } from './portability.ts'
import { rebalancing } from './rebalance.ts'
import { sharding } from './sharding.ts'
import { transactionsAcrossShards } from './transactions.ts'

portability('mysql')
sharding('mysql')
transactionsAcrossShards('mysql')
rebalancing('mysql')
differential('mysql', 2_000)

// A database whose tables `account` and `post` may be dropped. It needs `npm i --no-save tedious tarn`.
if (process.env.MSSQL_URL) portability('mssql', process.env.MSSQL_URL)
