import { deflateRawSync } from 'node:zlib'
import { describe, expect, it } from 'vitest'
import {
  COMPRESSION_ALGORITHMS,
  FEATURE_BITS,
  FRAGMENT_BYTES,
  FRAMES,
  INFLATION_FREE_BYTES,
  STREAM_WINDOW_BYTES,
} from '../../src/rpc/core/index.ts'
import { schedulePoolJob } from '../../src/rpc/transport/thread-pool.ts'
import { type FakeConnection, fakeServer } from './fake-server.ts'
import { atEnd, callFrom, gate, MemoryRegistry, serve } from './fixture.ts'
import { HELLO, RawClient } from './raw-client.ts'

const MiB = 1024 * 1024
const STREAMS = FEATURE_BITS.streams
const BOTH = STREAMS | FEATURE_BITS.compression
const { deflate } = COMPRESSION_ALGORITHMS
const CALL = FRAMES.CALL.flags
const RESULT = FRAMES.RESULT.flags
const DATA = FRAMES.DATA.flags
const MORE = FRAMES.MORE.flags
const EMPTY = new Uint8Array(0)
const NO_ARGS = Uint8Array.of(0x90)

/** A compressed body whose header may declare any length and algorithm. */
function body(bytes: Uint8Array, inflatedBytes: number, algorithm: number = deflate): Uint8Array {
  const whole = new Uint8Array(5 + bytes.length)
  whole[0] = algorithm
  new DataView(whole.buffer).setUint32(1, inflatedBytes)
  whole.set(bytes, 5)
  return whole
}

/** A list of one text in MessagePack, so long. */
function listOf(bytes: number): Uint8Array {
  const list = new Uint8Array(6 + bytes).fill(0x78)
  list[0] = 0x91
  list[1] = 0xdb
  new DataView(list.buffer).setUint32(2, bytes)
  return list
}

const LIST = listOf(10_000)
const LONG_LIST = listOf(300_000)
const DEFLATED = deflateRawSync(LIST)
const LONG_DEFLATED = deflateRawSync(LONG_LIST)
/** 64 MiB in 64 KiB. */
const BOMB = deflateRawSync(new Uint8Array(64 * MiB))

/** Bodies that a receiver refuses, with the error code. */
const REFUSED: readonly [what: string, bytes: Uint8Array, code: string][] = [
  ['inflates to more than it declares', body(DEFLATED, LIST.length - 1), 'RPC_COMPRESSION_INVALID'],
  ['inflates to less than it declares', body(DEFLATED, LIST.length + 1), 'RPC_COMPRESSION_INVALID'],
  ['inflates later to more than it declares', body(LONG_DEFLATED, 299_000), 'RPC_COMPRESSION_INVALID'],
  ['inflates later to less than it declares', body(LONG_DEFLATED, 301_000), 'RPC_COMPRESSION_INVALID'],
  ['inflates to 64 MiB and declares 1 MiB', body(BOMB, INFLATION_FREE_BYTES), 'RPC_COMPRESSION_INVALID'],
  [
    'declares a hundred times its length',
    body(DEFLATED, INFLATION_FREE_BYTES + 1),
    'RPC_COMPRESSION_INVALID',
  ],
  [
    'inflates to a thousand times its length, as declared',
    body(deflateRawSync(listOf(2 * MiB)), 2 * MiB + 6),
    'RPC_COMPRESSION_INVALID',
  ],
  ['declares more than its receiver accepts', body(BOMB, 64 * MiB), 'RPC_PAYLOAD_TOO_LARGE'],
  ['declares 4 GiB', body(DEFLATED, 0xffff_ffff), 'RPC_PAYLOAD_TOO_LARGE'],
  ['is cut short', body(DEFLATED.subarray(0, 20), LIST.length), 'RPC_COMPRESSION_INVALID'],
  [
    'goes on behind its end',
    body(Buffer.concat([DEFLATED, DEFLATED]), LIST.length),
    'RPC_COMPRESSION_INVALID',
  ],
  ['is noise', body(Buffer.alloc(100, 0xa7), LIST.length), 'RPC_COMPRESSION_INVALID'],
  ['has an unknown algorithm', body(DEFLATED, LIST.length, 7), 'RPC_COMPRESSION_INVALID'],
  ['has no head', Uint8Array.of(1, 0, 0), 'RPC_COMPRESSION_INVALID'],
  ['is empty', EMPTY, 'RPC_COMPRESSION_INVALID'],
  ['holds no value', body(deflateRawSync(Uint8Array.of(0xc1)), 1), 'RPC_BODY_INVALID'],
]

