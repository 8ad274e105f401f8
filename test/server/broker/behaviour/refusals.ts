import { describe, expect, it } from 'vitest'
import { ByteWriter } from '../../../../src/platform/bytes/index.ts'
import { type FieldValue, writeMethod } from '../../../../src/protocols/amqp/index.ts'
import { type Channel, Client, table } from '../client.ts'
import { consume, type Scene } from './scene.ts'

/** A request that RabbitMQ refuses, and that fenbu refuses only in strict mode. */
interface Refusal {
  /** Undefined for a refusal during the handshake, where RabbitMQ closes the socket without a reply code. */
  readonly replyCode?: number
  /** RabbitMQ 3.10 accepts it, or answers with another code. */
  readonly isNewIn4?: true
  run(scene: Scene, channel: Channel, client: Client): Promise<unknown>
}

const QUORUM = { 'x-queue-type': 'quorum' } as const
const DURABLE = { durable: true } as const

const declaring = (args: Record<string, FieldValue>, fields = {}): Refusal => ({
  replyCode: 406,
  run: (scene, channel) => scene.queueOf(channel, args, { ...DURABLE, ...fields }),
})

const consuming = (args: Record<string, FieldValue>): Refusal => ({
  replyCode: 406,
  run: async (scene, channel) => consume(channel, await scene.queueOf(channel), { arguments: table(args) }),
})

const connecting = (options: Parameters<typeof Client.open>[1]): Refusal => ({
  run: async (scene) => (await Client.open(scene.broker.port, options)).close(),
})

export const REFUSALS: Readonly<Record<string, Refusal>> = {
  'an auto-delete quorum queue': declaring(QUORUM, { autoDelete: true }),
  'x-max-priority on a quorum queue': declaring({ ...QUORUM, 'x-max-priority': 5 }),
  'x-queue-mode on a quorum queue': declaring({ ...QUORUM, 'x-queue-mode': 'lazy' }),
  'x-delivery-limit on a classic queue': declaring({ 'x-delivery-limit': 3 }),
  'x-dead-letter-strategy on a classic queue': declaring({ 'x-dead-letter-strategy': 'at-least-once' }),
  'a stream argument on a classic queue': declaring({ 'x-max-age': '1D' }),
  'an unknown x-queue-version': declaring({ 'x-queue-version': 3 }),
  'an empty initial quorum group': declaring({ ...QUORUM, 'x-quorum-initial-group-size': 0 }),
  'a null consumer priority': consuming({ 'x-priority': null }),
  'a fractional consumer priority': consuming({ 'x-priority': 1.5 }),
  'a stream offset on a classic queue': consuming({ 'x-stream-offset': 'first' }),
  'a channel_max of 0': connecting({ channelMax: 0 }),
  'a frame_max below 8192': { ...connecting({ frameBytesMax: 4096 }), isNewIn4: true },
  'a server-named quorum queue': {
    replyCode: 406,
    run: (_scene, channel) => channel.call('queue.declare', { ...DURABLE, arguments: table(QUORUM) }),
  },
  'a whole TTL that is encoded as a double': {
    replyCode: 406,
    run: (scene, channel, client) => declareWithDoubleTtl(client, channel, scene.fresh()),
  },
  'a redeclaration with the same TTL as a double': {
    replyCode: 406,
    run: async (scene, channel, client) =>
      declareWithDoubleTtl(client, channel, await scene.queueOf(channel, { 'x-message-ttl': 1000 })),
  },
  'a redeclaration with another x-queue-version': {
    replyCode: 406,
    async run(scene, channel) {
      const queue = await scene.queueOf(channel, { 'x-queue-version': 2 })
      return channel.call('queue.declare', { queue })
    },
  },
  'a redeclaration of a server-named queue': {
    replyCode: 403,
    async run(_scene, channel) {
      const { queue } = await channel.call('queue.declare', { exclusive: true })
      return channel.call('queue.declare', { queue, exclusive: true })
    },
  },
  'a passive no-wait declaration of a missing queue': {
    replyCode: 404,
    run(scene, channel) {
      channel.send('queue.declare', { queue: scene.fresh(), passive: true, noWait: true })
      return channel.call('basic.qos')
    },
  },
  'the deletion of a missing exchange with a reserved name': {
    replyCode: 403,
    run: (_scene, channel) => channel.call('exchange.delete', { exchange: 'amq.missing' }),
  },
  'a global prefetch on a quorum queue': {
    replyCode: 540,
    async run(scene, channel) {
      const queue = await scene.queueOf(channel, QUORUM, DURABLE)
      await channel.call('basic.qos', { prefetchCount: 1, global: true })
      return consume(channel, queue)
    },
  },
  'basic.get on a quorum queue with a single active consumer': {
    replyCode: 405,
    run: async (scene, channel) =>
      channel.get(await scene.queueOf(channel, { ...QUORUM, 'x-single-active-consumer': true }, DURABLE)),
  },
  'an exclusive consumer on a queue with a single active consumer': {
    replyCode: 403,
    run: async (scene, channel) =>
      consume(channel, await scene.queueOf(channel, { 'x-single-active-consumer': true }), {
        exclusive: true,
      }),
  },
  'a CC header that is not an array': {
    replyCode: 406,
    run(scene, channel) {
      channel.publish('', scene.fresh(), 'x', { headers: table({ CC: 7 }) })
      return channel.call('basic.qos')
    },
  },
  'a multiple acknowledgement up to an acknowledged delivery': {
    replyCode: 406,
    async run(scene, channel) {
      const queue = await scene.queueOf(channel)
      await consume(channel, queue)
      for (const body of ['a', 'b']) {
        channel.publish('', queue, body)
        await channel.message()
      }
      channel.send('basic.ack', { deliveryTag: 2 })
      channel.send('basic.ack', { deliveryTag: 2, multiple: true })
      return channel.call('basic.qos')
    },
  },
}

