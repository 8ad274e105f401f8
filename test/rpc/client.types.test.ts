import { expectTypeOf, it } from 'vitest'
import type { Call, Client, RpcClient, RpcServer } from '../../src/rpc/index.ts'

interface Order {
  readonly id: string
}

class Orders {
  readonly name = 'orders'
  #count = 0
  private audit(): number {
    return this.#count
  }
  protected check(): boolean {
    return this.audit() > 0
  }
  buy(_item: string, _quantity?: number): Promise<Order> {
    return Promise.resolve({ id: '' })
  }
  count(): number {
    return this.#count
  }
  watch(_id: string): AsyncIterable<Order> {
    throw new Error('never called')
  }
  with(_x: number): number {
    return 1
  }
  toJSON(): string {
    return ''
  }
}

type Remote = Client<Orders>

it('the methods of a service are calls, whether they return promises or values', () => {
  expectTypeOf<Remote['buy']>().parameters.toEqualTypeOf<[_item: string, _quantity?: number | undefined]>()
  expectTypeOf<Remote['buy']>().returns.resolves.toEqualTypeOf<Order>()
  expectTypeOf<Remote['count']>().returns.resolves.toEqualTypeOf<number>()
})

it('a method that streams is iterated', () => {
  expectTypeOf<Remote['watch']>().returns.toEqualTypeOf<AsyncIterable<Order>>()
})

it('private and protected members, fields and local names are not remote', () => {
  expectTypeOf<keyof Remote>().toEqualTypeOf<'buy' | 'count' | 'watch' | 'with'>()
  expectTypeOf<Remote['with']>().returns.toEqualTypeOf<Remote>()
  expectTypeOf<Remote>().not.toHaveProperty('audit')
  expectTypeOf<Remote>().not.toHaveProperty('check')
  expectTypeOf<Remote>().not.toHaveProperty('name')
})

it('wrong arguments and wrong names do not compile', () => {
  const check = (orders: Remote, client: RpcClient, server: RpcServer): void => {
    void orders.buy('HHKB键盘', 1)
    // @ts-expect-error an item is a text
    void orders.buy(1)
    // @ts-expect-error too many arguments
    void orders.buy('x', 1, 2)
    // @ts-expect-error no such method
    void orders.sell('x')
    // @ts-expect-error a proxy cannot be written to
    orders.buy = async () => ({ id: '' })
    void client.service<Orders>('order', { idempotent: ['buy'] })
    // @ts-expect-error not a method of the service
    void client.service<Orders>('order', { idempotent: ['name'] })
    void server.provide('order', new Orders(), { methods: ['buy', 'count'] })
    // @ts-expect-error private means nothing at run time, so it cannot be offered by mistake
    void server.provide('order', new Orders(), { methods: ['audit'] })
    // @ts-expect-error a field is not a method
    void server.provide('order', new Orders(), { methods: ['name'] })
    // @ts-expect-error options of the same shape everywhere
    void orders.with({ timeout: 5 })
  }
  expectTypeOf(check).toBeFunction()
})

it('an interface serves as well as a class, and generic results stay what they are', () => {
  interface Generic {
    pair<A, B>(a: A, b: B): [A, B]
    optional?(x: number): Promise<void>
  }
  expectTypeOf<keyof Client<Generic>>().toEqualTypeOf<'pair' | 'optional' | 'with'>()
  expectTypeOf<Client<Generic>['optional']>().parameters.toEqualTypeOf<[x: number]>()
})

it('a result has no methods, at any depth', () => {
  interface Line {
    readonly sku: string
    note?: string
    total(): number
  }
  type PlainLine = { readonly sku: string; note?: string }
  interface Invoice {
    at: Date
    pdf: Buffer
    link: URL
    lines: Line[]
    bySku: Map<string, Line>
    pair: readonly [Line, number] | null
    parent?: Invoice
    pay(): void
  }
  type Invoices = Client<{ get(): Promise<Invoice>; first(): Line; all(): AsyncIterable<Line> }>
  type Result = Awaited<ReturnType<Invoices['get']>>

  expectTypeOf<Result>().not.toHaveProperty('pay')
  expectTypeOf<NonNullable<Result['parent']>>().not.toHaveProperty('pay')
  expectTypeOf<[Result['at'], Result['pdf'], Result['link']]>().toEqualTypeOf<[Date, Buffer, string]>()
  expectTypeOf<Result['lines']>().toEqualTypeOf<PlainLine[]>()
  expectTypeOf<Result['bySku']>().toEqualTypeOf<Map<string, PlainLine>>()
  expectTypeOf<Result['pair']>().toEqualTypeOf<readonly [PlainLine, number] | null>()
  expectTypeOf<Invoices['first']>().returns.resolves.toEqualTypeOf<PlainLine>()
  expectTypeOf<Invoices['all']>().returns.toEqualTypeOf<AsyncIterable<PlainLine>>()
})

it('a method with a plain result keeps its overloads and type parameters', () => {
  type Json = string | number | null | Json[] | { [key: string]: Json }
  interface Plain {
    get(id: string): Promise<Order>
    get(ids: string[]): Promise<Order[]>
    echo<Value>(value: Value): Promise<Value>
    json(): Promise<Json>
    // biome-ignore lint/suspicious/noExplicitAny: `any` is assignable to a function, but is not a method
    loose(): Promise<{ any: any; unknown: unknown; id: string & { brand: 'id' }; tags: ReadonlySet<string> }>
  }
  expectTypeOf<Client<Plain>['get']>().toEqualTypeOf<Plain['get']>()
  expectTypeOf<Client<Plain>['echo']>().toEqualTypeOf<Plain['echo']>()
  expectTypeOf<Client<Plain>['json']>().toEqualTypeOf<Plain['json']>()
  expectTypeOf<Client<Plain>['loose']>().toEqualTypeOf<Plain['loose']>()
})

it('a generic invocation is a promise of unknown', () => {
  expectTypeOf<RpcClient['invoke']>().returns.toEqualTypeOf<Call<unknown>>()
  expectTypeOf<RpcClient['invoke']>().returns.resolves.toEqualTypeOf<unknown>()
})
