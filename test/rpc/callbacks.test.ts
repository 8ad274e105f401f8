import { AsyncLocalStorage } from 'node:async_hooks'
import { describe, expect, expectTypeOf, it, onTestFinished } from 'vitest'
import {
  type Client,
  currentCall,
  DefinedError,
  defineError,
  type RpcClientOptions,
  type RpcServerOptions,
} from '../../src/rpc/index.ts'
import { callFrom, gate, MemoryRegistry, serve } from './fixture.ts'
import { VirtualPair } from './virtual-pair.ts'

type OnPrice = (price: number) => Promise<void> | void

interface Market {
  watchPrice(item: string, onPrice: OnPrice): Promise<number>
  ask(question: unknown, answer: (question: unknown) => unknown, other?: () => unknown): Promise<unknown>
  follow(item: string, onPrice: OnPrice): AsyncIterable<string>
}

const PRICES = [99.5, 98, 101.25]

class Shop {
  async watchPrice(_item: string, onPrice: OnPrice): Promise<number> {
    for (const price of PRICES) await onPrice(price)
    return PRICES.length
  }
  async ask(question: unknown, answer: (question: unknown) => unknown, other?: () => unknown) {
    return other === undefined ? answer(question) : [await answer(question), await other()]
  }
  async *follow(item: string, onPrice: OnPrice) {
    yield `begin ${item}`
    for (const price of PRICES) await onPrice(price)
    yield 'end'
  }
}

const METHODS = ['watchPrice', 'ask', 'follow'] as const

async function market(server: RpcServerOptions = {}, client: Partial<RpcClientOptions> = {}) {
  const registry = new MemoryRegistry()
  const opened = await serve(registry, server)
  await opened.provide('market', new Shop(), { methods: METHODS })
  const caller = callFrom(registry, { timeoutMs: 30_000, ...client })
  return { server: opened, registry, client: caller, market: caller.service<Market>('market') }
}

/** One method of one service, and its caller. */
async function one<T extends object>(service: T, client: Partial<RpcClientOptions> = {}) {
  const registry = new MemoryRegistry()
  const server = await serve(registry, { onHandlerFailure: () => {} })
  await server.provide('one', service)
  const caller = callFrom(registry, { timeoutMs: 30_000, ...client })
  return { server, registry, client: caller, service: caller.service<T>('one') }
}

async function codeOf(promise: unknown): Promise<string> {
  try {
    await promise
    return 'ok'
  } catch (error) {
    return (error as { code: string }).code
  }
}

describe.each(['messagepack', 'json'] as const)(
  'a function among the arguments of a call, in %s',
  (codec) => {
    it('is called where it is, with what the handler gives it, before the call is answered', async () => {
      const { market: remote } = await market({}, { codec })
      const seen: number[] = []
      expect(await remote.watchPrice('HHKB', (price) => void seen.push(price))).toBe(3)
      expect(seen).toEqual(PRICES)
    })

    it('gives the handler what it returns, at once or later, and any value that crosses', async () => {
      const { market: remote } = await market({}, { codec })
      expect(await remote.ask(2, (n) => (n as number) * 21)).toBe(42)
      expect(await remote.ask({ a: [1] }, async (value) => ({ value }))).toEqual({ value: { a: [1] } })
      expect(await remote.ask(null, () => undefined)).toBe(codec === 'json' ? null : undefined)
      expect(
        await remote.ask(
          1,
          () => 'first',
          async () => 'second',
        ),
      ).toEqual(['first', 'second'])
    })

    it('may be called for as long as a stream of the call lives', async () => {
      const { market: remote } = await market({}, { codec })
      const [prices, messages]: [number[], string[]] = [[], []]
      for await (const message of remote.follow('HHKB', (price) => void prices.push(price)))
        messages.push(message)
      expect([prices, messages]).toEqual([PRICES, ['begin HHKB', 'end']])
    })
  },
)

