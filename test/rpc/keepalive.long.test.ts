import { describe, expect, it } from 'vitest'
import { currentCall } from '../../src/rpc/index.ts'
import { FaultProxy } from '../../src/testing/fault-proxy.ts'
import { namedWait } from '../named-wait.ts'
import { fakeServer } from './fake-server.ts'
import { atEnd, callFrom, gate, MemoryRegistry, serve } from './fixture.ts'
import { callBytes, frameBytes, HELLO, RawClient } from './raw-client.ts'

it('calls that wait for room on a connection go on over another when it is lost, listed or not', async () => {
  const registry = new MemoryRegistry()
  const server = await serve(undefined, { maxInFlight: 1 })
  const started = gate()
  const hold = gate<string>()
  await server.provide('slow', {
    first() {
      started.open()
      return hold.opened
    },
    second: () => 'done',
  })
  const way = await FaultProxy.open(server.address)
  atEnd(() => way.close())
  const { id } = registry.list('slow', way.address)
  const client = callFrom(registry)
  const first = expect(client.invoke('slow', 'first')).rejects.toMatchObject({ code: 'RPC_CONNECTION_LOST' })
  await started.opened
  const second = client.invoke('slow', 'second')
  expect(client.status[0]!.waiting).toBe(1)
  registry.remove(id)
  await way.dropConnections()
  await first
  expect(await second).toBe('done')
})

describe('a connection that is old', () => {
  it('is replaced under load, and no call is lost, also of methods that may not run twice', async () => {
    const registry = new MemoryRegistry()
    const server = await serve(registry, { maxConnectionAgeMs: 200 })
    const peers = new Set<string>()
    const ran = new Map<number, number>()
    await server.provide('count', {
      async one(number: number) {
        peers.add(currentCall().peer)
        ran.set(number, (ran.get(number) ?? 0) + 1)
        await new Promise((resolve) => setImmediate(resolve))
        return number
      },
    })
    // There is only one instance, so a refused call cannot go elsewhere.
    const client = callFrom(registry)
    let next = 0
    const worker = async (): Promise<void> => {
      while (peers.size < 4) {
        const number = next++
        expect(await client.invoke('count', 'one', [number])).toBe(number)
      }
    }
    await Promise.all(Array.from({ length: 32 }, worker))
    expect(ran.size).toBe(next)
    expect([...ran.values()].every((times) => times === 1)).toBe(true)
  })

  it('lets calls in flight finish, and accepts no more', async () => {
    const server = await serve(undefined, { maxConnectionAgeMs: 1_000 })
    const release = gate<string>()
    await server.provide('echo', { echo: () => release.opened })
    const client = await RawClient.greeted(server.address)
    client.call(1)
    expect(await client.frame('GOAWAY')).toMatchObject({ fields: { reason: 6, lastCallId: 1 } })
    client.call(2)
    expect(await client.frame('ERROR', 2)).toMatchObject({
      flags: 1,
      fields: { code: 'RPC_DRAINING', outcome: 0 },
    })
    release.open('done')
    expect(await client.frame('RESULT', 1)).toBeDefined()
    await client.peer.closed
    const other = await RawClient.greeted(server.address)
    other.call(1)
    expect(await other.frame('RESULT', 1)).toBeDefined()
  })

  it('by the GOAWAY of a server that sends one on every connection causes only a few retries of a call', async () => {
    const server = await fakeServer((frame, connection) => {
      if (frame.name === 'CALL')
        connection.send('GOAWAY', 0, { lastCallId: 0, reason: 6, drainMs: 0, message: 'old' })
    })
    const registry = new MemoryRegistry()
    registry.list('s', server.address)
    const call = callFrom(registry).invoke('s', 'a')
    await expect(call).rejects.toMatchObject({ code: 'RPC_DRAINING', outcome: 'not-executed' })
    expect(server.connections.length).toBe(4)
  })
})

