import { describe, expect, it, vi } from 'vitest'
import {
  type Call,
  type CallTrace,
  currentCall,
  type RpcClientOptions,
  type RpcServerOptions,
} from '../../src/rpc/index.ts'
import { atEnd, callFrom, type Gate, gate, MemoryRegistry, serve } from './fixture.ts'

interface Provided {
  readonly server?: RpcServerOptions
  readonly client?: Partial<RpcClientOptions>
}

type Methods = Record<string, (...args: never[]) => unknown>

async function providing(methods: Methods, options: Provided = {}) {
  const registry = new MemoryRegistry()
  const server = await serve(registry, options.server)
  await server.provide('s', { ...methods, echo: (value: unknown) => value })
  const client = callFrom(registry, options.client)
  return { registry, server, client }
}

async function collect(call: AsyncIterable<unknown>): Promise<unknown[]> {
  const items: unknown[] = []
  for await (const item of call) items.push(item)
  return items
}

async function* numbers(count: number): AsyncGenerator<number> {
  for (let i = 0; i < count; i++) yield i
}

/** Counts for ever; says when it ended. */
function endless(): { readonly ended: Gate; readonly given: () => number; count(): AsyncGenerator<number> } {
  const ended = gate()
  let given = 0
  return {
    ended,
    given: () => given,
    async *count() {
      try {
        for (;;) {
          yield given
          given++
        }
      } finally {
        ended.open()
      }
    },
  }
}

describe('a method that returns an async iterable', () => {
  it('is iterated by its caller as if it were local, in order and to the end', async () => {
    const { server, client } = await providing({ count: (n: number) => numbers(n) })
    expect(await collect(client.invoke('s', 'count', [1_000]))).toEqual(
      Array.from({ length: 1_000 }, (_, i) => i),
    )
    expect(await collect(client.invoke('s', 'count', [0]))).toEqual([])
    await expect.poll(() => server.inFlight).toBe(0)
  })

  it('may also promise it, and may forward that of another provider', async () => {
    const { client } = await providing({
      later: async () => numbers(3),
      forwarded: (): Call<unknown> => client.invoke('s', 'later'),
    })
    expect(await collect(client.invoke('s', 'later'))).toEqual([0, 1, 2])
    expect(await collect(client.invoke('s', 'forwarded'))).toEqual([0, 1, 2])
  })

  it('cannot be awaited like one value, but still be iterated afterwards', async () => {
    const { client } = await providing({ count: () => numbers(3) })
    const call = client.invoke('s', 'count')
    await expect(call).rejects.toMatchObject({ code: 'RPC_IS_A_STREAM', outcome: 'executed' })
    expect(await collect(call)).toEqual([0, 1, 2])
  })

  it('carries messages of every size, also beyond what the window of a stream holds', async () => {
    const sizes = [0, 1, 65_535, 65_536, 65_537, 300_000, 3_000_000, 5, 2_000_000]
    const { client } = await providing({
      async *sized() {
        for (const size of sizes) yield new Uint8Array(size).fill(size % 251)
      },
    })
    const received = (await collect(client.invoke('s', 'sized'))) as Uint8Array[]
    expect(received.map((bytes) => bytes.length)).toEqual(sizes)
    expect(received.every((bytes) => bytes.every((byte) => byte === bytes.length % 251))).toBe(true)
  })

  it('is asked for no more than its consumer has room for', async () => {
    const source = endless()
    const { client } = await providing({ count: () => source.count() })
    const iterator = client.invoke('s', 'count')[Symbol.asyncIterator]()
    await iterator.next()
    await client.invoke('s', 'echo', ['until the stream has had its turns'])
    const atRest = source.given()
    expect(atRest).toBeLessThan(4_200)
    for (let i = 0; i < 100; i++) await client.invoke('s', 'echo', [i])
    expect(source.given()).toBeLessThan(4_200)
    await iterator.return?.()
    await source.ended.opened
  })

  it('fails where its generator fails, after what it gave before', async () => {
    const { server, client } = await providing(
      {
        async *failing() {
          yield 'first'
          throw new Error('secret')
        },
      },
      { server: { onHandlerFailure: () => {} } },
    )
    const received: unknown[] = []
    const read = async (): Promise<void> => {
      for await (const item of client.invoke('s', 'failing')) received.push(item)
    }
    await expect(read()).rejects.toMatchObject({ code: 'RPC_INTERNAL' })
    expect(received).toEqual(['first'])
    expect(server.inFlight).toBe(0)
  })

  it('runs as its call at every step', async () => {
    const { client } = await providing({
      async *traced() {
        for (let i = 0; i < 3; i++) {
          yield `${currentCall().method} ${currentCall().metadata['tenant']}`
          await new Promise((resolve) => setImmediate(resolve))
        }
      },
    })
    const call = client.invoke('s', 'traced', [], { metadata: { tenant: 'blue' } })
    expect(await collect(call)).toEqual(['traced blue', 'traced blue', 'traced blue'])
  })

  it.each<[string, (one: { call: Call<unknown>; abort: AbortController; close(): unknown }) => unknown]>([
    ['its consumer breaks out of the loop', () => {}],
    ['its caller aborts', ({ abort }) => abort.abort(new Error('enough'))],
    ['the connection is lost', ({ close }) => close()],
  ])('ends when %s', async (_what, end) => {
    const source = endless()
    const aborted = gate()
    const { server, client } = await providing({
      count() {
        currentCall().signal.addEventListener('abort', () => aborted.open())
        return source.count()
      },
    })
    const abort = new AbortController()
    const call = client.invoke('s', 'count', [], { signal: abort.signal })
    try {
      for await (const item of call) {
        if (item !== 10) continue
        const close = (): unknown => client.close({ timeoutMs: 0 })
        void end({ call, abort, close })
        if (_what.includes('breaks')) break
      }
    } catch (error) {
      expect(String(error)).toMatch(/enough|closed|lost/)
    }
    await Promise.all([source.ended.opened, aborted.opened])
    await expect.poll(() => server.inFlight).toBe(0)
  })

  it('is in the trace of its call, which ends with it', async () => {
    const traces: CallTrace[] = []
    const { client } = await providing(
      { count: () => numbers(7) },
      { client: { onCallTrace: (trace) => traces.push(trace) } },
    )
    await collect(client.invoke('s', 'count'))
    expect(traces).toMatchObject([
      { result: 'ok', outcome: 'executed', stream: { messages: 7 }, attempts: [{ result: 'ok' }] },
    ])
  })
})

