import { describe, expect, it } from 'vitest'
import { FEATURE_BITS, FRAMES } from '../../src/rpc/core/index.ts'
import type { RpcServer } from '../../src/rpc/index.ts'
import { gate, serve } from './fixture.ts'
import { callBytes, frameBytes, RawClient } from './raw-client.ts'

const MIB = 1024 * 1024
const KIB = 1024
const STREAMS = { features: FEATURE_BITS.streams, maxFrameBytes: 4 * MIB }
const UPLOAD = FRAMES.CALL.flags.upload
const FRAGMENT = FRAMES.DATA.flags.fragment
const NO_ARGS = Uint8Array.of(0x90)

/** A binary value of MessagePack, `bytes` long with its head. */
function binary(bytes: number): Uint8Array {
  const value = Buffer.alloc(bytes)
  value[0] = 0xc6
  value.writeUInt32BE(bytes - 5, 1)
  return value
}

/** Streams are read at once by `read`, from when the gate opens by `readLater`, and by `hold` never. */
async function reading(): Promise<{
  server: RpcServer
  later: () => void
  untilRead: (count: number) => Promise<void>
}> {
  const server = await serve(undefined, { maxMessageBytesTotal: MIB, maxFrameBytes: MIB / 4 })
  const { opened, open } = gate<void>()
  let count = 0
  const read = async (values: AsyncIterable<unknown>): Promise<void> => {
    for await (const _ of values) count++
  }
  await server.provide('reader', {
    read,
    readLater: (values: AsyncIterable<unknown>) => opened.then(() => read(values)),
    hold: (_values: AsyncIterable<unknown>) => new Promise(() => {}),
  })
  const untilRead = async (wanted: number): Promise<void> =>
    void (await expect.poll(() => count).toBe(wanted))
  return { server, later: open, untilRead }
}

async function uploading(server: RpcServer, method: string, streams: number): Promise<RawClient> {
  const client = await RawClient.greeted(server.address, 'reader', method, STREAMS)
  for (let id = 1; id <= streams; id++) {
    client.call(id, { args: NO_ARGS }, UPLOAD)
    await client.frame('CREDIT', id)
  }
  return client
}

/** What the messages of all connections of the server hold. */
function held(server: RpcServer, what: 'unread' | 'queued'): number {
  const family = [...server.metrics()].find(({ name }) => name === 'fenbu_rpc_server_held_bytes')
  return [...family!.samples].find(({ labels }) => labels['what'] === what)!.value as number
}

const untilUnread = async (server: RpcServer, bytes: number): Promise<void> =>
  void (await expect.poll(() => held(server, 'unread')).toBeGreaterThanOrEqual(bytes))

/** 200 KiB that are never read. */
function flood(client: RawClient, callId: number): void {
  for (let n = 0; n < 4; n++) client.send('DATA', callId, { value: binary(50 * KIB) })
}

describe('the status of a server', () => {
  it('counts a message that waits for the credit of its stream', async () => {
    const server = await serve(undefined)
    const message = new Uint8Array(200 * KIB)
    await server.provide('reader', {
      async *spell() {
        for (;;) yield message
      },
    })
    const client = await RawClient.greeted(server.address, 'reader', 'spell', STREAMS)
    client.call(1, { args: NO_ARGS })
    await client.frame('DATA', 1)
    await expect.poll(() => held(server, 'queued')).toBeGreaterThanOrEqual(message.length)
  })
})

describe('above maxMessageBytesTotal', () => {
  it('a flooding client with stalled streams is closed, not an older client that makes progress', async () => {
    const { server, untilRead } = await reading()
    const honest = await uploading(server, 'read', 4)
    const message = binary(2 * KIB)
    const head = (id: number): Uint8Array =>
      frameBytes('DATA', id, { value: message.subarray(0, KIB) }, FRAGMENT)
    const tail = (id: number): Uint8Array => frameBytes('DATA', id, { value: message.subarray(KIB) })
    let steps = 0
    /** Ends a message and begins the next one in the same turn, so that there is never nothing. */
    const step = async (): Promise<void> => {
      const id = (steps % 4) + 1
      honest.peer.send(Buffer.concat([tail(id), head(id)]))
      await untilRead(++steps)
    }
    for (let id = 1; id <= 4; id++) honest.peer.send(head(id))
    for (let n = 0; n < 4; n++) await step()

    const flooder = await uploading(server, 'hold', 3)
    for (let id = 1; id <= 3; id++) flood(flooder, id)
    await untilUnread(server, 600 * KIB)
    for (let n = 0; n < 4; n++) await step()
    const further = await uploading(server, 'hold', 3)
    for (let id = 1; id <= 3; id++) flood(further, id)
    await flooder.peer.closed
    await step()
    expect(honest.peer.socket.destroyed).toBe(false)
  })

  it('a flooding client is closed although it completes small messages, not a client that completes all it holds', async () => {
    const { server, untilRead } = await reading()
    const message = binary(2 * KIB)
    const head = frameBytes('DATA', 9, { value: message.subarray(0, KIB) }, FRAGMENT)
    const tail = frameBytes('DATA', 9, { value: message.subarray(KIB) })
    const [honest, flooder] = [await uploading(server, 'hold', 0), await uploading(server, 'hold', 3)]
    for (const client of [honest, flooder]) {
      client.define(1, 'reader', 'read')
      client.call(9, { methodId: 1, args: NO_ARGS }, UPLOAD)
      await client.frame('CREDIT', 9)
      client.peer.send(head)
    }
    for (let id = 1; id <= 3; id++) flood(flooder, id)
    await untilUnread(server, 600 * KIB)
    for (const [steps, client] of [honest, flooder].entries()) {
      client.peer.send(Buffer.concat([tail, head]))
      await untilRead(steps + 1)
    }
    const further = await uploading(server, 'hold', 3)
    for (let id = 1; id <= 3; id++) flood(further, id)
    await flooder.peer.closed
    expect(honest.peer.socket.destroyed).toBe(false)
  })

  it('messages that were read do not count, although nothing has arrived since', async () => {
    const { server, later, untilRead } = await reading()
    const honest = await uploading(server, 'readLater', 1)
    flood(honest, 1)
    await untilUnread(server, 200 * KIB)
    later()
    await untilRead(4)
    const other = await uploading(server, 'hold', 5)
    for (let id = 1; id <= 4; id++) flood(other, id)
    for (let n = 0; n < 3; n++) other.send('DATA', 5, { value: binary(50 * KIB) })
    await untilUnread(server, 950 * KIB)
    other.peer.send(callBytes(6, { args: NO_ARGS }, UPLOAD))
    await other.frame('CREDIT', 6)
    honest.send('DATA', 1, { value: binary(KIB) })
    await untilRead(5)
  })
})
