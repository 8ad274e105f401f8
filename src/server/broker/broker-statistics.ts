import type { ClientConnection, ConnectionListing } from './client-connection.ts'
import {
  type Broker,
  hostsOf,
  listQueues,
  type MessageCounters,
  type QueueListing,
  sumOfCounters,
} from './core/index.ts'

/** The queues and connections of all virtual hosts, for the server's metrics. */
export interface BrokerStatistics {
  readonly queues: readonly QueueListing[]
  readonly connections: readonly ConnectionListing[]
  /** Totals of all virtual hosts, including deleted ones. */
  readonly counters: MessageCounters
}

export function brokerStatistics(broker: Broker, connections: Iterable<ClientConnection>): BrokerStatistics {
  const hosts = hostsOf(broker.state, () => true)
  return {
    queues: listQueues(hosts),
    counters: sumOfCounters([broker.state.deletedHostCounters, ...hosts.map(({ counters }) => counters)]),
    connections: [...connections].flatMap(({ listing }) => listing ?? []),
  }
}
