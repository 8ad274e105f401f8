import * as v from 'valibot'
import { expectTypeOf, it } from 'vitest'
import { z } from 'zod'
import {
  type Client,
  type DefinedError,
  defineError,
  defineService,
  type ErrorOf,
  type ErrorsOf,
  type ImplementationOf,
  type RpcClient,
  type RpcServer,
  type ServiceOf,
} from '../../src/rpc/index.ts'

const OutOfStock = defineError('SHOP_OUT_OF_STOCK', { data: z.object({ left: z.number() }) })
const Closed = defineError('SHOP_CLOSED', { data: v.object({ until: v.date() }) })
const Unknown = defineError('SHOP_UNKNOWN_ITEM')
const Order = z.object({ id: z.string(), at: z.string().transform((text) => new Date(text)) })

const orders = defineService('order', {
  version: '1.2.0',
  methods: {
    buy: {
      input: [z.string(), v.optional(v.number(), 1), z.string().optional()],
      output: Order,
      errors: [OutOfStock, Closed],
      idempotent: true,
    },
    length: { input: [z.string().transform(Number), z.number()], output: z.number() },
    forget: { input: [v.string()] },
    watch: { input: [z.string()], stream: Order },
  },
})
type Methods = (typeof orders)['methods']
type Orders = ServiceOf<Methods>
type Implementation = ImplementationOf<Methods>

it('a caller passes what schemas take, leaves out what may be undefined at the end, and gets what they give', () => {
  expectTypeOf<Orders['buy']>().parameters.toEqualTypeOf<
    [string, (number | undefined)?, (string | undefined)?]
  >()
  expectTypeOf<Orders['buy']>().returns.resolves.toEqualTypeOf<{ id: string; at: Date }>()
  expectTypeOf<Orders['length']>().parameters.toEqualTypeOf<[string, number]>()
  expectTypeOf<Orders['forget']>().returns.resolves.toEqualTypeOf<void>()
  expectTypeOf<Orders['watch']>().returns.toEqualTypeOf<AsyncIterable<{ id: string; at: Date }>>()
})

it('an implementation gets what schemas give, and returns what they take', () => {
  expectTypeOf<Implementation['buy']>().parameters.toEqualTypeOf<[string, number, string | undefined]>()
  expectTypeOf<Implementation['length']>().parameters.toEqualTypeOf<[number, number]>()
  expectTypeOf<Awaited<ReturnType<Implementation['buy']>>>().toEqualTypeOf<{ id: string; at: string }>()
  expectTypeOf<ReturnType<Implementation['watch']>>().toEqualTypeOf<
    AsyncIterable<{ id: string; at: string }>
  >()
})

it('a proxy of a definition is a client of its service', () => {
  const proxy = (client: RpcClient) => client.service(orders, { timeoutMs: 800 })
  expectTypeOf(proxy).returns.toEqualTypeOf<Client<Orders>>()
  expectTypeOf<keyof Client<Orders>>().toEqualTypeOf<'buy' | 'length' | 'forget' | 'watch' | 'with'>()
})

it('errors are discriminated by their definition, and by their code', () => {
  type Failure = ErrorsOf<Methods['buy']>
  expectTypeOf<Failure>().toEqualTypeOf<
    DefinedError<'SHOP_OUT_OF_STOCK', { left: number }> | DefinedError<'SHOP_CLOSED', { until: Date }>
  >()
  expectTypeOf<ErrorsOf<Methods['forget']>>().toEqualTypeOf<never>()
  expectTypeOf<ErrorOf<typeof Unknown>>().toEqualTypeOf<DefinedError<'SHOP_UNKNOWN_ITEM', undefined>>()
  const check = (error: unknown): void => {
    if (OutOfStock.is(error)) expectTypeOf(error.data.left).toEqualTypeOf<number>()
    if (!orders.declares('buy', error)) return
    if (error.code === 'SHOP_CLOSED') expectTypeOf(error.data).toEqualTypeOf<{ until: Date }>()
    else expectTypeOf(error.data).toEqualTypeOf<{ left: number }>()
    switch (error.code) {
      case 'SHOP_OUT_OF_STOCK':
      case 'SHOP_CLOSED':
        break
      default:
        error satisfies never
    }
  }
  expectTypeOf(check).toBeFunction()
})

it('an error is defined with the type of its data alone, too', () => {
  const Loose = defineError<{ left: number }>('SHOP_OUT_OF_STOCK')
  expectTypeOf<ErrorOf<typeof Loose>>().toEqualTypeOf<DefinedError<string, { left: number }>>()
  const Exact = defineError<{ left: number }, 'SHOP_OUT_OF_STOCK'>('SHOP_OUT_OF_STOCK')
  expectTypeOf<ErrorOf<typeof Exact>>().toEqualTypeOf<DefinedError<'SHOP_OUT_OF_STOCK', { left: number }>>()
})

it('what does not fit does not compile', () => {
  const check = (client: RpcClient, server: RpcServer): void => {
    // @ts-expect-error the data is missing
    void OutOfStock('none left')
    // @ts-expect-error the data is of another type
    void OutOfStock('none left', { left: 'none' })
    void Unknown('no such item')
    const consumer = client.service(orders)
    void consumer.buy('HHKB键盘', 1)
    // @ts-expect-error an item is a text
    void consumer.buy(1)
    // @ts-expect-error both numbers are needed
    void consumer.length('1')
    // @ts-expect-error no such method
    void consumer.sell('x')
    // @ts-expect-error the definition says it
    void client.service(orders, { idempotent: ['buy'] })
    // @ts-expect-error errors are definitions
    void client.service<Orders>('order', { errors: [Error] })
    // @ts-expect-error not a method
    void orders.declares('sell', new Error())

    const good: Implementation = {
      buy: async (item, quantity) => ({ id: item.repeat(quantity), at: '2026-01-01' }),
      length: (a, b) => a + b,
      forget: () => {},
      async *watch(id) {
        yield { id, at: '2026-01-01' }
      },
    }
    void server.provide(orders, good)
    void server.provide(orders, { ...good, buy: (item, quantity = 2) => ({ id: item, at: `${quantity}` }) })
    // @ts-expect-error a method is missing
    void server.provide(orders, { buy: good.buy, length: good.length, watch: good.watch })
    // @ts-expect-error the answer is of another type
    void server.provide(orders, { ...good, length: () => 'long' })
    // @ts-expect-error the definition says it
    void server.provide(orders, good, { methods: ['buy'] })
    // @ts-expect-error a schema is missing
    void defineService('x', { methods: { a: { input: [String] } } })
  }
  expectTypeOf(check).toBeFunction()
})
