import { describe, expectTypeOf, it } from 'vitest'
import { z } from 'zod'
import {
  connect,
  type JsonForm,
  type JsonQueue,
  type JsonTopic,
  jsonCodec,
  type MessageHandler,
  type Queue,
  type QueueOptions,
  type Topic,
} from '../../src/mq/index.ts'
import type { Outbox } from '../../src/transaction/index.ts'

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

describe('the type of a Date', () => {
  const mq = connect('amqp://nowhere')
  type Sent = { at: Date }
  type Text = { at: string }

  it('is a string for handlers, batches, dead letters and requesters', () => {
    const queue = mq.queue<Sent, Date>('dates', { ordered: true })
    expectTypeOf(queue).toEqualTypeOf<JsonQueue<Sent, Date>>()
    expectTypeOf(queue.send).parameter(0).toEqualTypeOf<Sent>()
    expectTypeOf(queue.consume).parameter(0).toEqualTypeOf<MessageHandler<Text, Date>>()
    expectTypeOf(queue.consumeBatches).parameter(0).parameter(0).items.toEqualTypeOf<Text>()
    expectTypeOf(queue.request).returns.resolves.toBeString()
    expectTypeOf(queue.deadLetters)
      .returns.resolves.items.toHaveProperty('body')
      .toEqualTypeOf<Text | undefined>()

    const topic = mq.topic<Sent>('dates')
    expectTypeOf(topic).toEqualTypeOf<JsonTopic<Sent>>()
    expectTypeOf(topic.subscribe).parameter(1).parameter(0).toEqualTypeOf<Text>()
    expectTypeOf(topic.subscribeBatches).parameter(1).parameter(0).items.toEqualTypeOf<Text>()
  })

  it('is a Date for the outbox', () => {
    const publish = (outbox: Outbox<object>, tx: object) =>
      Promise.all([
        outbox.publish(tx, mq.topic<Sent>('dates'), { at: new Date() }),
        outbox.publish(tx, mq.queue<Sent>('dates'), { at: new Date() }),
      ])
    expectTypeOf(publish).returns.resolves.toHaveProperty('length').toEqualTypeOf<2>()
  })

  it('is a string at any depth', () => {
    interface Tree {
      readonly at?: Date | null
      readonly order: Order
      readonly children: readonly Tree[]
    }
    type Nested = Date | Nested[]
    type Child = JsonForm<Tree>['children'][number]
    expectTypeOf<Child['at']>().toEqualTypeOf<string | null | undefined>()
    expectTypeOf<Child['order']>().toEqualTypeOf<Order>()
    expectTypeOf<string[][]>().toExtend<JsonForm<Nested>>()
    expectTypeOf<JsonForm<[Date, number]>>().toEqualTypeOf<[string, number]>()
    expectTypeOf<JsonForm<Record<string, Date[]>>>().toEqualTypeOf<Record<string, string[]>>()
    expectTypeOf<JsonForm<Sent | Order>>().toEqualTypeOf<Text | Order>()
    expectTypeOf<JsonForm<{ at: Date; data: unknown }>>().toEqualTypeOf<{ at: string; data: unknown }>()
    expectTypeOf(mq.topic<Order | { at?: Date }>('a').subscribe)
      .parameter(1)
      .parameter(0)
      .toEqualTypeOf<Order | { at?: string }>()
  })

  it("is the schema's output, except in a reply", () => {
    const schema = z.object({ at: z.coerce.date() })
    expectTypeOf(mq.queue('dates', { schema }).consume).parameter(0).parameter(0).toEqualTypeOf<Sent>()
    expectTypeOf(mq.topic('dates', { schema }).subscribe).parameter(1).parameter(0).toEqualTypeOf<Sent>()
    expectTypeOf(mq.queue<Sent, Date>('dates', { schema })).toEqualTypeOf<Queue<Sent, Date, Sent, string>>()
    expectTypeOf(mq.topic('lengths', { schema: z.string().transform((text) => text.length) })).toEqualTypeOf<
      Topic<string, number>
    >()
  })

  it('is a Date with another codec', () => {
    const codec = { ...jsonCodec }
    expectTypeOf(mq.queue<Sent, Date>('dates', { codec })).toEqualTypeOf<Queue<Sent, Date>>()
    expectTypeOf(mq.topic<Sent>('dates', { codec })).toEqualTypeOf<Topic<Sent>>()
  })

  it('changes no other type', () => {
    type Json = string | number | null | Json[] | { [key: string]: Json }
    type Term = string | ['and', Term, Term]
    type Mixed = { id: string & { readonly brand: 'id' }; json: Json; term: Term; next?: Mixed } | Order
    // biome-ignore lint/suspicious/noExplicitAny: the type under test
    type Any = any
    expectTypeOf(mq.queue<Mixed>('a').consume).parameter(0).parameter(0).toExtend<Mixed>()
    expectTypeOf(mq.queue<Mixed, Json>('a')).toExtend<Queue<Mixed, Json>>()
    expectTypeOf(mq.queue('a')).toEqualTypeOf<Queue<unknown>>()
    expectTypeOf(mq.queue<void>('a')).toEqualTypeOf<Queue<void>>()
    expectTypeOf(mq.queue<Any>('a').consume).parameter(0).parameter(0).toBeAny()
    expectTypeOf<JsonForm<{ at: Date; data: Any }>['data']>().toBeAny()
  })

  it('leaves generic code its type parameters', () => {
    const queueOf = <Body, Reply>(options?: QueueOptions<Body>): Queue<Body, Reply> => mq.queue('a', options)
    const consume = <Body>(handle: (body: Body) => void) => mq.queue<Body>('a').consume(handle)
    const forward = <Body extends Order>(to: Queue<Body>) =>
      mq.topic<{ data: Body }>('a').subscribe('b', ({ data }) => to.send(data))
    expectTypeOf(queueOf<Order, number>).returns.toEqualTypeOf<Queue<Order, number>>()
    expectTypeOf(consume<Order>).returns.resolves.toHaveProperty('close')
    expectTypeOf(forward<Order>).returns.resolves.toHaveProperty('close')
  })
})
