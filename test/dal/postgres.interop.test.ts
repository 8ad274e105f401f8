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

portability('postgres')
sameValues('postgres')
sessionRefusals('postgres')
sharding('postgres')
merges('postgres')
orderApplication('postgres')
schemaChanges('postgres')
shardKeys('postgres')
transactionsAcrossShards('postgres')
transactionSettings('postgres')
rebalancing('postgres')
differential('postgres', 1_000 * effort, { timeZone: 'Asia/Shanghai', locale: 'en-US' })
