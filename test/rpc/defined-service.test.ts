import * as v from 'valibot'
import { describe, expect, it } from 'vitest'
import { z } from 'zod'
import {
  currentCall,
  defineError,
  defineService,
  FenbuError,
  type HandlerFailure,
  InputInvalid,
  isFenbuError,
  type RpcClientOptions,
  type ServiceOptions,
  type StandardSchema,
} from '../../src/rpc/index.ts'
import { callFrom, gate, MemoryRegistry, serve } from './fixture.ts'

const OutOfStock = defineError('SHOP_OUT_OF_STOCK', {
  outcome: 'not-executed',
  data: z.object({ left: z.number() }),
})
const Order = z.object({ id: z.string(), item: z.string(), quantity: z.number() })

const orders = defineService('order', {
  version: '1.2.0',
  methods: {
    buy: {
      input: [z.string().min(1), z.number().int().positive().optional()],
      output: Order,
      errors: [OutOfStock],
      idempotent: true,
    },
    forget: { input: [v.object({ id: v.string() })] },
    none: {},
  },
})

type Handlers = Record<string, (...args: never[]) => unknown>

/** The service with handlers that may do what their types forbid. */
async function provided(handlers: Handlers, options: Partial<RpcClientOptions> = {}) {
  const registry = new MemoryRegistry()
  const failures: HandlerFailure[] = []
  const server = await serve(registry, { onHandlerFailure: (failure) => failures.push(failure) })
  const calls: unknown[][] = []
  const noted = (...args: unknown[]): unknown => calls.push(args)
  const implementation = { buy: noted, forget: noted, none: noted, ...handlers }
  await server.provide(orders, implementation as never)
  const client = callFrom(registry, options)
  return { registry, server, failures, calls, client, consumer: client.service(orders) }
}

const caught = (call: Promise<unknown>): Promise<unknown> =>
  call.then(
    (value) => expect.fail(`answered ${JSON.stringify(value)}`),
    (error: unknown) => error,
  )

describe.each(['messagepack', 'json'] as const)('a service that schemas define, over %s', (codec) => {
  it('is called like any other', async () => {
    const { consumer } = await provided(
      { buy: (item: string, quantity = 1) => ({ id: 'order-1', item, quantity }) },
      { codec },
    )
    expect(await consumer.buy('HHKB键盘')).toEqual({ id: 'order-1', item: 'HHKB键盘', quantity: 1 })
    expect(await consumer.buy('HHKB键盘', 3)).toEqual({ id: 'order-1', item: 'HHKB键盘', quantity: 3 })
  })

  it('refuses arguments that do not fit, with their paths, before its method', async () => {
    const { client, calls } = await provided({}, { codec })
    const error = await caught(client.service(orders).buy(5 as never, -1))
    expect(InputInvalid.is(error)).toBe(true)
    expect(error).toMatchObject({
      code: 'RPC_INPUT_INVALID',
      outcome: 'not-executed',
      message: expect.stringMatching(/^invalid arguments for order\.buy: \[0\]: .*string.*; \[1\]: /),
      data: { issues: [{ path: [0] }, { path: [1] }] },
    })
    const nested = await caught(client.invoke('order', 'forget', [{ id: { secret: 1 } }]))
    expect(nested).toMatchObject({
      code: 'RPC_INPUT_INVALID',
      outcome: 'not-executed',
      details: { issues: [{ path: [0, 'id'], message: expect.stringContaining('Expected string') }] },
    })
    expect(calls).toEqual([])
  })

  it('does not send an invalid result, and reports that the method ran', async () => {
    const { consumer, failures } = await provided(
      { buy: () => ({ id: 'order-1', item: 7, quantity: 'password 1234' }) },
      { codec },
    )
    const error = await caught(consumer.buy('x'))
    expect(error).toMatchObject({ code: 'RPC_OUTPUT_INVALID', outcome: 'executed', details: undefined })
    expect((error as Error).message).not.toMatch(/item|quantity|1234|number/)
    expect(failures).toMatchObject([
      { service: 'order', method: 'buy', error: { issues: [{ path: ['item'] }, { path: ['quantity'] }] } },
    ])
    expect((error as Error).message).toContain(failures[0]!.id)
  })

  it('deserializes the errors that it declares, with their data', async () => {
    const { consumer } = await provided(
      {
        buy: () => {
          throw OutOfStock('only 3 left', { left: 3 })
        },
      },
      { codec },
    )
    const error = await caught(consumer.buy('x'))
    expect(orders.declares('buy', error)).toBe(true)
    expect(orders.declares('forget', error)).toBe(false)
    expect(OutOfStock.is(error)).toBe(true)
    expect(error).toMatchObject({ outcome: 'not-executed', message: 'only 3 left', data: { left: 3 } })
    expect(isFenbuError(error, 'SHOP_OUT_OF_STOCK')).toBe(true)
  })
})