async function attacked() {
  const registry = new MemoryRegistry()
  const server = await serve(registry, { compression: {} })
  const release = gate()
  let ran = 0
  await server.provide('echo', {
    echo(value: unknown) {
      ran++
      return typeof value === 'string' ? value.length : value
    },
    async collect(values: AsyncIterable<unknown>) {
      let count = 0
      for await (const _value of values) count++
      return count
    },
    async hold(_text: string) {
      ran++
      await release.opened
    },
  })
  const honest = async (): Promise<void> => {
    const client = callFrom(registry, { timeoutMs: 10_000, compression: {} })
    expect(await client.invoke('echo', 'echo', ['x'.repeat(20_000)])).toBe(20_000)
  }
  const client = (method: string, features = BOTH): Promise<RawClient> =>
    RawClient.greeted(server.address, 'echo', method, { features, maxFrameBytes: 4 * MiB })
  return { server, release, honest, client, ran: () => ran }
}

function sendInPieces(raw: RawClient, callId: number, bytes: Uint8Array, flag: number): void {
  raw.call(callId, { args: EMPTY }, CALL.fragment)
  let at = 0
  do {
    const piece = bytes.subarray(at, at + FRAGMENT_BYTES)
    at += FRAGMENT_BYTES
    raw.send('MORE', callId, { piece }, flag | (at < bytes.length ? MORE.fragment : 0))
  } while (at < bytes.length)
}

