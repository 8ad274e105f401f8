import { afterAll, beforeAll } from 'vitest'
import { describeChannels } from './behaviour/channels.ts'
import { describeConnections } from './behaviour/connections.ts'
import { describeDeadLetters } from './behaviour/dead-letters.ts'
import { describeDeclarations } from './behaviour/declarations.ts'
import { describeDeliveries } from './behaviour/deliveries.ts'
import { describeExchanges } from './behaviour/exchanges.ts'
import { describePipelining } from './behaviour/pipelining.ts'
import { describeQueues } from './behaviour/queues.ts'
import { describeRestarts } from './behaviour/restarts.ts'
import { Scene } from './behaviour/scene.ts'
import type { TestBroker } from './embedded-broker.ts'

/** The contract suite that both fenbu's broker and RabbitMQ must pass. */
export function describeBehaviour(
  name: string,
  startBroker: () => Promise<TestBroker>,
  scene: Scene = new Scene(),
): void {
  beforeAll(async () => {
    scene.broker = await startBroker()
  })
  afterAll(() => scene.broker.stop())

  describeQueues(name, scene)
  describeDeclarations(name, scene)
  describePipelining(name, scene)
  describeDeliveries(name, scene)
  describeExchanges(name, scene)
  describeDeadLetters(name, scene)
  describeChannels(name, scene)
  describeConnections(name, scene)
  describeRestarts(name, scene)
}
