import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { currentCall, type RpcServerOptions } from '../../src/rpc/index.ts'
import { freePort } from '../free-port.ts'
import { callFrom, type Gate, gate, MemoryRegistry, serve } from './fixture.ts'

/** Throws at whatever is done to it. */
function revoked(): object {
  const { proxy, revoke } = Proxy.revocable({}, {})
  revoke()
  return proxy
}

/** What a careless program may throw; the last ones cannot even be shown. */
const ODD_ERRORS: readonly (readonly [string, () => unknown])[] = [
  ['undefined', () => undefined],
  ['a symbol', () => Symbol('odd')],
  ['an object without a prototype', () => Object.create(null)],
  ['a revoked proxy', revoked],
  [
    'an error whose every getter throws',
    () => {
      const error = new Error('odd')
      for (const name of ['name', 'message', 'stack', 'cause', 'code'])
        Object.defineProperty(error, name, { get: thrower(revoked) })
      return error
    },
  ],
  [
    'an object that throws when it is inspected',
    () => ({ [Symbol.for('nodejs.util.inspect.custom')]: thrower(revoked), toString: thrower(revoked) }),
  ],
]

function thrower(what: () => unknown): () => never {
  return () => {
    throw what()
  }
}

function throwing(heard: () => void): () => never {
  return () => {
    heard()
    throw revoked()
  }
}

async function calling(
  options: RpcServerOptions,
  methods: Record<string, (...args: never[]) => unknown> = {},
) {
  const registry = new MemoryRegistry()
  const server = await serve(registry, options)
  await server.provide('odd', { ...methods, fine: () => 'fine' })
  return { server, client: callFrom(registry, { timeoutMs: 10_000 }) }
}

describe('an onCallTrace listener that throws', () => {
  it.each(ODD_ERRORS)(
    '%s costs no call its end, nor the other calls their connection',
    async (_what, odd) => {
      const warned = vi.spyOn(process, 'emitWarning').mockImplementation(() => {})
      onTestFinished(() => warned.mockRestore())
      const [entered, released] = [gate(), gate()]
      const registry = new MemoryRegistry()
      const server = await serve(registry)
      await server.provide('odd', {
        fine: () => 'fine',
        fail: () => {
          throw new Error('no')
        },
        async hold() {
          entered.open()
          await released.opened
          return 'held'
        },
        async *stream() {
          yield 'fine'
        },
      })
      const client = callFrom(registry, { timeoutMs: 10_000, onCallTrace: thrower(odd) })
      const odds = client.service<{ stream(): AsyncIterable<string> }>('odd')
      const away = client.service<{ look(): Promise<string> }>('away', {
        fallback: { type: 'value', value: 'instead' },
      })
      registry.list('away', { host: '127.0.0.1', port: await freePort() })
      const held = client.invoke('odd', 'hold')
      await entered.opened
      expect(await client.invoke('odd', 'fine')).toBe('fine')
      await expect(client.invoke('odd', 'fail')).rejects.toMatchObject({ code: 'RPC_INTERNAL' })
      await expect(client.invoke('odd', 'unknown')).rejects.toMatchObject({ code: 'RPC_NO_SUCH_METHOD' })
      expect(await away.look()).toBe('instead')
      for await (const message of odds.stream()) expect(message).toBe('fine')
      const stopped = AbortSignal.abort(new Error('stopped'))
      await expect(client.invoke('odd', 'fine', [], { signal: stopped })).rejects.toThrow('stopped')
      released.open()
      expect(await held).toBe('held')
      const told = warned.mock.calls.filter(([text]) => String(text).startsWith('onCallTrace failed'))
      expect(told).toHaveLength(1)
    },
  )
})

describe('a handler that throws', () => {
  it.each(ODD_ERRORS)('%s fails alone, also without a failure listener', async (_what, odd) => {
    const { server, client } = await calling(
      {},
      {
        now: thrower(odd),
        later: async () => {
          throw odd()
        },
        async *stream() {
          yield 1
          throw odd()
        },
      },
    )
    for (const method of ['now', 'later'])
      await expect(client.invoke('odd', method)).rejects.toMatchObject({ code: 'RPC_INTERNAL' })
    const read = async (): Promise<void> => {
      for await (const item of client.invoke('odd', 'stream')) expect(item).toBe(1)
    }
    await expect(read()).rejects.toMatchObject({ code: 'RPC_INTERNAL' })
    expect(await client.invoke('odd', 'fine')).toBe('fine')
    expect(server.inFlight).toBe(0)
  })
})

