import { AsyncLocalStorage } from 'node:async_hooks'
import { once } from 'node:events'
import { createReadStream } from 'node:fs'
import { Readable } from 'node:stream'
import { describe, expect, it } from 'vitest'
import { z } from 'zod'
import {
  type ClientInterceptor,
  createRpcServer,
  currentCall,
  defineError,
  defineService,
  type Interceptor,
  type ProviderInterceptor,
  type RpcServerOptions,
} from '../../src/rpc/index.ts'
import { callFrom, gate, MemoryRegistry, serve } from './fixture.ts'
import { VirtualPair } from './virtual-pair.ts'

interface Setup extends RpcServerOptions {
  readonly client?: readonly ClientInterceptor[]
}

async function providing(methods: object, { client: interceptors = [], ...options }: Setup) {
  const registry = new MemoryRegistry()
  const server = await serve(registry, { onHandlerFailure() {}, ...options })
  await server.provide('s', methods)
  return { server, registry, client: callFrom(registry, { interceptors }) }
}

async function read(messages: AsyncIterable<unknown>): Promise<unknown[]> {
  const items: unknown[] = []
  for await (const item of messages) items.push(item)
  return items
}

const tick = () => new Promise((resolve) => setImmediate(resolve))
const never = new Promise<never>(() => {})
const Denied = defineError('SHOP_DENIED', { outcome: 'not-executed' })

type Either = Interceptor<{ args: readonly unknown[] }, { args?: readonly unknown[] }>

/** Appends `mark` to the first argument on the way in, and to the value or each message on the way out. */
function marking(mark: string, onEnd = () => {}): Either {
  async function* marked(messages: AsyncIterable<unknown>) {
    try {
      for await (const message of messages) yield `${message}${mark}`
    } finally {
      onEnd()
    }
  }
  return async ({ args }, next) => {
    const result = await next({ args: [`${args[0]}${mark}`] })
    if (result.type === 'stream') return { type: 'stream', messages: marked(result.messages) }
    return { type: 'value', value: `${result.value}${mark}` }
  }
}

