import type { ConfigurableBroker } from '../server/broker/embedded-broker.ts'
import { describeAttempts } from './client-behaviour/attempts.ts'
import { describeConnections } from './client-behaviour/connections.ts'
import { describeConsumerTimeout } from './client-behaviour/consumer-timeout.ts'
import { describeDeadLetters } from './client-behaviour/dead-letters.ts'
import { describeExistingTopology } from './client-behaviour/existing-topology.ts'
import { describeFailedMessages } from './client-behaviour/failed-messages.ts'
import { describeLostConnections } from './client-behaviour/lost-connections.ts'
import { describePartitions } from './client-behaviour/partitions.ts'
import { describeQueues } from './client-behaviour/queues.ts'
import { describeRedeliveries } from './client-behaviour/redeliveries.ts'
import { describeRequests } from './client-behaviour/requests.ts'
import { clientScene } from './client-behaviour/scene.ts'
import { describeSubscriptions } from './client-behaviour/subscriptions.ts'
import { describeTopics } from './client-behaviour/topics.ts'
import { describeClientFeatures } from './client-features.ts'
import { describeBacklogTools } from './client-tools.ts'

/** The client's contract, which every RabbitMQ-compatible broker must satisfy. */
export function describeClientBehaviour(name: string, startBroker: () => Promise<ConfigurableBroker>): void {
  const scene = clientScene(startBroker)

  // Neighbouring suites with `concurrent` run at the same time, so they stand together, the longest first.
  describeLostConnections(name, scene)
  describeClientFeatures(name, scene)
  describeExistingTopology(name, scene)
  describeRedeliveries(name, scene)
  describePartitions(name, scene)
  describeDeadLetters(name, scene)
  describeFailedMessages(name, scene)
  describeTopics(name, scene)
  describeRequests(name, scene)
  describeAttempts(name, scene)

  // These spy on the process, depend on short expiry times, or restart the broker.
  describeQueues(name, scene)
  describeSubscriptions(name, scene)
  describeBacklogTools(name, scene)
  describeConnections(name, scene)

  // Last, because the short timeout stays in force.
  describeConsumerTimeout(name, scene)
}