describe('a caller that sends a stream', () => {
  const sum = async (items: AsyncIterable<number>): Promise<number> => {
    let total = 0
    for await (const item of items) total += item
    return total
  }

  it('as its last argument gives the handler one in that place', async () => {
    const { server, client } = await providing({
      sum: async (factor: number, items: AsyncIterable<number>) => factor * (await sum(items)),
    })
    expect(await client.invoke('s', 'sum', [2, numbers(1_000)])).toBe(999_000)
    expect(server.inFlight).toBe(0)
  })

  it('and reads one meanwhile talks with the handler', async () => {
    const { client } = await providing({
      async *doubled(items: AsyncIterable<number>) {
        for await (const item of items) yield item * 2
      },
    })
    expect(await collect(client.invoke('s', 'doubled', [numbers(500)]))).toEqual(
      Array.from({ length: 500 }, (_, i) => i * 2),
    )
  })

  it('is stopped when the handler stops reading, and the call gets its result', async () => {
    const source = endless()
    const { client } = await providing({
      async first(items: AsyncIterable<number>) {
        for await (const item of items) if (item === 3) break
        await source.ended.opened
        return 'enough'
      },
    })
    expect(await client.invoke('s', 'first', [source.count()])).toBe('enough')
  })

  it('is stopped when the call returns', async () => {
    const source = endless()
    const { client } = await providing({ ignore: () => 'not read' })
    expect(await client.invoke('s', 'ignore', [source.count()])).toBe('not read')
    await source.ended.opened
  })

  it('that fails rejects the call with its own error, and fails the reading of the handler', async () => {
    const seen = gate<unknown>()
    const { server, client } = await providing({
      async sum(items: AsyncIterable<number>) {
        try {
          return await sum(items)
        } catch (error) {
          seen.open(error)
          throw error
        }
      },
    })
    const failing = async function* (): AsyncGenerator<number> {
      yield 1
      throw new Error('no more paper')
    }
    await expect(client.invoke('s', 'sum', [failing()])).rejects.toThrow('no more paper')
    expect(await seen.opened).toMatchObject({ code: 'RPC_CANCELLED' })
    await expect.poll(() => server.inFlight).toBe(0)
  })

  it('is asked for nothing before a handler takes the call', async () => {
    const registry = new MemoryRegistry()
    const client = callFrom(registry, { timeoutMs: 300 })
    const source = endless()
    await expect(client.invoke('nobody', 'sum', [source.count()])).rejects.toMatchObject({
      outcome: 'not-executed',
    })
    expect(source.given()).toBe(0)
  })
})

