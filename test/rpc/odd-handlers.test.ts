import { describe, expect, it } from 'vitest'
import { callFrom, MemoryRegistry, serve } from './fixture.ts'

/** Throws at whatever is done to it. */
function revoked(): object {
  const { proxy, revoke } = Proxy.revocable({}, {})
  revoke()
  return proxy
}

function answerTwice(resolve: (value: string) => void): never {
  resolve('first')
  resolve('second')
  throw new Error('third')
}

function counting(): AsyncIterable<number> {
  return {
    async *[Symbol.asyncIterator]() {
      yield 0
      yield 1
    },
  }
}

async function calling(methods: Record<string, () => unknown>) {
  const registry = new MemoryRegistry()
  const server = await serve(registry, { onHandlerFailure() {}, http: {} })
  await server.provide('odd', { ...methods, fine: () => 'fine' })
  return { server, client: callFrom(registry) }
}

describe('a handler', () => {
  it.each([
    ['returns', () => revoked()],
    ['resolves with', async () => [revoked()]],
    ['throws', () => Promise.reject(revoked())],
  ])('that %s what throws when it is looked at fails alone, and is answered', async (_, odd) => {
    const { server, client } = await calling({ odd })
    const calls = [client.invoke('odd', 'odd'), client.invoke('odd', 'fine')]
    await expect(calls[0]).rejects.toMatchObject({ code: expect.stringContaining('RPC_') })
    expect(await calls[1]).toBe('fine')
    expect(server.inFlight).toBe(0)
  })

  it('that returns a thenable which answers twice, or throws after it answered, counts once', async () => {
    const { server, client } = await calling({
      odd: () => Object.assign(Object.create(null), { [`${'then'}`]: answerTwice }),
    })
    expect(await client.invoke('odd', 'odd')).toBe('first')
    expect(await client.invoke('odd', 'fine')).toBe('fine')
    expect(server.inFlight).toBe(0)
  })

  it.each<[string, unknown, unknown]>([
    ['with two streams', counting(), counting()],
    ['with a stream and then a value', counting(), 'value'],
    ['with a value and then a stream', 'value', counting()],
  ])(
    'that returns a thenable which answers twice, %s, is one call that ends once',
    async (_, first, second) => {
      const { server, client } = await calling({
        odd: () => ({
          // Any other thenable is converted to a promise, which settles once.
          [Symbol.asyncIterator]: counting,
          // biome-ignore lint/suspicious/noThenProperty: that is what it is about.
          then(resolve: (value: unknown) => void) {
            resolve(first)
            resolve(second)
          },
        }),
      })
      const call = client.invoke('odd', 'odd')
      if (typeof first === 'string') expect(await call).toBe(first)
      else {
        const items: unknown[] = []
        for await (const item of call) items.push(item)
        expect(items).toEqual([0, 1])
      }
      expect(await client.invoke('odd', 'fine')).toBe('fine')
      await expect.poll(() => server.inFlight).toBe(0)
    },
  )

  it.each<[string, () => unknown]>([
    [
      'a getter that throws',
      () => ({
        a: 1,
        get b() {
          throw new Error('getter')
        },
      }),
    ],
    [
      'a cycle',
      () => {
        const value: { self?: unknown } = {}
        value.self = value
        return value
      },
    ],
    [
      'a toJSON that throws',
      () => ({
        toJSON() {
          throw revoked()
        },
      }),
    ],
    [
      'a toJSON that returns itself',
      () => {
        const value = { toJSON: (): unknown => value }
        return [value]
      },
    ],
    [
      'a proxy whose keys throw',
      () =>
        new Proxy(
          {},
          {
            ownKeys() {
              throw new Error('keys')
            },
          },
        ),
    ],
    [
      'a then that throws when it is looked at',
      () =>
        Object.defineProperty({}, 'then', {
          enumerable: true,
          get() {
            throw new Error('then')
          },
        }),
    ],
    ['a thenable inside', () => ({ inside: Promise.resolve(1) })],
  ])('whose result has %s fails as executed, alone, in MessagePack and in JSON', async (_, odd) => {
    const { server, client } = await calling({ odd, later: async () => [odd()] })
    for (const method of ['odd', 'later'])
      await expect(client.invoke('odd', method)).rejects.toMatchObject({
        code: expect.stringMatching(/^RPC_(INTERNAL|VALUE_UNENCODABLE)$/),
      })
    expect(await client.invoke('odd', 'fine')).toBe('fine')
    expect(server.inFlight).toBe(0)
    const { port } = server.httpAddress!
    for (const method of ['odd', 'later']) {
      const answer = await fetch(`http://127.0.0.1:${port}/odd/${method}`, { method: 'POST' })
      expect(answer.status).toBe(500)
    }
    expect(server.inFlight).toBe(0)
  })
})
