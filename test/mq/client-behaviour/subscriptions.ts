import { describe, expect, it } from 'vitest'
import { logged } from '../../server/logged.ts'
import { type ClientScene, subscribeTemporarily } from './scene.ts'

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
      'because of %s: the later one gets a warning, also while the first is offline',
      async (_why, pairOf) => {
        const warnings = subscriptionWarnings()
        for (const [round, [first, second]] of [pairOf(fresh()), pairOf(fresh()).reverse()].entries()) {
          await (await subscribe(...first)).consumer.close()
          expect(warnings()).toHaveLength(round)
          await subscribe(...second)
          await subscribe(...first)
          expect(warnings()).toHaveLength(round + 1)
          expect(warnings()[round]).toContain(`subscriber "${second[1]}" of topic "${second[0]}"`)
        }
      },
    )

    it('and different handlers in one client: the second is refused before it is bound, until the first closes', async () => {
      const [mq, name] = [open(), fresh()]
      const [orders, users] = [fresh(), fresh()].map((exchange) => mq.topic(name, { exchange }))
      const first = orders.subscribe('audit', (order) => order)
      await expect(users.subscribe('audit', (user) => user)).rejects.toMatchObject(CONFLICT)
      await expect(users.publish('x')).rejects.toMatchObject({ code: 'MQ_NO_ROUTE' })

      await (await first).close()
      await users.subscribe('audit', (user) => user)
    })

    it('and the same code in one client share the queue, with a warning', async () => {
      const warnings = subscriptionWarnings()
      const [mq, name] = [open(), fresh()]
      const topics = [fresh(), fresh()].map((exchange) => mq.topic(name, { exchange }))
      const received = []
      for (const topic of topics) await topic.subscribe('audit', (event) => void received.push(event))
      for (const topic of topics) await topic.publish('x')

      await expect.poll(() => received).toEqual(['x', 'x'])
      expect(warnings()).toHaveLength(1)
    })

    it('because a deploy changes the exchange: the messages stay, and the warning ends with the record', async () => {
      const warnings = subscriptionWarnings()
      const [name, moved] = [fresh(), { exchange: fresh() }]
      const old = await subscribe(name, 'audit')
      await old.consumer.close()
      await old.topic.publish('waiting')

      const { received } = await subscribe(name, 'audit', moved)
      await expect.poll(() => received).toEqual(['waiting'])
      await call('exchange.delete', { exchange: `${name}:audit.owner` })
      await subscribe(name, 'audit', moved)
      expect(warnings()).toEqual([expect.stringContaining(`uses the queue "${name}:audit"`)])
    })

    it('are not assumed for names that only resemble those of helper queues', async () => {
      const warnings = subscriptionWarnings()
      const topic = fresh()
      const all = []
      for (const subscriber of ['team', 'team.members', 'other.dead'])
        all.push(await subscribe(topic, subscriber))
      await all[0].topic.publish('x')
      await expect.poll(() => all.map(({ received }) => received)).toEqual([['x'], ['x'], ['x']])
      expect(warnings()).toEqual([])
    })
  })

  describe(`${name}: a temporary subscription`, () => {
    // A passive declaration would renew the queue. A binding does not.
    const bind = (queue) =>
      errorCodeOf(call('queue.bind', { queue, exchange: 'amq.direct', routingKey: queue }))

    async function takesHelperQueues(replicated) {
      const topic = open().topic(fresh())
      const queue = `${topic.name}:page`
      const dead = []
      const options = { replicated, expiresMs: 1_000, deadExpiresMs: 5_000, retryDelaysMs: [10] }
      const onDead = (_error, { attempt }) => void dead.push(attempt)
      const consumer = await subscribeTemporarily(topic, 'page', () => Promise.reject(new Error('no')), {
        ...options,
        onDead,
      })
      await topic.publish('x')
      await expect.poll(() => dead).toEqual([2])
      const helpers = [`${queue}.retry.010`, `${queue}.dead`]
      for (const helper of helpers) expect(await bind(helper)).toBeUndefined()
      await consumer.close()

      for (const one of [...helpers, queue, `${queue}.retry.10`])
        await expect.poll(() => bind(one), { interval: 500 }).toBe('MQ_NOT_FOUND')
      const record = { exchange: `${queue}.owner`, type: 'fanout', passive: true }
      expect(await errorCodeOf(call('exchange.declare', record))).toBe('MQ_NOT_FOUND')
    }

    it('takes its helper queues and its record with it, replicated or not', async () => {
      await Promise.all([false, true].map(takesHelperQueues))
    })

    it('is refused with deadExpiresMs if its dead letters are permanent', async () => {
      const topic = open().topic(fresh())
      await call('queue.declare', { queue: `${topic.name}:page.dead`, durable: true })
      const subscribed = topic.subscribe('page', () => {}, { expiresMs: 1_000, deadExpiresMs: 5_000 })
      expect(await errorCodeOf(subscribed)).toBe('MQ_PRECONDITION_FAILED')
    })
  })
}
