import { describe, expect, it } from 'vitest'
import type { Channel } from '../client.ts'
import { consume, PERSISTENT, type Scene } from './scene.ts'

export function describeChannels(name: string, scene: Scene): void {
  const { open, queueOf } = scene

  describe(`${name}: a channel`, () => {
    it('confirms messages, also those for durable queues, each number once', async () => {
      const channel = await open()
      const queues = [await queueOf(channel), await queueOf(channel, {}, { durable: true })]
      await channel.call('confirm.select')
      for (let i = 0; i < 20; i++) channel.publish('', queues[i % 2]!, `${i}`, PERSISTENT)
      const confirmed = new Set<number>()
      let upTo = 0
      while (confirmed.size < 20) {
        const { deliveryTag, multiple } = await channel.next('basic.ack')
        for (let tag = multiple ? upTo + 1 : deliveryTag; tag <= deliveryTag; tag++) confirmed.add(tag)
        if (multiple) upTo = deliveryTag
      }
      expect(Math.max(...confirmed)).toBe(20)
      await channel.call('queue.delete', { queue: queues[1]! })
    })

    it('in a transaction publishes and acknowledges with its commit, and nothing after a rollback', async () => {
      const [channel, other] = [await open(), await open()]
      const queue = await queueOf(channel, {}, { durable: true })
      channel.publish('', queue, 'to acknowledge')
      await channel.call('tx.select')
      await channel.get(queue, false)
      channel.publish('', queue, 'dropped')
      await channel.call('tx.rollback')
      channel.publish('', queue, 'kept')
      channel.send('basic.ack', { deliveryTag: 1 })
      await expect.poll(() => other.count(queue)).toBe(0)
      await channel.call('tx.commit')
      expect(await other.get(queue)).toMatchObject({ body: 'kept' })
      expect(await other.get(queue)).toBeUndefined()
      await channel.call('queue.delete', { queue })
    })

    it('applies nothing of a transaction that acknowledges a delivery twice', async () => {
      const [channel, other] = [await open(), await open()]
      const queue = await queueOf(channel)
      channel.publish('', queue, 'old')
      await consume(channel, queue)
      await channel.message()
      await channel.call('tx.select')
      channel.publish('', queue, 'new')
      channel.send('basic.ack', { deliveryTag: 1, multiple: true })
      channel.send('basic.ack', { deliveryTag: 1 })
      await expect(channel.call('tx.commit')).rejects.toMatchObject({ replyCode: 406 })
      await expect.poll(() => other.get(queue)).toMatchObject({ body: 'old' })
      expect(await other.get(queue)).toBeUndefined()
    })

    it('reports that a full queue rejected a message of a transaction', async () => {
      const channel = await open()
      const queue = await queueOf(channel, { 'x-max-length': 1, 'x-overflow': 'reject-publish' })
      await channel.call('tx.select')
      channel.publish('', queue, 'fits')
      await channel.call('tx.commit')
      channel.publish('', queue, 'one too many')
      await expect(channel.call('tx.commit')).rejects.toMatchObject({ replyCode: 406 })
    })

    it('may consume direct replies again after it has cancelled that', async () => {
      const channel = await open()
      const fields = { consumerTag: 'replies', noAck: true }
      await consume(channel, 'amq.rabbitmq.reply-to', fields)
      await channel.call('basic.cancel', { consumerTag: 'replies' })
      expect(await consume(channel, 'amq.rabbitmq.reply-to', fields)).toEqual({ consumerTag: 'replies' })
    })

    it('gets replies directly, without a queue', async () => {
      const [asking, answering] = [await open(), await open()]
      const queue = await queueOf(answering)
      await consume(asking, 'amq.rabbitmq.reply-to', { noAck: true })
      asking.publish('', queue, 'question', { replyTo: 'amq.rabbitmq.reply-to', correlationId: '7' })
      let question = await answering.get(queue)
      while (question === undefined) question = await answering.get(queue)
      const { replyTo = '', correlationId = '' } = question.properties
      expect(replyTo).toMatch(/^amq\.rabbitmq\.reply-to\../)
      answering.publish('', replyTo, 'answer', { correlationId })
      expect(await asking.message()).toMatchObject({ body: 'answer', properties: { correlationId: '7' } })
    })

    it('uses its last declared queue for an empty name', async () => {
      const channel = await open()
      const queue = await queueOf(channel)
      channel.publish('', queue, 'x')
      expect(await channel.get('')).toMatchObject({ body: 'x' })
    })

    it.each([
      [
        'a second consumer of an exclusive one',
        403,
        async (channel: Channel) => {
          const queue = await queueOf(channel)
          await consume(channel, queue, { exclusive: true })
          return consume(channel, queue)
        },
      ],
      [
        'a message for an exchange that is not there',
        404,
        async (channel: Channel) => {
          channel.publish('nowhere', '', 'x')
          return channel.next('basic.ack')
        },
      ],
      [
        'an expiration that is no number',
        406,
        async (channel: Channel) => {
          channel.publish('', 'x', 'x', { expiration: 'soon' })
          return channel.next('basic.ack')
        },
      ],
      [
        'another user in a message',
        406,
        async (channel: Channel) => {
          channel.publish('', 'x', 'x', { userId: 'somebody' })
          return channel.next('basic.ack')
        },
      ],
      [
        'confirms in a transaction',
        406,
        async (channel: Channel) => {
          await channel.call('tx.select')
          return channel.call('confirm.select')
        },
      ],
    ])('is closed for %s', async (_what, replyCode, run) => {
      await expect(run(await open())).rejects.toMatchObject({ replyCode, closes: 'channel' })
    })
  })
}
