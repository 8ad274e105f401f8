import { randomBytes } from 'node:crypto'
import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { decodeCompressed, FEATURE_BITS, FRAMES, INFLATION_RATIO_MAX } from '../../src/rpc/core/index.ts'
import type { RpcClientOptions, RpcServerOptions } from '../../src/rpc/index.ts'
import { fakeServer } from './fake-server.ts'
import { callFrom, gate, MemoryRegistry, serve } from './fixture.ts'
import { RawClient } from './raw-client.ts'

const FEATURES = FEATURE_BITS.streams | FEATURE_BITS.compression
const MiB = 1024 * 1024
const LONG = 'a word, and another word, '.repeat(200)

const mirror = {
  echo: (value: unknown) => value,
  async *spell(values: unknown[]) {
    yield* values
  },
  async collect(values: AsyncIterable<unknown>) {
    const all: unknown[] = []
    for await (const value of values) all.push(value)
    return all
  },
  async *converse(values: AsyncIterable<unknown>) {
    for await (const value of values) yield value
  },
}

async function pair(server: RpcServerOptions, client: Partial<RpcClientOptions>) {
  const registry = new MemoryRegistry()
  const opened = await serve(registry, server)
  await opened.provide('mirror', mirror)
  return { server: opened, client: callFrom(registry, { timeoutMs: 30_000, ...client }) }
}

async function* each(values: readonly unknown[]): AsyncGenerator<unknown> {
  yield* values
}

async function read(messages: AsyncIterable<unknown>): Promise<unknown[]> {
  const all: unknown[] = []
  for await (const message of messages) all.push(message)
  return all
}

/** From texts that become small to noise that does not, around every size at which something changes. */
const anyBody = fc
  .tuple(
    fc.constantFrom(0, 10, 1_000, 1_100, 20_000, 66_000, 300_000, 600_000),
    fc.string({ minLength: 1, maxLength: 40 }),
    fc.boolean(),
  )
  .map(([length, seed, noise]) =>
    noise ? randomBytes(Math.ceil(length / 2)).toString('hex') : seed.repeat(Math.ceil(length / seed.length)),
  )

describe.each(['messagepack', 'json'] as const)('with compression on both sides, in %s', (codec) => {
  it('arguments, results and messages of both directions arrive as they were, in their order', async () => {
    const { client } = await pair({ compression: {} }, { compression: {}, codec })
    await fc.assert(
      fc.asyncProperty(fc.array(anyBody, { maxLength: 5 }), async (values) => {
        expect(await client.invoke('mirror', 'echo', [values])).toEqual(values)
        expect(await read(client.invoke('mirror', 'spell', [values]))).toEqual(values)
        expect(await client.invoke('mirror', 'collect', [each(values)])).toEqual(values)
        expect(await read(client.invoke('mirror', 'converse', [each(values)]))).toEqual(values)
      }),
      { numRuns: 5 },
    )
  })

  it('streams are read in their order also by a reader that asks for many messages at once', async () => {
    const { client } = await pair({ compression: {} }, { compression: {}, codec })
    const values = Array.from({ length: 12 }, (_, i) => `${i} `.repeat(i % 3 === 0 ? 200_000 : 2_000))
    const iterator = client.invoke('mirror', 'spell', [values])[Symbol.asyncIterator]()
    const order: number[] = []
    const asked = Array.from({ length: 13 }, async (_, i) => {
      const result = await iterator.next()
      order.push(i)
      return result
    })
    const results = await Promise.all(asked)
    expect(order).toEqual(asked.map((_, i) => i))
    expect(results.map(({ value }) => value)).toEqual([...values, undefined])
  })
})

