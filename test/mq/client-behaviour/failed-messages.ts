import { describe, it } from 'vitest'
import { z } from 'zod'
import type { ConsumeOptions, MessageContext } from '../../../src/mq/index.ts'
import { type ClientScene, QUORUM } from './scene.ts'

/** One retry with a short delay. */
const QUICK_RETRY: ConsumeOptions = { retryDelaysMs: [10] }

const FULL = { 'x-max-length': 0, 'x-overflow': 'reject-publish' }

/** The part of the client's contract on retries and dead letters. */
export function describeFailedMessages(name: string, scene: ClientScene): void {
  const { open, fresh, publishRaw, count, take, expect } = scene
  /** The headers of the queue's first dead letter. */
  const deadHeaders = (mq: ReturnType<typeof open>, queue: string) =>
    new Promise((resolve) => void mq.queue(`${queue}.dead`).consume((_, { headers }) => resolve(headers)))

  describe.concurrent(`${name}: a handler that fails`, () => {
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

    it('is retried although the headers of the broker take it over the frame size', async () => {
      const queue = open().queue<string>(fresh())
      const attempts: number[] = []
      await queue.consume((_, { attempt }) => {
        if (attempts.push(attempt) === 1) throw new Error('not yet')
      }, QUICK_RETRY)
      // The copy for the retry still fits into a frame; with `x-death` it does not.
      await queue.send('x', { headers: { large: 'x'.repeat(130_650) } })
      await expect.poll(() => attempts).toEqual([1, 2])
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

  describe.concurrent(`${name}: a failed message`, () => {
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
      const mq = open({}, `amqp://127.0.0.1:${scene.broker.port}?frame_max=8192`)
      const queue = mq.queue<string>(fresh())
      const fail = (): never => {
        throw new Error('x'.repeat(1_000))
      }
      await queue.consume(fail, { ...QUICK_RETRY, onDead() {} })
      await queue.send('x', { headers: { large: 'x'.repeat(8_020 - queue.name.length) } })
      expect(await deadHeaders(mq, queue.name)).not.toHaveProperty('fenbu-error')
    })

    it('is retried, with a shorter error text, if its headers leave no room for the whole text', async () => {
      const mq = open({}, `amqp://127.0.0.1:${scene.broker.port}?frame_max=8192`)
      const queue = mq.queue<string>(fresh())
      const attempts: number[] = []
      const fail = (_: string, { attempt }: MessageContext): never => {
        attempts.push(attempt)
        throw new Error('错'.repeat(1_000))
      }
      await queue.consume(fail, { ...QUICK_RETRY, onDead() {} })
      await queue.send('x', { headers: { large: 'x'.repeat(6_000) } })
      expect(await deadHeaders(mq, queue.name)).toMatchObject({
        'fenbu-error': `Error: ${'错'.repeat(22)}...${'错'.repeat(18)}`,
        'fenbu-queue': queue.name,
      })
      expect(attempts).toEqual([1, 2])
    })

    it('records the message of a thrown object that is not an Error', async () => {
      const mq = open()
      const queue = mq.queue<string>(fresh())
      const fail = () => Promise.reject({ message: 'no such customer', password: 'secret' })
      await queue.consume(fail, { retryDelaysMs: [], onDead() {} })
      await queue.send('x')
      expect(await deadHeaders(mq, queue.name)).toMatchObject({ 'fenbu-error': 'no such customer' })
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
}
