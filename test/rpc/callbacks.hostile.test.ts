import { describe, expect, it } from 'vitest'
import { ByteWriter } from '../../src/platform/bytes/index.ts'
import { codecNamed } from '../../src/platform/host/codecs/index.ts'
import {
  CALLBACK_BYTES_MAX,
  CALLBACKS_PER_CALL_MAX,
  FEATURE_BITS,
  FRAMES,
  type FrameFields,
} from '../../src/rpc/core/index.ts'
import { type FakeConnection, fakeServer } from './fake-server.ts'
import { callFrom, gate, MemoryRegistry, serve } from './fixture.ts'
import { RawClient } from './raw-client.ts'

const FEATURES = FEATURE_BITS.streams | FEATURE_BITS.callbacks
const CALL = FRAMES.CALL.flags
const EMPTY = new Uint8Array(0)

function packed(value: unknown): Uint8Array {
  const writer = new ByteWriter()
  codecNamed('messagepack').encode(writer, value)
  return writer.take()
}

const reply = (callback: number, more: Partial<FrameFields<'REPLY'>> = {}): FrameFields<'REPLY'> => ({
  callback,
  outcome: 1,
  code: '',
  message: '',
  value: packed('fine'),
  ...more,
})

/** `hold(fn)` calls it once, and ends when the test says so. */
async function attacked() {
  const registry = new MemoryRegistry()
  const server = await serve(registry)
  const release = gate()
  const results: unknown[] = []
  await server.provide('echo', {
    echo: (value: unknown) => value,
    async hold(tell?: (text: string) => Promise<unknown>) {
      if (typeof tell === 'function')
        await tell('hello').then(
          (value) => results.push(value),
          (error: { code: string }) => results.push(error.code),
        )
      await release.opened
      return 'held'
    },
  })
  const honest = async (): Promise<void> => {
    const client = callFrom(registry, { timeoutMs: 10_000 })
    expect(await client.invoke('echo', 'echo', ['honest'])).toBe('honest')
  }
  const client = (features = FEATURES): Promise<RawClient> =>
    RawClient.greeted(server.address, 'echo', 'hold', { features })
  return { server, release, results, honest, client }
}