describe('the boundary of a service', () => {
  it('gives its methods what schemas make of arguments, and callers what they make of answers', async () => {
    const tidy = defineService('tidy', {
      methods: {
        length: {
          input: [z.string().trim(), v.optional(v.pipe(v.string(), v.transform(Number)), '1')],
          output: z.object({ length: z.number() }).transform(({ length }) => `length ${length}`),
        },
        // Fields that a schema does not name are removed.
        strip: { input: [z.object({ a: z.number() })], output: z.object({ b: z.number() }) },
      },
    })
    const registry = new MemoryRegistry()
    const server = await serve(registry)
    const seen: unknown[] = []
    await server.provide(tidy, {
      length: (text, times) => ({ length: text.length * times }),
      strip: (record) => {
        seen.push(record)
        return { b: 2, password: '1234' }
      },
    })
    const consumer = callFrom(registry).service(tidy)
    expect(await consumer.length('  ab ', '3')).toBe('length 6')
    expect(await consumer.length('ab')).toBe('length 2')
    expect(await consumer.strip({ a: 1, admin: true } as never)).toEqual({ b: 2 })
    expect(seen).toEqual([{ a: 1 }])
  })

  it('lets no undefined argument or result through', async () => {
    const { client, calls } = await provided({ none: (...args: unknown[]) => args.length || 'internal' })
    expect(await client.invoke('order', 'none')).toBe(undefined)
    expect(await caught(client.invoke('order', 'none', [1]))).toMatchObject({
      code: 'RPC_INPUT_INVALID',
      details: { issues: [{ path: [0], message: 'Takes at most 0 arguments' }] },
    })
    expect(await caught(client.invoke('order', 'buy', ['x', 1, 'more']))).toMatchObject({
      code: 'RPC_INPUT_INVALID',
    })
    expect(calls).toEqual([])
  })

  it('waits for schemas that take time, in order, and keeps the call current meanwhile', async () => {
    const known = z.string().refine(async (item) => {
      await Promise.resolve()
      return item === currentCall().metadata['known']
    }, 'Unknown item')
    const later = v.pipeAsync(
      v.number(),
      v.checkAsync(async (n) => Promise.resolve(n < 10), 'Too many'),
    )
    const slow = defineService('slow', { methods: { buy: { input: [known, later], output: later } } })
    const registry = new MemoryRegistry()
    const server = await serve(registry, { onHandlerFailure: () => {} })
    await server.provide(slow, { buy: (_item, n) => n * 3 })
    const consumer = callFrom(registry).service(slow, { metadata: { known: 'HHKB' } })
    expect(await consumer.buy('HHKB', 3)).toBe(9)
    expect(await caught(consumer.buy('other', 11))).toMatchObject({
      data: {
        issues: [
          { path: [0], message: 'Unknown item' },
          { path: [1], message: 'Too many' },
        ],
      },
    })
    expect(await caught(consumer.buy('HHKB', 5))).toMatchObject({
      code: 'RPC_OUTPUT_INVALID',
      outcome: 'executed',
    })
  })

  it('runs nothing for a caller who gave up while a schema was waiting', async () => {
    const asked = gate()
    const answer = gate<{ value: unknown }>()
    const waiting = schema(() => {
      asked.open()
      return answer.opened
    })
    const slow = defineService('slow', { methods: { buy: { input: [waiting] }, next: {} } })
    const registry = new MemoryRegistry()
    const server = await serve(registry)
    const ran: string[] = []
    const aborted = gate()
    await server.provide(slow, { buy: () => void ran.push('buy'), next: () => aborted.open() })
    const consumer = callFrom(registry).service(slow)
    const controller = new AbortController()
    const call = caught(consumer.with({ signal: controller.signal }).buy('x'))
    await asked.opened
    controller.abort(new Error('gave up'))
    await call
    // The cancellation travels before this call on the same connection.
    await consumer.next()
    await aborted.opened
    answer.open({ value: 'x' })
    while (server.inFlight > 0) await new Promise(setImmediate)
    expect(ran).toEqual([])
  })

  it('lists no more issues than fit, and no more of each', async () => {
    const many = schema(() => ({
      issues: Array.from({ length: 1000 }, () => ({
        message: 'm'.repeat(10_000),
        path: Array.from({ length: 100 }, (_, i) => (i % 2 ? { key: 'k'.repeat(1000) } : Symbol('s'))),
      })),
    }))
    const picky = defineService('picky', { methods: { any: { input: [many, many] } } })
    const registry = new MemoryRegistry()
    await (await serve(registry)).provide(picky, { any: () => {} })
    const error = await caught(callFrom(registry).service(picky).any(1, 2))
    if (!InputInvalid.is(error)) throw error
    expect(error.data.issues).toHaveLength(16)
    expect(error.data.issues[0]!.message).toHaveLength(200)
    expect(error.data.issues[0]!.path).toHaveLength(16)
    expect(error.data.issues[0]!.path.slice(0, 3)).toEqual([0, 'Symbol(s)', 'k'.repeat(200)])
    expect(error.message).toHaveLength(4096)
  })

  it('fails the call if a schema itself throws or rejects', async () => {
    const throws = schema(() => {
      throw new Error('schema bug 1234')
    })
    const rejects = schema(() => Promise.reject(new Error('schema bug 1234')))
    const thenable = schema(() => promiseOfAnotherMake({ issues: [] }))
    const broken = defineService('broken', {
      methods: {
        in: { input: [throws] },
        inLater: { input: [rejects] },
        inThenable: { input: [thenable] },
        out: { output: throws },
        outLater: { output: rejects },
      },
    })
    const registry = new MemoryRegistry()
    const failures: HandlerFailure[] = []
    const server = await serve(registry, { onHandlerFailure: (failure) => failures.push(failure) })
    let ran = 0
    const run = (): number => ++ran
    await server.provide(broken, { in: run, inLater: run, inThenable: run, out: run, outLater: run } as never)
    const consumer = callFrom(registry).service(broken)
    expect(await caught(consumer.in(1))).toMatchObject({ code: 'RPC_INTERNAL' })
    expect(await caught(consumer.inLater(1))).toMatchObject({ code: 'RPC_INTERNAL' })
    expect(await caught(consumer.inThenable(1))).toMatchObject({ data: { issues: [{ message: 'Refused' }] } })
    expect(ran).toBe(0)
    for (const call of [consumer.out(), consumer.outLater()])
      expect(await caught(call)).toMatchObject({ code: 'RPC_OUTPUT_INVALID', outcome: 'executed' })
    expect(ran).toBe(2)
    expect(failures).toHaveLength(4)
  })

  it('does not change how undeclared errors are sent', async () => {
    const { consumer, failures } = await provided({
      buy: () => {
        throw new FenbuError('SHOP_CLOSED', 'not-executed', 'come back tomorrow')
      },
      forget: async () => {
        throw new Error('password 1234')
      },
    })
    expect(await caught(consumer.buy('x'))).toMatchObject({ code: 'SHOP_CLOSED', outcome: 'unknown' })
    expect(await caught(consumer.forget({ id: 'x' }))).toMatchObject({ code: 'RPC_INTERNAL' })
    expect(failures).toHaveLength(1)
  })
})

