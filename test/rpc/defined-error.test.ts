import { describe, expect, it } from 'vitest'
import { z } from 'zod'
import {
  type AnyErrorDefinition,
  DefinedError,
  defineError,
  FenbuError,
  type HandlerFailure,
  isFenbuError,
  RemoteError,
  type StandardSchema,
} from '../../src/rpc/index.ts'
import { callFrom, MemoryRegistry, serve } from './fixture.ts'

const Left = z.object({ left: z.number() })
const OutOfStock = defineError('SHOP_OUT_OF_STOCK', { outcome: 'not-executed', data: Left })
const Closed = defineError('SHOP_CLOSED')

interface Shop {
  buy(): Promise<void>
}

/** A shop that fails, as a consumer sees it that knows these errors. */
async function failing(error: () => unknown, errors?: readonly AnyErrorDefinition[]) {
  const registry = new MemoryRegistry()
  const failures: HandlerFailure[] = []
  const server = await serve(registry, { onHandlerFailure: (failure) => failures.push(failure) })
  await server.provide('shop', {
    buy: () => {
      throw error()
    },
  })
  const client = callFrom(registry)
  const shop = client.service<Shop>('shop', errors && { errors })
  return { registry, client, failures, fail: () => shop.buy().catch((reason: unknown) => reason) }
}

describe('an error that a definition makes', () => {
  it('is an error like others, with its code, outcome, data and cause', () => {
    const cause = new Error('the shelf is empty')
    const error = OutOfStock('none left', { left: 0 }, { cause })
    expect(error).toBeInstanceOf(FenbuError)
    expect(isFenbuError(error, 'SHOP_OUT_OF_STOCK')).toBe(true)
    expect(error).toMatchObject({ message: 'none left', outcome: 'not-executed', data: { left: 0 }, cause })
    expect(OutOfStock.is(error)).toBe(true)
    expect(Closed.is(error)).toBe(false)
    expect(Closed('closed')).toMatchObject({ outcome: 'unknown', data: undefined })
  })

  it('is identified by its definition alone, not by its shape', () => {
    const twin = defineError('SHOP_OUT_OF_STOCK', { data: Left })
    expect(twin.is(OutOfStock('none left', { left: 0 }))).toBe(false)
    for (const other of [undefined, null, 'SHOP_OUT_OF_STOCK', { code: 'SHOP_OUT_OF_STOCK' }])
      expect(OutOfStock.is(other)).toBe(false)
  })

  it.each<[string, () => unknown]>([
    ['a lower-case code', () => defineError('shopClosed')],
    ['no code', () => defineError(undefined as never)],
    ['a code of 101 characters', () => defineError('X'.repeat(101))],
    ['an invalid outcome', () => defineError('SHOP_CLOSED', { outcome: 'maybe' as never })],
    ['data that is no schema', () => defineError('SHOP_CLOSED', { data: { left: Number } as never })],
    ['an unknown option', () => defineError('SHOP_CLOSED', { status: 404 } as never)],
    ['an invalid outcome of its own', () => Closed('x', undefined, { outcome: 'maybe' as never })],
  ])('is refused with %s', (_what, define) => {
    expect(define).toThrow(expect.objectContaining({ code: expect.stringMatching(/^OPTION_/) }))
  })
})

