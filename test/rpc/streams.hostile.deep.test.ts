import { describe, expect, it } from 'vitest'
import { FEATURE_BITS, FRAMES, STREAM_WINDOW_BYTES } from '../../src/rpc/core/index.ts'
import type { RpcClientOptions, RpcServer, RpcServerOptions } from '../../src/rpc/index.ts'
import { type FakeConnection, fakeServer } from './fake-server.ts'
import { callFrom, type Gate, gate, MemoryRegistry, serve } from './fixture.ts'
import { RawClient } from './raw-client.ts'

const CALL = FRAMES.CALL.flags
const RESULT = FRAMES.RESULT.flags
const FRAGMENT = FRAMES.DATA.flags.fragment
const STREAMS = { features: FEATURE_BITS.streams, maxFrameBytes: 4 * 1024 * 1024 }
const EMPTY = new Uint8Array(0)
/** An empty list of arguments, and `ok`, in MessagePack. */
const NO_ARGS = Uint8Array.of(0x90)
const OK = Uint8Array.of(0xa2, 0x6f, 0x6b)

interface Attacked {
  readonly server: RpcServer
  readonly given: () => number
  readonly ended: Gate
  readonly release: Gate
  honest(): Promise<void>
  client(method: string): Promise<RawClient>
}

async function attacked(options: RpcServerOptions = {}): Promise<Attacked> {
  const registry = new MemoryRegistry()
  const server = await serve(registry, options)
  const [ended, release] = [gate(), gate()]
  let given = 0
  await server.provide('echo', {
    echo: (value: unknown) => value,
    async *endless() {
      try {
        for (;;) yield given++
      } finally {
        ended.open()
      }
    },
    async hold(..._args: unknown[]) {
      await release.opened
      return 'held'
    },
    async drop(items: AsyncIterable<unknown>) {
      for await (const _item of items) break
      await release.opened
      return 'dropped'
    },
    large: () => new Uint8Array(500_000),
  })
  const honest = async (): Promise<void> => {
    const client = callFrom(registry)
    expect(await client.invoke('echo', 'echo', ['honest'])).toBe('honest')
  }
  const client = (method: string): Promise<RawClient> =>
    RawClient.greeted(server.address, 'echo', method, STREAMS)
  return { server, given: () => given, ended, release, honest, client }
}

describe('a client that has a stream open', () => {
  it('and never gives credit is given what it had, then the stream ends, and others are served', async () => {
    const { server, given, ended, honest, client } = await attacked({ streamStallMs: 100 })
    const raw = await client('endless')
    raw.call(1, { args: NO_ARGS })
    expect(await raw.frame('ERROR', 1)).toMatchObject({ fields: { code: 'RPC_STREAM_STALLED', outcome: 1 } })
    await ended.opened
    await expect.poll(() => server.inFlight).toBe(0)
    expect(given()).toBeLessThanOrEqual(STREAM_WINDOW_BYTES / 64 + 2)
    expect(raw.peer.receivedBytes).toBeLessThan(STREAM_WINDOW_BYTES)
    await honest()
  })

  it('and does not read its socket costs no more than its credit', async () => {
    const { given, honest, client } = await attacked()
    const raw = await client('endless')
    raw.peer.socket.pause()
    for (let id = 1; id <= 20; id++) raw.call(id, { args: NO_ARGS })
    await honest()
    await expect.poll(given).toBeGreaterThan(4_000)
    expect(given()).toBeLessThanOrEqual(20 * (STREAM_WINDOW_BYTES / 64 + 2))
  })

  it('and vanishes ends all its handlers', async () => {
    const { server, ended, client } = await attacked()
    const raw = await client('endless')
    raw.call(1, { args: NO_ARGS })
    await raw.frame('DATA', 1)
    raw.peer.socket.destroy()
    await ended.opened
    await expect.poll(() => server.inFlight).toBe(0)
  })

  it('counts as one call in flight until it has ended', async () => {
    const { server, client } = await attacked({ maxInFlight: 2 })
    const raw = await client('endless')
    for (const id of [1, 2, 3]) raw.call(id, { args: NO_ARGS })
    expect(await raw.frame('ERROR', 3)).toMatchObject({ fields: { code: 'RPC_OVERLOADED' } })
    raw.send('CANCEL', 1, { reason: 1 })
    await expect.poll(() => server.inFlight).toBe(1)
  })
})