describe('what crosses', () => {
  async function answerTo(value: unknown) {
    const server = await serve(undefined, { compression: {}, maxFrameBytes: 8 * MiB })
    await server.provide('echo', { echo: () => value })
    const hello = { features: FEATURES, maxFrameBytes: 8 * MiB }
    const raw = await RawClient.greeted(server.address, 'echo', 'echo', hello)
    raw.call(1)
    const result = await raw.frame('RESULT', 1)
    if ((result.flags & FRAMES.RESULT.flags.fragment) === 0) return result
    return lastPiece(raw)
  }
  async function lastPiece(raw: RawClient) {
    for (;;) {
      const last = raw.frames.at(-1)!
      if (last.name === 'MORE' && (last.flags & FRAMES.MORE.flags.fragment) === 0) return last
      await raw.peer.until(raw.peer.receivedBytes + 1)
    }
  }
  const compressed = ({ name, flags }: { name: string; flags: number }): boolean =>
    (flags & (name === 'MORE' ? FRAMES.MORE.flags.compressed : FRAMES.RESULT.flags.compressed)) !== 0

  it('is compressed from the threshold on, and says how long it was', async () => {
    const result = await answerTo(LONG)
    expect(compressed(result)).toBe(true)
    const { value } = result.fields as { value: Uint8Array }
    expect(value.length).toBeLessThan(LONG.length / 10)
    // The text and the three bytes that MessagePack puts before it.
    expect(decodeCompressed(value, MiB)).toMatchObject({
      algorithm: 'deflate',
      inflatedBytes: LONG.length + 3,
    })
    expect(compressed(await answerTo('x'.repeat(1_000)))).toBe(false)
    expect(compressed(await answerTo('x'.repeat(1_100)))).toBe(true)
  })

  it('is plain where compressing makes it no smaller', async () => {
    expect(compressed(await answerTo(randomBytes(20_000)))).toBe(false)
    expect(compressed(await answerTo(randomBytes(200_000)))).toBe(false)
  })

  it('is plain where it would become so small that a receiver took it for a bomb', async () => {
    const most = MiB - 10
    expect(compressed(await answerTo('x'.repeat(most)))).toBe(true)
    expect(compressed(await answerTo('x'.repeat(most * 2)))).toBe(false)
    const { client } = await pair({ compression: {} }, { compression: {} })
    const zeros = new Uint8Array(INFLATION_RATIO_MAX * 20_000)
    const same = (await client.invoke('mirror', 'echo', [zeros])) as Uint8Array
    expect(Buffer.compare(same, zeros)).toBe(0)
  })

  it('is an error as it is, however long', async () => {
    const server = await serve(undefined, { compression: {}, onHandlerFailure: () => {} })
    await server.provide('echo', {
      echo: () => {
        throw Object.assign(new Error(LONG), { name: 'FenbuError', code: 'TEST_LONG', details: LONG })
      },
    })
    const raw = await RawClient.greeted(server.address, 'echo', 'echo', { features: FEATURES })
    raw.call(1)
    expect(await raw.frame('ERROR', 1)).toMatchObject({ flags: 0, fields: { code: 'TEST_LONG' } })
  })
})

describe('a side without compression', () => {
  it.each([
    ['a server', {}, { compression: {} }],
    ['a client', { compression: {} }, {}],
  ])('exchanges uncompressed messages: %s', async (_who, server, client) => {
    const { client: caller } = await pair(server, client)
    const text = LONG.repeat(50)
    expect(await caller.invoke('mirror', 'echo', [text])).toBe(text)
    expect(await read(caller.invoke('mirror', 'converse', [each([text, 'x'])]))).toEqual([text, 'x'])
  })

  it('is sent nothing that is compressed', async () => {
    const server = await serve(undefined, { compression: {} })
    await server.provide('echo', { echo: () => LONG })
    const raw = await RawClient.greeted(server.address, 'echo', 'echo', { features: FEATURE_BITS.streams })
    expect((await raw.frame('HELLO')).fields.features & FEATURE_BITS.compression).not.toBe(0)
    raw.call(1)
    expect((await raw.frame('RESULT', 1)).flags).toBe(0)
  })

  it('does not announce it', async () => {
    const server = await serve(undefined)
    await server.provide('echo', { echo: () => LONG })
    const raw = await RawClient.greeted(server.address, 'echo', 'echo', { features: FEATURES })
    expect((await raw.frame('HELLO')).fields.features & FEATURE_BITS.compression).toBe(0)
    raw.call(1)
    expect((await raw.frame('RESULT', 1)).flags).toBe(0)
  })

  it('and without streams, too, is sent long answers in one frame', async () => {
    const server = await serve(undefined, { compression: {} })
    await server.provide('echo', { echo: () => LONG.repeat(50) })
    const raw = await RawClient.greeted(server.address, 'echo', 'echo', {
      features: FEATURE_BITS.compression,
    })
    raw.call(1)
    expect((await raw.frame('RESULT', 1)).flags).toBe(0)
  })
})

