import { rebalanceSafety } from './rebalance-safety.ts'

rebalanceSafety('sqlite')
