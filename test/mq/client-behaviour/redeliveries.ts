import { describe, it } from 'vitest'
import { getMessages } from '../../../src/mq/admin/index.ts'
import type { MessageHandler, QueueOptions } from '../../../src/mq/index.ts'
import { gate } from '../../rpc/fixture.ts'
import { startCrashableClient } from '../crashing-consumer.ts'
import { type ClientScene, QUORUM } from './scene.ts'

/** The part of the client's contract on consumer crashes and delivery limits. */
export function describeRedeliveries(name: string, scene: ClientScene): void {
  const { open, fresh, count, take, expect } = scene

  describe.concurrent(`${name}: a consumer that crashes`, () => {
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
          const client = await startCrashableClient(scene.broker.port)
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
        expect(poisonAttempts.slice(-3)).toEqual([1, 1, 4])
        expect([...otherAttempts]).toEqual([1])
        expect(dead).toMatchObject([{ code: 'MQ_CONSUMER_CRASHED' }])
        expect(await take(open().queue(`${queue.name}.dead`), 1)).toEqual(['poison'])
      },
    )

    it('keeps the order and the attempts of messages when the cause lies elsewhere', async () => {
      const queue = open().queue<number>(fresh())
      for (const n of [0, 1, 2, 3]) await queue.send(n)
      for (let crashes = 0; crashes < 2; crashes++) {
        const { mq, crash, crashed } = await startCrashableClient(scene.broker.port)
        mq.queue(queue.name)
          .consume(crash, { prefetch: 3 })
          .catch(() => {})
        await crashed
        await expect.poll(() => count(queue.name)).toBe(4)
      }
      expect(await take(queue, 4, { retryDelaysMs: [] })).toEqual([0, 1, 2, 3])
    })
  })

  describe.concurrent(`${name}: a delivery limit`, () => {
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
}
