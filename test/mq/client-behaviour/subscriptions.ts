import { describe, expect, it } from 'vitest'
import { logged } from '../../server/logged.ts'
import type { ClientScene } from './scene.ts'

const CONFLICT = { code: 'MQ_SUBSCRIPTION_CONFLICT', outcome: 'not-executed' }

/** The part of the client's contract on the queues of subscriptions. */
export function describeSubscriptions(name: string, scene: ClientScene): void {
  const { open, fresh } = scene

  /** Each subscription has a client and a handler of its own, as in different processes. */
  async function subscribe(topic, subscriber, options = {}) {
    const received = []
    const handle = open().topic(topic, options)
    const consumer = await handle.subscribe(subscriber, (event) => void received.push(event))
    return { received, consumer, topic: handle }
  }

  async function call(method, fields) {
    const mq = open()
    return (await mq.channel()).call(method, fields).finally(() => mq.close())
  }

  const errorCodeOf = (work) =>
    work.then(
      () => undefined,
      ({ code }) => code,
    )

  function subscriptionWarnings() {
    const records = logged('warning')
    return () => records.filter(({ type }) => type === 'FenbuSubscription').map(({ problem }) => problem)
  }

  describe(`${name}: two subscriptions with one queue name`, () => {
    const ORDERED = { ordered: true, partitions: 1 }
    const PAIRS = {
      'another exchange': (area) => [
        [`${area}.*`, 'audit'],
        [`${area}.*`, 'audit', { exchange: area }],
      ],
      'a colon': (area) => [
        [`${area}:a`, 'b'],
        [area, 'a:b'],
      ],
      'a dead-letter queue': (area) => [
        [area, 'audit'],
        [area, 'audit.dead'],
      ],
      'the members of an ordered one': (area) => [
        [area, 'team', ORDERED],
        [area, 'team.members'],
      ],
    }

    it.each(Object.entries(PAIRS))(
      'because of %s: the later one is refused, also while the first is offline',
      async (_why, pairOf) => {
        for (const [first, second] of [pairOf(fresh()), pairOf(fresh()).reverse()]) {
          await (await subscribe(...first)).consumer.close()
          await expect(subscribe(...second)).rejects.toMatchObject(CONFLICT)
          await subscribe(...first)
        }
      },
    )

    it('that start together: one is refused before it is bound, until the queue is deleted', async () => {
      const topic = fresh()
      const exchanges = [fresh(), fresh()]
      const results = await Promise.allSettled(
        exchanges.map((exchange) => subscribe(topic, 'audit', { exchange })),
      )
      const loser = results.findIndex(({ status }) => status === 'rejected')
      expect(results[loser].reason).toMatchObject(CONFLICT)
      const options = { exchange: exchanges[loser] }
      await expect(open().topic(topic, options).publish('x')).rejects.toMatchObject({ code: 'MQ_NO_ROUTE' })

      await results[1 - loser].value.consumer.close()
      await call('queue.delete', { queue: `${topic}:audit` })
      await subscribe(topic, 'audit', options)
    })

    it('and one handler share the queue, in either order', async () => {
      const warnings = subscriptionWarnings()
      const topics = [fresh(), fresh()].map((exchange) => ({ exchange }))
      const topic = fresh()
      for (const [round, order] of [topics, topics.toReversed()].entries()) {
        const mq = open()
        const received = []
        const handler = (event) => void received.push(event)
        await Promise.all(order.map((options) => mq.topic(topic, options).subscribe('audit', handler)))
        for (const options of order) await mq.topic(topic, options).publish('x')
        await expect.poll(() => received).toEqual(['x', 'x'])
        await mq.close()
        expect(warnings()).toHaveLength(round)
      }
    })

    it('keep a queue that a release declared, with its messages, and get a warning', async () => {
      const warnings = subscriptionWarnings()
      const topic = fresh()
      await call('queue.declare', { queue: `${topic}:audit`, durable: true })
      await call('queue.bind', { queue: `${topic}:audit`, exchange: 'amq.topic', routingKey: topic })
      await open().topic(topic).publish('waiting')

      const { received } = await subscribe(topic, 'audit')
      await expect.poll(() => received).toEqual(['waiting'])
      expect(warnings()).toEqual([])
      await subscribe(topic, 'audit', { exchange: fresh() })
      expect(warnings()).toEqual([expect.stringContaining(`uses the queue "${topic}:audit"`)])
    })

    it('are not assumed for names that only resemble those of helper queues', async () => {
      const topic = fresh()
      const all = []
      for (const subscriber of ['team', 'team.members', 'other.dead'])
        all.push(await subscribe(topic, subscriber))
      await all[0].topic.publish('x')
      await expect.poll(() => all.map(({ received }) => received)).toEqual([['x'], ['x'], ['x']])
    })
  })

  it(`${name}: a temporary subscription takes its retry queue and its record with it`, async () => {
    const topic = open().topic(fresh())
    const queue = `${topic.name}:page`
    const attempts = []
    const failOnce = (_event, { attempt }) => {
      attempts.push(attempt)
      if (attempt === 1) throw new Error('once')
    }
    const consumer = await topic.subscribe('page', failOnce, { expiresMs: 1_000, retryDelaysMs: [10] })
    await topic.publish('x')
    await expect.poll(() => attempts).toEqual([1, 2])
    await consumer.close()

    // A passive declaration would renew the queue. A binding does not.
    const bind = (name) =>
      errorCodeOf(call('queue.bind', { queue: name, exchange: 'amq.direct', routingKey: name }))
    expect(await bind(`${queue}.retry.010`)).toBeUndefined()
    await expect.poll(() => bind(`${queue}.retry.010`), { interval: 500 }).toBe('MQ_NOT_FOUND')
    expect(await bind(`${queue}.retry.10`)).toBe('MQ_NOT_FOUND')
    const record = { exchange: `${queue}.owner`, type: 'fanout', passive: true }
    expect(await errorCodeOf(call('exchange.declare', record))).toBe('MQ_NOT_FOUND')
  })
}
