import { describe, expect, it } from 'vitest'
import { type AnyFrame, PREFACE } from '../../src/rpc/core/index.ts'
import { block } from '../block.ts'
import { type FakeConnection, fakeServer } from './fake-server.ts'
import { callFrom, MemoryRegistry, serve } from './fixture.ts'

const EMPTY = new Uint8Array(0)

async function clientOf(server: { readonly address: { host: string; port: number } }) {
  const registry = new MemoryRegistry()
  registry.list('s', server.address)
  return callFrom(registry)
}

describe('a client that meets a server', () => {
  it('of other versions says so in its calls', async () => {
    const client = await clientOf(await fakeServer(() => {}, { versionMin: 8, versionMax: 9 }))
    await expect(client.invoke('s', 'a')).rejects.toMatchObject({
      code: 'RPC_VERSION_MISMATCH',
      outcome: 'not-executed',
      message: expect.stringContaining('8 to 9'),
    })
  })

  it('of another framing says so in its calls', async () => {
    const client = await clientOf(await fakeServer(() => {}, Uint8Array.of(...PREFACE.subarray(0, 7), 2)))
    await expect(client.invoke('s', 'a')).rejects.toMatchObject({ code: 'RPC_VERSION_MISMATCH' })
  })

  it('without a common codec says so in its calls', async () => {
    const client = await clientOf(await fakeServer(() => {}, { codecs: Uint8Array.of(9) }))
    await expect(client.invoke('s', 'a')).rejects.toMatchObject({ code: 'RPC_CODEC_MISMATCH' })
  })

  it('of another protocol says that it cannot be reached', async () => {
    const http = new TextEncoder().encode('HTTP/1.1 400 Bad Request\r\n\r\n')
    const client = await clientOf(await fakeServer(() => {}, http))
    await expect(client.invoke('s', 'a')).rejects.toMatchObject({
      code: 'RPC_UNREACHABLE',
      outcome: 'not-executed',
    })
  })

  it.each([
    ['announces a frame of four gigabytes', Uint8Array.of(...PREFACE, 0xff, 0xff, 0xff, 0xff)],
    ['announces a frame of no bytes', Uint8Array.of(...PREFACE, 0, 0, 0, 0)],
    ['sends an invalid HELLO', Uint8Array.of(...PREFACE, 0, 0, 0, 8, 1, 0, 0, 0, 0, 0, 0, 0)],
    ['sends 64 MiB of nothing', new Uint8Array(64 << 20)],
    [
      'sends chance behind its preface',
      Uint8Array.of(...PREFACE, ...new Uint8Array(4096).map((_, at) => at * 167)),
    ],
  ])('that %s ends its calls with typed errors, in bounded memory', async (_title, bytes) => {
    const client = await clientOf(await fakeServer(() => {}, bytes))
    const before = process.memoryUsage().rss
    await expect(client.invoke('s', 'a', [], { timeoutMs: 500 })).rejects.toMatchObject({
      code: expect.stringMatching(/^RPC_/),
      outcome: 'not-executed',
    })
    // What the server of this process keeps for its own sending is in it too.
    expect(process.memoryUsage().rss - before).toBeLessThan(96 << 20)
  })

  it('that takes few calls at once sends the others when there is room', async () => {
    let most = 0
    const waiting = new Set<number>()
    const server = await fakeServer(
      (frame, connection) => {
        if (frame.name !== 'CALL') return
        waiting.add(frame.callId)
        most = Math.max(most, waiting.size)
        setImmediate(() => {
          waiting.delete(frame.callId)
          connection.result(frame.callId)
        })
      },
      { maxInFlight: 3 },
    )
    const client = await clientOf(server)
    const calls = Array.from({ length: 50 }, () => client.invoke('s', 'a'))
    expect(new Set(await Promise.all(calls))).toEqual(new Set(['ok']))
    expect(most).toBe(3)
  })

  it('that keeps few method names opens another connection for the next', async () => {
    const server = await fakeServer(
      (frame, connection) => {
        if (frame.name === 'CALL') connection.result(frame.callId)
      },
      { maxDefinitions: 2 },
    )
    const client = await clientOf(server)
    for (const method of ['a', 'b', 'c', 'a', 'd', 'e', 'a'])
      expect(await client.invoke('s', method)).toBe('ok')
    const defined = server.connections.map(
      ({ frames }) => frames.filter(({ name }) => name === 'DEFINE').length,
    )
    expect(Math.max(...defined)).toBe(2)
    expect(defined.length).toBeGreaterThan(1)
    await expect.poll(() => server.connections.filter(({ socket }) => !socket.destroyed).length).toBe(1)
  })

  it('that sends GOAWAY retries the unaccepted calls elsewhere, and waits for the accepted ones', async () => {
    const server = await fakeServer((frame, connection) => {
      if (frame.name !== 'CALL') return
      if (frame.callId === 3) {
        connection.send('GOAWAY', 0, { lastCallId: 1, reason: 1, drainMs: 1_000, message: 'bye' })
        setImmediate(() => connection.result(1))
      }
    })
    const registry = new MemoryRegistry()
    registry.list('s', server.address)
    const client = callFrom(registry)
    const calls = [1, 2, 3].map(() => client.invoke('s', 'a'))
    const other = await serve(registry)
    await other.provide('s', { a: () => 'elsewhere' })
    expect((await Promise.all(calls)).sort()).toEqual(['elsewhere', 'elsewhere', 'ok'])
    // The client does not reconnect to a server that sent GOAWAY.
    await expect.poll(() => server.connections[0]!.socket.destroyed).toBe(true)
    expect(await client.invoke('s', 'a')).toBe('elsewhere')
  })

  it.each<[string, (frame: AnyFrame, connection: FakeConnection) => void]>([
    [
      'answers a call that was never made',
      (_frame, connection) => connection.send('RESULT', 99, { handlerMicros: 0, value: EMPTY }),
    ],
    ['calls its client', (_frame, connection) => connection.send('CANCEL', 1, { reason: 1 })],
    ['streams unasked', (frame, connection) => connection.send('DATA', frame.callId, { value: EMPTY })],
    [
      'sends an error that no server writes',
      (frame, connection) =>
        connection.send('ERROR', frame.callId, {
          handlerMicros: 0,
          outcome: 9,
          code: 'X',
          message: '',
          details: EMPTY,
        }),
    ],
    [
      'sends an error with a lower-case code',
      (frame, connection) =>
        connection.send('ERROR', frame.callId, {
          handlerMicros: 0,
          outcome: 0,
          code: 'x y',
          message: '',
          details: EMPTY,
        }),
    ],
    ['sends garbage', (_frame, connection) => connection.socket.write(new Uint8Array(100).fill(7))],
    [
      'sends half a frame header and ends',
      (_frame, connection) => connection.socket.write(Uint8Array.of(0, 0)),
    ],
  ])('that %s drops it, and the outcome of its calls is unknown', async (_what, misbehave) => {
    const server = await fakeServer((frame, connection) => {
      if (frame.name !== 'CALL') return
      misbehave(frame, connection)
      connection.socket.end()
    })
    const client = await clientOf(server)
    await expect(client.invoke('s', 'a')).rejects.toMatchObject({
      code: 'RPC_CONNECTION_LOST',
      outcome: 'unknown',
    })
  })

  it('whose answer cannot be read rejects that call as executed, and the connection goes on', async () => {
    const server = await fakeServer((frame, connection) => {
      if (frame.name === 'CALL')
        connection.result(frame.callId, frame.callId === 1 ? Uint8Array.of(0xc1) : undefined)
    })
    const client = await clientOf(server)
    await expect(client.invoke('s', 'a')).rejects.toMatchObject({
      code: 'RPC_BODY_INVALID',
      outcome: 'executed',
    })
    expect(await client.invoke('s', 'a')).toBe('ok')
    expect(server.connections).toHaveLength(1)
  })

  it('that answers too late, or twice, keeps the connection', async () => {
    const server = await fakeServer((frame, connection) => {
      // The second call is answered when it is cancelled, and then no more.
      if (frame.name === 'CANCEL' || (frame.name === 'CALL' && frame.callId !== 2)) {
        connection.result(frame.callId)
        connection.result(frame.callId)
      }
    })
    const client = await clientOf(server)
    expect(await client.invoke('s', 'a')).toBe('ok')
    await expect(client.invoke('s', 'a', [], { timeoutMs: 50 })).rejects.toThrow('within 50 ms')
    expect(await client.invoke('s', 'a')).toBe('ok')
    expect(await client.invoke('s', 'a')).toBe('ok')
    expect(server.connections).toHaveLength(1)
  })

  it('is pinged when it is idle, and its own PING is answered', async () => {
    const server = await fakeServer((frame, connection) => {
      if (frame.name === 'CALL') {
        connection.result(frame.callId)
        connection.send('PING', 0, { token: Uint8Array.of(1, 2, 3, 4, 5, 6, 7, 8) })
      }
    })
    const registry = new MemoryRegistry()
    registry.list('s', server.address)
    const client = callFrom(registry, { keepaliveMs: 1, keepaliveTimeoutMs: 300 })
    expect(await client.invoke('s', 'a')).toBe('ok')
    const seen = (name: string) => server.connections[0]!.frames.filter((frame) => frame.name === name)
    // A heartbeat is a PONG too, with a token of zeros.
    await expect
      .poll(() => seen('PONG').filter(({ fields }) => fields.token.some(Boolean)))
      .toMatchObject([{ fields: { token: Buffer.of(1, 2, 3, 4, 5, 6, 7, 8) } }])
    await expect.poll(() => seen('PING').length).toBe(1)
    // It does not answer: the connection is given up, and another made.
    await expect.poll(() => server.connections.length).toBe(2)
  })
})