describe('compressed arguments of a client', () => {
  it.each(REFUSED)('of which one %s are refused for that call alone', async (_what, bytes, code) => {
    const { server, honest, client, ran } = await attacked()
    const raw = await client('echo')
    const ids = bytes.length < FRAGMENT_BYTES ? [1, 2] : [2]
    if (ids.length > 1) raw.call(1, { args: bytes }, CALL.compressed)
    sendInPieces(raw, 2, bytes, MORE.compressed)
    raw.call(3, { args: body(DEFLATED, LIST.length) }, CALL.compressed)
    for (const id of ids) expect(await raw.frame('ERROR', id)).toMatchObject({ fields: { code, outcome: 0 } })
    await raw.frame('RESULT', 3)
    expect(ran()).toBe(1)
    expect(server.inFlight).toBe(0)
    await honest()
  })

  it.each(REFUSED)('of which one %s end the upload that it is in', async (_what, bytes, code) => {
    if (bytes.length > FRAGMENT_BYTES) return
    const { honest, client } = await attacked()
    const raw = await client('collect')
    raw.call(1, { args: NO_ARGS }, CALL.upload)
    await raw.frame('CREDIT', 1)
    raw.send('DATA', 1, { value: body(DEFLATED, LIST.length) }, DATA.compressed)
    raw.send('DATA', 1, { value: bytes }, DATA.compressed)
    expect(await raw.frame('ERROR', 1)).toMatchObject({ fields: { code } })
    raw.call(2, { args: NO_ARGS }, CALL.upload)
    raw.send('END', 2, {})
    await raw.frame('RESULT', 2)
    await honest()
  })

  it('are inflated no further than they say', async () => {
    const { client } = await attacked()
    const raw = await client('echo')
    sendInPieces(raw, 1, body(BOMB, MiB), MORE.compressed)
    sendInPieces(raw, 2, body(BOMB, 1_000), MORE.compressed)
    for (const id of [1, 2]) {
      const { message } = (await raw.frame('ERROR', id)).fields
      expect(message).toMatch(/^\d+ bytes do not inflate to the declared \d+/)
    }
  })

  it('make the process hold no more than they may, however many bombs there are', async () => {
    const { server, honest, client } = await attacked()
    const raw = await client('echo')
    await honest()
    const before = process.memoryUsage().rss
    let peak = 0
    for (let id = 1; id <= 100; id++) sendInPieces(raw, id, body(BOMB, 4 * MiB), MORE.compressed)
    for (let id = 1; id <= 100; id++) {
      expect(await raw.frame('ERROR', id)).toMatchObject({ fields: { code: 'RPC_COMPRESSION_INVALID' } })
      peak = Math.max(peak, process.memoryUsage().rss)
    }
    // Inflated they are 6 GiB.
    expect((peak - before) / MiB).toBeLessThan(256)
    expect(server.inFlight).toBe(0)
    await honest()
  })

  it('are charged inflated for as long as their calls run, and refused above that', async () => {
    const { server, release, honest, client, ran } = await attacked()
    const raw = await client('hold')
    const list = listOf(MiB - 100)
    const args = body(deflateRawSync(list), list.length)
    for (let id = 1; id <= 100; id++) raw.call(id, { args }, CALL.compressed)
    expect(await raw.frame('ERROR', 100)).toMatchObject({
      flags: FRAMES.ERROR.flags.elsewhere,
      fields: { code: 'RPC_OVERLOADED', outcome: 0 },
    })
    await expect.poll(ran).toBe(32)
    await honest()
    release.open()
    await expect.poll(() => server.inFlight).toBe(0)
    raw.call(101, { args }, CALL.compressed)
    await raw.frame('RESULT', 101)
  })

  it('that are being inflated when their call is cancelled or its connection is lost reach no handler', async () => {
    const { server, honest, client, ran } = await attacked()
    const raw = await client('echo')
    for (let id = 1; id <= 20; id++) {
      // Every other one lies about its length.
      raw.call(id, { args: body(LONG_DEFLATED, LONG_LIST.length - (id % 2)) }, CALL.compressed)
      raw.send('CANCEL', id, { reason: 1 })
    }
    const gone = await client('echo')
    gone.call(1, { args: body(LONG_DEFLATED, LONG_LIST.length) }, CALL.compressed)
    gone.peer.socket.destroy()
    raw.call(21, { args: body(LONG_DEFLATED, LONG_LIST.length) }, CALL.compressed)
    await raw.frame('RESULT', 21)
    await expect.poll(() => server.inFlight).toBe(0)
    expect(ran()).toBeLessThanOrEqual(2)
    await honest()
  })

  it.each<[string, (raw: RawClient) => void]>([
    [
      'a body of which only some is compressed',
      (raw) => {
        raw.call(1, { args: EMPTY }, CALL.fragment)
        raw.send('MORE', 1, { piece: LIST }, MORE.fragment | MORE.compressed)
        raw.send('MORE', 1, { piece: LIST })
      },
    ],
    [
      'a plain piece in CALL, and compressed ones after it',
      (raw) => {
        raw.call(1, { args: LIST }, CALL.fragment)
        raw.send('MORE', 1, { piece: LIST }, MORE.compressed)
      },
    ],
    ['a head in fragments and compressed', (raw) => raw.call(1, {}, CALL.fragment | CALL.compressed)],
  ])('in %s close the connection', async (_what, attack) => {
    const { server, honest, client } = await attacked()
    const raw = await client('echo')
    attack(raw)
    await raw.peer.closed
    expect(raw.frames.at(-1)).toMatchObject({ name: 'GOAWAY', fields: { reason: 4 } })
    await expect.poll(() => server.inFlight).toBe(0)
    await honest()
  })

  it.each([STREAMS, FEATURE_BITS.compression])(
    'are refused where compression was not agreed upon: features %i',
    async (features) => {
      const { honest, client } = await attacked()
      const raw = await client('echo', features)
      raw.call(1, { args: body(DEFLATED, LIST.length) }, CALL.compressed)
      expect(await raw.frame('ERROR', 1)).toMatchObject({ fields: { code: 'RPC_FRAME_UNSUPPORTED' } })
      raw.call(2, { args: NO_ARGS })
      await raw.frame('RESULT', 2)
      await honest()
    },
  )
})