describe('interceptors', () => {
  it('run in order, the first one outermost, for values and streams', async () => {
    const { client } = await providing(
      {
        value: (text: string) => `${text}|`,
        async *stream(text: string) {
          yield* [`${text}|`, '']
        },
      },
      { client: [marking('a'), marking('b')], interceptors: [marking('c'), marking('d')] },
    )
    expect(await client.invoke('s', 'value', [''])).toBe('abcd|dcba')
    expect(await read(client.invoke('s', 'stream', ['']))).toEqual(['abcd|dcba', 'dcba'])
    await expect(client.invoke('s', 'stream', [''])).rejects.toMatchObject({ code: 'RPC_IS_A_STREAM' })
    await expect(read(client.invoke('s', 'value', ['']))).rejects.toMatchObject({ code: 'RPC_NOT_A_STREAM' })
  })

  it("carry each caller's user to its handler, its stream, its keyed run and its own calls", async () => {
    const user = new AsyncLocalStorage<string | undefined>()
    async function* current() {
      yield user.getStore()
    }
    const { client, server } = await providing(
      {
        who: () => tick().then(() => user.getStore()),
        async *watch() {
          yield user.getStore()
          await tick()
          yield user.getStore()
          yield await client.invoke('s', 'who')
        },
        forward: () => client.invoke('s', 'watch'),
        returned: () => current(),
        readable: () => Readable.from(current()),
      },
      {
        http: { port: 0 },
        client: [(_call, next) => next({ metadata: { user: user.getStore()! } })],
        interceptors: [(call, next) => user.run(call.metadata.user, next)],
      },
    )
    const seenBy = async (name: string) => [
      await client.invoke('s', 'who'),
      await client.invoke('s', 'who', [], { idempotencyKey: name }),
      ...(await read(client.invoke('s', 'watch'))),
      ...(await read(client.invoke('s', 'forward'))),
      ...(await read(client.invoke('s', 'returned', [], { idempotencyKey: name }))),
      ...(await read(client.invoke('s', 'readable', [], { idempotencyKey: name }))),
    ]
    const seen = await Promise.all(['ann', 'bob'].map((name) => user.run(name, seenBy, name)))
    expect(seen).toEqual([Array(10).fill('ann'), Array(10).fill('bob')])
    const response = await fetch(`http://127.0.0.1:${server.httpAddress!.port}/s/watch`, {
      method: 'POST',
      headers: { 'content-type': 'application/json', 'metadata-user': 'eve' },
      body: '[]',
    })
    expect(await response.text()).toBe(`${'{"message":"eve"}\n'.repeat(3)}{"end":true}\n`)
  })

  it('that wrap an idle stream end with it when its reader leaves', async () => {
    const [atClient, atProvider] = [gate(), gate()]
    const source = new Readable({ objectMode: true, read() {} })
    source.push('')
    const { client, server } = await providing(
      { get: () => source },
      { client: [marking('a', atClient.open)], interceptors: [marking('b', atProvider.open)] },
    )
    const messages = client.invoke('s', 'get')[Symbol.asyncIterator]()
    expect((await messages.next()).value).toBe('ba')
    const [pending] = await Promise.all([messages.next(), messages.return!()])
    await Promise.all([atClient.opened, atProvider.opened])
    expect([pending.done, source.destroyed, server.inFlight]).toEqual([true, true, 0])
  })

  it.each(['client', 'interceptors'])('in %s that drop a stream close it', async (side) => {
    const source = new Readable({ read() {} })
    const closed = new Promise((resolve) => source.once('close', resolve))
    const dropping: Either = (_call, next) => next().then(() => ({ type: 'value', value: 'instead' }))
    const { client } = await providing({ get: () => source }, { [side]: [dropping] })
    expect(await client.invoke('s', 'get')).toBe('instead')
    await closed
  })

  it('see the failure of a stream', async () => {
    const { client } = await providing(
      {
        async *get() {
          yield ''
          throw Denied('no more')
        },
      },
      { client: [marking('a')], interceptors: [marking('b')] },
    )
    await expect(read(client.invoke('s', 'get'))).rejects.toMatchObject({ code: 'SHOP_DENIED' })
  })

  it.each(['client', 'interceptors'])('in %s cannot assign to the call or its metadata', async (side) => {
    const assigning: Interceptor<{ metadata: object }, never> = (call, next) => {
      expect(() => Object.assign(call.metadata, { user: 'ann' })).toThrow(TypeError)
      expect(() => Object.assign(call, { metadata: {} })).toThrow(TypeError)
      return next()
    }
    const { client } = await providing({ get: () => currentCall().metadata }, { [side]: [assigning] })
    const metadata = { lane: 'a' }
    expect(await client.invoke('s', 'get', [], { metadata })).toEqual({ lane: 'a' })
    expect(Object.isFrozen(metadata)).toBe(false)
  })

  it('must be functions that return a result', async () => {
    const registry = new MemoryRegistry()
    expect(() => callFrom(registry, { interceptors: [7 as never] })).toThrow('interceptors[0]')
    await expect(createRpcServer({ interceptors: (() => {}) as never })).rejects.toThrow(
      'a list of functions',
    )
    const forgetful = callFrom(registry, { interceptors: [(() => {}) as never] })
    await expect(forgetful.invoke('s', 'm')).rejects.toThrow('the result of next()')
    const mistaken = callFrom(registry, { interceptors: [(call, next) => next(call)] })
    await expect(mistaken.invoke('s', 'm')).rejects.toMatchObject({ code: 'OPTION_UNKNOWN' })
  })
})

describe("a client's interceptor", () => {
  it('runs once, outside the retries and the fallback', async () => {
    const results: unknown[] = []
    const registry = new MemoryRegistry()
    for (const _ of [1, 2]) await (await serve(registry)).provide('s', { other() {} })
    let attempts = 0
    const client = callFrom(registry, {
      onCallTrace: (trace) => (attempts = trace.attempts.length),
      interceptors: [
        (_call, next) =>
          next().then((result) => {
            results.push(result)
            return result
          }),
      ],
    })
    await client.service<{ get(): Promise<number> }>('s', { fallback: { type: 'value', value: 7 } }).get()
    expect([attempts, results]).toEqual([2, [{ type: 'value', value: 7 }]])
  })

  it('can repeat a call with an unread upload, but not with one that was read', async () => {
    const twice: ClientInterceptor = (call, next) =>
      next({ args: [Symbol(), ...call.args] }).catch(() => next())
    const again: ClientInterceptor = (_call, next) => next().then(() => next())
    const { client, registry } = await providing({ put: read }, { client: [twice] })
    expect(await client.invoke('s', 'put', [Readable.from([1, 2])])).toEqual([1, 2])
    const repeating = callFrom(registry, { interceptors: [again] })
    await expect(repeating.invoke('s', 'put', [Readable.from([1, 2])])).rejects.toThrow('only once')
  })

  it('may wait while an upload fails, or refuse the call, which destroys the upload', async () => {
    const missing = createReadStream(new URL('./no-such-file', import.meta.url))
    const failed = new Promise<void>((resolve) => missing.once('close', resolve))
    const interceptor: ClientInterceptor = async ({ method }, next) => {
      if (method === 'denied') throw Denied('no')
      await failed
      return next()
    }
    const { client } = await providing({ put: read }, { client: [interceptor] })
    await expect(client.invoke('s', 'put', [missing])).rejects.toMatchObject({ code: 'ENOENT' })
    const unread = Readable.from([1])
    await expect(client.invoke('s', 'denied', [unread])).rejects.toSatisfy(Denied.is)
    if (!unread.closed) await once(unread, 'close')
  })

  it("does not delay the caller's abort, and a reader that leaves cancels the handler", async () => {
    const [started, aborted] = [gate(), gate()]
    const slow = () => {
      currentCall().signal.addEventListener('abort', () => aborted.open())
      started.open()
      return aborted.opened
    }
    const { client } = await providing(
      { slow },
      { client: [({ method }, next) => (method === 'slow' ? next() : never)] },
    )
    const abort = new AbortController()
    const waiting = client.invoke('s', 'other', [], { signal: abort.signal })
    abort.abort(new Error('enough'))
    await expect(waiting).rejects.toThrow('enough')
    const messages = client.invoke('s', 'slow')[Symbol.asyncIterator]()
    await started.opened
    await messages.return!()
    await aborted.opened
  })
})

