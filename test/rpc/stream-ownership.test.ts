import { EventEmitter, on, once } from 'node:events'
import { createReadStream } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { Readable } from 'node:stream'
import { describe, expect, it } from 'vitest'
import { z } from 'zod'
import { currentCall, defineService, type RpcClient } from '../../src/rpc/index.ts'
import { namedWait } from '../named-wait.ts'
import { atEnd, callFrom, gate, MemoryRegistry, serve } from './fixture.ts'
import { VirtualPair } from './virtual-pair.ts'

async function providing(methods: object, options: object = {}) {
  const registry = new MemoryRegistry()
  const failures: unknown[] = []
  const server = await serve(registry, {
    http: { port: 0 },
    onHandlerFailure: ({ error }) => failures.push(error),
  })
  await server.provide('files', methods, options)
  const post = (method: string, signal?: AbortSignal) =>
    fetch(`http://127.0.0.1:${server.httpAddress!.port}/files/${method}`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: '[]',
      ...(signal && { signal }),
    })
  return { server, registry, failures, post, client: callFrom(registry) }
}

async function read(messages: AsyncIterable<unknown>): Promise<unknown[]> {
  const items: unknown[] = []
  for await (const item of messages) items.push(item)
  return items
}

const missingFile = () => createReadStream(new URL('./no-such-file', import.meta.url))
const never = new Promise<never>(() => {})

/** Streams that give one message and then wait. `closed` resolves when the stream has been stopped. */
const IDLE: Record<string, () => { stream: AsyncIterable<unknown>; closed: Promise<unknown> }> = {
  'a Node stream': () => {
    const stream = new Readable({ objectMode: true, read() {} })
    stream.push('first')
    return { stream, closed: new Promise((resolve) => stream.once('close', resolve)) }
  },
  'a web stream': () => {
    const { open, opened } = gate<unknown>()
    return {
      stream: new ReadableStream({ start: (to) => to.enqueue('first'), cancel: open }),
      closed: opened,
    }
  },
  'an iterator of events': () => {
    const events = new EventEmitter()
    const stream = on(events, 'change')
    events.emit('change', 'first')
    return { stream, closed: new Promise((resolve) => events.once('removeListener', resolve)) }
  },
}

describe.each(Object.entries(IDLE))('%s', (_kind, idle) => {
  it.each<[string, (client: RpcClient, stream: unknown) => unknown]>([
    ['no instance', (client, stream) => client.invoke('nobody', 'put', [stream])],
    ['a refusal by the provider', (client, stream) => client.invoke('files', 'nothing', [stream])],
    ['an invalid option', (client, stream) => client.invoke('files', 'put', [stream], { timeoutMs: -1 })],
    ['an unencodable argument', (client, stream) => client.invoke('files', 'put', [Symbol(), stream])],
    [
      'an abort',
      (client, stream) => client.invoke('files', 'put', [stream], { signal: AbortSignal.abort() }),
    ],
    ['the deadline', (client, stream) => client.invoke('files', 'put', [stream], { streamTimeoutMs: 20 })],
    ['an early response', (client, stream) => client.invoke('files', 'peek', [stream])],
    ['a broadcast', (client, stream) => client.broadcast('files', 'put', [stream])],
    [
      'a closed client',
      (client, stream) => client.close().then(() => client.invoke('files', 'put', [stream])),
    ],
    [
      'a fallback',
      (client, stream) =>
        client
          .service<{ put(stream: unknown): Promise<number> }>('nobody', {
            fallback: { type: 'value', value: 0 },
          })
          .put(stream),
    ],
  ])('as an upload is closed after %s', async (_way, call) => {
    const peek = (chunks: AsyncIterable<unknown>) => chunks[Symbol.asyncIterator]().next()
    const { client } = await providing({ put: read, peek })
    const { stream, closed } = idle()
    await Promise.allSettled([(async () => await call(client, stream))()])
    await namedWait('the end of the upload', closed)
  })

  it.each([{}, { idempotencyKey: 'k' }])(
    'as a result is closed when its reader leaves, with %o',
    async (options) => {
      const { stream, closed } = idle()
      const { client, server } = await providing({ get: () => stream })
      for await (const _ of client.invoke('files', 'get', [], options)) break
      await closed
      expect(server.inFlight).toBe(0)
    },
  )

  it('as a result is closed when its HTTP reader leaves', async () => {
    const { stream, closed } = idle()
    const { post, server, failures } = await providing({ get: () => stream })
    const abort = new AbortController()
    await (await post('get', abort.signal)).body!.getReader().read()
    abort.abort()
    await closed
    expect([server.inFlight, failures]).toEqual([0, []])
  })

  it('as the result of a method with a schema is closed when its reader leaves', async () => {
    const { stream, closed } = idle()
    const { server, client } = await providing({ unused() {} })
    const feed = defineService('feed', { methods: { get: { stream: z.unknown() } } })
    await server.provide(feed, { get: () => stream })
    for await (const _ of client.service(feed).get()) break
    await namedWait('the end of the stream', closed)
  })

  it.each([{}, { idempotencyKey: 'k' }])(
    'is closed if it is returned after its caller left, with %o',
    async (options) => {
      const { stream, closed } = idle()
      const [started, left] = [gate(), gate()]
      const { client } = await providing({
        async get() {
          started.open()
          await left.opened
          return stream
        },
        ping() {},
      })
      const messages = client.invoke('files', 'get', [], options)[Symbol.asyncIterator]()
      await started.opened
      await messages.return!()
      await client.invoke('files', 'ping')
      left.open()
      await closed
    },
  )
})

