import { describe, expect, it } from 'vitest'
import { table } from '../client.ts'
import { bodies, consume, PERSISTENT, type Scene } from './scene.ts'

export function describeQueues(name: string, scene: Scene): void {
  const { connect, open, fresh, queueOf } = scene

  describe(`${name}: a queue`, () => {
    it('gives messages in the order in which they were published, with their properties', async () => {
      const channel = await open()
      const queue = await queueOf(channel)
      const properties = {
        contentType: 'text/plain',
        headers: table({ n: 'one', deep: table({ yes: true }) }),
      }
      channel.publish('', queue, 'first', properties)
      channel.publish('', queue, '')
      await consume(channel, queue)
      const first = await channel.message()
      expect(first).toMatchObject({ body: 'first', properties })
      expect(first.fields).toMatchObject({
        exchange: '',
        routingKey: queue,
        redelivered: false,
        deliveryTag: 1,
      })
      expect(await channel.message()).toMatchObject({ body: '', fields: { deliveryTag: 2 } })
    })

    it('in reject-publish mode keeps requeued messages beyond its limit', async () => {
      const channel = await open()
      const queue = await queueOf(channel, { 'x-max-length': 1, 'x-overflow': 'reject-publish' })
      await channel.call('confirm.select')
      channel.publish('', queue, 'first')
      await channel.confirmed()
      await channel.get(queue, false)
      channel.publish('', queue, 'second')
      await channel.confirmed()
      channel.send('basic.reject', { deliveryTag: 1, requeue: true })
      await expect.poll(() => channel.count(queue)).toBe(2)
      expect(await channel.get(queue)).toMatchObject({ body: 'first' })
    })

    it('distributes messages round-robin among its consumers', async () => {
      const channel = await open()
      const queue = await queueOf(channel)
      await consume(channel, queue, { consumerTag: 'a' })
      await consume(channel, queue, { consumerTag: 'b' })
      for (let i = 0; i < 4; i++) channel.publish('', queue, `${i}`)
      const tags = []
      for (let i = 0; i < 4; i++) tags.push((await channel.message()).fields['consumerTag'])
      expect(tags).toEqual(['a', 'b', 'a', 'b'])
    })

    it('serves a consumer of a higher priority first, until its prefetch is used up', async () => {
      const channel = await open()
      const queue = await queueOf(channel)
      await channel.call('basic.qos', { prefetchCount: 2 })
      await consume(channel, queue, { consumerTag: 'low' })
      await consume(channel, queue, { consumerTag: 'high', arguments: table({ 'x-priority': 10 }) })
      for (let i = 0; i < 3; i++) channel.publish('', queue, `${i}`)
      const tags = []
      for (let i = 0; i < 3; i++) tags.push((await channel.message()).fields['consumerTag'])
      expect(tags).toEqual(['high', 'high', 'low'])
    })

    it('cannot be redeclared with other arguments', async () => {
      const channel = await open()
      const queue = await queueOf(channel, { 'x-max-length': 5 })
      const same = { queue, arguments: table({ 'x-max-length': 5 }) }
      await expect(channel.call('queue.declare', same)).resolves.toMatchObject({ queue, messageCount: 0 })
      await expect(channel.call('queue.declare', { queue, arguments: table({}) })).rejects.toMatchObject({
        replyCode: 406,
        closes: 'channel',
      })
    })

    it('that does not exist is not found, and the connection goes on', async () => {
      const client = await connect()
      const first = await client.channel()
      const missing = { queue: fresh(), passive: true }
      await expect(first.call('queue.declare', missing)).rejects.toMatchObject({ replyCode: 404 })
      const second = await client.channel()
      expect((await second.call('queue.declare', { exclusive: true })).queue).toMatch(/^amq\.gen-/)
    })

    it('that is exclusive belongs to its connection and ends with it', async () => {
      const [owner, other] = [await connect(), await open()]
      const queue = await queueOf(await owner.channel(), {}, { exclusive: true })
      await expect(other.call('queue.declare', { queue, passive: true })).rejects.toMatchObject({
        replyCode: 405,
      })
      await owner.close()
      // A declaration that comes too early closes its channel, so each attempt opens one.
      await expect
        .poll(async () =>
          (await open()).call('queue.declare', { queue }).then(
            ({ queue }) => queue,
            () => undefined,
          ),
        )
        .toBe(queue)
    })

    it('that is auto-delete ends with its last consumer', async () => {
      const channel = await open()
      const queue = await queueOf(channel, {}, { autoDelete: true })
      await consume(channel, queue, { consumerTag: 'one' })
      await channel.call('basic.cancel', { consumerTag: 'one' })
      await expect(channel.call('queue.declare', { queue, passive: true })).rejects.toMatchObject({
        replyCode: 404,
      })
    })

    it('cancels its consumers when it is deleted', async () => {
      const channel = await open()
      const queue = await queueOf(channel)
      await consume(channel, queue, { consumerTag: 'one' })
      await (await open()).call('queue.delete', { queue })
      expect(await channel.next('basic.cancel')).toMatchObject({ consumerTag: 'one' })
    })

    it('is deleted only if unused or empty, where that is asked for', async () => {
      const channel = await open()
      const queue = await queueOf(channel)
      channel.publish('', queue, 'x')
      await expect.poll(() => channel.count(queue)).toBe(1)
      await expect(channel.call('queue.delete', { queue, ifEmpty: true })).rejects.toMatchObject({
        replyCode: 406,
      })
      const other = await open()
      expect(await other.call('queue.delete', { queue })).toEqual({ messageCount: 1 })
    })

    it('is purged of ready messages, but not of unacknowledged ones', async () => {
      const channel = await open()
      const queue = await queueOf(channel)
      for (let i = 0; i < 3; i++) channel.publish('', queue, `${i}`)
      const got = await channel.get(queue, false)
      expect(await channel.call('queue.purge', { queue })).toEqual({ messageCount: 2 })
      channel.send('basic.nack', { deliveryTag: got!.fields['deliveryTag'] as number, requeue: true })
      await expect.poll(() => channel.count(queue)).toBe(1)
    })

    it('with a maximal length drops its oldest messages', async () => {
      const channel = await open()
      const queue = await queueOf(channel, { 'x-max-length': 2 })
      await channel.call('confirm.select')
      for (let i = 0; i < 4; i++) channel.publish('', queue, `${i}`)
      while ((await channel.next('basic.ack')).deliveryTag < 4);
      await expect.poll(() => channel.count(queue)).toBe(2)
      expect((await channel.get(queue))?.body).toBe('2')
    })

    it('with priorities and a maximal length drops the highest first: that is its head', async () => {
      const channel = await open()
      const queue = await queueOf(channel, { 'x-max-length': 1, 'x-max-priority': 5 })
      await channel.call('confirm.select')
      for (const priority of [1, 4]) channel.publish('', queue, `${priority}`, { priority })
      while ((await channel.next('basic.ack')).deliveryTag < 2);
      expect((await channel.get(queue))?.body).toBe('1')
    })

    it('in reject-publish mode nacks messages when it is full', async () => {
      const channel = await open()
      const queue = await queueOf(channel, { 'x-max-length': 1, 'x-overflow': 'reject-publish' })
      await channel.call('confirm.select')
      channel.publish('', queue, 'taken')
      await channel.next('basic.ack')
      channel.publish('', queue, 'refused')
      expect(await channel.next('basic.nack')).toMatchObject({ deliveryTag: 2 })
      await expect.poll(() => channel.count(queue)).toBe(1)
    })

    it('with a byte limit drops its oldest messages, or rejects those that do not fit', async () => {
      const channel = await open()
      const [dropping, refusing] = [
        await queueOf(channel, { 'x-max-length-bytes': 10 }),
        await queueOf(
          channel,
          { 'x-max-length-bytes': 10, 'x-overflow': 'reject-publish' },
          { durable: true },
        ),
      ]
      await channel.call('confirm.select')
      for (const body of ['one 4', 'two 4', 'three']) channel.publish('', dropping, body)
      while ((await channel.next('basic.ack')).deliveryTag < 3);
      expect((await channel.get(dropping))?.body).toBe('two 4')
      for (const body of ['one 4', 'two', 'four']) channel.publish('', refusing, body)
      expect(await channel.next('basic.nack')).toMatchObject({ deliveryTag: 6 })
      await expect.poll(() => channel.count(refusing)).toBe(2)
      await channel.call('queue.delete', { queue: refusing })
    })

    it('in reject-publish-dlx mode nacks and dead-letters messages when it is full', async () => {
      const channel = await open()
      const dead = await queueOf(channel)
      const queue = await queueOf(channel, {
        'x-max-length': 1,
        'x-overflow': 'reject-publish-dlx',
        'x-dead-letter-exchange': '',
        'x-dead-letter-routing-key': dead,
      })
      await channel.call('confirm.select')
      channel.publish('', queue, 'taken')
      await channel.next('basic.ack')
      channel.publish('', queue, 'refused')
      await channel.next('basic.nack')
      await expect.poll(() => channel.count(dead)).toBe(1)
      const letter = await channel.get(dead)
      expect([letter?.body, letter?.properties.headers?.get('x-first-death-reason')]).toEqual([
        'refused',
        'maxlen',
      ])
    })

    it('may be declared as lazy, and is like the others', async () => {
      const channel = await open()
      const queue = await queueOf(channel, { 'x-queue-mode': 'lazy' }, { durable: true })
      channel.publish('', queue, 'x', PERSISTENT)
      expect((await channel.get(queue))?.body).toBe('x')
      await channel.call('queue.delete', { queue })
    })

    it('with priorities delivers the highest first, and those of one in their order', async () => {
      const channel = await open()
      const queue = await queueOf(channel, { 'x-max-priority': 5 })
      for (const [body, priority] of [
        ['a', 1],
        ['b', 5],
        ['c', 9],
        ['d', 1],
      ] as const)
        channel.publish('', queue, body, { priority })
      channel.publish('', queue, 'e')
      await expect.poll(() => channel.count(queue)).toBe(5)
      await consume(channel, queue)
      expect(await bodies(channel, 5)).toEqual(['b', 'c', 'a', 'd', 'e'])
    })

    it('with a single active consumer gives all to one, and to the next when that one goes', async () => {
      const channel = await open()
      const queue = await queueOf(channel, { 'x-single-active-consumer': true })
      await consume(channel, queue, { consumerTag: 'a' })
      await consume(channel, queue, { consumerTag: 'b' })
      for (let i = 0; i < 3; i++) channel.publish('', queue, `${i}`)
      for (let i = 0; i < 3; i++) expect((await channel.message()).fields['consumerTag']).toBe('a')
      await channel.call('basic.cancel', { consumerTag: 'a' })
      channel.publish('', queue, 'next')
      expect((await channel.message()).fields['consumerTag']).toBe('b')
    })

    it('expires when it is unused', async () => {
      const channel = await open()
      const startMs = performance.now()
      const queue = await queueOf(channel, { 'x-expires': 1_000 })
      channel.publish('', queue, 'left behind')
      const other = await connect()
      // A refused request does not count as a use, and deleting a missing queue succeeds.
      const isThere = async (): Promise<boolean> => {
        const asking = await other.channel()
        return asking.call('queue.delete', { queue, ifEmpty: true }).then(
          () => false,
          () => true,
        )
      }
      await expect.poll(isThere, { interval: 100 }).toBe(false)
      expect(performance.now() - startMs).toBeGreaterThan(900)
    })
  })
}
