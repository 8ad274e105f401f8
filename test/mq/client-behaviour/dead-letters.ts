import { describe, it } from 'vitest'
import { z } from 'zod'
import { gate } from '../../rpc/fixture.ts'
import { startCrashableClient } from '../crashing-consumer.ts'
import { type ClientScene, QUORUM } from './scene.ts'

const numbers = (length) => Array.from({ length }, (_, at) => at)
const ascending = (bodies) => bodies.toSorted((a, b) => a - b)

function decline(body): never {
  throw new Error(`declined ${body}`)
}

/** The part of the client's contract on `deadLetters`, `replayDead` and `dropDead`. */
export function describeDeadLetters(name: string, scene: ClientScene): void {
  const { open, fresh, count, take, expect } = scene

  async function withDeadLetters(bodies, options = {}, mq = open()) {
    const queue = mq.queue(fresh(), options)
    const consumer = await queue.consume(decline, { retryDelaysMs: [], concurrency: 1, onDead() {} })
    await Promise.all(bodies.map((body) => queue.send(body, options.ordered && { key: 'k' })))
    await expect.poll(() => mq.status.consumers[0].dead).toBe(bodies.length)
    await consumer.close()
    return queue
  }
  const bodiesOf = async (handle, options?) => (await handle.deadLetters(options)).map(({ body }) => body)

  describe.concurrent(`${name}: dead letters from code`, () => {
    it('has none for a queue that does not exist', async () => {
      const queue = open().queue(fresh())
      expect([await queue.deadLetters(), await queue.replayDead(), await queue.dropDead()]).toEqual([
        [],
        0,
        0,
      ])
    })

    it('replays those of a subscription to it alone, with their routing key and headers', async () => {
      const topic = open().topic(fresh())
      const [handled, others] = [[], []]
      const dead = gate()
      let handle = decline
      const consumer = await topic.subscribe('a', (...message) => handle(...message), {
        retryDelaysMs: [],
        onDead: dead.open,
      })
      await topic.subscribe('b', (event) => void others.push(event))
      await topic.publish(7, { messageId: 'm', headers: { tenant: 'a' } })
      await dead.opened

      const sent = { messageId: 'm', routingKey: topic.name, headers: { tenant: 'a' } }
      expect(await consumer.deadLetters()).toMatchObject([
        { ...sent, body: 7, error: 'Error: declined 7', reason: 'failed' },
      ])
      handle = (_, context) => void handled.push(context)
      await expect.poll(() => consumer.replayDead()).toBe(1)
      await expect.poll(() => handled).toMatchObject([{ ...sent, attempt: 1, redelivered: true }])
      expect([others, await consumer.deadLetters()]).toEqual([[7], []])
    })

    it('selects by body and error, up to a limit, and leaves the others', async () => {
      const queue = await withDeadLetters(numbers(40))
      const left = (length) => expect.poll(() => count(`${queue.name}.dead`)).toBe(length)
      expect(await bodiesOf(queue, { limit: 3 })).toEqual([0, 1, 2])
      await left(40)

      expect(await queue.replayDead({ where: ({ body }) => body % 2 === 1, limit: 2 })).toBe(2)
      expect(await take(queue, 2)).toEqual([1, 3])
      await left(38)
      expect(await queue.dropDead({ where: async ({ error }) => /declined \d\d/.test(error) })).toBe(30)
      await left(8)
      expect(await bodiesOf(queue)).toEqual([0, 2, 4, 5, 6, 7, 8, 9])
    })

    it('keeps the order of a key', async () => {
      const queue = await withDeadLetters(numbers(20), { ordered: true, partitions: 2 })
      expect(await queue.replayDead()).toBe(20)
      expect(await take(queue, 20)).toEqual(numbers(20))
    })

    it('loses none to the delivery limit, however often they are read or a filter fails', async () => {
      const queue = await withDeadLetters([1, 2], { replicated: true, arguments: QUORUM })
      for (let round = 0; round < 12; round++) {
        await expect.poll(async () => ascending(await bodiesOf(queue))).toEqual([1, 2])
        await expect.poll(() => count(`${queue.name}.dead`)).toBe(2)
        await expect(queue.dropDead({ where: () => decline(round) })).rejects.toThrow(`declined ${round}`)
      }
      await expect.poll(() => count(`${queue.name}.dead`)).toBe(2)
    })

    it('gives a body that the schema refuses as it was decoded, and the bytes of one that is no JSON', async () => {
      const { name } = await withDeadLetters(['7', 'seven'])
      const channel = await open().channel()
      channel.publish({ exchange: '', routingKey: `${name}.dead` }, Buffer.from('{'))
      await expect.poll(() => count(`${name}.dead`)).toBe(3)

      const letters = await open().queue(name, { schema: z.coerce.number() }).deadLetters()
      expect(letters.map(({ body }) => body)).toEqual([7, 'seven', undefined])
      expect(Buffer.from(letters[2].bytes).toString()).toBe('{')
    })

    it('refuses a filter that is no function, and so drops nothing', async () => {
      const queue = await withDeadLetters([1])
      for (const options of [{ where: undefined }, { where: { error: 'x' } }, { filter() {} }, () => false])
        await expect(queue.dropDead(options)).rejects.toMatchObject({
          code: expect.stringMatching(/^OPTION_/),
        })
      expect(
        await Promise.all([bodiesOf(queue), queue.deadLetters({ limit: 0 }).catch(({ code }) => code)]),
      ).toEqual([[1], 'OPTION_INVALID'])
    })

    it.each(['crashes', 'closes'])('loses none if the client %s during a replay', async (end) => {
      const { name } = await withDeadLetters(numbers(30))
      const client = await startCrashableClient(scene.broker.port)
      const where = async ({ body }) => {
        if (body === 20) await (end === 'crashes' ? client.crash() : client.mq.close())
        return true
      }
      const replaying = client.mq.queue(name).replayDead({ where })
      await expect(replaying).rejects.toMatchObject({ code: expect.stringMatching(/^MQ_/) })
      await client.close()

      const queue = open().queue(name)
      const seen = new Set()
      await queue.consume((body) => void seen.add(body))
      await expect.poll(() => queue.replayDead().then(() => seen.size)).toBe(30)
    })
  })
}
