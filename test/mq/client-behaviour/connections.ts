import { describe, expect, it } from 'vitest'
import { gate } from '../../rpc/fixture.ts'
import { type ClientScene, RESTART_MS_MAX } from './scene.ts'

/** The part of the client's contract on connecting, reconnecting and closing. */
export function describeConnections(name: string, scene: ClientScene): void {
  const { open, fresh, take } = scene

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
      const queue = open({}, `amqp://guest:guest@127.0.0.1:${scene.broker.port}${query}`).queue<string>(
        fresh(),
      )
      const body = 'x'.repeat(20_000)
      await queue.send(body)
      expect(await take(queue, 1)).toEqual([body])
    })

    it('fails at once with a wrong password', async () => {
      const wrong = open({}, `amqp://guest:wrong@127.0.0.1:${scene.broker.port}`)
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
        await scene.broker.kill()
        // RabbitMQ starts slowly.
        const sent = queue.send(2, { timeoutMs: RESTART_MS_MAX })
        await expect.poll(() => mq.status.state).toBe('connecting')
        expect(mq.status).toMatchObject({ sending: { messages: 1 }, problem: expect.any(String) })
        await scene.broker.start()
        await sent
        await expect.poll(() => seen.includes(2)).toBe(true)
        await expect.poll(() => mq.status.problem).toBe(undefined)
      },
      RESTART_MS_MAX,
    )
  })
}