describe('a client that compresses meets a server', () => {
  /** Each call is answered as its method says. */
  async function victim(
    answer: (callId: number, connection: FakeConnection) => void,
    features = BOTH,
    maxInFlight = HELLO.maxInFlight,
  ) {
    const server = await fakeServer(
      (frame, connection) => {
        if (frame.name !== 'CALL') return
        if (frame.fields.methodId === 0) answer(frame.callId, connection)
        else connection.result(frame.callId)
      },
      { features, maxFrameBytes: 4 * MiB, maxInFlight },
    )
    const registry = new MemoryRegistry()
    registry.list('s', server.address)
    return callFrom(registry, { timeoutMs: 10_000, compression: {} })
  }

  it.each(REFUSED)('whose result %s: the call alone fails, as executed', async (_what, bytes, code) => {
    const client = await victim((callId, connection) => {
      if (bytes.length < FRAGMENT_BYTES) {
        connection.send('RESULT', callId, { handlerMicros: 0, value: bytes }, RESULT.compressed)
        return
      }
      connection.send('RESULT', callId, { handlerMicros: 0, value: EMPTY }, RESULT.fragment)
      connection.send('MORE', callId, { piece: bytes }, MORE.compressed)
    })
    const [call, other] = [client.invoke('s', 'bad'), client.invoke('s', 'good')]
    await expect(call).rejects.toMatchObject({ code, outcome: 'executed' })
    expect(await other).toBe('ok')
    expect(await client.invoke('s', 'good')).toBe('ok')
    expect(client.status).toMatchObject([{ state: 'connected' }])
  })

  it.each(REFUSED)('one of whose messages %s: its stream alone fails', async (_what, bytes, code) => {
    const client = await victim((callId, connection) => {
      connection.send('RESULT', callId, { handlerMicros: 0, value: EMPTY }, RESULT.stream)
      connection.send('DATA', callId, { value: body(DEFLATED, LIST.length) }, DATA.compressed)
      connection.send('DATA', callId, { value: bytes }, DATA.compressed)
    })
    const messages = client.invoke('s', 'bad')[Symbol.asyncIterator]()
    expect(await messages.next()).toMatchObject({ done: false })
    await expect(messages.next()).rejects.toMatchObject({ code, outcome: 'executed' })
    expect(await client.invoke('s', 'good')).toBe('ok')
    expect(client.status).toMatchObject([{ state: 'connected' }])
  })

  it('that answers twice while the first answer is being inflated: the first counts', async () => {
    const client = await victim((callId, connection) => {
      const value = body(LONG_DEFLATED, LONG_LIST.length)
      connection.send('RESULT', callId, { handlerMicros: 0, value }, RESULT.compressed)
      connection.result(callId)
      connection.socket.end()
    })
    expect(await client.invoke('s', 'bad')).toEqual(['x'.repeat(300_000)])
  })

  it('whose response is still being inflated: the call does not count as in flight, and can be cancelled', async () => {
    const release = takeThreadPool()
    const client = await victim(longResult, BOTH, 1)
    const controller = new AbortController()
    const long = client.service<{ bad(): Promise<unknown> }>('s').with({ signal: controller.signal }).bad()
    // A second attempt would find the place free.
    expect(await client.invoke('s', 'good', [], { retries: 0 })).toBe('ok')
    controller.abort(new Error('changed my mind'))
    await expect(long).rejects.toThrow('changed my mind')
    release()
    expect(await client.invoke('s', 'good')).toBe('ok')
  })

  it('whose response is still being inflated: it is not unresponsive, and the call is not retried', async () => {
    takeThreadPool()
    let calls = 0
    const client = await victim((callId, connection) => {
      calls++
      longResult(callId, connection)
    })
    const long = client.invoke('s', 'bad', [], { timeoutMs: 600, idempotent: true, retries: 2 })
    await expect(long).rejects.toMatchObject({ code: 'RPC_DEADLINE_EXCEEDED' })
    expect(calls).toBe(1)
  })

  it('that floods it with bombs: what it holds stays bounded', async () => {
    const client = await victim((callId, connection) => {
      connection.send('RESULT', callId, { handlerMicros: 0, value: EMPTY }, RESULT.fragment)
      connection.send('MORE', callId, { piece: body(BOMB, 4 * MiB) }, MORE.compressed)
    })
    await client.invoke('s', 'bad').catch(() => {})
    const before = process.memoryUsage().rss
    let peak = 0
    const calls = Array.from({ length: 100 }, () =>
      client.invoke('s', 'bad').catch((error: { code: string }) => {
        peak = Math.max(peak, process.memoryUsage().rss)
        return error.code
      }),
    )
    expect(new Set(await Promise.all(calls))).toEqual(new Set(['RPC_COMPRESSION_INVALID']))
    expect((peak - before) / MiB).toBeLessThan(256)
  })

  it.each([STREAMS, FEATURE_BITS.compression])(
    'that compresses though it never said so: the connection is closed, features %i',
    async (features) => {
      const client = await victim((callId, connection) => {
        const value = body(DEFLATED, LIST.length)
        connection.send('RESULT', callId, { handlerMicros: 0, value }, RESULT.compressed)
      }, features)
      await expect(client.invoke('s', 'bad')).rejects.toMatchObject({ code: 'RPC_CONNECTION_LOST' })
    },
  )
})