describe('a client', () => {
  it.each<[string, unknown]>([
    ['without places', [null]],
    ['with no places at all', [null, []]],
    ['with an invalid position', [null, ['0']]],
    ['with a position after the last argument', [null, [1]]],
    ['with a negative position', [null, [-1]]],
    ['with a fractional position', [null, [0.5]]],
    ['with a repeated position', [null, [0, 0]]],
    ['with a value at that position', ['value', [0]]],
    ['with a hole that is a name', [null, ['length']]],
    ['with too many', [...new Array(17).fill(null), Array.from({ length: 17 }, (_, i) => i)]],
    ['with nothing', []],
  ])('whose arguments bring functions %s is refused for that call', async (_what, args) => {
    const { server, honest, client } = await attacked()
    const raw = await client()
    raw.call(1, { args: packed(args) }, CALL.callbacks)
    expect(await raw.frame('ERROR', 1)).toMatchObject({ fields: { code: 'RPC_BODY_INVALID', outcome: 0 } })
    expect(server.inFlight).toBe(0)
    await honest()
  })

  it('that passes functions without negotiating callbacks is refused', async () => {
    const { honest, client } = await attacked()
    const raw = await client(FEATURE_BITS.streams)
    raw.call(1, { args: packed([null, [0]]) }, CALL.callbacks)
    expect(await raw.frame('ERROR', 1)).toMatchObject({ fields: { code: 'RPC_FRAME_UNSUPPORTED' } })
    await honest()
  })

  it.each<[string, (raw: RawClient) => void, string]>([
    [
      'answers a callback twice',
      (raw) => [raw.send('REPLY', 1, reply(1)), raw.send('REPLY', 1, reply(1))],
      'VIOLATION',
    ],
    ['answers one that never was', (raw) => raw.send('REPLY', 1, reply(2)), 'VIOLATION'],
    ['answers for a call that brought none', (raw) => raw.send('REPLY', 2, reply(1)), 'VIOLATION'],
    ['answers for a call that never was', (raw) => raw.send('REPLY', 77, reply(1)), 'VIOLATION'],
    [
      'calls back itself',
      (raw) => raw.send('CALLBACK', 1, { callback: 1, index: 0, args: EMPTY }),
      'VIOLATION',
    ],
    [
      'fails with an invalid code',
      (raw) => raw.send('REPLY', 1, reply(1, { code: 'no code' }), 1),
      'INVALID',
    ],
    ['fails with an invalid outcome', (raw) => raw.send('REPLY', 1, reply(1, { outcome: 9 }), 1), 'INVALID'],
    [
      'answers with more than one fragment',
      (raw) => raw.send('REPLY', 1, reply(1, { value: new Uint8Array(CALLBACK_BYTES_MAX + 1) })),
      'INVALID',
    ],
  ])('that %s is closed, and its handlers end', async (_what, attack, code) => {
    const { server, release, honest, client } = await attacked()
    const raw = await client()
    raw.call(1, { args: packed([null, [0]]) }, CALL.callbacks)
    raw.call(2, { args: packed([]) })
    expect(await raw.frame('CALLBACK', 1)).toMatchObject({ fields: { callback: 1, index: 0 } })
    attack(raw)
    await raw.peer.closed
    expect(raw.frames.at(-1)).toMatchObject({
      name: 'GOAWAY',
      fields: { reason: 4, message: expect.stringContaining(code) },
    })
    release.open()
    await expect.poll(() => server.inFlight).toBe(0)
    await honest()
  })

  it('that answers with what is no value fails the callback alone', async () => {
    const { release, results, honest, client } = await attacked()
    const raw = await client()
    raw.call(1, { args: packed([null, [0]]) }, CALL.callbacks)
    await raw.frame('CALLBACK', 1)
    raw.send('REPLY', 1, reply(1, { value: Uint8Array.of(0xc1) }))
    release.open()
    await raw.frame('RESULT', 1)
    expect(results).toEqual(['RPC_BODY_INVALID'])
    await honest()
  })

  it('that replies after its call has finished is ignored, and stays connected', async () => {
    const { release, results, client } = await attacked()
    const raw = await client()
    raw.call(1, { args: packed([null, [0]]) }, CALL.callbacks)
    await raw.frame('CALLBACK', 1)
    raw.send('CANCEL', 1, { reason: 1 })
    raw.send('REPLY', 1, reply(1))
    raw.call(2, { args: packed([]) })
    release.open()
    await raw.frame('RESULT', 2)
    expect(results).toEqual(['RPC_CANCELLED'])
  })
})

