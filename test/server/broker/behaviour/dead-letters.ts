import { describe, expect, it } from 'vitest'
import { table } from '../client.ts'
import { bodies, consume, PERSISTENT, type Scene } from './scene.ts'

export function describeDeadLetters(name: string, scene: Scene): void {
  const { open, fresh, queueOf } = scene

  describe(`${name}: an unconsumed message`, () => {
    it("expires after its own TTL or its queue's, and is dead-lettered", async () => {
      const channel = await open()
      const dead = await queueOf(channel)
      const args = { 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': dead }
      const [own, common] = [
        await queueOf(channel, args),
        await queueOf(channel, { ...args, 'x-message-ttl': 20 }),
      ]
      await consume(channel, dead, { noAck: true })
      channel.publish('', own, 'own', { expiration: '20', headers: table({ kept: 'yes' }) })
      const letter = await channel.message()
      expect(letter).toMatchObject({ body: 'own', fields: { exchange: '', routingKey: dead } })
      expect(letter.properties.expiration).toBeUndefined()
      const { headers } = letter.properties
      expect(headers?.get('kept')).toBe('yes')
      expect(headers?.get('x-first-death-reason')).toBe('expired')
      expect(headers?.get('x-first-death-queue')).toBe(own)
      expect(headers?.get('x-last-death-queue')).toBe(scene.isRabbitMq3 ? undefined : own)
      const deaths = headers?.get('x-death') as ReadonlyMap<string, unknown>[] | undefined
      expect(Object.fromEntries(deaths?.[0] ?? [])).toMatchObject({
        count: 1,
        reason: 'expired',
        queue: own,
        exchange: '',
        'routing-keys': [own],
        'original-expiration': '20',
      })
      channel.publish('', common, 'common')
      expect(await channel.message()).toMatchObject({ body: 'common' })
    })

    it('with a TTL of 0 reaches a waiting consumer, also through a durable queue', async () => {
      const channel = await open()
      const queue = await queueOf(channel, {}, { durable: true })
      await consume(channel, queue, { noAck: true })
      const sent = Array.from({ length: 20 }, (_, i) => `${i}`)
      for (const body of sent) channel.publish('', queue, body, { ...PERSISTENT, expiration: '0' })
      expect(await bodies(channel, sent.length)).toEqual(sent)
      await channel.call('queue.delete', { queue })
    })

    it('is not dead-lettered into a full queue that rejects publishes', async () => {
      const channel = await open()
      const full = await queueOf(channel, { 'x-max-length': 1, 'x-overflow': 'reject-publish' })
      const args = { 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': full }
      const queue = await queueOf(channel, args)
      channel.publish('', full, 'there first')
      channel.publish('', queue, 'dead')
      const got = await channel.get(queue, false)
      channel.send('basic.reject', { deliveryTag: got!.fields['deliveryTag'] as number })
      await expect.poll(() => channel.count(queue)).toBe(0)
      expect((await channel.get(full))?.body).toBe('there first')
    })

    it('is dead-lettered on rejection and on overflow, and x-death counts it', async () => {
      const channel = await open()
      const queue = fresh()
      const dead = await queueOf(channel, {
        'x-dead-letter-exchange': '',
        'x-dead-letter-routing-key': queue,
      })
      const args = { 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': dead, 'x-max-length': 1 }
      await channel.call('queue.declare', { queue, arguments: table(args) })
      /** Rejects the next message of `from`, and returns its `x-death` entries in `queue`. */
      const reject = async (from: string): Promise<unknown[]> => {
        let got = await channel.get(from, false)
        while (got === undefined) got = await channel.get(from, false)
        channel.send('basic.reject', { deliveryTag: got.fields['deliveryTag'] as number })
        const deaths = (got.properties.headers?.get('x-death') ?? []) as ReadonlyMap<string, unknown>[]
        return deaths
          .filter((death) => death.get('queue') === queue)
          .map((death) => [death.get('reason'), death.get('count')])
      }
      channel.publish('', queue, 'x')
      for (const count of [1, 2]) {
        await reject(queue)
        expect(await reject(dead)).toEqual([['rejected', count]])
      }
      await expect.poll(() => channel.count(queue)).toBe(1)
      channel.publish('', queue, 'pushes the other out')
      expect(await reject(dead)).toEqual([
        ['maxlen', 1],
        ['rejected', 2],
      ])
    })

    // RabbitMQ 3.10 continues the history, and drops the message.
    if (!scene.isRabbitMq3)
      it('starts a new x-death when a client publishes it again, and so is not in a cycle', async () => {
        const channel = await open()
        const waitsFor = (queue: string): Promise<string> =>
          queueOf(
            channel,
            { 'x-message-ttl': 1, 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': queue },
            { durable: true },
          )
        const work = await queueOf(channel)
        const second = await waitsFor(work)
        const first = await waitsFor(second)
        await consume(channel, work, { noAck: true })
        let headers = table({
          'x-first-death-queue': 'other',
          'x-first-death-reason': 'rejected',
          'x-death': 'invalid',
        })
        for (let round = 0; round < 3; round++) {
          channel.publish('', first, 'task', { ...PERSISTENT, headers })
          headers = (await channel.message()).properties.headers!
          const deaths = headers.get('x-death') as ReadonlyMap<string, unknown>[]
          expect(deaths.map((death) => [death.get('queue'), death.get('count')])).toEqual([
            [second, 1],
            [first, 1],
          ])
          expect(Object.fromEntries(headers)).toMatchObject({
            'x-first-death-queue': first,
            'x-first-death-reason': 'expired',
            'x-last-death-queue': second,
          })
        }
        channel.publish('', work, 'not dead-lettered', { headers })
        expect((await channel.message()).properties.headers?.get('x-death')).toEqual(headers.get('x-death'))
      })

    it('is dropped from a dead-letter cycle', async () => {
      const channel = await open()
      const queue = fresh()
      const args = { 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': queue, 'x-message-ttl': 5 }
      await channel.call('queue.declare', { queue, arguments: table(args) })
      channel.publish('', queue, 'x')
      await expect.poll(() => channel.count(queue)).toBe(0)
    })
  })
}
