import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createRequire } from 'node:module'
import { listOf, MIB } from '../small-server.js'

const load = createRequire(new URL('../../../interop/', import.meta.url))

/** A row that uses a channel of amqplib. Its `send` rejects with the reason for which the broker closes it. */
function overAmqp(fields, use) {
  async function send(server, size) {
    const connection = await load('amqplib').connect(`amqp://${server.address}`, { noDelay: true })
    const channel = await connection.createChannel()
    const failures = [connection, channel].map((one) =>
      once(one, 'error').then(([error]) => Promise.reject(error)),
    )
    const work = async () => {
      await channel.assertQueue('a')
      await use(channel, size, server)
      await channel.checkQueue('a')
    }
    await Promise.race([...failures, work()])
    await connection.close()
  }
  return { needs: ['packages'], ...fields, send }
}

const publish = (server, body) =>
  server.request('POST exchanges/%2F/amq.default/publish', {
    routing_key: 'a',
    properties: { delivery_mode: 2 },
    payload: body.toString('base64'),
    payload_encoding: 'base64',
  })

const MESSAGE = {
  covers: ['server BrokerOptionsInput.maxMessageBytes'],
  below: 16 * MIB,
  above: 16 * MIB + 1,
  refusal: /--amqp-max-message-bytes/,
  async stored(server) {
    const [message] = await server.request('POST queues/%2F/a/get', { ackmode: 'ack_requeue_true' })
    return message?.payload.length ?? 0
  },
}

export const rows = {
  'a message by AMQP': overAmqp(MESSAGE, (channel, bytes) =>
    channel.sendToQueue('a', Buffer.alloc(bytes, 'x'), { persistent: true }),
  ),
  'a message by HTTP': {
    ...MESSAGE,
    async send(server, bytes) {
      await server.request('PUT queues/%2F/a', {})
      await publish(server, Buffer.alloc(bytes, 'x'))
    },
  },
  // The crash is a known defect. The messages must survive it.
  'a get whose response exceeds the heap': {
    heapMib: 48,
    below: 5,
    gate: ['below'],
    stored: async (server) => (await server.request('GET queues/%2F/a')).messages,
    async send(server, count) {
      await server.request('PUT queues/%2F/a', {})
      for (let sent = 0; sent < count; sent++) await publish(server, Buffer.alloc(4 * MIB))
      await assert.rejects(server.request('POST queues/%2F/a/get', { count, ackmode: 'ack_requeue_false' }))
    },
  },
  'many small messages': overAmqp(
    { below: 100_000, stored: async (server) => (await server.request('GET queues/%2F/a')).messages },
    (channel, count) =>
      listOf(count, () => channel.sendToQueue('a', Buffer.alloc(400), { persistent: true })),
  ),

  // The default limit follows the heap.
  'queues by AMQP': overAmqp(
    {
      covers: ['server BrokerOptionsInput.maxObjects'],
      below: 65_529,
      above: 65_530,
      refusal: /--amqp-max-objects/,
    },
    async (channel, count, server) => {
      // Each declaration waits for an fsync, so an import creates most of the queues.
      const queues = listOf(count - 100, (at) => ({ name: `q${at}`, vhost: '/' }))
      await server.request('POST definitions', { queues })
      assert.doesNotMatch(server.log, /clients may declare/)
      for (let at = queues.length; at < count; at++) await channel.assertQueue(`q${at}`)
    },
  ),
}
