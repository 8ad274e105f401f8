import { differential } from './differential.ts'
import { portability } from './portability.ts'
import { rebalancing } from './rebalance.ts'
import { sharding } from './sharding.ts'
import { transactionsAcrossShards } from './transactions.ts'

portability('postgres')
sharding('postgres')
transactionsAcrossShards('postgres')
rebalancing('postgres')
differential('postgres', 500)