describe('a consumer that was handed the definitions', () => {
  it('gets the errors as they were thrown, with the outcome that the definition or the thrower declares', async () => {
    const { fail } = await failing(() => OutOfStock('only 3 left', { left: 3 }), [Closed, OutOfStock])
    const error = await fail()
    if (!OutOfStock.is(error)) throw error
    expect(error.data.left).toBe(3)
    expect(error).toMatchObject({ message: 'only 3 left', outcome: 'not-executed' })
    const other = await failing(() => OutOfStock('gone', { left: 0 }, { outcome: 'executed' }), [OutOfStock])
    expect(await other.fail()).toMatchObject({ outcome: 'executed', data: { left: 0 } })
  })

  it('gets any other error as it came', async () => {
    for (const errors of [[Closed], [], undefined]) {
      const { fail } = await failing(() => OutOfStock('only 3 left', { left: 3 }), errors)
      const error = await fail()
      expect(error).toBeInstanceOf(RemoteError)
      expect(error).toMatchObject({
        code: 'SHOP_OUT_OF_STOCK',
        outcome: 'not-executed',
        details: { left: 3 },
      })
      expect(OutOfStock.is(error)).toBe(false)
    }
  })

  it('does not accept data that its schema rejects, from any sender', async () => {
    for (const details of [undefined, null, { left: 'many' }, { constructor: 'DefinedError' }]) {
      const forged = () => Object.assign(new FenbuError('SHOP_OUT_OF_STOCK', 'unknown', 'x'), { details })
      const error = await (await failing(forged, [OutOfStock])).fail()
      expect(error).toBeInstanceOf(RemoteError)
      expect(OutOfStock.is(error)).toBe(false)
      expect(error).toMatchObject({ code: 'SHOP_OUT_OF_STOCK', details })
    }
  })

  it('looks names up that it was handed, and nothing that every object has', async () => {
    for (const code of ['CONSTRUCTOR', 'SHOP_OUT_OF_STOCK_2', 'ERROR'])
      expect(
        await (await failing(() => new FenbuError(code, 'unknown', 'x'), [OutOfStock])).fail(),
      ).toMatchObject({ code })
  })

  it('waits for a schema that takes time, and survives one that fails', async () => {
    const later = defineError('SHOP_LATER', { data: Left.refine(async ({ left }) => left < 5) })
    const fails = defineError('SHOP_FAILS', { data: schema(() => Promise.reject(new Error('bug'))) })
    const throws = defineError('SHOP_THROWS', {
      data: schema(() => {
        throw new Error('bug')
      }),
    })
    const errors = [later, fails, throws]
    expect(await (await failing(() => later('x', { left: 3 }), errors)).fail()).toBeInstanceOf(DefinedError)
    expect(await (await failing(() => later('x', { left: 7 }), errors)).fail()).toBeInstanceOf(RemoteError)
    expect(await (await failing(() => fails('x', 1), errors)).fail()).toBeInstanceOf(RemoteError)
    expect(await (await failing(() => throws('x', 1), errors)).fail()).toBeInstanceOf(RemoteError)
  })

  it('leaves local errors unchanged', async () => {
    const Unreached = defineError('RPC_NO_INSTANCE')
    const client = callFrom(new MemoryRegistry())
    const error = await client
      .service<Shop>('shop', { errors: [Unreached], timeoutMs: 200 })
      .buy()
      .catch((reason: unknown) => reason)
    expect(Unreached.is(error)).toBe(false)
  })

  it.each<[string, unknown]>([
    ['a code', ['SHOP_CLOSED']],
    ['a class', [FenbuError]],
    ['no list', OutOfStock],
    ['two of one code', [Closed, defineError('SHOP_CLOSED')]],
  ])('must not be handed %s instead', (_what, errors) => {
    const client = callFrom(new MemoryRegistry())
    expect(() => client.service<Shop>('shop', { errors: errors as never })).toThrow(
      expect.objectContaining({ code: 'OPTION_INVALID' }),
    )
  })
})

describe('a provider', () => {
  it('that rethrows the declared error of another provider reports an unknown outcome', async () => {
    const { registry, client } = await failing(() => OutOfStock('only 3 left', { left: 3 }))
    const server = await serve(registry)
    const shop = client.service<Shop>('shop', { errors: [OutOfStock] })
    await server.provide('front', { buy: () => shop.buy() })
    const error = await callFrom(registry)
      .service<Shop>('front', { errors: [OutOfStock] })
      .buy()
      .catch((reason: unknown) => reason)
    expect(OutOfStock.is(error)).toBe(true)
    expect(error).toMatchObject({ outcome: 'unknown', data: { left: 3 } })
  })
})

/** A schema that does anything at all. */
function schema(validate: (value: unknown) => unknown): StandardSchema {
  return { '~standard': { version: 1, vendor: 'test', validate: validate as never } }
}
