import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import { z } from 'zod'
import { getMessages } from '../../src/cli/verbs/mq-get.ts'
import {
  type ConsumeOptions,
  connect,
  type MessageContext,
  type MessageHandler,
  type MqClient,
  type MqClientOptions,
  type Queue,
  type QueueOptions,
} from '../../src/mq/index.ts'
import { gate } from '../rpc/fixture.ts'
import { type ClientScene, describeClientFeatures } from './client-features.ts'
import { describeBacklogTools } from './client-tools.ts'
import { startCrashableClient } from './crashing-consumer.ts'
import type { ConfigurableBroker } from './embedded-broker.ts'

/** One retry with a short delay. */
const QUICK_RETRY: ConsumeOptions = { retryDelaysMs: [10] }

const QUORUM = { 'x-queue-type': 'quorum' }
const FULL = { 'x-max-length': 0, 'x-overflow': 'reject-publish' }

const RESTART_MS_MAX = 180_000

/** The client's contract, which every RabbitMQ-compatible broker must satisfy. */
export function describeClientBehaviour(name: string, startBroker: () => Promise<ConfigurableBroker>): void {
  let broker: ConfigurableBroker
  let names = 0

  beforeAll(async () => {
    broker = await startBroker()
  })
  afterAll(() => broker.stop())

  const open = (options: MqClientOptions = {}, url = `amqp://127.0.0.1:${broker.port}`): MqClient => {
    const mq = connect(url, { drainTimeoutMs: 5_000, ...options })
    onTestFinished(() => mq.close())
    return mq
  }
  const fresh = (): string => `c${++names}-${Math.random().toString(36).slice(2)}`
  /** Publishes a message with headers that `send` would drop. */
  const publishRaw = async (queue: string, body: string, headers: object): Promise<void> => {
    const confirmed = vi.fn()
    const channel = await open().channel({ confirmed })
    await channel.call('queue.declare', { queue, durable: true })
    await channel.call('confirm.select')
    const properties = { messageId: 'm-1', headers: new Map(Object.entries(headers)) }
    channel.publish({ exchange: '', routingKey: queue }, Buffer.from(JSON.stringify(body)), properties)
    await expect.poll(() => confirmed).toHaveBeenCalled()
  }

  describe(`${name}: a queue`, () => {
    it('keeps messages until a consumer starts, and delivers them in order', async () => {
      const queue = open().queue<number>(fresh())
      for (let i = 0; i < 5; i++) await queue.send(i)
      expect(await take(queue, 5)).toEqual([0, 1, 2, 3, 4])
    })

    it('keeps the order of messages that are sent concurrently', async () => {
      const queue = open().queue<number>(fresh())
      const numbers = Array.from({ length: 500 }, (_, at) => at)
      await Promise.all(numbers.map((at) => queue.send(at)))
      expect(await take(queue, 500, { prefetch: 100 })).toEqual(numbers)
    })

    it('delivers each message to one consumer', async () => {
      const [one, two] = [open(), open()]
      const name = fresh()
      const seen: string[] = []
      await one.queue<number>(name).consume((n) => void seen.push(`one ${n}`))
      await two.queue<number>(name).consume((n) => void seen.push(`two ${n}`))
      const queue = open().queue<number>(name)
      for (let n = 0; n < 10; n++) await queue.send(n)
      await expect.poll(() => seen.length).toBe(10)
      expect(new Set(seen.map((line) => line.split(' ')[1])).size).toBe(10)
      expect(new Set(seen.map((line) => line.split(' ')[0])).size).toBe(2)
    })

    it('passes the metadata of a message to the handler', async () => {
      const queue = open({ name: 'shop' }).queue<string>(fresh(), { type: 'delivery' })
      const beforeMs = Date.now()
      await queue.send('x', { headers: { tries: 3 }, messageId: 'm-1' })
      await queue.send('y')
      const contexts: MessageContext[] = []
      await queue.consume((_, context) => void contexts.push(context))
      await expect.poll(() => contexts.length).toBe(2)
      expect(contexts[0]).toMatchObject({
        messageId: 'm-1',
        application: 'shop',
        type: 'delivery',
        routingKey: queue.name,
        headers: { tries: 3 },
        redelivered: false,
        attempt: 1,
      })
      expect(contexts[0]!.sentAt!.getTime()).toBeGreaterThan(beforeMs - 1_001)
      expect(contexts[1]!.messageId).toMatch(/./)
    })

    it('retries each failed message, also when several share an id', async () => {
      const queue = open().queue<string>(fresh())
      const handled: string[] = []
      const handle = (event: string, { attempt }: MessageContext): void => {
        if (attempt === 1) throw new Error('not yet')
        handled.push(event)
      }
      await queue.consume(handle, { retryDelaysMs: [10] })
      for (const event of ['created', 'paid', 'paid']) await queue.send(event, { messageId: 'order-1' })
      await expect.poll(() => handled.toSorted()).toEqual(['created', 'paid', 'paid'])
    })

    it('drops a duplicate, but not a message with the same id and another body', async () => {
      const queue = open().queue<string>(fresh())
      for (const event of ['created', 'created', 'paid'])
        await publishRaw(queue.name, event, { 'fenbu-resent': true })
      expect(await take(queue, 2)).toEqual(['created', 'paid'])
    })

    it('starts a prefetched message after a probe of the quiet connection', async () => {
      const queue = open().queue<number>(fresh())
      for (const n of [1_200, 0]) await queue.send(n)
      const seen: unknown[] = []
      const handle = (ms: number, { redelivered }) => {
        seen.push([ms, redelivered])
        return new Promise((resolve) => setTimeout(resolve, ms))
      }
      await queue.consume(handle, { prefetch: 2 })
      await expect.poll(() => seen).toEqual([1_200, 0].map((ms) => [ms, false]))
    })

    it('runs at most `concurrency` handlers at a time', async () => {
      const queue = open().queue<number>(fresh())
      const hold = gate()
      let [running, most] = [0, 0]
      await queue.consume(
        async () => {
          most = Math.max(most, ++running)
          await hold.opened
          running--
        },
        { concurrency: 3, prefetch: 10 },
      )
      const sent = Array.from({ length: 9 }, (_, n) => queue.send(n))
      await Promise.all(sent)
      await expect.poll(() => running).toBe(3)
      hold.open()
      await expect.poll(() => running).toBe(0)
      expect(most).toBe(3)
    })

    it('sends bodies that match its schema, and refuses others before sending', async () => {
      const queue = open().queue(fresh(), { schema: z.object({ orderId: z.string() }) })
      await expect(queue.send({ orderId: 7 } as never)).rejects.toMatchObject({
        code: 'MQ_BODY_INVALID',
        outcome: 'not-executed',
        message: expect.stringContaining('orderId'),
      })
      await queue.send({ orderId: 'order-1' })
      expect(await take(queue, 1)).toEqual([{ orderId: 'order-1' }])
    })

    it('that is redeclared with other arguments fails without affecting other queues', async () => {
      const mq = open()
      const [plain, other] = [mq.queue<string>(fresh()), mq.queue<string>(fresh())]
      await plain.send('first')
      const odd = mq.queue<string>(plain.name, { arguments: { 'x-max-length': 5 } })
      const sends = [odd.send('x'), other.send('y'), odd.send('z'), plain.send('second')]
      const outcomes = await Promise.allSettled(sends)
      expect(outcomes.map(({ status }) => status)).toEqual(['rejected', 'fulfilled', 'rejected', 'fulfilled'])
      await expect(odd.consume(() => {})).rejects.toMatchObject({ code: 'MQ_PRECONDITION_FAILED' })
      expect(await take(plain, 2)).toEqual(['first', 'second'])
    })

    it('that does not exist is an error with `declare: false`', async () => {
      const queue = open().queue<string>(fresh(), { declare: false })
      const missing = { code: 'MQ_NOT_FOUND', outcome: 'not-executed' }
      await expect(queue.send('x')).rejects.toMatchObject(missing)
      await expect(queue.consume(() => {})).rejects.toMatchObject(missing)
    })

    it('that is full rejects the message', async () => {
      const args = { 'x-max-length': 1, 'x-overflow': 'reject-publish' }
      const queue = open().queue<string>(fresh(), { arguments: args })
      await queue.send('x')
      await expect(queue.send('y')).rejects.toMatchObject({ code: 'MQ_NOT_TAKEN', outcome: 'not-executed' })
    })

    it('that was deleted fails one send, and is declared again', async () => {
      const mq = open()
      const queue = mq.queue<string>(fresh())
      await queue.send('x')
      await (await mq.channel()).call('queue.delete', { queue: queue.name })
      await expect(queue.send('y')).rejects.toMatchObject({ code: 'MQ_NO_ROUTE', outcome: 'not-executed' })
      await queue.send('z')
      expect(await take(queue, 1)).toEqual(['z'])
    })
  })

  describe(`${name}: a handler that fails`, () => {
    it('gets the message again after the delay, flagged as redelivered', async () => {
      const queue = open().queue<string>(fresh())
      const attempts: unknown[] = []
      const consumer = await queue.consume(
        (_, { attempt, redelivered, messageId, routingKey, headers }) => {
          attempts.push([attempt, redelivered, messageId, routingKey, headers['mine']])
          if (attempt < 3) throw new Error('not yet')
        },
        { retryDelaysMs: [10, 20] },
      )
      await queue.send('x', { messageId: 'm-1', headers: { mine: 1 } })
      await expect.poll(() => attempts.length).toBe(3)
      expect(attempts).toEqual([1, 2, 3].map((n) => [n, n > 1, 'm-1', queue.name, 1]))
      await consumer.close()
      expect(await count(queue.name)).toBe(0)
    })

    it('is retried without another copy for the CC queues', async () => {
      const mq = open()
      const [queue, other] = [mq.queue<string>(fresh()), mq.queue<string>(fresh())]
      await other.send('first')
      const attempts: number[] = []
      await queue.consume((_, { attempt }) => {
        attempts.push(attempt)
        if (attempt === 1) throw new Error('not yet')
      }, QUICK_RETRY)
      await queue.send('x', { headers: { CC: [other.name] } })
      await expect.poll(() => attempts).toEqual([1, 2])
      expect(await count(other.name)).toBe(2)
    })

    it('dead-letters the message after the last attempt, with the error', async () => {
      const mq = open()
      const queue = mq.queue<string>(fresh())
      const dead: unknown[] = []
      const fail = (): never => {
        throw new Error('no such customer')
      }
      const onDead = (error: unknown, { messageId }: MessageContext): void =>
        void dead.push([error, messageId])
      await queue.consume(fail, { ...QUICK_RETRY, onDead })
      await queue.send('x', { messageId: 'm-1' })
      await expect.poll(() => dead).toEqual([[new Error('no such customer'), 'm-1']])
      const deadLetters: unknown[] = []
      const deadQueue = mq.queue<string>(`${queue.name}.dead`)
      await deadQueue.consume(
        (body, { headers, messageId, attempt }) => void deadLetters.push([body, messageId, attempt, headers]),
      )
      await expect.poll(() => deadLetters.length).toBe(1)
      const headers = { 'fenbu-error': 'Error: no such customer', 'fenbu-queue': queue.name }
      expect(deadLetters).toMatchObject([['x', 'm-1', 1, headers]])
    })

    it('is not called for an undecodable or invalid body', async () => {
      const mq = open()
      const queue = mq.queue(fresh(), { schema: z.object({ orderId: z.string() }) })
      const handled: unknown[] = []
      const dead: unknown[] = []
      const onDead = (error: unknown): void => void dead.push((error as { code: string }).code)
      await queue.consume((body) => void handled.push(body), { retryDelaysMs: [60_000], onDead })
      await mq.queue(queue.name).send({ orderId: 7 })
      const channel = await mq.channel()
      channel.publish({ exchange: '', routingKey: queue.name }, Uint8Array.of(0xff))
      await queue.send({ orderId: 'order-1' })
      await expect.poll(() => handled).toEqual([{ orderId: 'order-1' }])
      await expect.poll(() => dead).toEqual(['MQ_MESSAGE_REFUSED', 'MQ_MESSAGE_REFUSED'])
    })
  })

  describe(`${name}: a consumer that crashes`, () => {
    it.each([
      ['classic', {}, { concurrency: 1, prefetch: 10 }],
      ['classic', {}, { concurrency: 4 }],
      ['quorum', QUORUM, { concurrency: 4 }],
    ])(
      'dead-letters the message that causes it, and charges no other (%s, %j, %j)',
      async (_type, args, limits) => {
        const queue = open().queue<string>(fresh(), { arguments: args })
        for (const body of ['before', 'poison', 'after-1', 'after-2']) await queue.send(body)
        const [poisonAttempts, otherAttempts, handled] = [
          [] as number[],
          new Set<number>(),
          new Set<string>(),
        ]
        const dead: unknown[] = []
        let isDone = false
        while (!isDone) {
          const client = await startCrashableClient(broker.port)
          const done = gate()
          const check = (): void => void (dead.length > 0 && handled.size === 3 && done.open())
          const handle: MessageHandler<string> = async (body, { attempt, signal }) => {
            if (body === 'poison') {
              poisonAttempts.push(attempt)
              await client.crash()
            }
            otherAttempts.add(attempt)
            // A round trip, so that concurrent handlers are still running at the crash.
            await client.mq.queue(`${queue.name}.log`).send(body, { signal })
            handled.add(body)
            check()
          }
          const onDead = (error: unknown): void => {
            dead.push(error)
            check()
          }
          const options = { ...limits, retryDelaysMs: [10, 10, 10], onDead }
          client.mq
            .queue<string>(queue.name, { arguments: args })
            .consume(handle, options)
            .catch(() => {})
          isDone = await Promise.race([client.crashed.then(() => false), done.opened.then(() => true)])
          await client.close()
          expect(poisonAttempts.length).toBeLessThan(8)
        }
        expect(poisonAttempts.slice(-3)).toEqual([1, 3, 4])
        expect([...otherAttempts]).toEqual([1])
        expect(dead).toMatchObject([{ code: 'MQ_CONSUMER_CRASHED' }])
        expect(await take(open().queue(`${queue.name}.dead`), 1)).toEqual(['poison'])
      },
    )

    it('keeps the order and the attempts of messages when the cause lies elsewhere', async () => {
      const queue = open().queue<number>(fresh())
      for (const n of [0, 1, 2, 3]) await queue.send(n)
      for (let crashes = 0; crashes < 2; crashes++) {
        const { mq, crash, crashed } = await startCrashableClient(broker.port)
        mq.queue(queue.name)
          .consume(crash, { prefetch: 3 })
          .catch(() => {})
        await crashed
        await expect.poll(() => count(queue.name)).toBe(4)
      }
      expect(await take(queue, 4, { retryDelaysMs: [] })).toEqual([0, 1, 2, 3])
    })
  })

  describe(`${name}: a delivery limit`, () => {
    const limits = [
      ['of RabbitMQ 4', QUORUM, 23],
      ['of the queue', { ...QUORUM, 'x-delivery-limit': 2 }, 5],
    ] as const

    it.each(limits)(
      '%s drops nothing, and no attempt is used, when consumers restart',
      async (_what, args, restarts) => {
        const options: QueueOptions<string> = { arguments: args }
        const queue = open().queue(fresh(), options)
        for (const body of ['a', 'b', 'c']) await queue.send(body)
        for (let round = 0; round < restarts; round++) {
          const mq = open({ drainTimeoutMs: 0 })
          const begun = gate()
          const untilAborted: MessageHandler<string> = (_, { signal }) => {
            begun.open()
            return new Promise((_resolve, reject) =>
              signal.addEventListener('abort', () => reject(signal.reason)),
            )
          }
          await mq.queue(queue.name, options).consume(untilAborted, { prefetch: 10, retryDelaysMs: [] })
          await begun.opened
          await mq.close()
        }
        expect((await take(queue, 3)).sort()).toEqual(['a', 'b', 'c'])
      },
    )

    it.each(limits)('%s drops nothing that `fenbu mq get` reads', async (_what, args, reads) => {
      const mq = open()
      const queue = mq.queue<string>(fresh(), { arguments: args })
      await queue.send('precious')
      const shown: string[] = []
      const show = (body: Uint8Array): void => void shown.push(Buffer.from(body).toString())
      for (let read = 0; read < reads; read++) {
        await expect.poll(() => count(queue.name), { interval: 5 }).toBe(1)
        await getMessages(mq, queue.name, { count: 1, remove: false }, show)
      }
      expect(shown).toEqual(Array(reads).fill('"precious"'))
      expect(await take(queue, 1)).toEqual(['precious'])
    })
  })

  describe(`${name}: a failed message`, () => {
    const failBad = (seen: string[]) => (body: string) => {
      seen.push(body)
      if (body.startsWith('bad')) throw new Error('no such customer')
    }

    it('is dead-lettered if the broker refuses its retry', async () => {
      const mq = open()
      const queue = mq.queue<string>(fresh())
      await mq.queue(`${queue.name}.retry.10`).send('makes a queue with other arguments')
      const seen: string[] = []
      await queue.consume(failBad(seen), { ...QUICK_RETRY, onDead() {} })
      for (const body of ['bad', 'good']) await queue.send(body)
      expect(await take(mq.queue(`${queue.name}.dead`), 1)).toEqual(['bad'])
      await expect.poll(() => seen).toEqual(['bad', 'good'])
    })

    it.each([{}, QUORUM])(
      'is kept and reported, and blocks no other, while its dead letter is refused (%j)',
      async (args) => {
        const mq = open()
        const queue = mq.queue<string>(fresh(), { arguments: args })
        const channel = await mq.channel()
        const deadName = `${queue.name}.dead`
        await channel.call('queue.declare', {
          queue: deadName,
          durable: true,
          arguments: new Map(Object.entries(FULL)),
        })
        const seen: string[] = []
        await queue.consume(failBad(seen), { retryDelaysMs: [], onDead() {} })
        for (const body of ['bad-1', 'bad-2', 'good']) await queue.send(body)
        await expect.poll(() => seen).toEqual(['bad-1', 'bad-2', 'good'])
        expect(mq.status.consumers[0]!.problem).toMatch(/^2 failed message/)
        await channel.call('queue.delete', { queue: deadName })
        await expect.poll(() => mq.status.consumers[0]).toMatchObject({ dead: 2, problem: undefined })
        expect((await take(mq.queue(deadName), 2)).sort()).toEqual(['bad-1', 'bad-2'])
        expect(seen.length).toBe(3)
      },
    )

    it('is retried although its retry queue was deleted', async () => {
      const mq = open()
      const queue = mq.queue<string>(fresh())
      const handled: string[] = []
      await queue.consume((body, { attempt }) => {
        if (attempt === 1) throw new Error('not yet')
        handled.push(body)
      }, QUICK_RETRY)
      await queue.send('x')
      await expect.poll(() => handled).toEqual(['x'])
      await (await mq.channel()).call('queue.delete', { queue: `${queue.name}.retry.10` })
      await queue.send('y')
      await expect.poll(() => handled).toContain('y')
    })

    it('is dead-lettered if its headers leave no room for more', async () => {
      const mq = open({}, `amqp://127.0.0.1:${broker.port}?frame_max=8192`)
      const queue = mq.queue<string>(fresh())
      const fail = (): never => {
        throw new Error('x'.repeat(1_000))
      }
      await queue.consume(fail, { ...QUICK_RETRY, onDead() {} })
      await queue.send('x', { headers: { large: 'x'.repeat(7_500) } })
      expect(await take(mq.queue(`${queue.name}.dead`), 1)).toEqual(['x'])
    })

    it('is dead-lettered at once if it would expire before its retry, whichever client sent it', async () => {
      const mq = open()
      const queue = mq.queue<string>(fresh())
      await queue.consume(failBad([]), { retryDelaysMs: [10, 600_000], onDead() {} })
      await queue.send('bad-1', { expiresMs: 300_000 })
      const channel = await mq.channel()
      channel.publish({ exchange: '', routingKey: queue.name }, Buffer.from('"bad-2"'), {
        expiration: '300000',
      })
      await expect.poll(() => mq.status.consumers[0]).toMatchObject({ retried: 2, dead: 2 })
      expect((await take(mq.queue(`${queue.name}.dead`), 2)).sort()).toEqual(['bad-1', 'bad-2'])
    })

    it('is not handled if it expired while its retry waited in the queue', async () => {
      const queue = open().queue<string>(fresh())
      await publishRaw(queue.name, 'x', { 'fenbu-attempt': 2, 'fenbu-expires-at': Date.now() - 1 })
      const [seen, dead] = [[] as string[], [] as unknown[]]
      await queue.consume(failBad(seen), { onDead: (error) => void dead.push(error) })
      await expect.poll(() => dead.length + seen.length).toBe(1)
      expect(dead).toMatchObject([{ code: 'MQ_MESSAGE_EXPIRED' }])
    })
  })

  describe(`${name}: a topic`, () => {
    it('delivers a copy to each subscriber, including late and offline ones', async () => {
      const topic = open().topic<string>(`order.${fresh()}`)
      const received: string[] = []
      const record = (subscriber: string) => (event: string) => void received.push(`${subscriber} ${event}`)
      const mailer = await topic.subscribe('mailer', record('mailer'))
      await topic.publish('1')
      await topic.subscribe('audit', record('audit'))
      await expect.poll(() => received).toEqual(['mailer 1'])
      await mailer.close()
      await topic.publish('2')
      await expect.poll(() => received).toEqual(['mailer 1', 'audit 2'])
      await topic.subscribe('mailer', record('mailer'))
      await expect.poll(() => received).toEqual(['mailer 1', 'audit 2', 'mailer 2'])
    })

    it('reaches subscribers of a matching pattern, with its routing key', async () => {
      const mq = open()
      const area = fresh()
      const received: string[] = []
      const record = (event: string, { routingKey }: MessageContext): void =>
        void received.push(`${routingKey} ${event}`)
      await mq.topic<string>(`${area}.*.paid`).subscribe('books', record)
      await expect(mq.topic<string>(`${area}.x.sent`).publish('no')).rejects.toMatchObject({
        code: 'MQ_NO_ROUTE',
      })
      await mq.topic<string>(`${area}.x.paid`).publish('yes')
      await expect.poll(() => received).toEqual([`${area}.x.paid yes`])
      await expect(mq.topic<string>(`${area}.#`).publish('no')).rejects.toMatchObject({
        code: 'OPTION_INVALID',
      })
    })

    it('without subscribers is an error, unless `reliable` is false', async () => {
      const mq = open()
      const topic = `order.${fresh()}`
      await expect(mq.topic(topic).publish('x')).rejects.toMatchObject({
        code: 'MQ_NO_ROUTE',
        outcome: 'not-executed',
      })
      await mq.topic(topic, { reliable: false }).publish('x')
    })

    it('deletes a subscription that has been unused for `expiresMs`', async () => {
      const topic = open().topic<string>(`order.${fresh()}`)
      const received: string[] = []
      const consumer = await topic.subscribe('page', (event) => void received.push(event), { expiresMs: 200 })
      await topic.publish('x')
      await expect.poll(() => received).toEqual(['x'])
      await consumer.close()
      await expect.poll(() => topic.publish('y').catch(({ code }) => code)).toBe('MQ_NO_ROUTE')
    })

    it('can have an exchange of its own', async () => {
      const topic = open().topic<string>('order.created', { exchange: fresh() })
      const received: string[] = []
      await topic.subscribe(fresh(), (event) => void received.push(event))
      await topic.publish('x')
      await expect.poll(() => received).toEqual(['x'])
    })
  })

  describe(`${name}: a request`, () => {
    it('resolves with what the handler returns', async () => {
      const name = fresh()
      await open()
        .queue<number, number>(name)
        .consume((n) => n * 2, { concurrency: 4 })
      const queue = open().queue<number, number>(name)
      expect(await Promise.all([1, 2, 3].map((n) => queue.request(n)))).toEqual([2, 4, 6])
    })

    it('rejects with the error of the handler, or when no reply arrives', async () => {
      const queue = open().queue<number, number>(fresh())
      await expect(queue.request(1, { timeoutMs: 100 })).rejects.toMatchObject({
        code: 'MQ_REPLY_TIMEOUT',
        outcome: 'unknown',
      })
      const fail = (): never => {
        throw new Error('no such order')
      }
      await queue.consume(fail, { retryDelaysMs: [], onDead: () => {} })
      await expect(queue.request(1)).rejects.toMatchObject({
        code: 'MQ_REQUEST_FAILED',
        outcome: 'executed',
        message: expect.stringContaining('no such order'),
      })
    })
  })

  describe(`${name}: a client`, () => {
    it('still receives replies for running handlers while it closes', async () => {
      const prices = open().queue<string, number>(fresh())
      const hold = gate()
      await prices.consume(async () => {
        await hold.opened
        return 7
      })
      const leaving = open()
      const orders = leaving.queue<string>(fresh())
      const asked: unknown[] = []
      const begun = gate()
      await orders.consume(async (item) => {
        const price = leaving.queue<string, number>(prices.name).request(item)
        begun.open()
        asked.push(await price)
      })
      await orders.send('HHKB键盘')
      await begun.opened
      const closed = leaving.close()
      hold.open()
      await closed
      expect(asked).toEqual([7])
    })

    it('waits for running handlers when it closes, and requeues prefetched messages', async () => {
      const queue = open().queue<number>(fresh())
      await Promise.all([0, 1, 2].map((n) => queue.send(n)))
      const leaving = open()
      const hold = gate()
      const done: number[] = []
      const leavingQueue = leaving.queue<number>(queue.name)
      const begun = new Promise<void>((resolve) => {
        void leavingQueue.consume(
          async (n) => {
            resolve()
            await hold.opened
            await leavingQueue.send(n + 10)
            done.push(n)
          },
          { prefetch: 2 },
        )
      })
      await begun
      const closed = leaving.close()
      hold.open()
      await closed
      expect(done).toEqual([0])
      await expect(leavingQueue.send(1)).rejects.toMatchObject({ code: 'MQ_CLOSED', outcome: 'not-executed' })
      expect((await take(queue, 3)).sort()).toEqual([1, 10, 2])
    })

    it('starts no handler after stopConsuming, and still sends and makes requests', async () => {
      const prices = open().queue<string, number>(fresh())
      await prices.consume(() => 7)
      const mq = open()
      const queue = mq.queue<number>(fresh())
      await Promise.all([0, 1, 2].map((n) => queue.send(n)))
      const [hold, seen] = [gate(), [] as number[]]
      await queue.consume((n) => hold.opened.then(() => seen.push(n)), { prefetch: 3 })
      await expect.poll(() => mq.status.consumers[0]!.running).toBe(1)
      const stopped = mq.stopConsuming()
      hold.open()
      await stopped
      expect(seen).toEqual([0])
      await expect(queue.consume(() => {})).rejects.toMatchObject({ code: 'MQ_CLOSED' })
      expect(await mq.queue(prices.name).request('x')).toBe(7)
    })

    it.each([
      '?heartbeat=30',
      '/%2F?heartbeat=0&connection_timeout=10000&channel_max=8&frame_max=8192',
      '?auth_mechanism=external&auth_mechanism=amqplain',
    ])('connects with the URL parameters %s', async (query) => {
      const queue = open({}, `amqp://guest:guest@127.0.0.1:${broker.port}${query}`).queue<string>(fresh())
      const body = 'x'.repeat(20_000)
      await queue.send(body)
      expect(await take(queue, 1)).toEqual([body])
    })

    it('fails at once with a wrong password', async () => {
      const wrong = open({}, `amqp://guest:wrong@127.0.0.1:${broker.port}`)
      await expect(wrong.ready()).rejects.toMatchObject({ code: 'MQ_ACCESS_REFUSED' })
      await expect(wrong.queue(fresh()).send('x')).rejects.toMatchObject({ code: 'MQ_ACCESS_REFUSED' })
      await expect(wrong.queue(fresh()).consume(() => {})).rejects.toMatchObject({
        code: 'MQ_ACCESS_REFUSED',
      })
    })

    it(
      'recovers messages, queues and consumers after a broker restart',
      async () => {
        const mq = open()
        const queue = mq.queue<number>(fresh())
        const seen: number[] = []
        await queue.consume((n) => void seen.push(n))
        await queue.send(1)
        await broker.kill()
        // RabbitMQ starts slowly.
        const sent = queue.send(2, { timeoutMs: RESTART_MS_MAX })
        await expect.poll(() => mq.status.state).toBe('connecting')
        expect(mq.status).toMatchObject({ sending: { messages: 1 }, problem: expect.any(String) })
        await broker.start()
        await sent
        await expect.poll(() => seen.includes(2)).toBe(true)
        await expect.poll(() => mq.status.problem).toBe(undefined)
      },
      RESTART_MS_MAX,
    )
  })

  const scene: ClientScene = {
    get port() {
      return broker.port
    },
    open,
    fresh,
    count: (queue) => count(queue),
    take,
  }
  describeClientFeatures(name, scene)
  describeBacklogTools(name, scene)

  // Last, because the short timeout stays in force.
  describe(`${name}: a consumer timeout`, () => {
    beforeAll(() => broker.setConsumerTimeout(1_000), RESTART_MS_MAX)

    it.each([
      ['heeds its signal', [10], ['long#1', 'long#2', 'short#1']],
      ['never returns', [], ['long#1', 'short#1']],
    ])('counts as an attempt of a handler that %s', async (how, retryDelaysMs, expected) => {
      const queue = open({ drainTimeoutMs: 0 }).queue<string>(fresh())
      for (const body of ['long', 'short']) await queue.send(body)
      const [begun, dead] = [new Set<string>(), [] as unknown[]]
      let longRuns = 0
      const handle: MessageHandler<string> = async (body, { attempt, signal }) => {
        begun.add(`${body}#${attempt}`)
        if (body === 'short') return
        longRuns++
        await new Promise((_resolve, reject) => {
          if (how === 'heeds its signal') signal.addEventListener('abort', () => reject(signal.reason))
        })
      }
      // A retry must not wait behind a prefetched message: a timeout that is spent waiting is charged to no handler.
      const prefetch = retryDelaysMs.length === 0 ? 2 : 1
      await queue.consume(handle, { prefetch, retryDelaysMs, onDead: (error) => void dead.push(error) })
      await expect.poll(() => dead).toMatchObject([{ code: 'MQ_CONSUMER_TIMEOUT' }])
      await expect.poll(() => [...begun].sort()).toEqual(expected)
      expect(longRuns).toBe(retryDelaysMs.length + 1)
    })
  })

  const count = async (queue: string): Promise<number> => {
    const mq = open()
    const { messageCount } = await (await mq.channel()).call('queue.declare', { queue, passive: true })
    await mq.close()
    return messageCount
  }
}

/** Consumes exactly `count` messages. */
async function take<Body>(queue: Queue<Body>, count: number, options?: ConsumeOptions): Promise<Body[]> {
  const bodies: Body[] = []
  const consumer = await queue.consume((body) => void bodies.push(body), options)
  await expect.poll(() => bodies.length).toBe(count)
  await consumer.close()
  return bodies
}