describe('a callback', () => {
  const Gone = defineError<{ left: number }>('SHOP_GONE', { outcome: 'not-executed' })

  it('that throws sends code, outcome and data, and the caller gets the error back with its type', async () => {
    let heard: unknown
    const { client } = await one({
      async ask(answer: () => Promise<void>) {
        try {
          await answer()
        } catch (error) {
          heard = error
          throw error
        }
      },
    })
    const remote = client.service<{ ask(answer: () => void): Promise<void> }>('one', { errors: [Gone] })
    const call = remote.ask(() => {
      throw Gone('only 3 left', { left: 3 })
    })
    await expect(call).rejects.toSatisfy((error) => Gone.is(error) && error.data.left === 3)
    expect(heard).not.toBeInstanceOf(DefinedError)
    expect(heard).toMatchObject({
      code: 'SHOP_GONE',
      outcome: 'not-executed',
      message: 'only 3 left',
      details: { left: 3 },
    })
  })

  it('that throws anything but a FenbuError keeps it in the calling process, which goes on', async () => {
    const warnings: Error[] = []
    const listen = (warning: Error): void => void warnings.push(warning)
    process.on('warning', listen)
    onTestFinished(() => void process.off('warning', listen))
    const { market: remote } = await market()
    const looksBack = new Proxy(new Error('x'), {
      get() {
        throw new Error('do not look')
      },
    })
    const unspeakable = Object.assign(new Error('x'), { name: 'FenbuError', code: 'BAD' })
    Object.defineProperty(unspeakable, 'message', {
      get() {
        throw new Error('do not look')
      },
    })
    const thrown: unknown[] = [
      new Error('secret'),
      'text',
      undefined,
      null,
      7n,
      Symbol('s'),
      looksBack,
      unspeakable,
    ]
    for (const what of thrown)
      expect(
        await codeOf(
          remote.ask(0, () => {
            throw what
          }),
        ),
      ).toBe('RPC_CALLBACK_FAILED')
    expect(await codeOf(remote.ask(0, () => Promise.reject(new Error('secret'))))).toBe('RPC_CALLBACK_FAILED')
    const oddThenable = Object.defineProperty({}, 'then', {
      get() {
        throw new Error('no')
      },
    })
    expect(await codeOf(remote.ask(0, () => oddThenable))).toBe('RPC_CALLBACK_FAILED')
    await expect
      .poll(() => warnings.filter(({ name }) => name === 'FenbuCallbackFailure').length)
      .toBe(thrown.length + 2)
    await expect(
      remote.ask(0, () => {
        throw new Error('secret')
      }),
    ).rejects.toThrow(
      /^a function that was passed to market.ask failed in the caller's process \(id [0-9a-f]{8}\)$/,
    )
  })

  it('whose result cannot be encoded or is too large fails', async () => {
    const { market: remote } = await market()
    await expect(remote.ask(0, () => () => {})).rejects.toMatchObject({ code: 'RPC_VALUE_UNENCODABLE' })
    await expect(remote.ask(0, () => 'x'.repeat(70_000))).rejects.toMatchObject({
      code: 'RPC_PAYLOAD_TOO_LARGE',
    })
    expect(await remote.ask(0, () => 'x'.repeat(60_000))).toHaveLength(60_000)
  })

  it('whose arguments are too large fails in the handler, and is not called', async () => {
    const { market: remote } = await market()
    let ran = 0
    await expect(remote.ask('x'.repeat(70_000), () => ran++)).rejects.toMatchObject({
      code: 'RPC_PAYLOAD_TOO_LARGE',
      message: expect.stringContaining('65536'),
    })
    expect(ran).toBe(0)
  })

  it('runs in the async context in which its caller made the call', async () => {
    const { market: remote } = await market()
    const storage = new AsyncLocalStorage<string>()
    const asked = storage.run('order 7', () => remote.ask(0, () => storage.getStore() ?? 'nothing'))
    expect(await asked).toBe('order 7')
    const { service } = await one({
      outer: (text: string) => remote.ask(text, () => currentCall().method),
    })
    expect(await service.outer('x')).toBe('outer')
  })
})

