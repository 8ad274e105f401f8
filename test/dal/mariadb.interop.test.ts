import { differential } from './differential.ts'
import { portability } from './portability.ts'
import { rebalancing } from './rebalance.ts'
import { sharding } from './sharding.ts'
import { transactionsAcrossShards } from './transactions.ts'

portability('mariadb')
sharding('mariadb')
transactionsAcrossShards('mariadb')
rebalancing('mariadb')
differential('mariadb', 500)
