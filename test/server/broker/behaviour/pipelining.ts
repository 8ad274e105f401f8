import { describe, expect, it } from 'vitest'
import type { Channel } from '../client.ts'
import { bodies, consume, type Scene } from './scene.ts'

/** Requests whose result depends on what the same client sent immediately before. */
export function describePipelining(name: string, scene: Scene): void {
  const { connect, open, fresh, queueOf } = scene

  /** Publishes three messages to a queue that keeps one, and sends `request` in the same TCP segment. */
  async function afterOverflow<Result>(
    durable: boolean,
    request: (channel: Channel, queue: string) => Promise<Result>,
  ): Promise<Result> {
    const client = await connect()
    const channel = await client.channel()
    const queue = await queueOf(channel, { 'x-max-length': 1 }, { durable })
    return client.together(() => {
      for (const body of ['oldest', 'older', 'latest']) channel.publish('', queue, body)
      return request(channel, queue)
    })
  }

  describe.each([false, true])(`${name}: a length limit (durable: %s)`, (durable) => {
    it('applies before basic.get', async () => {
      expect(await afterOverflow(durable, (channel, queue) => channel.get(queue))).toMatchObject({
        body: 'latest',
        fields: { messageCount: 0 },
      })
    })

    it('applies before a new consumer is served', async () => {
      const first = await afterOverflow(durable, (channel, queue) =>
        consume(channel, queue).then(() => channel.message()),
      )
      expect(first).toMatchObject({ body: 'latest' })
    })

    it('applies before queue.purge counts', async () => {
      const purged = await afterOverflow(durable, (channel, queue) => channel.call('queue.purge', { queue }))
      expect(purged).toEqual({ messageCount: 1 })
    })
  })

  describe(`${name}: a transaction`, () => {
    it('returns an unroutable mandatory message at the commit, and not after a rollback', async () => {
      const channel = await open()
      await channel.call('tx.select')
      channel.publish('', fresh(), 'rolled back', {}, { mandatory: true })
      await channel.call('tx.rollback')
      channel.publish('', fresh(), 'committed', {}, { mandatory: true })
      await channel.call('basic.qos')
      expect(channel.takeMessages()).toEqual([])
      await channel.call('tx.commit')
      expect(await channel.message()).toMatchObject({ body: 'committed', fields: { replyCode: 312 } })
    })

    it('sends a direct reply at the commit, and not after a rollback', async () => {
      const [requester, responder] = [await open(), await open()]
      const queue = await queueOf(responder)
      await consume(responder, queue, { noAck: true })
      await consume(requester, 'amq.rabbitmq.reply-to', { noAck: true })
      requester.publish('', queue, 'request', { replyTo: 'amq.rabbitmq.reply-to' })
      const { replyTo = '' } = (await responder.message()).properties
      await responder.call('tx.select')
      responder.publish('', replyTo, 'rolled back')
      await responder.call('tx.rollback')
      responder.publish('', replyTo, 'committed')
      await responder.call('tx.commit')
      // RabbitMQ 3.10 sends direct replies at once, outside the transaction.
      expect(await requester.message()).toMatchObject({
        body: scene.isRabbitMq3 ? 'rolled back' : 'committed',
      })
    })

    it('keeps its acknowledgements when basic.recover requeues the other deliveries', async () => {
      const channel = await open()
      const queue = await queueOf(channel)
      for (const body of ['acknowledged', 'requeued']) channel.publish('', queue, body)
      await channel.call('tx.select')
      await channel.get(queue, false)
      await channel.get(queue, false)
      channel.send('basic.ack', { deliveryTag: 1 })
      await channel.call('basic.recover', { requeue: true })
      await channel.call('tx.commit')
      expect(await channel.get(queue)).toMatchObject({ body: 'requeued', fields: { messageCount: 0 } })
    })
  })

  describe(`${name}: a global prefetch`, () => {
    it('is shared between the queues of the channel', async () => {
      const channel = await open()
      const queues = [await queueOf(channel), await queueOf(channel)]
      for (const queue of queues) for (let i = 0; i < 50; i++) channel.publish('', queue, queue)
      await channel.call('basic.qos', { prefetchCount: 1, global: true })
      for (const queue of queues) await consume(channel, queue)
      const served = new Set<string>()
      for (let deliveryTag = 1; deliveryTag <= 50; deliveryTag++) {
        served.add((await channel.message()).body)
        channel.send('basic.ack', { deliveryTag })
      }
      expect(served).toEqual(new Set(queues))
    })

    it('does not count basic.get', async () => {
      const channel = await open()
      const queue = await queueOf(channel)
      for (const body of ['got', 'delivered']) channel.publish('', queue, body)
      await channel.call('basic.qos', { prefetchCount: 1, global: true })
      await channel.get(queue, false)
      await consume(channel, queue)
      expect(await bodies(channel, 1)).toEqual(['delivered'])
    })
  })

  describe(`${name}: a connection`, () => {
    it('survives when both sides close a channel at the same time', async () => {
      const client = await connect()
      const [closing, other] = [await client.channel(), await client.channel()]
      // The test client answers channel.close by itself; its own close precedes that answer.
      closing.onClose = () => closing.send('channel.close', { replyCode: 200 })
      await expect(closing.count(fresh())).rejects.toMatchObject({ replyCode: 404, closes: 'channel' })
      expect(await other.count(await queueOf(other))).toBe(0)
    })
  })
}
