import { startBrokerCluster } from '../server/broker/cluster-broker.ts'
import { describeClientBehaviour } from './client-behaviour.ts'

describeClientBehaviour('a fenbu cluster', () => startBrokerCluster())
