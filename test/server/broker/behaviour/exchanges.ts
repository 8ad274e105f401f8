import { describe, expect, it } from 'vitest'
import type { FieldValue } from '../../../../src/protocols/amqp/index.ts'
import { type Channel, table } from '../client.ts'
import type { Scene } from './scene.ts'

export function describeExchanges(name: string, scene: Scene): void {
  const { connect, open, fresh, queueOf } = scene

  describe(`${name}: an exchange`, () => {
    const bound = async (
      channel: Channel,
      exchange: string,
      bindings: Readonly<Record<string, string | Readonly<Record<string, FieldValue>>>>,
    ): Promise<(expected: readonly string[]) => Promise<void>> => {
      const queues = new Map<string, string>()
      for (const [name, binding] of Object.entries(bindings)) {
        const queue = await queueOf(channel)
        queues.set(name, queue)
        const [routingKey, args] = typeof binding === 'string' ? [binding, {}] : ['', binding]
        await channel.call('queue.bind', { queue, exchange, routingKey, arguments: table(args) })
      }
      return async (expected) => {
        const reached = []
        for (const [name, queue] of queues)
          if ((await channel.call('queue.purge', { queue })).messageCount > 0) reached.push(name)
        expect(reached).toEqual(expected)
      }
    }
    const declare = async (channel: Channel, type: string, fields: object = {}): Promise<string> => {
      const exchange = fresh()
      await channel.call('exchange.declare', { exchange, type, ...fields })
      return exchange
    }

    it('of type direct routes by key, and one of type fanout to all queues', async () => {
      const channel = await open()
      const direct = await declare(channel, 'direct')
      const reached = await bound(channel, direct, { a: 'red', b: 'red', c: 'blue' })
      channel.publish(direct, 'red', 'x')
      await reached(['a', 'b'])
      const fanout = await declare(channel, 'fanout')
      const all = await bound(channel, fanout, { a: 'red', b: 'blue' })
      channel.publish(fanout, 'green', 'x')
      await all(['a', 'b'])
    })

    it('of type topic routes by pattern', async () => {
      const channel = await open()
      const exchange = await declare(channel, 'topic')
      const patterns = {
        all: '#',
        exact: 'a.b.c',
        star: 'a.*.c',
        tail: 'a.#',
        middle: '#.b.#',
        two: '*.*',
        none: '',
      }
      const reached = await bound(channel, exchange, patterns)
      const cases: readonly (readonly [string, readonly string[]])[] = [
        ['a.b.c', ['all', 'exact', 'star', 'tail', 'middle']],
        ['a', ['all', 'tail']],
        ['a.b', ['all', 'tail', 'middle', 'two']],
        ['b', ['all', 'middle']],
        ['', ['all', 'none']],
        ['x..c', ['all']],
      ]
      for (const [key, expected] of cases) {
        channel.publish(exchange, key, 'x')
        await reached(expected)
      }
    })

    it('of type headers routes by all or any of the headers', async () => {
      const channel = await open()
      const exchange = await declare(channel, 'headers')
      const reached = await bound(channel, exchange, {
        all: { 'x-match': 'all', color: 'red', size: 2 },
        any: { 'x-match': 'any', color: 'red', size: 2 },
        there: { color: null },
      })
      channel.publish(exchange, '', 'x', { headers: table({ color: 'red', size: 2 }) })
      await reached(['all', 'any', 'there'])
      channel.publish(exchange, '', 'x', { headers: table({ color: 'blue', size: 2 }) })
      await reached(['any', 'there'])
      channel.publish(exchange, '', 'x')
      await reached([])
    })

    it('can be bound to another one, and a message with two routes arrives once', async () => {
      const channel = await open()
      const [source, destination] = [await declare(channel, 'fanout'), await declare(channel, 'fanout')]
      const queue = await queueOf(channel)
      for (const exchange of [source, destination]) await channel.call('queue.bind', { queue, exchange })
      await channel.call('exchange.bind', { source, destination })
      channel.publish(source, 'k', 'x')
      await expect.poll(() => channel.count(queue)).toBe(1)
      await channel.call('exchange.unbind', { source, destination })
      await channel.call('queue.unbind', { queue, exchange: source })
      channel.publish(source, 'k', 'x')
      await expect.poll(() => channel.count(queue)).toBe(1)
    })

    it('passes unroutable messages to its alternate exchange', async () => {
      const channel = await open()
      const other = await declare(channel, 'fanout')
      const exchange = await declare(channel, 'direct', { arguments: table({ 'alternate-exchange': other }) })
      const reached = await bound(channel, other, { other: '' })
      channel.publish(exchange, 'nowhere', 'x', {}, { mandatory: true })
      await reached(['other'])
    })

    it('that is internal rejects publishes', async () => {
      const channel = await open()
      const exchange = await declare(channel, 'fanout', { internal: true })
      channel.publish(exchange, '', 'x')
      await expect(channel.next('basic.ack')).rejects.toMatchObject({ replyCode: 403 })
    })

    it('that is auto-delete ends with its last binding', async () => {
      const channel = await open()
      const exchange = await declare(channel, 'fanout', { autoDelete: true })
      const queue = await queueOf(channel)
      await channel.call('queue.bind', { queue, exchange })
      await channel.call('queue.delete', { queue })
      await expect(channel.call('exchange.declare', { exchange, passive: true })).rejects.toMatchObject({
        replyCode: 404,
      })
    })

    it('of another type, or without a name, is refused', async () => {
      const client = await connect()
      const exchange = await declare(await client.channel(), 'direct')
      const again = { exchange, type: 'fanout' }
      await expect((await client.channel()).call('exchange.declare', again)).rejects.toMatchObject({
        replyCode: 406,
      })
      const nameless = { exchange: '', type: 'direct' }
      await expect((await client.channel()).call('exchange.declare', nameless)).rejects.toMatchObject({
        replyCode: 403,
      })
      const reserved = { exchange: 'amq.mine', type: 'direct' }
      await expect((await client.channel()).call('exchange.declare', reserved)).rejects.toMatchObject({
        replyCode: 403,
      })
    })

    it('returns an unroutable mandatory message before confirming it', async () => {
      const channel = await open()
      await channel.call('confirm.select')
      channel.publish('', fresh(), 'lost', { messageId: 'm' }, { mandatory: true })
      expect(await channel.message()).toMatchObject({
        body: 'lost',
        properties: { messageId: 'm' },
        fields: { replyCode: 312, replyText: 'NO_ROUTE' },
      })
      expect(await channel.next('basic.ack')).toMatchObject({ deliveryTag: 1 })
    })

    it('passes all routing keys to the next exchange, and uses its alternate only if none matched', async () => {
      const channel = await open()
      const [next, spare] = [await declare(channel, 'direct'), await declare(channel, 'fanout')]
      const first = await declare(channel, 'direct', {
        arguments: table({ 'alternate-exchange': spare }),
      })
      await channel.call('exchange.bind', { source: first, destination: next, routingKey: 'one' })
      const [reached, alternate] = [
        await bound(channel, next, { other: 'two' }),
        await bound(channel, spare, { alternate: '' }),
      ]
      const headers = table({ CC: ['two'] })
      channel.publish(first, 'one', 'x', { headers }, { mandatory: true })
      await reached(['other'])
      await alternate([])
    })

    it('also routes by CC and BCC, and removes BCC', async () => {
      const channel = await open()
      const queues = [await queueOf(channel), await queueOf(channel), await queueOf(channel)] as const
      const headers = table({ CC: [queues[1]], BCC: [queues[2]] })
      channel.publish('', queues[0], 'x', { headers })
      for (const queue of queues)
        expect((await channel.get(queue))?.properties.headers).toEqual(table({ CC: [queues[1]] }))
    })
  })
}
