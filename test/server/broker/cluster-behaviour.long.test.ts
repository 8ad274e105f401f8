import { describeBehaviour } from './behaviour.ts'
import { startBrokerCluster } from './cluster-broker.ts'

describeBehaviour('a fenbu cluster', () => startBrokerCluster())