describe('a callback ends with its call', () => {
  it('later use rejects, without an unhandled rejection in a handler that does not await it', async () => {
    const unhandled: unknown[] = []
    const listen = (error: unknown): void => void unhandled.push(error)
    process.on('unhandledRejection', listen)
    onTestFinished(() => void process.off('unhandledRejection', listen))
    let kept: OnPrice | undefined
    let outstanding: Promise<string> | undefined
    const { service } = await one({
      keep(onPrice: OnPrice) {
        kept = onPrice
        outstanding = codeOf(onPrice(1))
        // Not awaited, and never answered.
        void onPrice(2)
        return 'kept'
      },
    })
    expect(await service.keep(() => new Promise<void>(() => {}))).toBe('kept')
    expect(await outstanding).toBe('RPC_CALLBACK_ENDED')
    await expect(kept!(3)).rejects.toMatchObject({
      code: 'RPC_CALLBACK_ENDED',
      outcome: 'not-executed',
      message: expect.stringContaining('argument 1 of one.keep'),
    })
    void kept!(4)
    expect(await service.keep(() => {})).toBe('kept')
    expect(unhandled).toEqual([])
  })

  it('cancelling the call rejects pending callbacks', async () => {
    const [called, ended] = [gate(), gate<string>()]
    const { service } = await one({
      async hold(onPrice: OnPrice) {
        ended.open(await codeOf(onPrice(1)))
      },
    })
    const controller = new AbortController()
    const call = service.with({ signal: controller.signal }).hold(() => {
      called.open()
      return new Promise<void>(() => {})
    })
    await called.opened
    controller.abort(new Error('enough'))
    await expect(call).rejects.toThrow('enough')
    expect(await ended.opened).toBe('RPC_CANCELLED')
  })

  it('the deadline and the loss of the connection reject pending callbacks', async () => {
    const codes: string[] = []
    let reached = false
    const [late, lost, called] = [gate(), gate(), gate()]
    const { service, client } = await one({
      async hold(onPrice: OnPrice) {
        reached = true
        codes.push(await codeOf(onPrice(1)))
        late.open()
      },
      async other(onPrice: OnPrice) {
        codes.push(await codeOf(onPrice(1)))
        lost.open()
      },
    })
    const never = (): Promise<void> => new Promise<void>(() => {})
    // Double the timeout until the call reaches the handler.
    for (let timeoutMs = 100; codes.length === 0 && !reached; timeoutMs *= 2)
      await expect(service.with({ timeoutMs }).hold(never)).rejects.toMatchObject({
        code: 'RPC_DEADLINE_EXCEEDED',
      })
    await late.opened
    const other = service.other(() => {
      called.open()
      return never()
    })
    other.catch(() => {})
    await called.opened
    await client.close({ timeoutMs: 0 })
    await lost.opened
    expect(codes[0]).toBe('RPC_DEADLINE_EXCEEDED')
    expect(codes[1]).toBe('RPC_CONNECTION_LOST')
  })
})

describe('the number of pending callbacks', () => {
  it('is bounded for each call: a handler that exceeds it gets an error', async () => {
    const release = gate()
    const { service } = await one({
      async flood(onPrice: (n: number) => Promise<unknown>) {
        const codes = Array.from({ length: 70 }, (_, n) => codeOf(onPrice(n)))
        const refused = await Promise.all(codes.slice(64))
        void onPrice(99).catch(() => {})
        await onPrice(-1).catch(() => {})
        release.open()
        return [...refused, ...(await Promise.all(codes.slice(0, 64)))]
      },
    })
    const codes = await service.flood(async () => {
      await release.opened
    })
    expect(codes.slice(0, 6)).toEqual(new Array(6).fill('RPC_CALLBACK_LIMIT'))
    expect(codes.slice(6)).toEqual(new Array(64).fill('ok'))
  })

  it('is bounded for all calls of a connection, and free again when they end', async () => {
    const release = gate()
    let refused = 0
    const { service } = await one({
      async some(onPrice: () => Promise<void>) {
        const codes = await Promise.all(Array.from({ length: 60 }, () => codeOf(onPrice())))
        refused += codes.filter((code) => code === 'RPC_CALLBACK_LIMIT').length
        return codes.length
      },
      async more(onPrice: () => Promise<void> | void) {
        const code = await codeOf(onPrice())
        release.open()
        return code
      },
    })
    const wait = (): Promise<void> => release.opened
    const calls = Array.from({ length: 9 }, () => service.some(wait))
    expect(await service.more(wait)).toBe('RPC_CALLBACK_LIMIT')
    await Promise.all(calls)
    expect(refused).toBe(9 * 60 - 512)
    expect(await service.more(() => {})).toBe('ok')
  })

  it('holds up no other call, large as the callbacks may be', async () => {
    const { service } = await one({
      async large(answer: (text: string) => Promise<string> | string) {
        const texts = Array.from({ length: 32 }, () => 'x'.repeat(60_000))
        return (await Promise.all(texts.map((text) => answer(text)))).length
      },
      small: () => 'small',
    })
    const large = service.large((text) => text)
    expect(await service.small()).toBe('small')
    expect(await large).toBe(32)
  })
})

