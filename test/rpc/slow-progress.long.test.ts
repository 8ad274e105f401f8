import { describe, expect, it } from 'vitest'
import { VirtualPair } from './virtual-pair.ts'

async function* pieces(count: number, bytes: number): AsyncGenerator<Uint8Array> {
  for (let n = 0; n < count; n++) yield new Uint8Array(bytes)
}

async function count(stream: AsyncIterable<unknown>): Promise<number> {
  let messages = 0
  for await (const _ of stream) messages++
  return messages
}

const methods = { upload: count, download: pieces }

describe('a transfer over a slow link', () => {
  const slow = { way: { capacityBytes: 16_000, delayMsMax: 1_000 }, client: { timeoutMs: 600_000 } }

  it.each([
    ['upload', (pair: VirtualPair) => pair.client.invoke('s', 'upload', [pieces(1, 3e6)])],
    ['download', (pair: VirtualPair) => count(pair.client.invoke('s', 'download', [1, 3e6]))],
  ])('keeps its connection for longer than the keepalive timeout: %s', async (_name, transfer) => {
    const pair = new VirtualPair(methods, slow)
    expect(await pair.soon(transfer(pair))).toBe(1)
    expect(pair.time.nowMs).toBeGreaterThan(45_000)
    expect(pair.network.links).toHaveLength(1)
  })
})

describe('a slow reader', () => {
  async function* smallThenLarge(): AsyncGenerator<Uint8Array> {
    yield* pieces(200, 1_000)
    yield* pieces(3, 120_000)
  }

  it.each([
    ['small messages', () => pieces(300, 1_000), 300],
    ['small messages before a large one', smallThenLarge, 203],
  ])('keeps its stream while it reads %s', async (_name, rows, total) => {
    const pair = new VirtualPair({ rows })
    const reader = pair.client.invoke('s', 'rows')[Symbol.asyncIterator]()
    for (let n = 0; n < 5; n++) {
      await pair.soon(reader.next())
      await pair.pass(40_000)
    }
    expect(await pair.soon(count({ [Symbol.asyncIterator]: () => reader }))).toBe(total - 5)
  })

  it('loses its stream once it stops reading', async () => {
    const pair = new VirtualPair(methods)
    const reader = pair.client.invoke('s', 'download', [300, 1_000])[Symbol.asyncIterator]()
    await pair.soon(reader.next())
    await pair.pass(62_000)
    await expect(pair.soon(count({ [Symbol.asyncIterator]: () => reader }))).rejects.toMatchObject({
      code: 'RPC_STREAM_STALLED',
    })
  })

  it.each([16_000, 250_000])('of %i-byte messages does not delay other streams', async (bytes) => {
    const pair = new VirtualPair(methods, { client: { maxFrameBytes: 256 * 1024 } })
    const open = () => pair.client.invoke('s', 'download', [100, bytes])[Symbol.asyncIterator]()
    const readers = Array.from({ length: 12 }, open)
    await pair.settled(Promise.all(readers.map((reader) => reader.next())), 10_000)
    const other = count(pair.client.invoke('s', 'download', [50, 16_000]))
    await pair.settled(other, 10_000)
    expect(await other).toBe(50)
    await pair.pass(2_000)
    expect(pair.client.status[0].unreadBytes).toBeGreaterThan(2 * 1024 * 1024)
    await Promise.all(readers.map((reader) => reader.return()))
    await pair.pass(2_000)
    expect(pair.client.status).toMatchObject([{ unreadBytes: 0 }])
  })

  it('cannot make the client buffer more than 128 MiB and a window', async () => {
    const pair = new VirtualPair(methods)
    const open = () => pair.client.invoke('s', 'download', [9, 4e6])[Symbol.asyncIterator]()
    const readers = Array.from({ length: 24 }, open)
    const unreadMiB = () => (pair.client.status[0]?.unreadBytes ?? 0) / 2 ** 20
    for (let n = 0; n < 50 && unreadMiB() <= 128; n++) await pair.pass(1_000)
    for (let n = 0; n < 5; n++) await pair.pass(1_000)
    expect(unreadMiB()).toBeGreaterThan(128)
    expect(unreadMiB()).toBeLessThan(128 + 4 + 16)
    await Promise.all(readers.map((reader) => reader.return()))
  })

  it('of uploads that hold over half of the connection window leaves the rest to other uploads', async () => {
    const hold = () => new Promise(() => {})
    const pair = new VirtualPair({ ...methods, hold }, { limits: { maxFrameBytes: 256 * 1024 } })
    for (let n = 0; n < 3; n++) pair.client.invoke('s', 'hold', [pieces(100, 16_000)]).catch(() => {})
    await pair.pass(100)
    const other = pair.client.invoke('s', 'upload', [pieces(50, 16_000)])
    await pair.settled(other, 10_000)
    expect(await other).toBe(50)
  })
})
