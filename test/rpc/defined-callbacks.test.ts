import { describe, expect, expectTypeOf, it } from 'vitest'
import { z } from 'zod'
import { describeService } from '../../src/rpc/core/index.ts'
import { callback, defineService, type HandlerFailure, type ServiceOf } from '../../src/rpc/index.ts'
import { providedService } from '../../src/rpc/server/schema/defined-service.ts'
import { callFrom, MemoryRegistry, serve } from './fixture.ts'

const prices = defineService('price', {
  methods: {
    watch: {
      input: [z.string(), callback({ input: [z.number().positive()], output: z.string().transform(Number) })],
      output: z.array(z.number()),
    },
    tell: { input: [callback({ input: [z.number()] })] },
    look: { input: [z.number(), callback({ optional: true })], output: z.string() },
    any: { input: [z.any()] },
  },
})
type Prices = ServiceOf<(typeof prices)['methods']>

type Handlers = Record<string, (...args: never[]) => unknown>

async function provided(handlers: Handlers) {
  const registry = new MemoryRegistry()
  const failures: HandlerFailure[] = []
  const server = await serve(registry, { onHandlerFailure: (failure) => failures.push(failure) })
  const none = (): void => {}
  await server.provide(prices, { watch: none, tell: none, look: none, any: none, ...handlers } as never)
  const client = callFrom(registry, { timeoutMs: 30_000 })
  return { client, failures, consumer: client.service(prices) }
}

describe('a function that a definition declares', () => {
  it('is called with validated arguments, and the handler gets the output of the result schema', async () => {
    const { consumer } = await provided({
      watch: async (_item: string, ask: (price: number) => Promise<number>) => [await ask(5), await ask(7)],
    })
    const seen: number[] = []
    const answers = await consumer.watch('HHKB键盘', (price) => {
      seen.push(price)
      return `${price * 2}`
    })
    expect([seen, answers]).toEqual([
      [5, 7],
      [10, 14],
    ])
  })

  it('gets no invalid arguments, and the handler gets no invalid result', async () => {
    const found: unknown[] = []
    const { consumer } = await provided({
      watch: async (_item: string, ask: (price: number) => Promise<number>) => {
        for (const price of [-1, 1]) found.push(await ask(price).catch((error: unknown) => error))
        return []
      },
    })
    const seen: unknown[] = []
    await consumer.watch('x', ((price: number) => void seen.push(price)) as never)
    expect(seen).toEqual([1])
    expect(found).toMatchObject(
      [
        { code: 'RPC_CALLBACK_INVALID', outcome: 'not-executed', cause: { message: /^\[0\]: Too small/ } },
        { code: 'RPC_CALLBACK_INVALID', outcome: 'executed', cause: { message: /expected string/ } },
      ].map((error) => ({ ...error, cause: { message: expect.stringMatching(error.cause.message) } })),
    )
  })

  it('is called also by a handler that does not await it, without an unhandled rejection', async () => {
    const { consumer } = await provided({
      tell: async (tell: (price: unknown) => unknown) => {
        for (const price of [1, 'none']) tell(price)
        await tell(2)
      },
    })
    const seen: number[] = []
    await consumer.tell((price) => seen.push(price))
    expect(seen).toEqual([1, 2])
  })

  it('may be missing where the definition says so, and nowhere else', async () => {
    const { client, consumer } = await provided({
      look: (_price: number, answer?: () => unknown) => typeof answer,
    })
    expect(await consumer.look(1)).toBe('undefined')
    expect(await consumer.look(1, () => {})).toBe('function')
    await expect(client.invoke('price', 'tell', [])).rejects.toMatchObject({
      code: 'RPC_CALLBACKS_UNSUPPORTED',
    })
  })

  it('is the only one that crosses: no other schema lets a function pass', async () => {
    const { client } = await provided({})
    for (const [method, args] of [
      ['any', [() => {}]],
      ['watch', [() => {}, () => {}]],
    ] as const)
      await expect(client.invoke('price', method, args)).rejects.toMatchObject({
        code: 'RPC_INPUT_INVALID',
        outcome: 'not-executed',
        message: expect.stringContaining('[0]: A function, which the definition does not declare'),
      })
  })

  it('is a function with types on both sides', () => {
    expectTypeOf<Prices['watch']>().parameters.toEqualTypeOf<
      [string, (price: number) => string | Promise<string>]
    >()
    expectTypeOf<Prices['tell']>().parameters.toEqualTypeOf<[(price: number) => unknown]>()
    expectTypeOf<Prices['look']>().parameters.toEqualTypeOf<[number, ((() => unknown) | undefined)?]>()
    const implementation = {
      watch: async (_item: string, ask: (price: number) => Promise<number>) => [await ask(5)],
      tell: async (tell: (price: number) => Promise<void>) => tell(1),
      look: () => '',
      any: () => {},
    }
    const provide = async () => (await serve(new MemoryRegistry())).provide(prices, implementation)
    expectTypeOf(provide).toBeFunction()
  })

  it('is described by its input and output schemas', () => {
    const none = (): void => {}
    const service = providedService(prices, { watch: none, tell: none, look: none, any: none }, {})
    const watch = describeService(service).methods.find(({ name }) => name === 'watch')
    expect(watch?.input?.[1]).toMatchObject({
      vendor: 'fenbu',
      callback: { input: [{ jsonSchema: { type: 'number' } }], output: { jsonSchema: { type: 'string' } } },
    })
  })

  it('cannot take or return another function, and cannot be the result of a method', () => {
    const inner = callback({})
    expect(() => callback({ input: [inner] })).toThrow('one schema for each argument')
    expect(() => callback({ output: inner })).toThrow('a schema of a value')
    expect(() => defineService('x', { methods: { a: { output: inner } } })).toThrow('only arguments')
  })
})