describe('a client that breaks the rules of streams', () => {
  it.each<[string, string, (raw: RawClient) => unknown]>([
    ['gives credit that was never spent', 'endless', (raw) => raw.send('CREDIT', 1, { bytes: 0xffff_ffff })],
    ['gives the connection such credit', 'endless', (raw) => raw.send('CREDIT', 0, { bytes: 0xffff_ffff })],
    ['gives credit to a call without a stream', 'hold', (raw) => raw.send('CREDIT', 1, { bytes: 1 })],
    ['sends a message to a call without one', 'endless', (raw) => raw.send('DATA', 1, { value: OK })],
    ['sends a message to a call that never was', 'endless', (raw) => raw.send('DATA', 77, { value: OK })],
    ['ends the stream of a call that never was', 'endless', (raw) => raw.send('END', 77, {})],
    ['gives credit to a call that never was', 'endless', (raw) => raw.send('CREDIT', 77, { bytes: 1 })],
    ['continues a request that was whole', 'hold', (raw) => raw.send('MORE', 1, { piece: OK })],
    ['continues a request that never was', 'hold', (raw) => raw.send('MORE', 77, { piece: OK })],
    ['answers', 'hold', (raw) => raw.send('RESULT', 1, { handlerMicros: 0, value: OK })],
  ])('and %s gets GOAWAY and is closed, and its handlers end', async (_what, method, attack) => {
    const { server, release, honest, client } = await attacked()
    const raw = await client(method)
    raw.call(1, { args: NO_ARGS })
    if (method === 'endless') await raw.frame('DATA', 1)
    attack(raw)
    await raw.peer.closed
    expect(raw.frames.at(-1)).toMatchObject({
      name: 'GOAWAY',
      fields: { reason: 4, message: expect.stringContaining('RPC_PROTOCOL_VIOLATION') },
    })
    release.open()
    await expect.poll(() => server.inFlight).toBe(0)
    await honest()
  })

  it.each<[string, (raw: RawClient) => unknown]>([
    [
      'beyond its credit',
      (raw) => {
        for (let i = 0; i < 20; i++) raw.send('DATA', 1, { value: new Uint8Array(60_000) })
      },
    ],
    ['after its end', (raw) => [raw.send('END', 1, {}), raw.send('DATA', 1, { value: OK })]],
    ['an end twice', (raw) => [raw.send('END', 1, {}), raw.send('END', 1, {})]],
    [
      'an end inside a message',
      (raw) => [raw.send('DATA', 1, { value: OK }, FRAGMENT), raw.send('END', 1, {})],
    ],
    [
      'a message without end, in fragments',
      (raw) => {
        for (let i = 0; i < 100; i++) raw.send('DATA', 1, { value: new Uint8Array(60_000) }, FRAGMENT)
      },
    ],
    [
      'fragments of nothing for ever',
      (raw) => {
        for (let i = 0; i < 300_000; i += 100)
          raw.peer.send(Buffer.concat(Array.from({ length: 100 }, () => dataFrame(EMPTY))))
      },
    ],
  ])('and sends %s gets GOAWAY and is closed', async (_what, attack) => {
    const { server, release, honest, client } = await attacked()
    const raw = await client('hold')
    raw.call(1, { args: NO_ARGS }, CALL.upload)
    expect(await raw.frame('CREDIT', 1)).toMatchObject({ fields: { bytes: STREAM_WINDOW_BYTES } })
    attack(raw)
    await raw.peer.closed
    expect(raw.frames.at(-1)).toMatchObject({
      name: 'GOAWAY',
      fields: { message: expect.stringContaining('RPC_PROTOCOL_VIOLATION') },
    })
    release.open()
    await expect.poll(() => server.inFlight).toBe(0)
    await honest()
  })

  it('cannot fill memory with requests that it never ends', async () => {
    const { server, honest, client } = await attacked({ maxFrameBytes: 256 * 1024 })
    const raw = await client('hold')
    const before = process.memoryUsage().arrayBuffers
    for (let id = 1; id <= 100; id++) raw.call(id, { args: new Uint8Array(60_000) }, CALL.fragment)
    await raw.peer.closed
    expect(raw.frames.at(-1)).toMatchObject({
      name: 'GOAWAY',
      fields: { message: expect.stringContaining('unfinished requests') },
    })
    expect(process.memoryUsage().arrayBuffers - before).toBeLessThan(32 * 1024 * 1024)
    await expect.poll(() => server.inFlight).toBe(0)
    await honest()
  })

  it('does not stay in flight beyond its deadline with a request that it never ends', async () => {
    const { server, honest, client } = await attacked()
    const raw = await client('hold')
    raw.call(1, { args: EMPTY, timeoutMs: 100 }, CALL.fragment)
    expect(await raw.frame('ERROR', 1)).toMatchObject({
      fields: {
        code: 'RPC_DEADLINE_EXCEEDED',
        message: expect.stringContaining('the arguments did not arrive'),
        outcome: 0,
      },
    })
    expect(server.inFlight).toBe(0)
    // Its late frames are not a violation.
    raw.send('MORE', 1, { piece: NO_ARGS })
    await honest()
  })

  it('loses a request in pieces that it cancels, and nothing stays of it', async () => {
    const { server, client } = await attacked({ maxFrameBytes: 256 * 1024 })
    const raw = await client('hold')
    for (let id = 1; id <= 100; id++) {
      raw.call(id, { args: new Uint8Array(60_000) }, CALL.fragment)
      raw.send('CANCEL', id, { reason: 1 })
      raw.send('MORE', id, { piece: new Uint8Array(60_000) }, FRAMES.MORE.flags.fragment)
    }
    raw.define(1, 'echo', 'echo')
    raw.call(101, { methodId: 1 })
    expect(await raw.frame('RESULT', 101)).toBeDefined()
    expect(server.inFlight).toBe(0)
  })

  it('gets back the credit for messages to a handler that has stopped reading', async () => {
    const { release, client } = await attacked({ maxFrameBytes: 256 * 1024 })
    const raw = await client('drop')
    raw.call(1, { args: NO_ARGS }, CALL.upload)
    await raw.frame('CREDIT', 1)
    raw.send('DATA', 1, { value: OK })
    expect(await raw.frame('CANCEL', 1)).toMatchObject({ fields: { reason: 5 } })
    for (let i = 0; i < 20; i++) raw.send('DATA', 1, { value: new Uint8Array(60_000) })
    expect(await raw.frame('CREDIT', 0)).toBeDefined()
    release.open()
    expect(await raw.frame('RESULT', 1)).toBeDefined()
  })

  it('and does not know streams is refused them with a typed error', async () => {
    const { server } = await attacked()
    const raw = await RawClient.greeted(server.address, 'echo', 'endless')
    raw.call(1, { args: NO_ARGS })
    expect(await raw.frame('ERROR', 1)).toMatchObject({ fields: { code: 'RPC_STREAMS_UNSUPPORTED' } })
    raw.call(2, { args: NO_ARGS }, CALL.upload)
    expect(await raw.frame('ERROR', 2)).toMatchObject({
      fields: { code: 'RPC_FRAME_UNSUPPORTED', outcome: 0 },
    })
    raw.define(1, 'echo', 'large')
    raw.call(3, { methodId: 1, args: NO_ARGS })
    const whole = await raw.frame('RESULT', 3)
    expect(whole.flags).toBe(0)
    expect(whole.fields.value.length).toBeGreaterThan(500_000)
  })
})

