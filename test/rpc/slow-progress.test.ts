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

  it('that holds over half of the connection window leaves the rest to other streams', async () => {
    const pair = new VirtualPair(methods, { client: { maxFrameBytes: 256 * 1024 } })
    for (let n = 0; n < 3; n++)
      await pair.soon(pair.client.invoke('s', 'download', [100, 16_000])[Symbol.asyncIterator]().next())
    const other = count(pair.client.invoke('s', 'download', [50, 16_000]))
    await pair.settled(other, 10_000)
    expect(await other).toBe(50)
  })
})
