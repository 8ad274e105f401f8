import { describe, expect, it } from 'vitest'
import { currentCall, type RpcClient, type RpcServer } from '../../src/rpc/index.ts'
import { namedWait } from '../named-wait.ts'
import { callFrom, gate, MemoryRegistry, serve } from './fixture.ts'

async function calling(methods: Record<string, (...args: never[]) => unknown>) {
  const registry = new MemoryRegistry()
  const server = await serve(registry, { onHandlerFailure: () => {} })
  await server.provide('odd', { ...methods, fine: () => 'fine' })
  return { server, client: callFrom(registry) }
}

async function read(call: AsyncIterable<unknown>): Promise<unknown[]> {
  const items: unknown[] = []
  for await (const item of call) items.push(item)
  return items
}

async function stillFine(server: RpcServer, client: RpcClient): Promise<void> {
  expect(await client.invoke('odd', 'fine')).toBe('fine')
  await expect.poll(() => server.inFlight).toBe(0)
}

function thrower(what: unknown): () => never {
  return () => {
    throw what
  }
}

function iterable(iterator: unknown): () => AsyncIterable<unknown> {
  return () => ({ [Symbol.asyncIterator]: () => iterator as AsyncIterator<unknown> })
}

function revoked(): object {
  const { proxy, revoke } = Proxy.revocable({}, {})
  revoke()
  return proxy
}

const throwingGetter = {
  get value(): never {
    throw new Error('getter')
  },
}

describe('a stream of a handler', () => {
  it.each<[string, () => unknown]>([
    ['whose iterator cannot be made', () => ({ [Symbol.asyncIterator]: thrower(undefined) })],
    ['whose iterator is invalid', iterable(undefined)],
    ['whose iterator has no next', iterable({})],
    ['that throws at once', iterable({ next: thrower(new Error('now')) })],
    ['that throws undefined', iterable({ next: thrower(undefined) })],
    [
      'that rejects with what throws when it is looked at',
      iterable({ next: () => Promise.reject(revoked()) }),
    ],
    ['that gives no result', iterable({ next: () => undefined })],
    ['that gives a result which throws when it is looked at', iterable({ next: () => throwingGetter })],
    ['that gives a result which is revoked', iterable({ next: async () => ({ value: revoked() }) })],
    ['that gives what has no form on the wire', iterable({ next: async () => ({ value: () => {} }) })],
    [
      'that fails and fails to return',
      iterable({ next: () => ({ value: () => {} }), return: thrower(revoked()) }),
    ],
    ['whose symbol is no function', () => ({ [Symbol.asyncIterator]: 7 })],
  ])('%s fails alone', async (_what, odd) => {
    const { server, client } = await calling({ odd })
    await expect(read(client.invoke('odd', 'odd'))).rejects.toMatchObject({
      code: expect.stringMatching(/^RPC_(INTERNAL|VALUE_UNENCODABLE)$/),
    })
    await stillFine(server, client)
  })

  it.each<[string, unknown]>([
    ['throws', thrower(new Error('late'))],
    ['rejects', () => Promise.reject(new Error('late'))],
    ['is no function', 7],
    ['throws when it is asked for', undefined],
  ])('whose return %s ends all the same when its reader leaves', async (what, method) => {
    const iterator = { next: async () => ({ value: 1, done: false }), return: method }
    if (what.includes('asked')) Object.defineProperty(iterator, 'return', { get: thrower(revoked()) })
    const { server, client } = await calling({ odd: iterable(iterator) })
    for await (const item of client.invoke('odd', 'odd')) if (item === 1) break
    await stillFine(server, client)
  })

  it('that gives results without promises is whole', async () => {
    let left = 3
    const next = (): unknown => (left-- > 0 ? { value: left } : { done: true, value: 'not a message' })
    const { server, client } = await calling({ odd: iterable({ next }) })
    expect(await read(client.invoke('odd', 'odd'))).toEqual([2, 1, 0])
    await stillFine(server, client)
  })

  it('that never yields is closed, and leaves the calls in flight, when its reader leaves', async () => {
    const [asked, returned] = [gate(), gate()]
    const { server, client } = await calling({
      odd: iterable({
        next() {
          asked.open()
          return new Promise(() => {})
        },
        return() {
          returned.open()
          return new Promise(() => {})
        },
      }),
    })
    const abort = new AbortController()
    const reading = read(client.invoke('odd', 'odd', [], { signal: abort.signal }))
    await asked.opened
    abort.abort(new Error('enough'))
    await expect(reading).rejects.toThrow('enough')
    await returned.opened
    await stillFine(server, client)
  })

  it('of a generator that waits for its signal runs its finally when the reader leaves', async () => {
    const ended = gate()
    const { server, client } = await calling({
      async *odd() {
        const { signal } = currentCall()
        try {
          yield 1
          await new Promise((_, reject) => signal.addEventListener('abort', () => reject(signal.reason)))
        } finally {
          ended.open()
        }
      },
    })
    for await (const item of client.invoke('odd', 'odd')) if (item === 1) break
    await namedWait('the finally block', ended.opened)
    await stillFine(server, client)
  })
})