function declareWithDoubleTtl(client: Client, channel: Channel, queue: string): Promise<unknown> {
  const writer = new ByteWriter()
  const flags = { passive: false, durable: false, exclusive: false, autoDelete: false, noWait: false }
  const args = table({ 'x-message-ttl': 0.5 })
  writeMethod(writer, channel.number, 'queue.declare', { ticket: 0, queue, ...flags, arguments: args })
  // The encoder writes whole numbers as integers, so the value before the frame end is replaced.
  const frame = Buffer.from(writer.take())
  frame.writeDoubleBE(1000, frame.length - 9)
  client.write(frame)
  return channel.next('queue.declare-ok')
}

export async function attempt(scene: Scene, { run }: Refusal): Promise<unknown> {
  const client = await scene.connect()
  return run(scene, await client.channel(), client)
}

/** The contract of RabbitMQ and of fenbu in strict mode. */
export function describeRefusals(name: string, scene: Scene): void {
  describe(`${name}: the broker`, () => {
    const refusals = Object.entries(REFUSALS).filter(([, { isNewIn4 }]) => !(isNewIn4 && scene.isRabbitMq3))

    it.each(refusals)('refuses %s', async (_what, refusal) => {
      const { replyCode } = refusal
      await expect(attempt(scene, refusal)).rejects.toMatchObject(
        replyCode === undefined
          ? { message: expect.stringMatching(/^530 |closed the socket/) }
          : { replyCode },
      )
    })

    it('removes line breaks from names in declarations, bindings and deletions', async () => {
      const channel = await scene.open()
      const [queue, exchange] = [scene.fresh(), scene.fresh()]
      expect(await channel.call('queue.declare', { queue: `${queue}\r\n` })).toMatchObject({ queue })
      await channel.call('exchange.declare', { exchange: `\n${exchange}`, type: 'fanout' })
      await channel.call('queue.bind', { queue: `${queue}\n`, exchange: `${exchange}\n` })
      await channel.call('confirm.select')
      channel.publish(exchange, '', 'x')
      await channel.confirmed()
      expect(await channel.call('queue.delete', { queue: `${queue}\n` })).toEqual({ messageCount: 1 })
    })

    it('pauses a no-ack consumer while its channel is at the global prefetch', async () => {
      const channel = await scene.open()
      const [first, second] = [await scene.queueOf(channel), await scene.queueOf(channel)]
      await channel.call('basic.qos', { prefetchCount: 1, global: true })
      await consume(channel, first)
      channel.publish('', first, 'unacknowledged')
      await channel.message()
      await consume(channel, second, { noAck: true })
      await channel.call('confirm.select')
      channel.publish('', second, 'waits')
      await channel.confirmed()
      expect(await channel.count(second)).toBe(1)
      channel.send('basic.ack', { deliveryTag: 1 })
      expect(await channel.message()).toMatchObject({ body: 'waits' })
    })
  })
}