describe('a method that streams', () => {
  const Status = z.object({ state: z.string(), at: z.number().default(0) })
  const watching = defineService('watching', {
    methods: { watch: { input: [z.string()], stream: Status, errors: [OutOfStock] } },
  })

  async function streaming(watch: (id: string) => unknown) {
    const registry = new MemoryRegistry()
    const failures: HandlerFailure[] = []
    const server = await serve(registry, { onHandlerFailure: (failure) => failures.push(failure) })
    await server.provide(watching, { watch } as never)
    const client = callFrom(registry)
    const received: unknown[] = []
    const read = async (service = watching): Promise<void> => {
      for await (const status of client.service(service).watch('order-1')) received.push(status)
    }
    return { server, client, failures, received, read }
  }

  it('sends what its schema makes of each message', async () => {
    const { received, read } = await streaming(async function* (id) {
      yield { state: `${id} paid`, password: '1234' }
      yield { state: 'sent', at: 5, bytes: 1 }
    })
    await read()
    expect(received).toEqual([
      { state: 'order-1 paid', at: 0 },
      { state: 'sent', at: 5 },
    ])
  })

  it('ends at the first invalid message, which is not sent, and closes its source', async () => {
    const ended = gate()
    const { server, failures, received, read } = await streaming(async function* () {
      try {
        yield { state: 'paid' }
        yield { state: 1234 }
        yield { state: 'never' }
      } finally {
        ended.open()
      }
    })
    const error = await caught(read())
    expect(error).toMatchObject({ code: 'RPC_OUTPUT_INVALID', outcome: 'executed', details: undefined })
    expect((error as Error).message).not.toContain('1234')
    expect(received).toEqual([{ state: 'paid', at: 0 }])
    await ended.opened
    expect(failures).toMatchObject([{ error: { issues: [{ path: ['state'] }] } }])
    expect(server.inFlight).toBe(0)
  })

  it('fails with its declared errors, also in the middle', async () => {
    const { received, read } = await streaming(async function* () {
      yield { state: 'paid' }
      throw OutOfStock('none left', { left: 0 })
    })
    const error = await caught(read())
    expect(OutOfStock.is(error)).toBe(true)
    expect(error).toMatchObject({ data: { left: 0 } })
    expect(received).toHaveLength(1)
  })

  it('must answer with a stream, at once or later', async () => {
    const one = await streaming(() => ({ state: 'paid' }))
    expect(await caught(one.read())).toMatchObject({ code: 'RPC_OUTPUT_INVALID', outcome: 'executed' })
    const later = await streaming(async () => [{ state: 'paid' }].values())
    expect(await caught(later.read())).toMatchObject({ code: 'RPC_OUTPUT_INVALID' })
    const good = await streaming(async () =>
      (async function* () {
        yield { state: 'paid' }
      })(),
    )
    await good.read()
    expect(good.received).toHaveLength(1)
  })

  it('may hand on the stream of another service, which is checked as well', async () => {
    const { client, server, received, read } = await streaming(() => client.invoke('inner', 'watch'))
    await server.provide('inner', {
      async *watch() {
        yield { state: 'paid' }
        yield { state: 5 }
      },
    })
    expect(await caught(read())).toMatchObject({ code: 'RPC_OUTPUT_INVALID' })
    expect(received).toEqual([{ state: 'paid', at: 0 }])
  })

  it('is closed at once when its caller leaves, even while it waits for its next message', async () => {
    const asked = gate()
    const left = gate()
    const { read, server, client } = await streaming(() => ({
      [Symbol.asyncIterator]: () => {
        let first = true
        return {
          next: () => {
            if (first) {
              first = false
              return Promise.resolve({ done: false, value: { state: 'paid' } })
            }
            asked.open()
            return left.opened.then(() => ({ done: true, value: undefined }))
          },
          return: () => {
            left.open()
            return Promise.resolve({ done: true, value: undefined })
          },
        }
      },
    }))
    expect(read).toBeTypeOf('function')
    for await (const status of client.service(watching).watch('order-1')) {
      expect(status).toEqual({ state: 'paid', at: 0 })
      await asked.opened
      break
    }
    await left.opened
    while (server.inFlight > 0) await new Promise(setImmediate)
  })

  it('carries big integers, dates, maps, sets and bytes in its messages', async () => {
    const message = [
      2n ** 70n,
      new Date(-1),
      new Map([[new Set([1]), Uint8Array.of(0)]]),
      new Uint8Array(0),
      -0,
    ]
    const any = defineService('any', { methods: { watch: { stream: z.array(z.unknown()) } } })
    const registry = new MemoryRegistry()
    const server = await serve(registry)
    await server.provide(any, {
      async *watch() {
        yield message
        yield []
      },
    })
    const received: unknown[] = []
    for await (const each of callFrom(registry).service(any).watch()) received.push(each)
    expect(received).toEqual([message, []])
  })
})