describe('a hook that throws', () => {
  it.each(ODD_ERRORS)('%s refuses, and the server goes on: authorize', async (_what, odd) => {
    let broken = true
    const { server, client } = await calling({
      authorize: () => {
        if (broken) throw odd()
        return true
      },
    })
    await expect(client.invoke('odd', 'fine')).rejects.toMatchObject({ code: 'RPC_UNAUTHORIZED' })
    broken = false
    expect(await client.invoke('odd', 'fine')).toBe('fine')
    expect(server.inFlight).toBe(0)
  })

  it.each(ODD_ERRORS)('%s, later than it had to answer, refuses, too', async (_what, odd) => {
    const rejecting = async (): Promise<boolean> => {
      throw odd()
    }
    const { client } = await calling({ authorize: rejecting as unknown as () => boolean })
    await expect(client.invoke('odd', 'fine')).rejects.toMatchObject({ code: 'RPC_UNAUTHORIZED' })
  })

  it.each(ODD_ERRORS)('%s rejects the client: authenticate', async (_what, odd) => {
    const { client } = await calling({ authenticate: thrower(odd) })
    await expect(client.invoke('odd', 'fine')).rejects.toMatchObject({ code: 'RPC_UNAUTHENTICATED' })
    const rejecting = await calling({ authenticate: () => Promise.reject(odd()) })
    await expect(rejecting.client.invoke('odd', 'fine')).rejects.toMatchObject({
      code: 'RPC_UNAUTHENTICATED',
    })
  })
})

describe('a hook that never answers', () => {
  it('rejects the client, and keeps no connection: authenticate', async () => {
    const { server, client } = await calling({
      authenticate: () => new Promise(() => {}),
      handshakeTimeoutMs: 200,
    })
    await expect(client.invoke('odd', 'fine', [], { timeoutMs: 1_000 })).rejects.toMatchObject({
      outcome: 'not-executed',
    })
    expect(server.inFlight).toBe(0)
  })

  it('is timed out over HTTP at the deadline of the call', async () => {
    const { server } = await calling({
      authenticate: () => new Promise(() => {}),
      http: { timeoutMs: 100 },
    })
    const { port } = server.httpAddress!
    const answer = await fetch(`http://127.0.0.1:${port}/odd/fine`, { method: 'POST' })
    expect(answer.status).toBe(401)
  })
})

describe('a listener of a call’s signal', () => {
  it.each<[string, (signal: AbortSignal, heard: () => void) => void]>([
    ['that throws', (signal, heard) => signal.addEventListener('abort', throwing(heard))],
    [
      'that rejects',
      (signal, heard) =>
        signal.addEventListener('abort', async () => {
          heard()
          throw new Error('later')
        }),
    ],
    [
      'that is an object',
      (signal, heard) => signal.addEventListener('abort', { handleEvent: throwing(heard) }, { once: true }),
    ],
    [
      'that is set as onabort',
      (signal, heard) => {
        signal.onabort = throwing(heard)
      },
    ],
  ])('%s costs its own call nothing more, and the process goes on', async (_what, listen) => {
    const [started, heard]: Gate[] = [gate(), gate()]
    const uncaught: unknown[] = []
    const hear = (error: unknown): void => void uncaught.push(error)
    process.on('uncaughtException', hear)
    process.on('unhandledRejection', hear)
    const { client } = await calling(
      {},
      {
        async wait() {
          const { signal } = currentCall()
          listen(signal, () => heard!.open())
          started!.open()
          await heard!.opened
        },
      },
    )
    const abort = new AbortController()
    const call = client.invoke('odd', 'wait', [], { signal: abort.signal }).catch(() => 'aborted')
    await started!.opened
    abort.abort()
    expect(await call).toBe('aborted')
    await heard!.opened
    expect(await client.invoke('odd', 'fine')).toBe('fine')
    process.off('uncaughtException', hear)
    process.off('unhandledRejection', hear)
    expect(uncaught).toEqual([])
  })

  it('can be taken away again', async () => {
    let heard = 0
    const started = gate()
    const { server, client } = await calling(
      {},
      {
        async wait() {
          const { signal } = currentCall()
          const listener = (): void => void heard++
          signal.addEventListener('abort', listener)
          signal.removeEventListener('abort', listener)
          started.open()
          await new Promise((resolve) => signal.addEventListener('abort', resolve))
        },
      },
    )
    const abort = new AbortController()
    const call = client.invoke('odd', 'wait', [], { signal: abort.signal }).catch(() => 'aborted')
    await started.opened
    abort.abort()
    await call
    await expect.poll(() => server.inFlight).toBe(0)
    expect(heard).toBe(0)
  })
})