describe('the credit of a stream', () => {
  it('counts what crosses: compressed messages that wait take no more memory than plain ones', async () => {
    const { server, release, client } = await attacked()
    const raw = await client('hold')
    raw.call(1, { args: NO_ARGS }, CALL.upload)
    await raw.frame('CREDIT', 1)
    const value = body(BOMB.subarray(0, 60_000), 4 * MiB)
    for (let sent = 0; sent + value.length + 64 <= STREAM_WINDOW_BYTES; sent += value.length + 64)
      raw.send('DATA', 1, { value }, DATA.compressed)
    raw.send('PING', 0, { token: new Uint8Array(8) })
    await raw.frame('PONG')
    expect(raw.frames.map(({ name }) => name)).not.toContain('GOAWAY')
    raw.send('DATA', 1, { value }, DATA.compressed)
    await raw.peer.closed
    expect(raw.frames.at(-1)).toMatchObject({
      fields: { message: expect.stringContaining('beyond its credit') },
    })
    release.open()
    await expect.poll(() => server.inFlight).toBe(0)
  })
})

/** A result that the thread pool inflates. */
function longResult(callId: number, connection: FakeConnection): void {
  const value = body(LONG_DEFLATED, LONG_LIST.length)
  connection.send('RESULT', callId, { handlerMicros: 0, value }, RESULT.compressed)
}

/** Nothing is inflated there until the test releases it or ends. */
function takeThreadPool(): () => void {
  const ended: (() => void)[] = []
  const begin = (done: () => void): boolean => ended.push(done) > 0
  for (let i = 0; i < 2; i++) schedulePoolJob(ended, { begin })
  const release = (): void => {
    for (const done of ended.splice(0)) done()
  }
  atEnd(release)
  return release
}