describe('a long message', () => {
  it('does not hold up a small answer that was made after it', async () => {
    const { client } = await providing({ large: (bytes: number) => new Uint8Array(bytes) })
    await client.invoke('s', 'echo', ['connected'])
    const order: string[] = []
    const large = client.invoke('s', 'large', [4_000_000]).then((value) => {
      order.push('large')
      return value as Uint8Array
    })
    const small = client.invoke('s', 'echo', ['small']).then(() => order.push('small'))
    expect((await large).length).toBe(4_000_000)
    await small
    expect(order).toEqual(['small', 'large'])
  })

  it('of arguments arrives whole, many at once, and others pass it', async () => {
    const { client } = await providing({ size: (bytes: Uint8Array) => bytes.length })
    const sizes = Array.from({ length: 12 }, (_, i) => 4_000_000 - i)
    const order: number[] = []
    const calls = sizes.map((size) =>
      client.invoke('s', 'size', [new Uint8Array(size)]).then((length) => {
        order.push(size)
        expect(length).toBe(size)
      }),
    )
    const small = client.invoke('s', 'echo', ['small']).then(() => order.push(0))
    await Promise.all([...calls, small])
    expect(order[0]).toBe(0)
  })
})

describe('the time of a stream', () => {
  it('until it is open is that of the call', async () => {
    const { client } = await providing({ never: () => new Promise(() => {}) })
    await expect(collect(client.invoke('s', 'never', [], { timeoutMs: 50 }))).rejects.toMatchObject({
      code: 'RPC_DEADLINE_EXCEEDED',
    })
  })

  it('ends it on both sides', async () => {
    const ended = gate()
    const { server, client } = await providing({
      async *quiet() {
        try {
          yield currentCall().remainingMs()
          await new Promise((_, reject) => {
            const { signal } = currentCall()
            signal.addEventListener('abort', () => reject(signal.reason))
          })
        } finally {
          ended.open()
        }
      },
    })
    const received: unknown[] = []
    await client.invoke('s', 'echo', ['connected'])
    const read = async (): Promise<void> => {
      const call = client.invoke('s', 'quiet', [], { streamTimeoutMs: 200 })
      for await (const item of call) received.push(item)
    }
    await expect(read()).rejects.toMatchObject({ code: 'RPC_DEADLINE_EXCEEDED' })
    expect(received[0]).toBeLessThanOrEqual(200)
    await ended.opened
    await expect.poll(() => server.inFlight).toBe(0)
  })

  it('whose messages are never read is bounded by the server', async () => {
    const source = endless()
    const { client } = await providing({ count: () => source.count() }, { server: { streamStallMs: 50 } })
    const call = client.invoke('s', 'count')
    const iterator = call[Symbol.asyncIterator]()
    await iterator.next()
    await source.ended.opened
    await expect(collect({ [Symbol.asyncIterator]: () => iterator })).rejects.toMatchObject({
      code: 'RPC_STREAM_STALLED',
    })
  })
})

describe('a server that drains', () => {
  it('lets open streams end', async () => {
    const go = gate()
    const { server, client } = await providing({
      async *slow() {
        yield 1
        await go.opened
        yield 2
      },
    })
    const received: unknown[] = []
    for await (const item of client.invoke('s', 'slow')) {
      received.push(item)
      if (item === 1) {
        atEnd(() => server.drain())
        void server.drain({ timeoutMs: 10_000 })
        go.open()
      }
    }
    expect(received).toEqual([1, 2])
  })

  it('cuts those that last longer than it waits, also if its timers run out of order', async () => {
    const source = endless()
    const { server, client } = await providing({ count: () => source.count() })
    const call = client.invoke('s', 'count')
    const iterator = call[Symbol.asyncIterator]()
    await iterator.next()

    // A timer that Node fires a little early is set again, and then follows a later one.
    const { setTimeout } = globalThis
    let isFirst = true
    const spy = vi.spyOn(globalThis, 'setTimeout').mockImplementation((action, ms, ...rest) => {
      if (ms !== 50 || !isFirst) return setTimeout(action, ms, ...rest)
      isFirst = false
      return setTimeout(action, 2 * ms, ...rest)
    })
    atEnd(() => spy.mockRestore())
    await server.drain({ timeoutMs: 50 })
    expect(isFirst).toBe(false)
    await source.ended.opened
    await expect(collect({ [Symbol.asyncIterator]: () => iterator })).rejects.toMatchObject({
      code: 'RPC_DRAINING',
      outcome: 'unknown',
    })
  })
})