describe('a server', () => {
  /** Answers the method `good`, and does to others what the test says. */
  async function victim(
    attack: (callId: number, connection: FakeConnection) => void,
    onReply: (fields: FrameFields<'REPLY'>, flags: number) => void = () => {},
    features = FEATURES,
  ) {
    const server = await fakeServer(
      (frame, connection) => {
        if (frame.name === 'REPLY') onReply(frame.fields, frame.flags)
        if (frame.name !== 'CALL') return
        if (frame.fields.methodId === 0) attack(frame.callId, connection)
        else connection.result(frame.callId)
      },
      { features, maxInFlight: 100 },
    )
    const registry = new MemoryRegistry()
    registry.list('s', server.address)
    return callFrom(registry, { timeoutMs: 10_000 })
  }
  const callback = (
    callId: number,
    connection: FakeConnection,
    id: number,
    index = 1,
    args = packed(['x']),
  ) => connection.send('CALLBACK', callId, { callback: id, index, args })

  it.each<[string, string, (callId: number, connection: FakeConnection) => void]>([
    [
      'names an argument that is no function',
      'is not a function',
      (callId, connection) => callback(callId, connection, 1, 0),
    ],
    [
      'names an argument that is not there',
      'is not a function',
      (callId, connection) => callback(callId, connection, 1, 200),
    ],
    [
      'names a call that never was',
      'never made',
      (callId, connection) => callback(callId + 50, connection, 1),
    ],
    [
      'replies itself',
      'a server may not send',
      (callId, connection) => connection.send('REPLY', callId, reply(1)),
    ],
    [
      'calls back when its answer has begun',
      'the handler has ended',
      (callId, connection) => {
        connection.send('RESULT', callId, { handlerMicros: 0, value: EMPTY }, FRAMES.RESULT.flags.fragment)
        callback(callId, connection, 1)
      },
    ],
    [
      'sends more arguments than a callback may have',
      'at most 65536',
      (callId, connection) => callback(callId, connection, 1, 1, new Uint8Array(CALLBACK_BYTES_MAX + 1)),
    ],
  ])('that %s is dropped, and the function does not run', async (_what, why, attack) => {
    let ran = 0
    const client = await victim(attack)
    await expect(client.invoke('s', 'bad', ['item', () => ran++])).rejects.toMatchObject({
      code: 'RPC_CONNECTION_LOST',
      message: expect.stringContaining(why),
    })
    expect(ran).toBe(0)
  })

  it('that calls back where the call brought no function is dropped', async () => {
    const client = await victim((callId, connection) => callback(callId, connection, 1))
    await expect(client.invoke('s', 'bad', ['item'])).rejects.toMatchObject({ code: 'RPC_CONNECTION_LOST' })
  })

  it('that floods a function which takes its time is dropped at the bound, whatever it sends', async () => {
    let ran = 0
    const client = await victim((callId, connection) => {
      for (let id = 1; id <= 5_000; id++) callback(callId, connection, id, 1, packed(['x'.repeat(10_000)]))
    })
    const call = client.invoke('s', 'bad', [
      'item',
      () => {
        ran++
        return new Promise(() => {})
      },
    ])
    await expect(call).rejects.toMatchObject({
      code: 'RPC_CONNECTION_LOST',
      message: expect.stringContaining(`the limits are ${CALLBACKS_PER_CALL_MAX}`),
    })
    expect(ran).toBeLessThanOrEqual(CALLBACKS_PER_CALL_MAX)
  })

  it('with malformed arguments gets an error, and others are served', async () => {
    const replied = gate<FrameFields<'REPLY'>>()
    let answer = (): void => {}
    const client = await victim(
      (callId, connection) => {
        answer = () => connection.result(callId)
        callback(callId, connection, 1, 1, Uint8Array.of(0xc1))
      },
      (fields, flags) => {
        expect(flags).toBe(FRAMES.REPLY.flags.failed)
        replied.open(fields)
      },
    )
    const call = client.invoke('s', 'bad', ['item', () => {}])
    expect(await replied.opened).toMatchObject({ callback: 1, outcome: 0, code: 'RPC_BODY_INVALID' })
    expect(await client.invoke('s', 'good')).toBe('ok')
    answer()
    expect(await call).toBe('ok')
  })

  it('that calls back for a finished call is ignored', async () => {
    let ran = 0
    const client = await victim((callId, connection) => {
      connection.result(callId)
      callback(callId, connection, 1)
    })
    expect(await client.invoke('s', 'bad', ['item', () => ran++])).toBe('ok')
    expect(await client.invoke('s', 'good')).toBe('ok')
    expect(ran).toBe(0)
  })

  it('that has no callbacks is not sent a call that needs them', async () => {
    const client = await victim(() => {}, undefined, FEATURE_BITS.streams)
    await expect(client.invoke('s', 'bad', ['item', () => {}])).rejects.toMatchObject({
      code: 'RPC_CALLBACKS_UNSUPPORTED',
      outcome: 'not-executed',
    })
  })
})