it('a client that was busy reads pending PONGs before it declares a peer dead', async () => {
  let pings = 0
  const server = await fakeServer((frame, connection) => {
    if (frame.name === 'CALL') connection.result(frame.callId)
    if (frame.name !== 'PING') return
    connection.send('PONG', 0, frame.fields)
    // The PONG waits in the socket buffer while this process is blocked.
    if (++pings === 1) block(1_500)
  })
  const registry = new MemoryRegistry()
  registry.list('s', server.address)
  const client = callFrom(registry, { keepaliveMs: 1, keepaliveTimeoutMs: 300 })
  expect(await client.invoke('s', 'a')).toBe('ok')
  await expect.poll(() => pings).toBeGreaterThan(1)
  expect(server.connections).toHaveLength(1)
})

it('calls that wait for a connection are bounded', async () => {
  const server = await fakeServer(() => {}, EMPTY)
  const registry = new MemoryRegistry()
  registry.list('s', server.address)
  const client = callFrom(registry, { maxQueued: 2, timeoutMs: 300 })
  const waiting = [1, 2].map(() => client.invoke('s', 'a'))
  await expect(client.invoke('s', 'a')).rejects.toMatchObject({
    code: 'RPC_QUEUE_FULL',
    outcome: 'not-executed',
  })
  for (const call of waiting)
    await expect(call).rejects.toMatchObject({ code: 'RPC_DEADLINE_EXCEEDED', outcome: 'not-executed' })
})

it('services that were asked for by name are forgotten after many others', async () => {
  const registry = new MemoryRegistry()
  let watched = 0
  const watch = registry.watch.bind(registry)
  registry.watch = (service) => {
    watched++
    const made = watch(service)
    const subscribe = made.subscribe.bind(made)
    made.subscribe = (listener) => {
      const unsubscribe = subscribe(listener)
      return () => {
        watched--
        unsubscribe()
      }
    }
    return made
  }
  const client = callFrom(registry)
  for (let n = 0; n < 1_000; n++)
    await expect(client.invoke(`s${n}`, 'a')).rejects.toThrow('the registry lists none')
  expect(watched).toBeLessThanOrEqual(256)
})

it.each(['connectTimeoutMs', 'keepaliveMs', 'keepaliveTimeoutMs'])(
  '%s of a client is bounded by what a timer can hold',
  async (option) => {
    for (const ms of [0, 2 ** 31])
      expect(() => callFrom(new MemoryRegistry(), { [option]: ms })).toThrow(
        expect.objectContaining({ code: 'OPTION_INVALID', message: expect.stringContaining(option) }),
      )
    callFrom(new MemoryRegistry(), { [option]: 2 ** 31 - 1 })
  },
)