describe('a client that meets a server which', () => {
  const meeting = async (
    answer: (callId: number, connection: FakeConnection) => void,
    hello: Partial<typeof STREAMS> = STREAMS,
    options: Partial<RpcClientOptions> = {},
  ) => {
    const server = await fakeServer((frame, connection) => {
      if (frame.name === 'CALL') answer(frame.callId, connection)
    }, hello)
    const registry = new MemoryRegistry()
    registry.list('s', server.address)
    return { server, client: callFrom(registry, options) }
  }
  const open = (callId: number, connection: FakeConnection): void =>
    connection.send('RESULT', callId, { handlerMicros: 0, value: EMPTY }, RESULT.stream)
  const read = async (call: AsyncIterable<unknown>): Promise<unknown[]> => {
    const items: unknown[] = []
    for await (const item of call) items.push(item)
    return items
  }

  it.each<[string, (callId: number, connection: FakeConnection) => void]>([
    ['sends messages of a stream that is not open', (id, to) => to.send('DATA', id, { value: OK })],
    ['opens a stream twice', (id, to) => [open(id, to), open(id, to)]],
    ['sends a stream to a call that never was', (id, to) => open(id + 1, to)],
    ['sends messages to a call that never was', (id, to) => to.send('DATA', id + 1, { value: OK })],
    [
      'ends a stream inside a message',
      (id, to) => [open(id, to), to.send('DATA', id, { value: OK }, 1), to.send('END', id, {})],
    ],
    ['gives credit to a call that sends nothing', (id, to) => to.send('CREDIT', id, { bytes: 1 })],
    ['continues a result that it did not begin', (id, to) => to.send('MORE', id, { piece: OK })],
    [
      'sends beyond its credit',
      (id, to) => {
        open(id, to)
        for (let i = 0; i < 20; i++)
          to.send('DATA', id, { value: Uint8Array.of(0xc6, 0, 0, 0xea, 0x60, ...new Uint8Array(60_000)) })
      },
    ],
  ])('%s closes the connection and fails the call', async (_what, attack) => {
    const { client, server } = await meeting(attack)
    const call = client.invoke('s', 'a')
    await expect(call).rejects.toMatchObject({ code: expect.stringMatching(/LOST|IS_A_STREAM/) })
    await expect.poll(() => server.connections[0]?.socket.destroyed).toBe(true)
    await expect(read(call)).rejects.toMatchObject({ code: 'RPC_CONNECTION_LOST' })
  })

  it('sends what cannot be decoded fails that stream, which is cancelled at the server', async () => {
    const { client, server } = await meeting((id, to) => {
      open(id, to)
      to.send('DATA', id, { value: Uint8Array.of(0xc1) })
    })
    await expect(read(client.invoke('s', 'a'))).rejects.toMatchObject({
      code: 'RPC_BODY_INVALID',
      outcome: 'executed',
    })
    await expect.poll(() => server.connections[0]?.frames.some(({ name }) => name === 'CANCEL')).toBe(true)
  })

  it('knows no streams is not asked for one', async () => {
    const { client } = await meeting((id, to) => to.result(id), { ...STREAMS, features: 0 })
    expect(await client.invoke('s', 'a', [new Uint8Array(100_000)])).toBe('ok')
    const source = async function* (): AsyncGenerator<number> {
      yield 1
    }
    await expect(client.invoke('s', 'a', [source()])).rejects.toMatchObject({
      code: 'RPC_STREAMS_UNSUPPORTED',
      outcome: 'not-executed',
    })
  })

  it('goes on sending after the reader left is given its credit back for other streams', async () => {
    const size = 60_000
    const value = new Uint8Array(size + 5)
    value.set([0xc6, 0, 0, size >> 8, size & 0xff])
    const answer = (id: number, to: FakeConnection): void => {
      open(id, to)
      to.send('DATA', id, { value })
    }
    const { client, server } = await meeting(answer, STREAMS, { maxFrameBytes: 256 * 1024 })
    for (let round = 0; round < 60; round++) {
      const iterator = client.invoke('s', 'a')[Symbol.asyncIterator]()
      expect((await iterator.next()).done).toBe(false)
      server.connections[0]!.send('DATA', round + 1, { value })
      await iterator.return?.()
    }
    expect(server.connections).toHaveLength(1)
    const credit = server.connections[0]!.frames.filter(
      ({ name, callId }) => name === 'CREDIT' && callId === 0,
    )
    expect(credit.length).toBeGreaterThan(4)
  })
})

function dataFrame(value: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(10 + value.length)
  bytes.set([0, 0, 0, 6 + value.length, FRAMES.DATA.type, FRAGMENT, 0, 0, 0, 1])
  bytes.set(value, 10)
  return bytes
}
