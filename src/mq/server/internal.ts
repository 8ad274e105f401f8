export type { BrokerStatistics } from './broker-statistics.ts'
export { MQ_STREAM } from './broker-store.ts'
export { ClusterBroker } from './cluster/cluster-broker.ts'
export { checkRestoredBroker, restoreBrokerGroup } from './cluster/restore-broker.ts'