describe('the arguments of a call that waits', () => {
  const waiting: ClientInterceptor = (_call, next) => tick().then(() => next())

  it('are sent as they were when it was made', async () => {
    class Counter {
      #count = 1
      add = () => this.#count++
      toJSON = () => this.#count
    }
    const seen: unknown[] = []
    const changing: ClientInterceptor = ({ args }, next) => {
      seen.push({ ...(args[0] as object) })
      Object.assign(args[0] as object, { to: 'interceptor' })
      return next()
    }
    const { client } = await providing(
      { echo: (...args: unknown[]) => args },
      { client: [waiting, changing] },
    )
    const [message, bytes, counter] = [{ to: 'ann' }, Buffer.from('a'), new Counter()]
    const call = client.invoke('s', 'echo', [message, bytes, counter])
    message.to = 'bob'
    bytes.fill('b')
    counter.add()
    expect(await call).toEqual([{ to: 'ann' }, Buffer.from('a'), 1])
    expect([seen, message]).toEqual([[{ to: 'ann' }], { to: 'bob' }])
  })

  it('are fixed in a broadcast that waits for the instances', async () => {
    const { client } = await providing({ echo: (message: unknown) => message }, {})
    const message = { to: 'ann' }
    const answers = client.broadcast('s', 'echo', [message])
    message.to = 'bob'
    expect(await answers).toMatchObject([{ value: { to: 'ann' } }])
  })

  it('may hold a stream that fails, or that is destroyed because nothing is sent', async () => {
    const missing = createReadStream(new URL('./no-such-file', import.meta.url))
    const failed = new Promise<void>((resolve) => missing.once('close', resolve))
    const interceptor: ClientInterceptor = ({ method }, next) =>
      method === 'cached' ? { type: 'value', value: 1 } : failed.then(() => next())
    const { client } = await providing({ put() {} }, { client: [interceptor] })
    await expect(client.invoke('s', 'put', [{ body: missing }])).rejects.toMatchObject({
      code: 'RPC_VALUE_UNENCODABLE',
    })
    const body = Readable.from([1])
    await client.invoke('s', 'cached', [{ body }])
    expect(body.destroyed).toBe(true)
  })
})

describe("the wait for a client's interceptor", () => {
  const pairWith = (interceptor: ClientInterceptor) =>
    new VirtualPair({ get: () => 1 }, { client: { interceptors: [interceptor] } })

  it.each([
    ['before', 'not-executed', () => never],
    ['after', 'unknown', (next: () => Promise<unknown>) => next().then(() => never)],
  ] as const)('%s next() ends at the timeout, with the outcome %s', async (_, outcome, run) => {
    let signal: AbortSignal | undefined
    const pair = pairWith((call, next) => {
      signal = call.signal
      return run(next)
    })
    const call = pair.client.invoke('s', 'get', [], { timeoutMs: 1_000 })
    await pair.settled(call, 1_100)
    await expect(call).rejects.toMatchObject({ code: 'RPC_DEADLINE_EXCEEDED', outcome })
    expect(signal?.aborted).toBe(true)
  })

  it('starts again after each next(), so that it can retry a call that timed out', async () => {
    const pause = () => new Promise<void>((resolve) => pair.time.after(900, resolve))
    let calls = 0
    const pair: VirtualPair = new VirtualPair(
      { get: () => (++calls === 1 ? never : calls) },
      {
        client: {
          interceptors: [(_call, next) => pause().then(() => next().catch(() => pause().then(() => next())))],
        },
      },
    )
    expect(await pair.soon(pair.client.invoke('s', 'get', [], { timeoutMs: 1_000 }))).toBe(2)
  })

  it('ends when the client closes', async () => {
    const { client } = pairWith(() => never)
    const refused = { code: 'RPC_CLOSED', outcome: 'not-executed' }
    const proxy = client.service<{ get(): Promise<number> }>('s')
    await Promise.all([expect(proxy.get()).rejects.toMatchObject(refused), client.close()])
    await expect(proxy.get()).rejects.toMatchObject(refused)
  })

  it('ends when the parent call is cancelled', async () => {
    const [waits, ended] = [gate<AbortSignal>(), gate<unknown>()]
    const interceptor: ClientInterceptor = ({ method, signal }, next) => {
      if (method === 'outer') return next()
      waits.open(signal)
      return never
    }
    const { client } = await providing(
      { outer: (): unknown => client.invoke('s', 'inner').catch(ended.open) },
      { client: [interceptor] },
    )
    const abort = new AbortController()
    client.invoke('s', 'outer', [], { signal: abort.signal }).catch(() => {})
    const signal = await waits.opened
    abort.abort()
    expect(await ended.opened).toMatchObject({ code: 'RPC_CANCELLED' })
    expect(signal.aborted).toBe(true)
  })

  it('does not make the call a child of the request that calls next()', async () => {
    let resume = () => {}
    const queueing: ClientInterceptor = ({ method }, next) =>
      method === 'lane' ? new Promise((resolve) => (resume = () => resolve(next()))) : next()
    const { client } = await providing(
      { lane: () => currentCall().metadata.baggage ?? 'none', refresh: () => resume() },
      { client: [queueing] },
    )
    const queued = client.invoke('s', 'lane')
    await client.invoke('s', 'refresh', [], { metadata: { baggage: 'user=bob' } })
    expect(await queued).toBe('none')
  })
})