describe('a client that is silent', () => {
  it('is pinged, and disconnected if it does not respond', async () => {
    const server = await serve(undefined, { keepaliveMs: 20, keepaliveTimeoutMs: 20 })
    await server.provide('echo', { echo: (text: string) => text })
    const silent = await RawClient.greeted(server.address)
    expect(await silent.frame('PING')).toBeDefined()
    await silent.peer.closed
  })

  it('and answers is kept', async () => {
    const registry = new MemoryRegistry()
    const server = await serve(registry, { keepaliveMs: 5, keepaliveTimeoutMs: 300 })
    const peers: string[] = []
    await server.provide('who', { calls: () => peers.push(currentCall().peer) })
    const client = callFrom(registry)
    await client.invoke('who', 'calls')
    const asked = await RawClient.greeted(server.address, 'who', 'calls')
    for (let times = 0; times < 3; times++) {
      const pings = (): number => asked.frames.filter(({ name }) => name === 'PING').length
      await expect.poll(pings).toBeGreaterThan(times)
      asked.send('PONG', 0, { token: new Uint8Array(8) })
    }
    asked.call(1)
    expect(await asked.frame('RESULT', 1)).toBeDefined()
    await client.invoke('who', 'calls')
    expect(peers[0]).toBe(peers.at(-1))
  })
})

describe('a client that cancels', () => {
  it('ever more calls loses its connection, and nothing else: others are served, handlers end', async () => {
    const registry = new MemoryRegistry()
    const server = await serve(registry)
    await server.provide('echo', { echo: (text: string) => text })
    const client = await RawClient.greeted(server.address)
    for (let id = 1; id <= 30_000; id++) {
      client.peer.send(callBytes(id))
      client.peer.send(frameBytes('CANCEL', id, { reason: 1 }))
    }
    expect(await client.frame('GOAWAY')).toMatchObject({ fields: { reason: 6 } })
    await client.peer.closed
    expect(server.inFlight).toBe(0)
    expect(await callFrom(registry).invoke('echo', 'echo', ['honest'])).toBe('honest')
  })
})

describe('the bounds of a server', () => {
  it('keep one peer from taking all connections', async () => {
    const server = await serve(undefined, { maxConnections: 8, maxConnectionsPerPeer: 2 })
    await server.provide('echo', { echo: (text: string) => text })
    const kept = [await RawClient.greeted(server.address), await RawClient.greeted(server.address)]
    const refused = await RawClient.connect(server.address)
    await refused.peer.closed
    kept[0]!.call(1)
    expect(await kept[0]!.frame('RESULT', 1)).toBeDefined()
  })

  it.each([
    ['says nothing', new Uint8Array(0)],
    ['sends half a HELLO', frameBytes('HELLO', 0, HELLO).subarray(0, 12)],
  ])('close a peer that %s at the handshake timeout', async (_what, bytes) => {
    const server = await serve(undefined, { handshakeTimeoutMs: 30 })
    const peer = await RawClient.connect(server.address)
    peer.peer.send(bytes)
    await namedWait('the handshake timeout', peer.peer.closed)
  })

  it('close a peer that begins a frame and does not end it, and one that is idle', async () => {
    const server = await serve(undefined, { partialFrameTimeoutMs: 30, idleTimeoutMs: 60 })
    const [stalled, idle] = [await RawClient.greeted(server.address), await RawClient.greeted(server.address)]
    stalled.peer.send(callBytes(1).subarray(0, 8))
    await namedWait('the timeout of the partial frame', stalled.peer.closed)
    await namedWait('the idle timeout', idle.peer.closed)
  })

  it.each([
    'maxConnections',
    'maxConnectionsPerPeer',
    'handshakeTimeoutMs',
    'partialFrameTimeoutMs',
    'idleTimeoutMs',
    'keepaliveMs',
    'keepaliveTimeoutMs',
    'maxConnectionAgeMs',
  ])('are validated: %s', async (name) => {
    await expect(serve(undefined, { [name]: -1 })).rejects.toMatchObject({ code: 'OPTION_INVALID' })
  })
})
