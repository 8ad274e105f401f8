import { describe, expect, it } from 'vitest'
import { freePort } from '../free-port.ts'
import { callFrom, MemoryRegistry, serve } from './fixture.ts'
import { VirtualPair } from './virtual-pair.ts'

/** Virtual time within which a call counts as answered at once: far below the connect timeout and the longest backoff. */
const AT_ONCE_MS = 500

describe('an address that cannot be reached', () => {
  it('refuses each call at once, however often it was tried before, so that the time is left for others', async () => {
    const pair = new VirtualPair({ buy: async () => 'bought' })
    pair.network.unlisten('far-0', 7000)
    for (let n = 1; n <= 20; n++) {
      const startMs = pair.time.nowMs
      await expect(pair.soon(pair.client.invoke('s', 'buy'))).rejects.toMatchObject({
        code: 'RPC_UNREACHABLE',
        outcome: 'not-executed',
      })
      expect(pair.time.nowMs - startMs).toBeLessThan(AT_ONCE_MS)
    }
  })

  it('does not fail a hedged call whose first attempt goes there', async () => {
    const pair = new VirtualPair([{ buy: () => 'lost' }, { buy: () => 'bought' }])
    pair.network.unlisten('far-0', 7000)
    const shop = pair.client.service('s', {
      hedge: { delayMs: 1 },
      idempotent: ['buy'],
      loadBalance: 'round-robin',
    })

    // The calls span several probes of the stopped instance.
    const results = new Set()
    for (let call = 0; call < 300; call++) {
      results.add(await pair.soon(shop.buy().catch(({ code }) => code)))
      await pair.pass(20)
    }

    expect([...results]).toEqual(['bought'])
    const firstAttempts = pair.traces.map(({ attempts }) => attempts[0])
    expect(firstAttempts).toContainEqual(expect.objectContaining({ result: 'RPC_UNREACHABLE' }))
  })

  it('is found again once it can be reached', async () => {
    const registry = new MemoryRegistry()
    const port = await freePort()
    registry.list('order', { host: '127.0.0.1', port })
    const orders = callFrom(registry).service<{ buy(item: string): Promise<string> }>('order')
    for (let n = 1; n <= 10; n++) await expect(orders.buy('HHKB键盘')).rejects.toThrow('no connection')

    const server = await serve(undefined, { port })
    await server.provide('order', { buy: async (item: string) => item })
    await expect.poll(() => orders.buy('HHKB键盘'), { interval: 5 }).toBe('HHKB键盘')
  })

  it('is tried again within seconds, however often it has failed', async () => {
    const pair = new VirtualPair({ buy: async () => 'bought' })
    pair.registry.list('late', { host: 'far-1', port: 7000 })
    const buy = () => pair.soon(pair.client.invoke('late', 'buy'))
    for (let n = 1; n <= 10; n++) await expect(buy()).rejects.toMatchObject({ code: 'RPC_UNREACHABLE' })

    let connections = 0
    pair.network.listen('far-1', 7000, (stream) => {
      connections++
      stream.destroy()
    })
    const startMs = pair.time.nowMs
    while (connections === 0) {
      expect(pair.time.nowMs - startMs).toBeLessThan(4_500)
      await expect(buy()).rejects.toMatchObject({ outcome: 'not-executed' })
      await pair.pass(50)
    }
  })

  it('keeps no call beyond its deadline while the handshake hangs', async () => {
    const pair = new VirtualPair({ buy: async () => 'bought' })
    pair.network.listen('far-0', 7000, () => {})
    await expect(pair.soon(pair.client.invoke('s', 'buy', [], { timeoutMs: 200 }))).rejects.toMatchObject({
      code: 'RPC_DEADLINE_EXCEEDED',
      outcome: 'not-executed',
    })
    expect(pair.time.nowMs).toBeLessThan(AT_ONCE_MS)
  })
})
