// Shared by the writer of the fixtures and by the test that compares with them.
import { readBroker } from './feature-state.js'

const TOPICS = {
  plain: {},
  keyed: { exchange: 'by-key', exchangeType: 'direct', routingKey: '订单' },
  'with:colon': { exchange: 'by-key', exchangeType: 'direct', routingKey: '发票' },
  matched: { exchange: 'by-headers', exchangeType: 'headers', routingHeaders: { kind: 'report', pages: 2 } },
}

/** The exchanges, queues and bindings that a version declares for subscriptions, delayed events and a temporary retry queue. */
export async function subscriptionTopology({ connect }, { startServer }) {
  const server = await startServer({ temporary: true, port: 0, managementPort: 0 })
  const mq = connect(server.url)
  try {
    for (const [name, options] of Object.entries(TOPICS)) {
      const topic = mq.topic(name, options)
      await topic.subscribe('audit', () => {})
      await topic.publish('later', { delayMs: 1_000 })
    }
    await retryOnce(mq.topic('temporary'))

    const { exchanges, queues, bindings } = (await readBroker(server.managementPort)).definitions
    return { exchanges, queues, bindings }
  } finally {
    await mq.close()
    await server.close()
  }
}

function retryOnce(topic) {
  return new Promise((resolve, reject) => {
    const failOnce = (_event, { attempt }) => {
      if (attempt === 1) throw new Error('again')
      resolve()
    }
    topic
      .subscribe('page', failOnce, { expiresMs: 600_000, retryDelaysMs: [10] })
      .then(() => topic.publish('now'))
      .catch(reject)
  })
}