describe('a stream of a missing file', () => {
  it('as an upload fails its call, also while the call waits for admission', async () => {
    const { client } = await providing(
      { put: read, hold: () => never },
      { bulkhead: { maxConcurrent: 1, maxQueued: 1, maxWaitMs: 50_000 } },
    )
    await expect(client.invoke('files', 'put', [missingFile()])).rejects.toMatchObject({ code: 'ENOENT' })
    const abort = new AbortController()
    client.invoke('files', 'hold', [], { signal: abort.signal }).catch(() => {})
    await expect(client.invoke('files', 'put', [missingFile()])).rejects.toMatchObject({ code: 'ENOENT' })
    abort.abort()
  })

  it('as a result fails its call, over the binary protocol and over HTTP', async () => {
    const { client, post, failures } = await providing({ get: missingFile })
    await expect(read(client.invoke('files', 'get'))).rejects.toMatchObject({ code: 'RPC_INTERNAL' })
    expect(await (await post('get')).text()).toContain('RPC_INTERNAL')
    expect(failures).toMatchObject([{ code: 'ENOENT' }, { code: 'ENOENT' }])
  })

  it('within an argument or a result, where it cannot be sent, is destroyed', async () => {
    const streams: Readable[] = []
    const wrapped = () => ({ body: streams[streams.push(missingFile()) - 1] })
    const { client } = await providing({ get: wrapped, put() {} })
    const refused = { code: 'RPC_VALUE_UNENCODABLE' }
    await expect(client.invoke('files', 'put', [wrapped()])).rejects.toMatchObject(refused)
    await expect(client.invoke('files', 'get')).rejects.toMatchObject(refused)
    expect(streams.map(({ destroyed }) => destroyed)).toEqual([true, true])
  })
})