describe("a provider's interceptor", () => {
  it('passes its stores to onHandlerFailure', async () => {
    const id = new AsyncLocalStorage<string>()
    const seen: unknown[] = []
    const fail = () => Promise.reject(new Error('broken'))
    const { client } = await providing(
      {
        value: fail,
        refused() {},
        async *stream() {
          yield await fail()
        },
      },
      {
        onHandlerFailure: () => seen.push(id.getStore()),
        interceptors: [
          ({ method }, next) => id.run(method, next),
          ({ method }, next) => (method === 'refused' ? fail() : next()),
        ],
      },
    )
    for (const method of ['value', 'stream', 'refused'])
      await expect(read(client.invoke('s', method))).rejects.toMatchObject({ code: 'RPC_INTERNAL' })
    expect(seen).toEqual(['value', 'stream', 'refused'])
  })

  it('runs after authorization, and before deduplication and validation', async () => {
    const seen: unknown[] = []
    const { client, server } = await providing(
      { secret() {} },
      {
        authorize: ({ method }) => method !== 'secret',
        interceptors: [
          ({ args }, next) => {
            seen.push(...args)
            return next()
          },
        ],
      },
    )
    let runs = 0
    const bank = defineService('bank', { methods: { pay: { input: [z.number()], output: z.number() } } })
    await server.provide(bank, { pay: () => ++runs })
    await expect(client.invoke('s', 'secret', ['hidden'])).rejects.toMatchObject({ code: 'RPC_UNAUTHORIZED' })
    await expect(client.invoke('bank', 'pay', ['text'])).rejects.toMatchObject({ code: 'RPC_INPUT_INVALID' })
    const keyed = client.service(bank).with({ idempotencyKey: 'k' })
    expect([await keyed.pay(5), await keyed.pay(5), seen]).toEqual([1, 1, ['text', 5, 5]])
  })

  it('refuses a call like a handler, but not a health check', async () => {
    const refuse: ProviderInterceptor = ({ method }) => {
      throw method === 'get' ? Denied('no user') : new Error('secret')
    }
    const { client, server, registry } = await providing({ get() {}, put() {} }, { interceptors: [refuse] })
    await expect(client.invoke('s', 'get')).rejects.toMatchObject({
      code: 'SHOP_DENIED',
      outcome: 'not-executed',
    })
    await expect(client.invoke('s', 'put')).rejects.toMatchObject({ code: 'RPC_INTERNAL' })
    registry.list('fenbu.Health', server.address)
    expect(await client.invoke('fenbu.Health', 'check')).toBe('serving')
  })

  it('does not start the handler of a call that was cancelled while it waited', async () => {
    const [entered, ended] = [gate(), gate()]
    let runs = 0
    const waiting: ProviderInterceptor = async ({ signal }, next) => {
      entered.open()
      await once(signal, 'abort')
      return next().finally(ended.open)
    }
    const { client } = await providing({ get: () => runs++ }, { interceptors: [waiting] })
    const abort = new AbortController()
    client.invoke('s', 'get', [], { signal: abort.signal }).catch(() => {})
    await entered.opened
    abort.abort()
    await ended.opened
    expect(runs).toBe(0)
  })
})
