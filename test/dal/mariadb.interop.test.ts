import { effort } from '../effort.ts'
import { differential } from './differential.ts'
import { shardKeys } from './keys.ts'
import { merges } from './merges.ts'
import { orderApplication } from './order-application.ts'
import { portability } from './portability.ts'
import { rebalancing } from './rebalance.ts'
import { schemaChanges } from './schema-changes.ts'
import { sessionRefusals } from './sessions.ts'
import { transactionSettings } from './settings.ts'
import { sharding } from './sharding.ts'
import { transactionsAcrossShards } from './transactions.ts'
import { sameValues } from './values.ts'

portability('mariadb')
sameValues('mariadb')
sessionRefusals('mariadb')
sharding('mariadb')
merges('mariadb')
orderApplication('mariadb')
schemaChanges('mariadb')
shardKeys('mariadb')
transactionsAcrossShards('mariadb')
transactionSettings('mariadb')
rebalancing('mariadb')
differential('mariadb', 1_000 * effort)
