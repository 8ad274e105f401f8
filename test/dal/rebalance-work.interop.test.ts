import { rebalanceWork } from './rebalance-work.ts'

rebalanceWork('postgres')