describe('a stream of a caller', () => {
  it.each<[string, unknown]>([
    ['whose iterator cannot be made', { [Symbol.asyncIterator]: thrower(new Error('odd')) }],
    ['that throws', { [Symbol.asyncIterator]: () => ({ next: thrower(new Error('odd')) }) }],
    [
      'that rejects with undefined',
      { [Symbol.asyncIterator]: () => ({ next: () => Promise.reject(undefined) }) },
    ],
    [
      'that gives what has no form',
      { [Symbol.asyncIterator]: () => ({ next: async () => ({ value: () => {} }) }) },
    ],
  ])('%s rejects the call, and both sides go on', async (_what, source) => {
    const { server, client } = await calling({ take: (items: AsyncIterable<unknown>) => read(items) })
    let failed = false
    await client.invoke('odd', 'take', [source]).catch(() => {
      failed = true
    })
    expect(failed).toBe(true)
    await stillFine(server, client)
  })

  it('that fails after the response has no effect', async () => {
    const { server, client } = await calling({ take: () => 'answered' })
    const source = {
      [Symbol.asyncIterator]: () => ({
        next: () => new Promise(() => {}),
        return: thrower(new Error('too late')),
      }),
    }
    expect(await client.invoke('odd', 'take', [source])).toBe('answered')
    await stillFine(server, client)
  })
})

describe('a call that is answered with a stream', () => {
  it('and that is neither awaited nor read leaves no unhandled rejection', async () => {
    const rejections: unknown[] = []
    const listen = (reason: unknown): void => void rejections.push(reason)
    process.on('unhandledRejection', listen)
    const { client } = await calling({
      async *count() {
        yield 1
      },
    })
    void client.invoke('odd', 'count')
    const failing = client.invoke('odd', 'nothing')[Symbol.asyncIterator]()
    await expect(failing.next()).rejects.toMatchObject({ code: 'RPC_NO_SUCH_METHOD' })
    expect(await failing.next().catch((error: { code: string }) => error.code)).toBe('RPC_NO_SUCH_METHOD')
    await new Promise((resolve) => setImmediate(resolve))
    process.off('unhandledRejection', listen)
    expect(rejections).toEqual([])
  })

  it('ends for good: what comes after the end or the failure is the end', async () => {
    const { client } = await calling({
      async *count() {
        yield 1
        throw Object.assign(new Error('hidden'))
      },
    })
    const iterator = client.invoke('odd', 'count')[Symbol.asyncIterator]()
    expect(await iterator.next()).toEqual({ done: false, value: 1 })
    await expect(iterator.next()).rejects.toMatchObject({ code: 'RPC_INTERNAL' })
    expect(await iterator.next()).toEqual({ done: true, value: undefined })
  })

  it('that is left before it was answered is cancelled', async () => {
    const [started, aborted] = [gate(), gate()]
    const { server, client } = await calling({
      async slow() {
        currentCall().signal.addEventListener('abort', () => aborted.open())
        started.open()
        await aborted.opened
      },
    })
    const iterator = client.invoke('odd', 'slow')[Symbol.asyncIterator]()
    const next = iterator.next().catch((error: { code: string }) => error.code)
    await started.opened
    await iterator.return?.()
    expect(await next).toBe('RPC_CANCELLED')
    await aborted.opened
    await stillFine(server, client)
  })
})
