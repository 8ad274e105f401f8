import { describe, expect, it } from 'vitest'
import type { FieldTable } from '../../../../src/protocols/amqp/index.ts'
import { Client } from '../client.ts'
import { consume, type Scene } from './scene.ts'

export function describeConnections(name: string, scene: Scene): void {
  const { connect, queueOf } = scene

  describe(`${name}: a connection`, () => {
    it('reports RabbitMQ and a version, by which clients interpret the prefetch', async () => {
      const { serverProperties } = await connect()
      expect(serverProperties.get('product')).toBe('RabbitMQ')
      expect(serverProperties.get('version')).toMatch(/^(3\.10|4\.2)\./)
      const capabilities = serverProperties.get('capabilities') as FieldTable
      for (const name of ['publisher_confirms', 'per_consumer_qos', 'connection.blocked'])
        expect(capabilities.get(name), name).toBe(true)
    })

    it.each([
      [
        'a consumer tag that is taken',
        530,
        async (client: Client) => {
          const channel = await client.channel()
          const queue = await queueOf(channel)
          await consume(channel, queue, { consumerTag: 'one' })
          channel.send('basic.consume', { queue, consumerTag: 'one' })
        },
      ],
      [
        'a channel that is opened twice',
        504,
        async (client: Client) => {
          ;(await client.channel()).send('channel.open')
        },
      ],
      [
        'a prefetch in bytes',
        540,
        async (client: Client) => {
          ;(await client.channel()).send('basic.qos', { prefetchSize: 1 })
        },
      ],
      [
        'an unknown virtual host',
        530,
        async () => {
          await Client.open(scene.broker.port, { virtualHost: 'nowhere' })
        },
      ],
      [
        'a wrong password',
        403,
        async () => {
          await Client.open(scene.broker.port, { password: 'wrong' })
        },
      ],
    ])('is closed for %s', async (_what, replyCode, run) => {
      const client = await connect()
      const closed = run(client).then(() => client.control.next('connection.close'))
      await expect(closed).rejects.toMatchObject({ replyCode, closes: 'connection' })
    })
  })
}