describe('an upload that was never sent', () => {
  it('can be read by the fallback', async () => {
    const { client } = await providing({ put: read })
    const fallback = {
      type: 'call',
      call: (_: unknown, [chunks]: readonly unknown[]) => read(chunks as Readable),
    } as const
    const files = client.service<{ put(chunks: Readable): Promise<unknown> }>('nobody', { fallback })
    expect(await files.put(Readable.from([1, 2]))).toEqual([1, 2])
  })

  it('can go to another call if it is a generator', async () => {
    const { client } = await providing({ put: read })
    const rows = (async function* () {
      yield 1
    })()
    await expect(client.invoke('nobody', 'put', [rows])).rejects.toMatchObject({ outcome: 'not-executed' })
    expect(await client.invoke('files', 'put', [rows])).toEqual([1])
  })

  it.each(Object.entries(IDLE))(
    'fails another call, instead of arriving empty, if it is %s',
    async (_kind, idle) => {
      const { client } = await providing({ put: read })
      const { stream } = idle()
      await expect(client.invoke('nobody', 'put', [stream])).rejects.toMatchObject({
        outcome: 'not-executed',
      })
      await expect(client.invoke('files', 'put', [stream])).rejects.toThrow(
        /closed|already been read|Premature/,
      )
    },
  )

  it('leaves the socket of an HTTP request open for the response', async () => {
    const { client } = await providing({ put: read })
    const gateway = createServer((request, response) => {
      client.invoke('nobody', 'put', [request]).catch(({ code }) => response.writeHead(503).end(code))
    }).listen(0, '127.0.0.1')
    atEnd(() => gateway.close().closeAllConnections())
    await once(gateway, 'listening')
    const { port } = gateway.address() as AddressInfo
    const response = await fetch(`http://127.0.0.1:${port}`, { method: 'POST', body: 'bytes' })
    expect(await response.text()).toBe('RPC_NO_INSTANCE')
  })
})

describe('a subscription whose generator waits for an event', () => {
  function subscription() {
    const signals: AbortSignal[] = []
    async function* watch() {
      signals.push(currentCall().signal)
      yield 'first'
      await never
    }
    return { signals, watch }
  }

  it.each<[string, (call: AsyncIterable<unknown>) => Promise<unknown>]>([
    [
      'break',
      async (call) => {
        for await (const _ of call) break
      },
    ],
    [
      'return() while next() is pending',
      async (call) => {
        const messages = call[Symbol.asyncIterator]()
        await messages.next()
        await Promise.all([messages.next(), messages.return!()])
      },
    ],
    [
      'destroy()',
      async (call) => {
        const stream = Readable.from(call)
        await once(stream, 'data')
        await once(stream.destroy(), 'close')
      },
    ],
  ])('frees its bulkhead permit and its slot, and aborts its signal, at %s', async (_way, leave) => {
    const { signals, watch } = subscription()
    const { client, server } = await providing(
      { watch, ping() {} },
      { bulkhead: { maxConcurrent: 1, maxQueued: 0 } },
    )
    await leave(client.invoke('files', 'watch'))
    await leave(client.invoke('files', 'watch'))
    await client.invoke('files', 'ping')
    expect(signals.map(({ aborted }) => aborted)).toEqual([true, true])
    expect(server.inFlight).toBe(0)
  })

  it("holds a permit of the provider's bulkhead while it is open", async () => {
    const { client, post } = await providing(
      { watch: subscription().watch },
      { bulkhead: { maxConcurrent: 1, maxQueued: 0 } },
    )
    const messages = client.invoke('files', 'watch')[Symbol.asyncIterator]()
    await messages.next()
    await expect(read(client.invoke('files', 'watch', [], { retries: 0 }))).rejects.toMatchObject({
      code: 'GOVERNANCE_BULKHEAD_FULL',
    })
    expect(await (await post('watch')).text()).toContain('GOVERNANCE_BULKHEAD_FULL')
    await messages.return!()
  })

  it('can make no further call after its reader has left', async () => {
    const [resume, nested] = [gate(), gate<unknown>()]
    const { client } = await providing({
      async *watch() {
        yield 'first'
        await resume.opened
        nested.open(await client.invoke('files', 'ping').catch((error: unknown) => error))
      },
      ping() {},
    })
    for await (const _ of client.invoke('files', 'watch')) break
    await client.invoke('files', 'ping')
    resume.open()
    expect(await nested.opened).toMatchObject({ code: 'RPC_CANCELLED' })
  })
})

it('a forwarded stream outlives the timeout of the call that opened it', async () => {
  const later = gate()
  const pair: VirtualPair = new VirtualPair({
    forward: () => pair.client.invoke('s', 'watch'),
    async *watch() {
      await later.opened
      yield 'late'
    },
  })
  const reading = read(pair.client.invoke('s', 'forward', [], { timeoutMs: 1_000 }))
  await pair.pass(5_000)
  later.open()
  expect(await pair.soon(reading)).toEqual(['late'])
})
