import { describe, expect, it } from 'vitest'
import { settle } from './simulation/virtual-world.ts'
import { VirtualPair } from './virtual-pair.ts'

describe('a call whose connection its peer has ended', () => {
  it('is not given up as unsent and sent afterwards', async () => {
    const ran: number[] = []
    const keep = async (id: number): Promise<number> => ran.push(id)
    const pair = new VirtualPair({ keep }, { way: { capacityBytes: 512 } })
    const ready = pair.client.invoke('s', 'keep', [0])
    await pair.settled(ready, 100)
    pair.link.toServer.stall()
    const first = pair.client
      .invoke('s', 'keep', [1, new Uint8Array(10_000)], { retries: 0 })
      .catch((error) => error)
    await settle()
    const second = pair.client.invoke('s', 'keep', [2], { retries: 0 }).catch((error) => error)
    await settle()
    pair.link.toClient.cutShort()
    await pair.settled(Promise.all([first, second]), 100)
    expect(await first).toMatchObject({ code: 'RPC_CONNECTION_LOST', outcome: 'unknown' })
    expect(await second).toMatchObject({ code: 'RPC_UNREACHABLE', outcome: 'not-executed' })
    pair.link.toServer.resume()
    await pair.pass(5_000)
    expect(ran).not.toContain(2)
  })
})

describe('an idempotency key', () => {
  it('is dropped when its deadline passes on the clock of the provider', async () => {
    let runs = 0
    const pair = new VirtualPair({ pay: async () => ++runs })
    const pay = async (): Promise<unknown> => {
      const paid = pair.client.invoke('s', 'pay', [], { idempotencyKey: 'order-1' })
      await pair.settled(paid, 100)
      return paid
    }
    expect([await pay(), await pay()]).toEqual([1, 1])
    await pair.pass(600_000)
    expect(await pay()).toBe(2)
  })
})

describe('a call that waits behind others for the socket', () => {
  it('is not executed if the connection breaks before it was written', async () => {
    const pair = new VirtualPair({ keep: async () => {} }, { way: { capacityBytes: 65_000 } })
    await pair.settled(pair.client.invoke('s', 'keep'), 100)
    pair.link.toServer.stall()
    const calls: Promise<unknown>[] = []
    const call = async (bytes: number): Promise<void> => {
      calls.push(
        pair.client.invoke('s', 'keep', [new Uint8Array(bytes)], { retries: 0 }).catch((error) => error),
      )
      await settle()
    }
    // The socket holds the first; two more are a slab that waits, and one is behind it.
    for (const bytes of [60_000, 60_000, 60_000, 60_000, 10]) await call(bytes)
    pair.link.toServer.resume()
    await pair.pass(0)
    pair.link.toServer.stall()
    await settle()
    pair.link.reset()
    await pair.settled(Promise.all(calls), 100)
    expect(await calls.at(-1)).toMatchObject({ code: 'RPC_UNREACHABLE', outcome: 'not-executed' })
  })
})

describe('a stream', () => {
  it('that has ended and is never read takes no credit from others', async () => {
    async function* few(): AsyncGenerator<number> {
      for (let i = 0; i < 3; i++) yield i
    }
    const pair = new VirtualPair({ few })
    const call = pair.client.invoke('s', 'few')
    await pair.settled(call, 100)
    await expect(call).rejects.toMatchObject({ code: 'RPC_IS_A_STREAM' })
    await pair.pass(100)
    expect(pair.client.status).toMatchObject([{ inFlight: 0, unreadBytes: 0 }])
    // What is there can still be read.
    const read: unknown[] = []
    for await (const item of call) read.push(item)
    expect(read).toEqual([0, 1, 2])
  })

  it('detects an unresponsive peer also on a retired connection', async () => {
    async function* rare(): AsyncGenerator<number> {
      yield 1
      await new Promise(() => {})
    }
    const pair = new VirtualPair(
      { rare },
      { client: { keepaliveMs: 1_000, keepaliveTimeoutMs: 500 }, maxConnectionAgeMs: 5_000 },
    )
    const reader = pair.client.invoke('s', 'rare')[Symbol.asyncIterator]()
    const first = reader.next()
    await pair.settled(first, 100)
    await pair.pass(6_000)
    pair.link.swallow()
    const next = reader.next().catch((error: unknown) => error)
    await pair.settled(next, 10_000)
    expect(await next).toMatchObject({ code: 'RPC_CONNECTION_LOST' })
    expect(pair.time.nowMs).toBeLessThan(12_000)
  })
})

describe('a server that stops', () => {
  it('sends GOAWAY also to a client that has sent nothing yet', async () => {
    const pair = new VirtualPair({ echo: (value: unknown) => value })
    const call = pair.client.invoke('s', 'echo', [1], { retries: 0 }).catch((error: unknown) => error)
    while (pair.network.links.length === 0 && pair.time.runNext()) await settle()
    pair.link.toServer.stall()
    await pair.pass(10)
    pair.providers[0]!.drain(1_000)
    await pair.settled(call, 1_000)
    expect(await call).toMatchObject({ code: 'RPC_DRAINING', outcome: 'not-executed' })
  })
})