describe('a call that brings functions', () => {
  it('is refused with what to do where one lies inside of another value', async () => {
    const { client } = await market()
    await expect(client.invoke('market', 'ask', [{ onPrice: () => {} }])).rejects.toMatchObject({
      code: 'RPC_VALUE_UNENCODABLE',
      outcome: 'not-executed',
      message: expect.stringContaining('only as a top-level argument'),
    })
    const many = Array.from({ length: 17 }, () => () => {})
    await expect(client.invoke('market', 'ask', many)).rejects.toMatchObject({
      code: 'RPC_VALUE_UNENCODABLE',
    })
  })

  it('may be long, and compressed', async () => {
    const { market: remote } = await market({ compression: {} }, { compression: {} })
    for (const lines of [1, 1_000, 50_000]) {
      const item = Array.from({ length: lines }, (_, i) => `line ${i}`).join()
      const seen: number[] = []
      expect(await remote.watchPrice(item, (price) => void seen.push(price))).toBe(3)
      expect(seen).toEqual(PRICES)
    }
  })

  it('may send a stream, and an idempotency key, too', async () => {
    const { service } = await one({
      async collect(each: (item: unknown) => Promise<void>, items: AsyncIterable<unknown>) {
        let count = 0
        for await (const item of items) {
          await each(item)
          count++
        }
        return count
      },
    })
    const seen: unknown[] = []
    async function* items() {
      yield 'a'
      yield 'b'
    }
    const keyed = service.with({ idempotencyKey: 'k' })
    expect(await keyed.collect(async (item) => void seen.push(item), items())).toBe(2)
    expect(await keyed.collect(async (item) => void seen.push(item), items())).toBe(2)
    expect(seen).toEqual(['a', 'b', 'a', 'b'])
  })

  it('is retried like any other call, and only its newest attempt calls back', async () => {
    const registry = new MemoryRegistry()
    const heard: string[] = []
    const stale = gate<string>()
    const [first, second] = [await serve(registry), await serve(registry)]
    let attempts = 0
    const watch = async (tell: (text: string) => Promise<void>): Promise<string> => {
      attempts++
      if (currentCall().attempt === 1) {
        await tell('from the first')
        const { signal } = currentCall()
        for (const server of [first, second]) if (server.inFlight > 0) void server.drain({ timeoutMs: 0 })
        await new Promise((resolve) => signal.addEventListener('abort', resolve))
        stale.open(await codeOf(tell('from the dead')))
      }
      await tell('from the second')
      return 'done'
    }
    for (const server of [first, second]) await server.provide('s', { watch }, { idempotent: ['watch'] })
    const remote = callFrom(registry, { timeoutMs: 10_000 }).service<{ watch: typeof watch }>('s')
    expect(await remote.watch(async (text) => void heard.push(text))).toBe('done')
    expect(await stale.opened).toBe('RPC_CALLBACK_ENDED')
    expect([heard, attempts]).toEqual([['from the first', 'from the second'], 2])
  })

  it('is not made twice at once, where its service hedges its calls', async () => {
    let ran = 0
    const slow = {
      watch() {
        ran++
        return new Promise<void>((done) => pair.time.after(100, done))
      },
    }
    const pair = new VirtualPair([slow, slow])
    const remote = pair.client.service('s', { hedge: { delayMs: 1 }, idempotent: ['watch'] })
    await pair.soon(remote.watch(() => {}))
    expect(ran).toBe(1)

    // Without a function argument, the same call is hedged.
    await pair.soon(remote.watch())
    expect(ran).toBe(3)
  })

  it('works the same from a handler to a service of its own process', async () => {
    const { registry, server } = await market()
    const inner = callFrom(registry, { timeoutMs: 10_000 }).service<Market>('market')
    await server.provide('outer', {
      async sum(add: (price: number) => Promise<void>) {
        return inner.watchPrice('x', (price) => add(price))
      },
    })
    const seen: number[] = []
    const outer = callFrom(registry, { timeoutMs: 10_000 }).service<{
      sum(add: (price: number) => void): Promise<number>
    }>('outer')
    expect(await outer.sum((price) => void seen.push(price))).toBe(3)
    expect(seen).toEqual(PRICES)
  })
})

describe('where functions cannot be called', () => {
  it('a method that says it needs one refuses calls without, also over HTTP', async () => {
    const registry = new MemoryRegistry()
    const server = await serve(registry, { http: { port: 0 } })
    await server.provide('market', new Shop(), { methods: METHODS, callbacks: ['watchPrice'] })
    const client = callFrom(registry)
    await expect(client.invoke('market', 'watchPrice', ['HHKB'])).rejects.toMatchObject({
      code: 'RPC_CALLBACKS_UNSUPPORTED',
      outcome: 'not-executed',
    })
    const { host, port } = server.httpAddress!
    const response = await fetch(`http://${host}:${port}/market/watchPrice`, {
      method: 'POST',
      headers: { 'Content-Type': 'application/json' },
      body: '["HHKB"]',
    })
    expect(response.status).toBe(400)
    expect(await response.json()).toMatchObject({ code: 'RPC_CALLBACKS_UNSUPPORTED' })
    await expect(
      server.provide('other', new Shop(), { methods: ['ask'], callbacks: ['watchPrice'] }),
    ).rejects.toMatchObject({ code: 'RPC_METHODS_INVALID' })
  })
})

it('the types of a service keep its functions', () => {
  expectTypeOf<Client<Market>['watchPrice']>().parameters.toEqualTypeOf<[item: string, onPrice: OnPrice]>()
  expectTypeOf<Client<Shop>['watchPrice']>().parameters.toEqualTypeOf<[_item: string, onPrice: OnPrice]>()
})