describe('a body that takes long to compress', () => {
  /** Short enough for every limit, and long enough to be in the thread pool for many turns of the event loop. */
  const HUGE = Array.from({ length: 60_000 }, (_, i) => `order ${i} of ${(i * 7919) % 100_003}`).join()

  it('holds up no other call', async () => {
    const { client } = await pair({ compression: {} }, { compression: { level: 9 } })
    await client.invoke('mirror', 'echo', ['warm'])
    const order: string[] = []
    const huge = client.invoke('mirror', 'echo', [HUGE]).then((value) => {
      order.push('huge')
      return value
    })
    const small = client.invoke('mirror', 'echo', ['small']).then(() => order.push('small'))
    await small
    expect(await huge).toBe(HUGE)
    expect(order).toEqual(['small', 'huge'])
  })

  it('is not sent when its caller gives up meanwhile, and the connection goes on', async () => {
    const frames: string[] = []
    const through = gate()
    const server = await fakeServer(
      (frame, connection) => {
        if (frame.name !== 'CREDIT') frames.push(`${frame.name} ${frame.callId}`)
        if (frame.name === 'MORE' && frame.callId === 4) through.open()
        if (frame.name === 'CALL' && frame.flags === 0) connection.result(frame.callId)
      },
      { features: FEATURES, maxFrameBytes: 8 * MiB },
    )
    const registry = new MemoryRegistry()
    registry.list('s', server.address)
    const client = callFrom(registry, { timeoutMs: 30_000, compression: { level: 9 } })
    await client.invoke('s', 'a')
    const controller = new AbortController()
    const given = client
      .service<{ a(text: string): Promise<unknown> }>('s')
      .with({ signal: controller.signal })
    const call = given.a(HUGE)
    controller.abort(new Error('changed my mind'))
    await expect(call).rejects.toThrow('changed my mind')
    const late = client.service<{ a(text: string): Promise<unknown> }>('s').with({ timeoutMs: 1 })
    await expect(late.a(HUGE)).rejects.toMatchObject({ code: 'RPC_DEADLINE_EXCEEDED' })
    // The thread pool takes its jobs in turn: when this one is through, those before it are, too.
    const last = client.invoke('s', 'a', [HUGE])
    await through.opened
    expect(frames.filter((frame) => /^MORE [23]$/.test(frame))).toEqual([])
    expect(frames).toContain('CANCEL 2')
    server.connections[0]!.result(4)
    await last
  })

  it('is sent whole by a server that stops meanwhile', async () => {
    const registry = new MemoryRegistry()
    const server = await serve(registry, { compression: { level: 9 } })
    const [asked, release] = [gate(), gate()]
    await server.provide('mirror', {
      async huge() {
        asked.open()
        await release.opened
        return HUGE
      },
    })
    const client = callFrom(registry, { timeoutMs: 30_000, compression: {} })
    const call = client.invoke('mirror', 'huge')
    await asked.opened
    const drained = server.drain()
    release.open()
    expect(await call).toBe(HUGE)
    await drained
  })
})

describe('the options of compression', () => {
  it.each([
    [{ thresholdBytes: 1 }, 'thresholdBytes'],
    [{ level: 10 }, 'level'],
    [{ algorithm: 'brotli' }, 'algorithm'],
  ])('are validated: %j', async (compression, named) => {
    await expect(serve(undefined, { compression } as RpcServerOptions)).rejects.toThrow(named)
    expect(() => callFrom(new MemoryRegistry(), { compression } as Partial<RpcClientOptions>)).toThrow(named)
  })
})
