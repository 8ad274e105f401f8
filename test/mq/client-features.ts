import { describe, it } from 'vitest'
import type { MessageContext, MqClient } from '../../src/mq/index.ts'
import { gate } from '../rpc/fixture.ts'
import type { ClientScene } from './client-behaviour/scene.ts'
import { startCrashableClient } from './crashing-consumer.ts'

const range = (length: number): number[] => Array.from({ length }, (_, at) => at)
const YEAR_MS = 366 * 24 * 3_600_000

/** The part of the client's contract on replication, order, delays and backlogs. */
export function describeClientFeatures(name: string, scene: ClientScene): void {
  const { open, fresh, count, take, expect, onTestFinished } = scene
  const declare = async (queue: string, args: Record<string, string>) =>
    (await open().channel()).call('queue.declare', {
      queue,
      durable: true,
      arguments: new Map(Object.entries(args)),
    })

  describe.concurrent(`${name}: replicated`, () => {
    it('makes a queue, a subscription and their dead letters quorum queues', async () => {
      const mq = open()
      const [queue, topic] = [
        mq.queue(fresh(), { replicated: true }),
        mq.topic(fresh(), { replicated: true }),
      ]
      const fail = () => Promise.reject(new Error('no'))
      await queue.consume(fail, { retryDelaysMs: [], onDead() {} })
      await topic.subscribe('s', fail, { retryDelaysMs: [], onDead() {} })
      await Promise.all([queue.send(1), topic.publish(2)])
      for (const [one, body] of [[queue.name, 1] as const, [`${topic.name}:s`, 2] as const]) {
        await declare(one, { 'x-queue-type': 'quorum' })
        expect(await take(mq.queue(`${one}.dead`, { replicated: true }), 1)).toEqual([body])
      }
    })

    it.each(['', '.dead'])('refuses an existing classic <queue>%s', async (suffix) => {
      const queue = open().queue(fresh(), { replicated: true })
      await declare(queue.name + suffix, {})
      const refusal = { code: 'MQ_NOT_REPLICATED', message: expect.stringContaining('fenbu mq move') }
      await expect(queue.send(1)).rejects.toMatchObject(refusal)
      await expect(queue.consume(() => {})).rejects.toMatchObject(refusal)
    })
  })

  describe.concurrent.each([false, true])(`${name}: an ordered queue (replicated: %s)`, (replicated) => {
    const options = { ordered: true, partitions: 4, replicated }

    it('keeps the order of each key while consumers join, fail, leave and crash', async () => {
      const queue = open().queue<number>(fresh(), options)
      const keys = range(16).map((at) => `key-${at}`)
      const [next, busy] = [new Map(keys.map((key) => [key, 0])), new Set<string>()]
      const [faults, servedBy] = [[] as string[], new Map<string, string>()]
      const handler = (who: string) => async (n: number, context: MessageContext) => {
        const key = context.key!
        if (busy.has(key)) faults.push(`${key} runs twice at ${n}`)
        if (n > next.get(key)! || (n < next.get(key)! && !context.redelivered)) faults.push(`${key}: ${n}`)
        busy.add(key)
        await new Promise(setImmediate)
        busy.delete(key)
        if (n % 5 === 1 && !context.redelivered) throw new Error('once')
        next.set(key, Math.max(n + 1, next.get(key)!))
        servedBy.set(key, who)
      }
      const consume = (mq: MqClient, who: string) =>
        mq.queue<number>(queue.name, options).consume(handler(who), { retryDelaysMs: [5] })
      let rounds = 0
      const send = async (): Promise<number> => {
        const n = rounds++
        await Promise.all(keys.map((key) => queue.send(n, { key })))
        return new Set(servedBy.values()).size
      }
      const done = () => expect.poll(() => [...new Set(next.values())]).toEqual([rounds])

      const crashable = await startCrashableClient(scene.broker.port)
      onTestFinished(() => crashable.close())
      await consume(crashable.mq, 'first')
      const second = await consume(open(), 'second')
      // The partitions spread over both processes.
      await expect.poll(send, { interval: 100 }).toBe(2)
      await consume(open(), 'third')
      await Promise.all([send(), send(), second.close()])
      await done()
      await Promise.all([send(), send()])
      void crashable.crash()
      await send()
      await done()
      expect(faults).toEqual([])
    })

    it('holds back only the key of a failed message, until that is dead-lettered', async () => {
      const mq = open()
      const queue = mq.queue<string>(fresh(), { ...options, partitions: 1 })
      for (const body of ['a1', 'a2', 'b1', 'b2']) await queue.send(body, { key: body[0]! })
      const [seen, othersDone] = [[] as string[], gate()]
      await queue.consume(
        async (body, { attempt }) => {
          seen.push(`${body}#${attempt}`)
          if (body === 'b2') othersDone.open()
          if (body === 'a1' && attempt === 2) await othersDone.opened
          if (body === 'a1') throw new Error('no')
        },
        { retryDelaysMs: [1, 1], concurrency: 2, onDead() {} },
      )
      await expect.poll(() => seen.filter((one) => one[0] === 'a')).toEqual(['a1#1', 'a1#2', 'a1#3', 'a2#1'])
      expect(await take(mq.queue(`${queue.name}.dead`, { replicated }), 1)).toEqual(['a1'])
    })

    it('handles every confirmed message that was sent to its plain name', async () => {
      const [queue, seen] = [fresh(), new Set<number>()]
      await open()
        .queue<number>(queue, options)
        .consume((n) => void seen.add(n))
      const plain = open().queue<number>(queue, { declare: false })
      const results = await Promise.allSettled(range(20).map((n) => plain.send(n)))
      const confirmed = range(20).filter((n) => results[n]!.status === 'fulfilled')
      for (const result of results)
        if (result.status === 'rejected') expect(result.reason).toMatchObject({ code: 'MQ_NOT_TAKEN' })
      await expect.poll(() => seen).toEqual(new Set(confirmed))
    })

    it('refuses a process that disagrees on its partitions', async () => {
      const { name: queue } = open().queue(fresh())
      await open().queue(queue, options).send(1, { key: 'a' })
      for (const partitions of [2, 8]) {
        const other = open().queue(queue, { ...options, partitions })
        const refusal = { code: 'MQ_PARTITIONS_MISMATCH', message: expect.stringContaining('exists with 4') }
        await expect(other.send(1, { key: 'a' })).rejects.toMatchObject(refusal)
        await expect(other.consume(() => {})).rejects.toMatchObject(refusal)
      }
      await expect(open().queue(queue, { replicated }).send(1)).rejects.toMatchObject({
        code: 'MQ_PRECONDITION_FAILED',
        message: expect.stringContaining('give every process the same ordered'),
      })
    })
  })

  describe.concurrent(`${name}: an ordered topic`, () => {
    it('keeps the order of each key in each subscription, whatever its partitions', async () => {
      const topic = open().topic<number>(fresh(), { ordered: true })
      const seen = new Map<string, number[]>()
      for (const partitions of [1, 3])
        await topic.subscribe(
          `s${partitions}`,
          (n, { key, attempt, routingKey }) => {
            if (n === 0 && attempt === 1) throw new Error('once')
            const label = `${partitions} ${key} ${routingKey}`
            seen.set(label, [...(seen.get(label) ?? []), n])
          },
          { partitions, retryDelaysMs: [20] },
        )
      const keys = ['a', 'b', '订单.#']
      await Promise.all(range(5).flatMap((n) => keys.map((key) => topic.publish(n, { key }))))
      await open().topic<number>(topic.name).publish(9)
      const expected = [1, 3].flatMap((partitions) => [
        ...keys.map((key) => [`${partitions} ${key} ${topic.name}`, range(5)]),
        [`${partitions} undefined ${topic.name}`, [9]],
      ])
      await expect.poll(() => Object.fromEntries(seen)).toEqual(Object.fromEntries(expected))
    })
  })

  describe.concurrent(`${name}: a delay`, () => {
    it('is never short, and is held back neither by a longer one nor by a full queue', async () => {
      const mq = open()
      const [queue, topic] = [mq.queue<string>(fresh()), mq.topic<string>(`${fresh()}.due`)]
      const full = mq.queue<number>(fresh(), { maxLength: 1 })
      const [dueMs, seen] = [new Map<string, number>(), new Map<string, object>()]
      const handle = (body: string, { routingKey, redelivered }: MessageContext) =>
        void seen.set(body, { isEarly: Date.now() < dueMs.get(body)!, routingKey, redelivered })
      await queue.consume(handle)
      await mq.topic<string>(topic.name.replace('due', '*')).subscribe('s', handle)
      await queue.send('year', { delayMs: YEAR_MS })
      await Promise.all(range(50).map((n) => full.send(n, { delayMs: 1 })))
      const dueIn = (body: string, delayMs: number) => {
        dueMs.set(body, Date.now() + delayMs)
        return { delayMs }
      }
      // As a handler would pass on the headers of a delayed message.
      const headers = {
        'x-death': [
          new Map(Object.entries({ queue: `${queue.name}.delay.1s`, reason: 'expired', count: 1 })),
        ],
      }
      await queue.send('three', { ...dueIn('three', 2_001), headers })
      await queue.send('expiring', { ...dueIn('expiring', 2_000), expiresMs: 60_000 })
      await topic.publish('event', { at: new Date(Date.now() + dueIn('event', 1_900).delayMs) })
      await queue.send('past', { at: new Date(Date.now() + dueIn('past', -5_000).delayMs) })
      const onTime = (routingKey: string) => ({ isEarly: false, routingKey, redelivered: false })
      await expect
        .poll(() => Object.fromEntries(seen))
        .toEqual({
          three: onTime(queue.name),
          expiring: onTime(queue.name),
          past: onTime(queue.name),
          event: onTime(topic.name),
        })
      expect(await count(`${queue.name}.delay.16777216s`)).toBe(1)
    })

    it.each([
      ['queue.delete', 'queue'],
      ['exchange.delete', 'exchange'],
    ] as const)(
      'arrives after %s of a lower level, which the sender declares again',
      async (method, field) => {
        const mq = open()
        const queue = mq.queue<string>(fresh())
        await queue.send('before', { delayMs: 2_000 })
        expect(await take(queue, 1)).toEqual(['before'])
        await (await open().channel()).call(method, { [field]: `${queue.name}.delay.1s` } as never)
        await queue.send('after', { delayMs: 3_000 })
        expect(await take(queue, 1)).toEqual(['after'])
      },
    )
  })

  describe.concurrent.each([false, true])(`${name}: a bounded queue (replicated: %s)`, (replicated) => {
    it('refuses messages when it is full', async () => {
      const queue = open().queue<number>(fresh(), { replicated, maxLength: 2 })
      const accepted: number[] = []
      // RabbitMQ's quorum queues accept a few more.
      const fill = async () => {
        for (const n of range(50)) await queue.send(n).then(() => accepted.push(n))
      }
      await expect(fill()).rejects.toMatchObject({ code: 'MQ_NOT_TAKEN' })
      expect(accepted.length).toBeGreaterThanOrEqual(2)
      expect(await take(queue, accepted.length)).toEqual(accepted)
    })

    it.each(['drop-oldest', 'dead-letter'] as const)('applies %s', async (whenFull) => {
      const mq = open()
      const queue = mq.queue<number>(fresh(), { replicated, maxLength: 2, whenFull })
      for (const n of range(5)) await queue.send(n)
      expect(await take(queue, 2)).toEqual([3, 4])
      const dead = whenFull === 'dead-letter' ? [0, 1, 2] : []
      expect(await take(mq.queue(`${queue.name}.dead`, { replicated }), dead.length)).toEqual(dead)
    })

    it('keeps expired messages as dead letters', async () => {
      const mq = open()
      const queue = mq.queue<string>(fresh(), { replicated, keepExpired: true })
      await queue.send('late', { expiresMs: 1 })
      expect(await take(mq.queue(`${queue.name}.dead`, { replicated }), 1)).toEqual(['late'])
    })
  })

  describe.concurrent.each([false, true])(`${name}: a consumer (ordered: %s)`, (ordered) => {
    const filled = async (length: number) => {
      const mq = open()
      const queue = mq.queue<number>(fresh(), ordered ? { ordered, partitions: 1 } : {})
      await Promise.all(range(length).map((n) => queue.send(n, ordered ? { key: `${n}` } : {})))
      return { mq, queue, ready: () => count(ordered ? `${queue.name}.part.0` : queue.name) }
    }

    it('can be paused by its handler, returns what it has prefetched, and resumes', async () => {
      const { mq, queue, ready } = await filled(5)
      const [seen, started] = [[] as number[], gate()]
      const consumer = await queue.consume(
        async (n) => {
          seen.push(n)
          await started.opened
          if (n === 1) await consumer.pause()
        },
        { concurrency: 1, prefetch: 4 },
      )
      started.open()
      await expect.poll(ready).toBe(3)
      expect([seen, mq.status.consumers[0]!.paused]).toEqual([[0, 1], true])
      await consumer.resume()
      await expect.poll(() => seen).toEqual(range(5))
      await consumer.close()
      await expect(consumer.resume()).rejects.toMatchObject({ code: 'MQ_CLOSED' })
    })

    it('can be resized while it runs', async () => {
      const { queue } = await filled(12)
      const hold = gate()
      let [running, handled, mostAfterwards] = [0, 0, 0]
      const consumer = await queue.consume(
        async () => {
          running++
          if (handled > 0) mostAfterwards = Math.max(mostAfterwards, running)
          await hold.opened
          await new Promise(setImmediate)
          running--
          handled++
        },
        { concurrency: 1 },
      )
      await expect.poll(() => running).toBe(1)
      await consumer.resize({ concurrency: 5 })
      await expect.poll(() => running).toBe(5)
      await consumer.resize({ concurrency: 2 })
      hold.open()
      await expect.poll(() => handled).toBe(12)
      expect(mostAfterwards).toBeLessThanOrEqual(2)
      await expect(consumer.resize({ concurrency: 0 })).rejects.toMatchObject({ code: 'OPTION_INVALID' })
    })

    it('takes batches, and retries the messages of a failed batch one by one', async () => {
      const { mq, queue } = await filled(8)
      const batches: number[][] = []
      await queue.consumeBatches(
        (bodies) => {
          batches.push(bodies)
          if (bodies.includes(5)) throw new Error('no')
        },
        { batchSize: 4, batchWaitMs: 60_000, retryDelaysMs: [10], onDead() {} },
      )
      expect(await take(mq.queue(`${queue.name}.dead`), 1)).toEqual([5])
      await expect.poll(() => batches.map(String).sort()).toEqual(['0,1,2,3', '4', '4,5,6,7', '5', '6', '7'])
    })
  })

  describe.concurrent(`${name}: a subscription`, () => {
    it('takes a batch that is not full after batchWaitMs, and is bounded', async () => {
      const mq = open()
      const topic = mq.topic<number>(fresh())
      const seen: number[] = []
      const consumer = await topic.subscribeBatches('s', (bodies) => void seen.push(...bodies), {
        maxLength: 2,
      })
      await consumer.pause()
      for (const n of range(3)) await topic.publish(n)
      await consumer.resume()
      await expect.poll(() => seen).toEqual([1, 2])
      expect(await take(mq.queue(`${consumer.queue}.dead`), 1)).toEqual([0])
    })
  })
}
