import { describe, expect, it } from 'vitest'
import { table } from '../client.ts'
import { consume, type Scene } from './scene.ts'

const TEN_YEARS_MS = 315_360_000_000

export function describeDeclarations(name: string, scene: Scene): void {
  const { open, fresh, queueOf } = scene

  describe(`${name}: a declaration`, () => {
    it('treats a queue without x-queue-type as a classic one', async () => {
      const channel = await open()
      const classic = { 'x-queue-type': 'classic' }
      for (const [first, second] of [
        [classic, {}],
        [{}, classic],
      ] as const) {
        const queue = await queueOf(channel, first)
        expect(await channel.call('queue.declare', { queue, arguments: table(second) })).toMatchObject({
          queue,
        })
      }
    })

    it.each(['x-message-ttl', 'x-expires'])('accepts %s of up to ten years', async (argument) => {
      const channel = await open()
      const queue = await queueOf(channel, { [argument]: TEN_YEARS_MS })
      channel.publish('', queue, 'x', { expiration: String(TEN_YEARS_MS) })
      expect(await channel.get(queue)).toMatchObject({ body: 'x' })
      await expect(queueOf(channel, { [argument]: TEN_YEARS_MS + 1 })).rejects.toMatchObject({
        replyCode: 406,
      })
    })

    it.each([true, false])('fails with 405 if it changes the exclusive flag from %s', async (exclusive) => {
      const channel = await open()
      const queue = await queueOf(channel, {}, { exclusive })
      await expect(channel.call('queue.declare', { queue, exclusive: !exclusive })).rejects.toMatchObject({
        replyCode: 405,
      })
    })

    it('ignores the durable flag of an exclusive queue', async () => {
      const channel = await open()
      const queue = await queueOf(channel, {}, { exclusive: true, durable: true })
      expect(await channel.call('queue.declare', { queue, exclusive: true })).toMatchObject({ queue })
    })

    it('of the direct reply pseudo-queue succeeds, and fails for a requester that is gone', async () => {
      const channel = await open()
      const queue = 'amq.rabbitmq.reply-to'
      expect(await channel.call('queue.declare', { queue })).toEqual({
        queue,
        messageCount: 0,
        consumerCount: 1,
      })
      const requests = await queueOf(channel)
      await consume(channel, requests, { noAck: true })
      await consume(channel, queue, { noAck: true, consumerTag: 'replies' })
      channel.publish('', requests, 'request', { replyTo: queue })
      const { replyTo = '' } = (await channel.message()).properties
      const responder = await open()
      expect(await responder.call('queue.declare', { queue: replyTo })).toMatchObject({ consumerCount: 1 })
      await channel.call('basic.cancel', { consumerTag: 'replies' })
      await expect(responder.call('queue.declare', { queue: replyTo })).rejects.toMatchObject({
        replyCode: 404,
      })
    })

    it('of an exchange of an unknown type fails', async () => {
      const channel = await open()
      await expect(
        channel.call('exchange.declare', { exchange: fresh(), type: 'odd' }),
      ).rejects.toMatchObject(
        scene.isRabbitMq3 ? { replyCode: 503, closes: 'connection' } : { replyCode: 406, closes: 'channel' },
      )
    })

    it('is not needed to unbind exchanges', async () => {
      const channel = await open()
      expect(await channel.call('exchange.unbind', { source: fresh(), destination: fresh() })).toEqual({})
    })
  })
}
