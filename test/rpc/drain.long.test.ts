import { describe, expect, it } from 'vitest'
import { callFrom, gate, MemoryRegistry, serve } from './fixture.ts'
import { RawClient } from './raw-client.ts'

interface Counter {
  add(n: number): Promise<number>
}

/** A method that reports its start, and runs until it is released. */
function holding(result: string): {
  readonly started: Promise<void>
  readonly release: () => void
  readonly work: () => Promise<string>
} {
  const started = gate()
  const release = gate()
  return {
    started: started.opened,
    release: () => release.open(),
    async work() {
      started.open()
      await release.opened
      return result
    },
  }
}

describe('a server that drains', () => {
  it('loses no call under load, also of methods that may not run twice', async () => {
    const registry = new MemoryRegistry()
    const ran: number[] = []
    const add = async (n: number): Promise<number> => {
      await new Promise((resolve) => setImmediate(resolve))
      ran.push(n)
      return n
    }
    const leaving = await serve(registry)
    await leaving.provide('counter', { add })
    const staying = await serve(registry)
    await staying.provide('counter', { add })
    const counter = callFrom(registry).service<Counter>('counter')
    let next = 0
    const answers: number[] = []
    const caller = async (): Promise<void> => {
      while (next < 2_000) {
        const n = next++
        answers.push(await counter.add(n))
        if (n === 700) void leaving.drain()
      }
    }
    await Promise.all(Array.from({ length: 32 }, caller))
    const everyOne = Array.from({ length: 2_000 }, (_, n) => n)
    expect(answers.sort((a, b) => a - b)).toEqual(everyOne)
    expect(ran.sort((a, b) => a - b)).toEqual(everyOne)
    await leaving.drain()
  })

  it('finishes the calls in flight before it closes, and deregisters last', async () => {
    const registry = new MemoryRegistry()
    const server = await serve(registry)
    const { started, release, work } = holding('done')
    await server.provide('slow', { work })
    const client = callFrom(registry)
    const call = client.invoke('slow', 'work', [])
    await started
    let drained = false
    const draining = server.drain().then(() => {
      drained = true
    })
    await expect.poll(() => registry.watch('slow').current?.instances[0]?.state).toBe('draining')
    await expect(client.invoke('slow', 'work')).rejects.toMatchObject({ code: 'RPC_NO_INSTANCE' })
    expect(drained).toBe(false)
    expect(server.inFlight).toBe(1)
    release()
    expect(await call).toBe('done')
    await draining
    expect(registry.watch('slow').current?.instances).toEqual([])
  })

  it('rejects calls of consumers with a stale list, which then fail over', async () => {
    const registry = new MemoryRegistry()
    const leaving = await serve(undefined)
    const { started, release, work } = holding('leaving')
    await leaving.provide('s', { hold: work, which: () => 'leaving' })
    // The list names only the draining server until that refuses calls.
    registry.list('s', leaving.address)
    const client = callFrom(registry)
    const held = client.invoke('s', 'hold')
    await started
    const draining = leaving.drain()
    const staying = await serve(undefined)
    await staying.provide('s', { which: () => 'staying' })
    registry.list('s', staying.address)
    for (let i = 0; i < 10; i++) expect(await client.invoke('s', 'which')).toBe('staying')
    release()
    expect(await held).toBe('leaving')
    await draining
  })

  it('cuts off calls that exceed its timeout, and their callers get an error', async () => {
    const registry = new MemoryRegistry()
    const server = await serve(registry)
    const { started, release, work } = holding('too late')
    await server.provide('slow', { work })
    const call = callFrom(registry).invoke('slow', 'work')
    const failed = expect(call).rejects.toMatchObject({
      code: 'RPC_CONNECTION_LOST',
      outcome: 'unknown',
      message: expect.stringContaining('the server is stopping'),
    })
    await started
    await server.drain({ timeoutMs: 50 })
    await failed
    release()
  })

  it('ends a connection whose last large response was cancelled', async () => {
    const maxFrameBytes = 64 * 1024 * 1024
    const server = await serve(undefined, { maxFrameBytes, keepaliveMs: 0 })
    const asked = gate()
    await server.provide('big', {
      get() {
        asked.open()
        return 'x'.repeat(32 * 1024 * 1024)
      },
    })
    const client = await RawClient.greeted(server.address, 'big', 'get', { features: 1, maxFrameBytes })
    // It reads nothing, so that the answer waits here.
    client.peer.socket.pause()
    client.call(1)
    await asked.opened
    await expect.poll(() => server.inFlight).toBe(0)
    const draining = server.drain({ timeoutMs: 100_000 })
    client.send('CANCEL', 1, { reason: 0 })
    client.peer.socket.resume()
    await draining
    await client.peer.closed
  })

  it('stops although the registry does not answer', async () => {
    const registry = new MemoryRegistry()
    const register = registry.register.bind(registry)
    registry.register = async (description) => ({
      ...(await register(description)),
      update: () => new Promise(() => {}),
      deregister: () => new Promise(() => {}),
    })
    const server = await serve(registry)
    await server.provide('s', { a: () => 1 })
    expect(await callFrom(registry).invoke('s', 'a')).toBe(1)
    await server.drain()
  })
})

describe('a client that closes', () => {
  it('lets the calls in flight finish, and fails the queued ones', async () => {
    const registry = new MemoryRegistry()
    const server = await serve(registry, { maxInFlight: 1 })
    const { started, release, work } = holding('done')
    await server.provide('slow', { work })
    const client = callFrom(registry)
    const running = client.invoke('slow', 'work')
    await started
    const waiting = expect(client.invoke('slow', 'work')).rejects.toMatchObject({
      code: 'RPC_CLOSED',
      outcome: 'not-executed',
    })
    const closing = client.close()
    await waiting
    release()
    expect(await running).toBe('done')
    await closing
  })

  it('fails paced calls that are still waiting with RPC_CLOSED', async () => {
    const registry = new MemoryRegistry()
    await (await serve(registry)).provide('quick', { work: () => 'done' })
    const client = callFrom(registry)
    const limit = { type: 'pacing', perSecond: 5, maxWaitMs: 50_000 } as const
    const quick = client.service<{ work(): Promise<string> }>('quick', { limit })
    expect(await quick.work()).toBe('done')
    const paced = expect(quick.work()).rejects.toMatchObject({ code: 'RPC_CLOSED', outcome: 'not-executed' })
    await client.close()
    await paced
  })
})
