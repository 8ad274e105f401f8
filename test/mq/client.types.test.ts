import { describe, expectTypeOf, it } from 'vitest'
import { z } from 'zod'
import { connect, type Queue } from '../../src/mq/index.ts'

interface Order {
  readonly id: string
}

describe('the types of queues and topics', () => {
  const mq = connect('amqp://nowhere')

  it('are those of the bodies, on both sides', () => {
    const orders = mq.queue<Order, number>('orders')
    expectTypeOf(orders.send).parameter(0).toEqualTypeOf<Order>()
    expectTypeOf(orders.request).returns.resolves.toBeNumber()
    expectTypeOf(orders.consume).parameter(0).parameter(0).toEqualTypeOf<Order>()
    expectTypeOf(mq.topic<Order>('order.created').publish).parameter(0).toEqualTypeOf<Order>()
  })

  it('follow from a schema', () => {
    const orders = mq.queue('orders', { schema: z.object({ id: z.string() }) })
    expectTypeOf(orders).toEqualTypeOf<Queue<{ id: string }>>()
  })

  it('let a handler return anything if no reply type is given', () => {
    const seen: Order[] = []
    expectTypeOf((order: Order) => seen.push(order)).toExtend<Parameters<Queue<Order>['consume']>[0]>()
  })
})
