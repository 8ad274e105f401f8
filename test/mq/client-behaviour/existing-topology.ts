import Libsql from 'libsql'
import { describe, it } from 'vitest'
import { openInbox, openOutbox } from '../../../src/transaction/index.ts'
import { thirdPartyPackage } from '../../interop/third-party.ts'
import { fenbu } from '../../tools/cli/command-line.ts'
import { startCrashableClient } from '../crashing-consumer.ts'
import type { ClientScene } from './scene.ts'

/** The options of a topic, a message of another publisher that it gets, and one that it does not get. */
const ROUTES = [
  ['fanout', {}, { key: '' }, undefined],
  ['fanout', { routingKey: '' }, { key: 'any' }, undefined],
  ['direct', { routingKey: 'User Created' }, { key: 'User Created' }, { key: 'other' }],
  ['direct', { routingKey: '' }, { key: '' }, { key: 'other' }],
  ['topic', { routingKey: 'v1.user' }, { key: 'v1.user' }, { key: 'v1.other' }],
  [
    'headers',
    { routingHeaders: { kind: 'user', version: 2 } },
    { key: '', headers: { kind: 'user', version: 2 } },
    { key: '', headers: { kind: 'user', version: 1 } },
  ],
]

/** The part of the client's contract on exchanges and queues that it shares with other programs, for which amqplib stands. */
export function describeExistingTopology(name: string, scene: ClientScene): void {
  const { open, fresh, count, expect, onTestFinished } = scene
  const url = () => `amqp://127.0.0.1:${scene.broker.port}`

  // A command captures the output of this process, so only one runs at a time.
  let lastCommand = Promise.resolve()
  const replay = (queue) => {
    lastCommand = lastCommand.then(() => fenbu('mq', 'replay', queue, '--url', url()))
    return lastCommand
  }

  async function openPeer() {
    const connection = await (await thirdPartyPackage('amqplib')).connect(url())
    onTestFinished(() => connection.close())
    const channel = await connection.createConfirmChannel()
    /** Sets no message id and no content type. */
    const publish = (exchange, { key, headers }, body) => {
      channel.publish(exchange, key, Buffer.from(JSON.stringify(body)), { headers })
      return channel.waitForConfirms()
    }
    /** Returns the list to which the routing key and body of each message are added. */
    const listen = async (exchange, { key, headers }) => {
      const { queue } = await channel.assertQueue('', { exclusive: true })
      await channel.bindQueue(queue, exchange, key, headers)
      const received = []
      const record = ({ fields, content }) => void received.push([fields.routingKey, JSON.parse(content)])
      await channel.consume(queue, record, { noAck: true })
      return received
    }
    return { channel, publish, listen }
  }

  describe.concurrent.each(ROUTES)(
    `${name}: a topic on a %s exchange with %j`,
    (exchangeType, route, match, other) => {
      /** A transient exchange with an argument, as another application has declared it. */
      async function openExisting(more = {}) {
        const peer = await openPeer()
        const exchange = fresh()
        await peer.channel.assertExchange(exchange, exchangeType, {
          durable: false,
          alternateExchange: fresh(),
        })
        const options = { exchange, exchangeType, declareExchange: false, ...route, ...more }
        const topic = open().topic(fresh(), options)
        const routingKey = route.routingKey ?? topic.name
        return { peer, exchange, topic, routingKey, atPeer: await peer.listen(exchange, match) }
      }

      it('creates the exchange, and requires a subscriber', async () => {
        const exchange = fresh()
        const topic = open().topic(fresh(), { exchange, exchangeType, ...route })
        await expect(topic.publish(1)).rejects.toMatchObject({ code: 'MQ_NO_ROUTE' })

        const peer = await openPeer()
        await peer.channel.assertExchange(exchange, exchangeType, { durable: true })
        const atPeer = await peer.listen(exchange, match)
        await topic.publish(2)
        await expect.poll(() => atPeer).toEqual([[route.routingKey ?? topic.name, 2]])
      })

      it('exchanges events with other programs, also delayed ones and through the outbox', async () => {
        const { peer, exchange, topic, routingKey, atPeer } = await openExisting()
        const received = []
        await topic.subscribe('ours', (event) => void received.push(event))
        const db = new Libsql(':memory:')
        const outbox = await openOutbox(db, { topics: [topic] })
        onTestFinished(() => outbox.close())

        if (other) await peer.publish(exchange, other, 'other')
        await peer.publish(exchange, match, 'theirs')
        await topic.publish('now')
        await topic.publish('delayed', { delayMs: 1 })
        db.exec('begin')
        await outbox.publish(db, topic, 'stored')
        await outbox.publish(db, topic, 'stored with headers', { headers: { tenant: 'a' } })
        db.exec('commit')

        const ours = ['delayed', 'now', 'stored', 'stored with headers']
        await expect.poll(() => received.toSorted()).toEqual([...ours, 'theirs'])
        await expect
          .poll(() => atPeer.filter(([, event]) => event !== 'theirs').sort())
          .toEqual(ours.map((event) => [routingKey, event]))
      })

      it('returns a retry and a replayed dead letter only to the subscription that failed', async () => {
        const { peer, exchange, topic, atPeer } = await openExisting()
        const attempts = []
        const failTwice = (_event, { attempt, routingKey, exchange }) => {
          if (attempts.push([attempt, routingKey, exchange]) <= 2) throw new Error('not yet')
        }
        const { queue } = await topic.subscribe('failing', failTwice, { retryDelaysMs: [1], onDead() {} })

        await peer.publish(exchange, match, 'first')
        await expect.poll(() => attempts).toHaveLength(2)
        await expect.poll(() => count(`${queue}.dead`).catch(() => 0)).toBe(1)
        expect(await replay(queue)).toMatchObject({ exitCode: 0 })
        await expect.poll(() => attempts).toEqual([1, 2, 1].map((attempt) => [attempt, match.key, exchange]))

        await peer.publish(exchange, match, 'last')
        await expect.poll(() => atPeer.map(([, event]) => event)).toEqual(['first', 'last'])
      })

      it('keeps the order of a key, and accepts messages without one', async () => {
        const { peer, exchange, topic } = await openExisting({ ordered: true, partitions: 2 })
        const received = {}
        await topic.subscribe('ours', (event, { key = 'none' }) => {
          received[key] = [...(received[key] ?? []), event]
        })

        if (other) await peer.publish(exchange, other, 'other')
        await peer.publish(exchange, match, 'theirs')
        for (const event of [1, 2, 3]) for (const key of ['a', 'b']) await topic.publish(event, { key })
        await expect.poll(() => received).toEqual({ a: [1, 2, 3], b: [1, 2, 3], none: ['theirs'] })
      })
    },
  )

  describe.concurrent(`${name}: an exchange that does not fit the options`, () => {
    it.each([
      ['another type', { durable: true }, {}, 'exchangeType'],
      ['other flags', { durable: false }, { exchangeType: 'fanout' }, 'declareExchange: false'],
    ])('is refused for %s, with the option to set', async (_, flags, options, advice) => {
      const exchange = fresh()
      await (await openPeer()).channel.assertExchange(exchange, 'fanout', flags)
      const topic = open().topic(fresh(), { exchange, ...options })

      const refusal = { code: 'MQ_PRECONDITION_FAILED', message: expect.stringContaining(advice) }
      await expect(topic.publish(1)).rejects.toMatchObject(refusal)
      await expect(topic.publish(1, { delayMs: 1 })).rejects.toMatchObject(refusal)
      await expect(topic.subscribe('ours', () => {})).rejects.toMatchObject(refusal)
    })

    it('is not created if it must exist', async () => {
      const mq = open()
      const exchange = fresh()
      const topic = mq.topic(fresh(), { exchange, declareExchange: false })
      const queue = mq.queue(fresh(), { bindings: [{ exchange }] })

      const missing = { code: 'MQ_NOT_FOUND', message: expect.stringContaining(exchange) }
      await expect(topic.publish(1, { delayMs: 1 })).rejects.toMatchObject(missing)
      await expect(topic.subscribe('ours', () => {})).rejects.toMatchObject(missing)
      await expect(queue.consume(() => {})).rejects.toMatchObject(missing)
      // A sender makes no bindings.
      await queue.send(1)
    })
  })

  describe.concurrent(`${name}: bindings`, () => {
    const CONSUMERS = {
      'a queue': (mq, bindings, handler) => mq.queue(fresh(), { bindings }).consume(handler),
      'an ordered queue': (mq, bindings, handler) =>
        mq.queue(fresh(), { bindings, ordered: true, partitions: 2 }).consume(handler),
      'a subscription to an exchange that is lost too': (mq, bindings, handler) => {
        const options = { exchangeType: 'headers', routingHeaders: { d: 1 }, declareExchange: false }
        const topic = mq.topic(fresh(), { exchange: bindings[0].exchange, ...options })
        return topic.subscribe('ours', handler, { bindings })
      },
      'a subscription': (mq, bindings, handler) => mq.topic(fresh()).subscribe('ours', handler, { bindings }),
      async 'an existing queue'(mq, bindings, handler, channel) {
        const { queue } = await channel.assertQueue(fresh(), { maxPriority: 3 })
        return mq.queue(queue, { bindings, declare: false }).consume(handler)
      },
    }

    it.each(Object.entries(CONSUMERS))('of %s return after the broker has lost them', async (_, consume) => {
      const peer = await openPeer()
      const [theirs, ours] = [fresh(), fresh()]
      const declareTheirs = () => peer.channel.assertExchange(theirs, 'headers', { durable: false })
      await declareTheirs()
      const client = await startCrashableClient(scene.broker.port)
      onTestFinished(() => client.close())
      const bindings = [
        { exchange: theirs, arguments: { 'x-match': 'any', a: 1, b: 1 } },
        { exchange: ours, exchangeType: 'direct', routingKey: 'paid' },
      ]
      const received = []
      await consume(client.mq, bindings, (body) => void received.push(body), peer.channel)
      const expectRouted = async () => {
        await peer.publish(ours, { key: 'sent' }, 'no')
        await peer.publish(theirs, { key: '', headers: { c: 1 } }, 'no')
        await peer.publish(ours, { key: 'paid' }, 'by key')
        await peer.publish(theirs, { key: '', headers: { b: 1 } }, 'by header')
        // A message whose acknowledgement was lost with the connection comes again.
        await expect.poll(() => new Set(received)).toEqual(new Set(['by key', 'by header']))
      }
      const problem = () => client.mq.status.consumers[0].problem
      await expectRouted()

      client.disconnect()
      for (const exchange of [ours, theirs]) await peer.channel.deleteExchange(exchange)
      client.reconnect()
      await expect.poll(problem).toContain(theirs)
      await peer.publish(ours, { key: 'paid' }, 'meanwhile')
      await expect.poll(() => received).toContain('meanwhile')
      await declareTheirs()
      await expect.poll(problem).toBeUndefined()

      await peer.publish(ours, { key: 'paid' }, 'by key again')
      await peer.publish(theirs, { key: '', headers: { a: 1 } }, 'by header again')
      await expect.poll(() => received).toEqual(expect.arrayContaining(['by key again', 'by header again']))
    })
  })

  describe.concurrent(`${name}: a shared exchange or queue`, () => {
    it('delivers the delayed events of a topic while those of another have no subscriber', async () => {
      const mq = open()
      const options = { exchange: fresh(), exchangeType: 'headers', routingKey: '', requireSubscriber: false }
      const [unheard, heard] = ['a', 'b'].map((kind) =>
        mq.topic(fresh(), { ...options, routingHeaders: { kind } }),
      )
      const received = []
      await heard.subscribe('ours', (event) => void received.push(event))

      // RabbitMQ stops dead-lettering from a queue that has 32 unroutable messages.
      await Promise.all(Array.from({ length: 40 }, (_, at) => unheard.publish(at, { delayMs: 1 })))
      await heard.publish('heard', { delayMs: 1 })
      await expect.poll(() => received).toEqual(['heard'])
    })

    it('shares a non-durable queue, and declares it again after the broker has lost it', async () => {
      const peer = await openPeer()
      const [name, exchange] = [fresh(), fresh()]
      await peer.channel.assertExchange(exchange, 'fanout')
      await peer.channel.assertQueue(name, { durable: false })
      const mq = open()
      await expect(mq.queue(name).send(1)).rejects.toMatchObject({
        code: 'MQ_PRECONDITION_FAILED',
        message: expect.stringContaining('the option durable'),
      })
      for (const other of [{ ordered: true }, { replicated: true }, { declare: false }])
        expect(() => mq.queue(name, { durable: false, ...other })).toThrow(/durable/)

      const received = []
      const queue = mq.queue(name, { durable: false, bindings: [{ exchange }] })
      await queue.consume((body) => void received.push(body))
      await peer.channel.deleteQueue(name)

      const publishAndRead = () => peer.publish(exchange, { key: '' }, 'again').then(() => received)
      await expect.poll(publishAndRead).toContain('again')
      await expect(peer.channel.assertQueue(name, { durable: false })).resolves.toMatchObject({
        consumerCount: 1,
      })
    })

    it('sends results, but no failure, to a requester of another library', async () => {
      const { channel } = await openPeer()
      const { queue: replyTo } = await channel.assertQueue('', { exclusive: true })
      const replies = []
      await channel.consume(replyTo, ({ content }) => void replies.push(String(content)), { noAck: true })
      const queue = open().queue(fresh())
      const handler = (body) => {
        if (body === 'fail') throw new Error('declined')
        return body
      }
      await queue.consume(handler, { retryDelaysMs: [], onDead() {} })

      channel.sendToQueue(queue.name, Buffer.from('"fail"'), { replyTo })
      await channel.waitForConfirms()
      await expect(queue.request('fail')).rejects.toMatchObject({ code: 'MQ_REQUEST_FAILED' })
      channel.sendToQueue(queue.name, Buffer.from('5'), { replyTo })
      await expect.poll(() => replies).toEqual(['5'])
    })

    it('names no exchange for a default route, in the context or in a retry', async () => {
      const topic = open().topic(fresh())
      const seen = []
      const failOnce = (_event, { exchange, headers }) => {
        if (seen.push(exchange ?? headers['fenbu-exchange']) === 1) throw new Error('not yet')
      }
      await topic.subscribe('ours', failOnce, { retryDelaysMs: [1] })

      await topic.publish(1)
      await expect.poll(() => seen).toEqual([undefined, undefined])
    })

    it('keeps the exchange of a message that the broker has dead-lettered, through a replay', async () => {
      const peer = await openPeer()
      const exchange = fresh()
      const options = {
        maxLength: 1,
        whenFull: 'dead-letter',
        bindings: [{ exchange, exchangeType: 'fanout' }],
      }
      const queue = open().queue(fresh(), options)
      const received = []
      const consumer = await queue.consume((body, context) => void received.push([body, context.exchange]))
      await consumer.pause()
      for (const body of [1, 2]) await peer.publish(exchange, { key: '' }, body)
      await expect.poll(() => count(`${queue.name}.dead`)).toBe(1)
      await consumer.resume()
      await expect.poll(() => received).toHaveLength(1)

      expect(await replay(queue.name)).toMatchObject({ exitCode: 0 })
      await expect.poll(() => received).toEqual([2, 1].map((body) => [body, exchange]))
    })
  })

  describe.concurrent(`${name}: an inbox`, () => {
    it('skips the duplicates of messages without an id or a content type, by a business key', async () => {
      const peer = await openPeer()
      const inbox = await openInbox(new Libsql(':memory:'))
      onTestFinished(() => inbox.close())
      const handled = []
      const handle = inbox.idempotent('billing', async ({ orderId }) => void handled.push(orderId))
      const { queue } = await peer.channel.assertQueue(fresh())
      await open()
        .queue(queue, { declare: false })
        .consume(({ data }) => handle(data, { messageId: data.orderId }))

      for (const orderId of ['a', 'a', 'b'])
        await peer.publish('', { key: queue }, { pattern: 'placed', data: { orderId } })
      await expect.poll(() => handled).toEqual(['a', 'b'])
    })
  })
}
