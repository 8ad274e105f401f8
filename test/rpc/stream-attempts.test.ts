import { describe, expect, it } from 'vitest'
import { FEATURE_BITS, FRAMES } from '../../src/rpc/core/index.ts'
import type { RpcClient } from '../../src/rpc/index.ts'
import { type FakeConnection, type FakeServer, fakeServer } from './fake-server.ts'
import { callFrom, MemoryRegistry, serve } from './fixture.ts'

const EMPTY = new Uint8Array(0)
const OK = Uint8Array.of(0xa2, 0x6f, 0x6b)

/** One provider that answers its first call as the test says, and one that is sound; calls meet both. */
async function withBadFirst(
  answer: (callId: number, connection: FakeConnection) => void,
): Promise<{ bad: FakeServer; client: RpcClient; met: () => boolean }> {
  let met = false
  const bad = await fakeServer(
    (frame, connection) => {
      if (frame.name !== 'CALL') return
      met = true
      answer(frame.callId, connection)
    },
    { features: FEATURE_BITS.streams, maxFrameBytes: 4 * 1024 * 1024 },
  )
  const registry = new MemoryRegistry()
  registry.list('s', bad.address)
  const sound = await serve(registry)
  await sound.provide('s', {
    async *count() {
      for (let i = 0; i < 3; i++) yield i
    },
    async sum(items: AsyncIterable<number>) {
      let total = 0
      for await (const item of items) total += item
      return total
    },
  })
  return { bad, client: callFrom(registry), met: () => met }
}

async function read(call: AsyncIterable<unknown>): Promise<unknown[]> {
  const items: unknown[] = []
  for await (const item of call) items.push(item)
  return items
}

function open(callId: number, connection: FakeConnection): void {
  connection.send('RESULT', callId, { handlerMicros: 0, value: EMPTY }, FRAMES.RESULT.flags.stream)
}

async function* numbers(): AsyncGenerator<number> {
  for (let i = 0; i < 10; i++) yield i
}

describe('a stream whose provider is lost', () => {
  it('before its first message is opened elsewhere if the method may run twice, and its reader does not notice', async () => {
    const { client, met } = await withBadFirst((callId, connection) => {
      open(callId, connection)
      connection.socket.end()
    })
    while (!met())
      expect(await read(client.invoke('s', 'count', [], { idempotent: true }))).toEqual([0, 1, 2])
  })

  it('before its first message fails if the method may not', async () => {
    const { client, met } = await withBadFirst((callId, connection) => {
      open(callId, connection)
      connection.socket.end()
    })
    const read1 = async (): Promise<unknown> =>
      read(client.invoke('s', 'count')).catch((error: unknown) => error)
    let answer: unknown
    while (!met()) answer = await read1()
    expect(answer).toMatchObject({ code: 'RPC_CONNECTION_LOST', outcome: 'unknown' })
  })

  it('before its first message fails despite an idempotency key, which does not deduplicate it', async () => {
    let calls = 0
    const lossy = await fakeServer(
      (frame, connection) => {
        if (frame.name !== 'CALL') return
        calls++
        connection.socket.end()
      },
      { features: FEATURE_BITS.streams },
    )
    const registry = new MemoryRegistry()
    registry.list('s', lossy.address, { metadata: { deduplicated: 'store 600000' } })
    const call = callFrom(registry).invoke('s', 'count', [], { idempotencyKey: 'k' })
    await expect(read(call)).rejects.toMatchObject({ code: 'RPC_CONNECTION_LOST' })
    expect(calls).toBe(1)
  })

  it('after a message fails, whatever may run twice', async () => {
    const { client, met } = await withBadFirst((callId, connection) => {
      open(callId, connection)
      connection.send('DATA', callId, { value: OK })
      connection.socket.end()
    })
    const received: unknown[] = []
    const attempt = async (): Promise<void> => {
      for await (const item of client.invoke('s', 'count', [], { idempotent: true })) received.push(item)
    }
    let failure: unknown
    while (!met()) {
      received.length = 0
      failure = await attempt().catch((error: unknown) => error)
    }
    expect(received).toEqual(['ok'])
    expect(failure).toMatchObject({ code: 'RPC_CONNECTION_LOST' })
  })
})

describe('a call with an upload', () => {
  it('that is refused before its handler goes elsewhere, with all that the caller has to send', async () => {
    const { client, met } = await withBadFirst((callId, connection) => {
      const fields = { handlerMicros: 0, outcome: 0, code: 'RPC_OVERLOADED', message: 'full', details: EMPTY }
      connection.send('ERROR', callId, fields, FRAMES.ERROR.flags.elsewhere)
    })
    while (!met()) expect(await client.invoke('s', 'sum', [numbers()])).toBe(45)
  })

  it('that was begun is not retried', async () => {
    const { client, met } = await withBadFirst((callId, connection) => {
      connection.send('CREDIT', callId, { bytes: 1_000 })
      setImmediate(() => connection.socket.end())
    })
    let failure: unknown
    while (!met())
      failure = await client
        .invoke('s', 'sum', [numbers()], { idempotent: true })
        .catch((error: unknown) => error)
    expect(failure).toMatchObject({ code: 'RPC_CONNECTION_LOST', outcome: 'unknown' })
  })
})
