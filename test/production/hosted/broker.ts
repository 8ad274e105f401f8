import { RECOMMENDED_FLAGS, startRealRabbitMqCluster } from '../../interop/real-rabbitmq.ts'
import { startRelay } from '../../platform/engines/relay.ts'
import { distantPort } from './distance.ts'

export const BROKER_PASSWORD = 'secret'

/** Three distant nodes of RabbitMQ. Each service that uses them has a user of its own name, which `provision` creates. */
export async function startHostedBroker(own) {
  const nodes = (await startRealRabbitMqCluster(RECOMMENDED_FLAGS)).map(own)
  const ports = await Promise.all(nodes.map(({ port }) => distantPort(own, port)))
  const publisherLinks = await Promise.all(
    ports.map((port) => startRelay(`amqp://127.0.0.1:${port}`).then(own)),
  )
  const urlOf = (user: string, at: readonly number[]) =>
    `amqp://${user}:${BROKER_PASSWORD}@${at.map((port) => `127.0.0.1:${port}`)}`

  return {
    /** The nodes that have not died for good. */
    nodes,
    /** The network between the orders service and each node. */
    publisherLinks,
    urls: {
      orders: urlOf(
        'orders',
        publisherLinks.map(({ port }) => port),
      ),
      delivery: urlOf('delivery', ports),
    },
  }
}
