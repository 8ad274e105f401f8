import { differential } from './differential.ts'
import { portability } from './portability.ts'
import { rebalancing } from './rebalance.ts'
import { sharding } from './sharding.ts'
import { transactionsAcrossShards } from './transactions.ts'

portability('sqlite')
sharding('sqlite')
transactionsAcrossShards('sqlite')
rebalancing('sqlite')
differential('sqlite', 1_000)
