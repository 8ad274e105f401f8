import { createHash } from 'node:crypto'
import { describe, expect, it } from 'vitest'
import { logged } from '../../server/logged.ts'
import type { ClientScene } from './scene.ts'

const CONFLICT = { code: 'MQ_SUBSCRIPTION_CONFLICT', outcome: 'not-executed' }

/** The part of the client's contract on the queues of subscriptions. */
export function describeSubscriptions(name: string, scene: ClientScene): void {
  const { open, fresh, subscribeTemporarily } = scene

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
      'a colon': (area) => [
        [`${area}:a`, 'b'],
        [area, 'a:b'],
      ],
      'a colon, on two exchanges': (area) => [
        [`${area}:a`, 'b', { exchange: `${area}-1`, routingKey: 'key' }],
        [area, 'a:b', { exchange: `${area}-2` }],
      ],
      'a dead-letter queue': (area) => [
        [area, 'audit', { exchange: area }],
        [area, 'audit.dead', { exchange: area }],
      ],
      'the members of an ordered one': (area) => [
        [area, 'team', ORDERED],
        [area, 'team.members'],
      ],
    }

    it.each(Object.entries(PAIRS))(
      'because of %s: the later one is refused, also while the first is offline',
      async (_why, pairOf) => {
        const warnings = subscriptionWarnings()
        for (const [first, second] of [pairOf(fresh()), pairOf(fresh()).reverse()]) {
          await (await subscribe(...first)).consumer.close()
          await expect(subscribe(...second)).rejects.toMatchObject({
            ...CONFLICT,
            message: expect.stringContaining(
              `subscriber "${first[1]}" of topic "${first[0]}" uses the queue`,
            ),
          })
          await subscribe(...first)
        }
        expect(warnings()).toEqual([])
      },
    )

    it('in two processes: the later one is not bound until the record of the first is deleted', async () => {
      const area = fresh()
      await (await subscribe(`${area}:a`, 'b')).consumer.close()
      await expect(subscribe(area, 'a:b')).rejects.toMatchObject(CONFLICT)
      await expect(open().topic(area).publish('x')).rejects.toMatchObject({ code: 'MQ_NO_ROUTE' })

      await call('exchange.delete', { exchange: `${area}:a:b.owner` })
      await subscribe(area, 'a:b')
    })

    it('and a record of version 1 for a name with two colons: its owner can move, and the other is refused', async () => {
      const [area, exchange] = [fresh(), fresh()]
      const hash = createHash('sha256')
        .update(JSON.stringify([exchange, area, 'a:b']))
        .digest('hex')
      await call('exchange.declare', {
        exchange: `${area}:a:b.owner`,
        type: 'fanout',
        ...{ durable: true, autoDelete: true, internal: true },
        arguments: new Map([['alternate-exchange', `${area}:a:b.${hash.slice(0, 12)}`]]),
      })

      await expect(subscribe(`${area}:a`, 'b', { exchange })).rejects.toMatchObject(CONFLICT)
      await subscribe(area, 'a:b', { exchange })
      await subscribe(area, 'a:b', { exchange: fresh() })
    })

    it('and the same code in one client: the second is refused if its topic differs', async () => {
      const [mq, area] = [open(), fresh()]
      const handler = () => undefined
      await mq.topic(`${area}:a`).subscribe('b', handler)
      await expect(mq.topic(area).subscribe('a:b', handler)).rejects.toMatchObject(CONFLICT)
    })

    it('and different handlers in one client: the second is refused before it is bound, until the first closes', async () => {
      const [mq, name] = [open(), fresh()]
      const [orders, users] = [fresh(), fresh()].map((exchange) => mq.topic(name, { exchange }))
      const first = orders.subscribe('audit', (order) => order)
      await expect(users.subscribe('audit', (user) => user)).rejects.toMatchObject(CONFLICT)
      await expect(users.publish('x')).rejects.toMatchObject({ code: 'MQ_NO_ROUTE' })

      await (await first).close()
      await users.subscribe('audit', (user) => user)
    })

    it('and the same code in one client share the queue on two exchanges', async () => {
      const warnings = subscriptionWarnings()
      const [mq, name] = [open(), fresh()]
      const topics = [fresh(), fresh()].map((exchange) => mq.topic(name, { exchange }))
      const received = []
      for (const topic of topics) await topic.subscribe('audit', (event) => void received.push(event))
      for (const topic of topics) await topic.publish('x')

      await expect.poll(() => received).toEqual(['x', 'x'])
      expect(warnings()).toEqual([])
    })

    it.each(['audit', 'audit:eu', 'audit.dead'])(
      'because a deploy changes the exchange or the routing key of %s: it starts, and its messages stay',
      async (subscriber) => {
        const warnings = subscriptionWarnings()
        const name = fresh()
        const old = await subscribe(name, subscriber, { exchange: fresh() })
        await old.consumer.close()
        await old.topic.publish('waiting')

        for (const [at, route] of [{}, { exchange: fresh() }, { routingKey: fresh() }].entries()) {
          const { received, topic, consumer } = await subscribe(name, subscriber, route)
          await topic.publish('new')
          await expect.poll(() => received).toEqual(at === 0 ? ['waiting', 'new'] : ['new'])
          await consumer.close()
        }
        expect(warnings()).toEqual([])
      },
    )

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
