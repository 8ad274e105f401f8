import { rebalanceDefinitions } from './rebalance-definitions.ts'
import { rebalanceSafety } from './rebalance-safety.ts'

rebalanceSafety('sqlite')
rebalanceDefinitions('sqlite')
