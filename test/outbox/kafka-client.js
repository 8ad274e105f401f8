import { createRequire } from 'node:module'
import { connect } from 'node:net'

const PRODUCE = 0

/**
 * A client of kafkajs from `test/interop`. `faultOf` is called for each Produce request. If it returns `'request'` or
 * `'acknowledgement'`, the connection breaks and that is lost.
 */
export function kafkaClient(brokers, faultOf = () => undefined) {
  const { Kafka, logLevel } = createRequire(new URL('../interop/', import.meta.url))('kafkajs')

  function socketFactory({ host, port, onConnect }) {
    const socket = connect({ host, port, noDelay: true }, onConnect)
    const write = socket.write.bind(socket)
    const reset = () => socket.destroy(new Error('the test has broken the connection'))
    // kafkajs writes each request whole. Its type follows its length.
    socket.write = (request, ...more) => {
      const fault = request.readInt16BE(4) === PRODUCE ? faultOf() : undefined
      if (fault === 'request') return reset()
      if (fault === 'acknowledgement') socket.removeAllListeners('data').once('data', reset)
      return write(request, ...more)
    }
    return socket
  }

  // kafkajs has shorter defaults if NODE_ENV is `test`. These are the ones of production.
  const retry = { initialRetryTime: 300, maxRetryTime: 30_000, factor: 0.2, multiplier: 2, retries: 5 }
  return new Kafka({ brokers, socketFactory, retry, connectionTimeout: 10_000, logLevel: logLevel.NOTHING })
}

/** The number of messages in a topic. */
export async function messageCount(admin, topic) {
  const partitions = await admin.fetchTopicOffsets(topic)
  return partitions.reduce((sum, { high }) => sum + Number(high), 0)
}

/** Reads all messages that a topic has now, with their keys, values and headers as text. */
export async function readTopic(client, admin, topic) {
  const count = await messageCount(admin, topic)
  const messages = []
  if (count === 0) return messages

  const consumer = client.consumer({ groupId: crypto.randomUUID(), maxWaitTimeInMs: 50 })
  await consumer.subscribe({ topic, fromBeginning: true })
  await new Promise((resolve, reject) => {
    const eachMessage = async ({ message: { key, value, headers } }) => {
      const texts = Object.entries(headers).map(([name, bytes]) => [name, String(bytes)])
      messages.push({ key: key?.toString(), value: String(value), headers: Object.fromEntries(texts) })
      if (messages.length === count) resolve()
    }
    consumer.run({ eachMessage }).catch(reject)
  })
  await consumer.disconnect()
  return messages
}