describe('a definition', () => {
  it('gives providers their version and their idempotent methods', async () => {
    const { registry } = await provided({})
    expect(registry.watch('order').current?.instances).toMatchObject([
      { version: '1.2.0', metadata: { idempotent: 'buy' } },
    ])
  })

  it('is called in compatible versions, unless the consumer says otherwise', async () => {
    const registry = new MemoryRegistry()
    const server = await serve(registry)
    const at = (version: string) =>
      defineService('versions', { version, methods: { version: { output: z.string() } } })
    for (const version of ['1.1.0', '1.4.0', '2.0.0', '2.1.0-rc.1'])
      await server.provide(at(version), { version: () => version })
    const client = callFrom(registry)
    const answers = (version: string, options = {}) => {
      const consumer = client.service(at(version), options)
      return Promise.all([1, 2, 3, 4].map(() => consumer.version()))
    }
    expect(new Set(await answers('1.2.0'))).toEqual(new Set(['1.4.0']))
    expect(new Set(await answers('1.2.0', { version: '2' }))).toEqual(new Set(['2.0.0']))
    expect(new Set(await answers('2.1.0-rc.1'))).toEqual(new Set(['2.1.0-rc.1']))
  })

  it('needs every method of its implementation, which may be a class', async () => {
    const server = await serve(undefined)
    await expect(server.provide(orders, { buy: () => {} } as never)).rejects.toMatchObject({
      code: 'RPC_METHODS_INVALID',
    })
    class Orders {
      readonly #id = 'order-1'
      buy(item: string, quantity = 1) {
        return { id: this.#id, item, quantity }
      }
      forget() {}
      none() {}
    }
    await server.provide(orders, new Orders())
  })

  it.each<[string, unknown, string]>([
    ['no methods', { methods: {} }, 'RPC_METHODS_INVALID'],
    ['no object of methods', { methods: undefined }, 'OPTION_INVALID'],
    ['an invalid version', { version: '1', methods: { a: {} } }, 'OPTION_INVALID'],
    ['an unknown option', { methods: { a: {} }, group: 'x' }, 'OPTION_UNKNOWN'],
    ['a misspelled option of a method', { methods: { a: { idempotant: true } } }, 'OPTION_UNKNOWN'],
    ['a name that proxies keep', { methods: { with: {} } }, 'RPC_METHODS_INVALID'],
    ['a name that every object has', { methods: { toString: {} } }, 'RPC_METHODS_INVALID'],
    ['one schema for all arguments', { methods: { a: { input: z.string() } } }, 'OPTION_INVALID'],
    ['an argument without a schema', { methods: { a: { input: [String] } } }, 'OPTION_INVALID'],
    ['an answer without a schema', { methods: { a: { output: { type: 'string' } } } }, 'OPTION_INVALID'],
    ['an answer and a stream', { methods: { a: { output: Order, stream: Order } } }, 'RPC_METHODS_INVALID'],
    ['an error without a definition', { methods: { a: { errors: [FenbuError] } } }, 'OPTION_INVALID'],
    [
      'two definitions of one code',
      { methods: { a: { errors: [OutOfStock] }, b: { errors: [defineError('SHOP_OUT_OF_STOCK')] } } },
      'OPTION_INVALID',
    ],
  ])('with %s is refused', (_what, options, code) => {
    expect(() => defineService('wrong', options as never)).toThrow(expect.objectContaining({ code }))
  })

  it('leaves no room for options that it decides itself', async () => {
    const { server, client } = await provided({})
    const options = { version: '1.0.0' } as never
    await expect(server.provide(orders, {} as never, options)).rejects.toMatchObject({
      code: 'OPTION_UNKNOWN',
    })
    expect(() => client.service(orders, { idempotent: [] } as ServiceOptions)).toThrow('idempotent')
  })
})

/** A schema that does anything at all. */
function schema(validate: (value: unknown) => unknown): StandardSchema {
  return { '~standard': { version: 1, vendor: 'test', validate: validate as never } }
}

function promiseOfAnotherMake(result: unknown): unknown {
  return Object.fromEntries([['then', (take: (result: unknown) => void) => take(result)]])
}
