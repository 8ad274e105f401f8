import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { z } from 'zod'
import { Channel } from '../../../src/mq/connection/channel.ts'
import { Liveness } from '../../../src/mq/connection/liveness.ts'
import type { MessageContext } from '../../../src/mq/index.ts'
import { gate } from '../../rpc/fixture.ts'
import type { ClientScene } from './scene.ts'

/** The part of the client's contract on sending to a queue and consuming from it. */
export function describeQueues(name: string, scene: ClientScene): void {
  const { open, fresh, publishRaw, take } = scene

  describe(`${name}: a queue`, () => {
    it('leaves out headers and arguments that are undefined', async () => {
      const queue = open().queue(fresh(), { arguments: { 'x-max-length': undefined } })
      const nested = new Map(Object.entries({ kept: 1, absent: undefined }))
      await queue.send('x', { headers: { tenant: undefined, nested } })
      const headers = await new Promise((resolve) => void queue.consume((_, { headers }) => resolve(headers)))
      expect(headers).toStrictEqual({ nested: new Map([['kept', 1]]) })
    })

    it('gives an empty body to its codec, in messages, retries and replies, unless the body was undefined', async () => {
      const codec = {
        contentType: 'text/plain',
        encode: (text) => Buffer.from(text),
        decode: (bytes) => Buffer.from(bytes).toString(),
      }
      const queue = open().queue(fresh(), { codec })
      const echo = (body, { attempt }) => {
        if (attempt === 1) throw new Error('once')
        return body
      }
      await queue.consume(echo, { retryDelaysMs: [1] })
      for (const body of ['', undefined, 'text']) expect(await queue.request(body)).toBe(body)
    })

    it('reads an empty body as undefined if release 0.2.0 sent it, and decodes that of another client', async () => {
      const codec = { contentType: 'text/plain', encode: Buffer.from, decode: () => 'decoded' }
      const [mq, name] = [open(), fresh()]
      // With JSON, the client sends no header either.
      await mq.queue(name).send(undefined)
      await mq.queue(name).send(undefined, { messageId: 'order-17' })
      expect(await take(mq.queue(name, { codec }), 2)).toEqual([undefined, 'decoded'])
    })

    it('hands over an empty body that its codec cannot decode as undefined', async () => {
      const mq = open()
      const name = fresh()
      const codec = {
        contentType: 'application/json',
        encode: () => Buffer.from('0'),
        decode: (bytes) => JSON.parse(Buffer.from(bytes).toString()),
      }
      await mq.queue(name).send(undefined, { messageId: 'order-17' })
      expect(await take(mq.queue(name, { codec }), 1)).toEqual([undefined])
    })

    it('names a header that AMQP cannot carry, and sends the next message', async () => {
      const queue = open().queue(fresh())
      const endless = []
      endless.push(endless)
      for (const value of [{ id: 1 }, new Date(0), [undefined], 2n ** 63n, { timestamp: 0.5 }, endless, take])
        await expect(queue.send('x', { headers: { tenant: value } })).rejects.toMatchObject({
          code: 'OPTION_INVALID',
          message: expect.stringContaining('headers.tenant'),
        })
      await expect(queue.send('x', { headers: { ['n'.repeat(256)]: 1 } })).rejects.toThrow('headers.nnn')
      await queue.send('next')
      expect(await take(queue, 1)).toEqual(['next'])
    })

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

    it('starts a prefetched message after a probe of a connection that is in doubt', async () => {
      const queue = open().queue<number>(fresh())
      for (const n of [1, 2]) await queue.send(n)
      const [probe, call] = [vi.spyOn(Liveness.prototype, 'probe'), vi.spyOn(Channel.prototype, 'call')]
      onTestFinished(() => void vi.restoreAllMocks())
      const seen: unknown[] = []
      const handle = (n: number, { redelivered }) => {
        seen.push([n, redelivered])
        if (n === 2) return
        call.mockClear()
        probe.mock.contexts.at(-1).doubt()
      }
      await queue.consume(handle, { prefetch: 2 })
      await expect.poll(() => seen).toEqual([1, 2].map((n) => [n, false]))
      expect(call).toHaveBeenCalledWith('basic.cancel', { consumerTag: 'fenbu-probe' })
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
      const mq = open()
      const queue = mq.queue<string>(fresh(), { arguments: args })
      await queue.send('x')
      // RabbitMQ gives the same answer when the node of a classic queue has failed.
      const outcome = mq.status.broker.startsWith('RabbitMQ') ? 'unknown' : 'not-executed'
      await expect(queue.send('y')).rejects.toMatchObject({ code: 'MQ_NOT_TAKEN', outcome })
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
}
