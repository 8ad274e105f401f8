import { expect, it } from 'vitest'
import { MessageCounters } from '../../../src/server/broker/core/index.ts'
import { MessageRates } from '../../../src/server/broker/message-rates.ts'
import { channelAt, startManaged } from './api.ts'

it('counts messages for queues, the overview and Prometheus, and keeps the totals of a deleted virtual host', async () => {
  const { server, api } = await startManaged({ monitoringPort: 0 })
  await api('PUT vhosts/shop')
  await api('POST definitions/shop', { queues: [{ name: 'orders' }, { name: 'unused' }] })
  const channel = await channelAt(server.port, { virtualHost: 'shop' })
  for (const key of ['orders', 'orders', 'orders', 'nowhere']) channel.publish('', key, 'HHKB')
  await channel.get('orders', true)
  for (const routing_key of ['orders', 'nowhere'])
    await api('POST exchanges/shop/amq.default/publish', { routing_key, payload: '' })
  await api('POST queues/shop/orders/get', { ackmode: 'reject_requeue_true' })
  await channel.call('basic.consume', { queue: 'orders', consumerTag: 'mine' })
  for (const _ of [1, 2, 3]) await channel.message()
  channel.send('basic.ack', { deliveryTag: 3, multiple: true })
  await channel.get('orders', true)

  const both = { deliver: 3, get: 1, get_no_ack: 1, get_empty: 1, deliver_get: 5, redeliver: 1, ack: 2 }
  const [orders, unused] = (await api('GET queues')).body
  expect(orders.message_stats).toMatchObject({
    ...both,
    publish: 4,
    publish_details: { rate: expect.any(Number) },
  })
  expect(unused).not.toHaveProperty('message_stats')
  expect((await api('GET overview')).body.message_stats).toMatchObject({
    ...both,
    ...{ publish: 6, confirm: 1, drop_unroutable: 1, return_unroutable: 1 },
  })
  await api('DELETE vhosts/shop')
  const metrics = await (await fetch(`http://127.0.0.1:${server.monitoringPort}/metrics`)).text()
  for (const [name, count] of Object.entries({ received: 6, routed: 4, delivered: 5, acknowledged: 2 }))
    expect(metrics).toContain(`rabbitmq_global_messages_${name}_total{protocol="amqp091"} ${count}\n`)
})

it('computes a rate from the last two samples', async () => {
  let [nowMs, sample] = [0, () => undefined]
  const after = (_ms, run) => {
    sample = run
    return { cancel() {} }
  }
  const counters = new MessageCounters()
  const hosts = new Map([['/', { counters: new MessageCounters(), queues: new Map([['q', { counters }]]) }]])
  const rates = new MessageRates(
    { clock: { monotonicMs: () => nowMs }, timers: { after } },
    { state: { hosts } },
  )
  const rate = () => rates.of([counters], ({ publish }) => publish)
  const rateAfter = async (ms, messages) => {
    // The task sets its next timer once the run has ended.
    await new Promise(setImmediate)
    nowMs += ms
    counters.publish += messages
    sample()
    return rate()
  }
  counters.publish = 1_000
  rates.start()
  expect([rate(), await rateAfter(5_000, 12), await rateAfter(8_000, 80), await rateAfter(5_000, 0)]).toEqual(
    [0, 2.4, 10, 0],
  )
})
