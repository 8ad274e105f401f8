import { describe, expect, it } from 'vitest'
import { bodies, consume, type Scene } from './scene.ts'

export function describeDeliveries(name: string, scene: Scene): void {
  const { connect, open, queueOf } = scene

  describe(`${name}: a delivery`, () => {
    it('that is requeued keeps its position and is marked as redelivered', async () => {
      const channel = await open()
      const queue = await queueOf(channel)
      for (let i = 1; i <= 3; i++) channel.publish('', queue, `${i}`)
      const [first, second] = [await channel.get(queue, false), await channel.get(queue, false)]
      channel.send('basic.reject', { deliveryTag: second!.fields['deliveryTag'] as number, requeue: true })
      channel.send('basic.reject', { deliveryTag: first!.fields['deliveryTag'] as number, requeue: true })
      const again = [await channel.get(queue), await channel.get(queue), await channel.get(queue)]
      expect(again.map((message) => [message!.body, message!.fields['redelivered']])).toEqual([
        ['1', true],
        ['2', true],
        ['3', false],
      ])
    })

    it('waits while the prefetch count is reached', async () => {
      const channel = await open()
      const queue = await queueOf(channel)
      await channel.call('basic.qos', { prefetchCount: 2 })
      await consume(channel, queue)
      for (let i = 1; i <= 5; i++) channel.publish('', queue, `${i}`)
      expect(await bodies(channel, 2)).toEqual(['1', '2'])
      await expect.poll(() => channel.count(queue)).toBe(3)
      channel.send('basic.ack', { deliveryTag: 2, multiple: true })
      expect(await bodies(channel, 2)).toEqual(['3', '4'])
    })

    it('counts towards the global prefetch of its channel', async () => {
      const channel = await open()
      const queue = await queueOf(channel)
      await channel.call('basic.qos', { prefetchCount: 2, global: true })
      for (const consumerTag of ['a', 'b']) await consume(channel, queue, { consumerTag })
      for (let i = 1; i <= 4; i++) channel.publish('', queue, `${i}`)
      expect(await bodies(channel, 2)).toEqual(['1', '2'])
      await expect.poll(() => channel.count(queue)).toBe(2)
      channel.send('basic.ack', { deliveryTag: 1 })
      expect(await bodies(channel, 1)).toEqual(['3'])
    })

    it('is requeued when its channel closes without an acknowledgement', async () => {
      const client = await connect()
      const [channel, other] = [await client.channel(), await client.channel()]
      const queue = await queueOf(channel)
      channel.publish('', queue, 'x')
      await consume(channel, queue)
      await channel.message()
      await channel.call('channel.close')
      expect(await other.get(queue)).toMatchObject({ body: 'x', fields: { redelivered: true } })
    })

    it('is redelivered after basic.recover', async () => {
      const channel = await open()
      const queue = await queueOf(channel)
      await consume(channel, queue)
      channel.publish('', queue, 'x')
      await channel.message()
      await channel.call('basic.recover', { requeue: true })
      expect(await channel.message()).toMatchObject({
        body: 'x',
        fields: { redelivered: true, deliveryTag: 2 },
      })
    })

    it('of a quorum queue carries x-delivery-count', async () => {
      const channel = await open()
      const queue = await queueOf(channel, { 'x-queue-type': 'quorum' }, { durable: true })
      channel.publish('', queue, 'x')
      await consume(channel, queue)
      const counts = []
      for (let deliveryTag = 1; deliveryTag <= 3; deliveryTag++) {
        const { body, properties } = await channel.message()
        counts.push([body, properties.headers?.get('x-delivery-count')])
        channel.send('basic.reject', { deliveryTag, requeue: true })
      }
      expect(counts).toEqual([
        ['x', undefined],
        ['x', 1],
        ['x', 2],
      ])
      await channel.call('queue.delete', { queue })
    })

    it('that is not known cannot be acknowledged, nor one twice', async () => {
      const channel = await open()
      const queue = await queueOf(channel)
      channel.publish('', queue, 'x')
      await channel.get(queue, false)
      channel.send('basic.ack', { deliveryTag: 1 })
      channel.send('basic.ack', { deliveryTag: 1 })
      await expect(channel.next('basic.ack')).rejects.toMatchObject({ replyCode: 406 })
    })

    it('of a large message is split by the negotiated frame size', async () => {
      const channel = await open()
      const queue = await queueOf(channel, {}, { durable: true })
      const body = 'fenbu '.repeat(800_000)
      channel.publish('', queue, body)
      const got = await channel.get(queue)
      expect(got?.body === body).toBe(true)
      await channel.call('queue.delete', { queue })
    })
  })
}
