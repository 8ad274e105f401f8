import { describe, expect, it } from 'vitest'
import { Client } from '../client.ts'
import { bodies, consume, PERSISTENT, type Scene } from './scene.ts'

export function describeRestarts(name: string, scene: Scene): void {
  const { open, fresh } = scene

  describe(`${name}: a restart`, () => {
    it('keeps what is durable, and forgets the rest', async () => {
      const client = await Client.open(scene.broker.port)
      const channel = await client.channel()
      const [queue, exchange, passing] = [fresh(), fresh(), fresh()]
      await channel.call('queue.declare', { queue, durable: true })
      await channel.call('queue.declare', { queue: passing })
      await channel.call('exchange.declare', { exchange, type: 'topic', durable: true })
      await channel.call('queue.bind', { queue, exchange, routingKey: 'a.*' })
      await channel.call('confirm.select')
      for (let i = 0; i < 10; i++) channel.publish(exchange, 'a.b', `${i}`, PERSISTENT)
      while ((await channel.next('basic.ack')).deliveryTag < 10);
      await client.close()
      await scene.broker.kill()
      await scene.broker.start()
      const after = await open()
      expect(await after.call('queue.declare', { queue, durable: true })).toMatchObject({ messageCount: 10 })
      await after.call('confirm.select')
      after.publish(exchange, 'a.c', 'new', {}, { mandatory: true })
      await after.confirmed()
      expect(after.takeMessages(), 'returned for want of its binding').toEqual([])
      await consume(after, queue, { noAck: true })
      expect(await bodies(after, 11)).toEqual(['0', '1', '2', '3', '4', '5', '6', '7', '8', '9', 'new'])
      await after.call('queue.delete', { queue })
      await after.call('exchange.delete', { exchange })
      await expect(after.call('queue.declare', { queue: passing, passive: true })).rejects.toMatchObject({
        replyCode: 404,
      })
    })
  })
}
