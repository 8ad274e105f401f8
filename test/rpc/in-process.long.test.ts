import { AsyncLocalStorage } from 'node:async_hooks'
import { readFileSync } from 'node:fs'
import { describe, expect, it } from 'vitest'
import {
  type CallTrace,
  currentCall,
  type LocalServer,
  type RpcServer,
  sharedSecrets,
} from '../../src/rpc/index.ts'
import { freePort } from '../free-port.ts'
import { callFrom, gate, MemoryRegistry, serve } from './fixture.ts'

const IN_PROCESS = /^in-process:\d+$/

const pem = (name: string): string =>
  readFileSync(new URL(`../platform/host/certificates/${name}`, import.meta.url), 'utf8')
const TLS = { ca: pem('ca.crt'), cert: pem('server.crt'), key: pem('server.key') }
const CLIENT = { ca: pem('ca.crt'), cert: pem('client.crt'), key: pem('client.key') }

interface Shelf {
  put(item: { name: string; tags: string[] }): Promise<{ name: string; tags: string[] }>
  who(): Promise<string>
}

describe('a call to the server of its own process', () => {
  it('needs no socket, and its call trace records that', async () => {
    const { registry, server } = await shelf()
    const traces: CallTrace[] = []
    const client = callFrom(registry, { server, onCallTrace: (trace) => traces.push(trace) })
    expect(await client.service<Shelf>('shelf').who()).toMatch(IN_PROCESS)
    expect(client.status).toMatchObject([{ inProcess: true, state: 'connected' }])
    expect(traces[0]!.attempts).toMatchObject([{ inProcess: true, result: 'ok' }])
    const [instance] = registry.watch('shelf').current!.instances
    expect(traces[0]!.attempts[0]!.instanceId).toBe(instance!.id)
  })

  it('reaches the server that is there now, not one that is gone', async () => {
    const port = await freePort()
    const first = await serve(undefined, { port })
    await provideShelf(first)
    const registry = new MemoryRegistry()
    registry.list('shelf', first.address, { version: '1.0.0' })
    let current: RpcServer | undefined = first
    const client = callFrom(registry, { server: () => current, timeoutMs: 10_000 })
    const shelves = client.service<Shelf>('shelf', { idempotent: ['who'] })
    expect(await shelves.who()).toMatch(IN_PROCESS)
    await first.close()
    current = undefined
    // Like a client in another process: it has no `server` option.
    const second = await serve(undefined, { port })
    await provideShelf(second)
    await expect.poll(() => shelves.who().catch(String)).toMatch(/^127\.0\.0\.1:\d+$/)
    expect(client.status).toMatchObject([{ inProcess: false, state: 'connected' }])
    current = second
    await expect.poll(() => shelves.who()).toMatch(IN_PROCESS)
    expect(client.status).toMatchObject([{ inProcess: true, state: 'connected' }])
  })

  it('that waits for room on a socket goes on without one', async () => {
    const registry = new MemoryRegistry()
    const server = await serve(registry, { maxInFlight: 1 })
    const [started, hold] = [gate(), gate<string>()]
    await server.provide('slow', {
      first() {
        started.open()
        return hold.opened
      },
      second: () => 'second',
    })
    let own: RpcServer | undefined
    const client = callFrom(registry, { server: () => own })
    // No other attempt may help.
    const once = { retries: 0 }
    const first = client.invoke('slow', 'first', [], once)
    await started.opened
    const second = client.invoke('slow', 'second', [], once)
    own = server
    expect(await second).toBe('second')
    hold.open('first')
    expect(await first).toBe('first')
  })

  it('needs no socket either to what its server began to provide after it was listed', async () => {
    const server = await serve(undefined)
    const registry = new MemoryRegistry()
    registry.list('shelf', server.address, { version: '1.0.0' })
    const client = callFrom(registry, { server, timeoutMs: 10_000 })
    const shelves = client.service<Shelf>('shelf')
    await expect(shelves.who()).rejects.toMatchObject({ code: 'RPC_NO_SUCH_SERVICE' })
    expect(client.status).toMatchObject([{ inProcess: false }])
    await provideShelf(server)
    await expect.poll(() => shelves.who()).toMatch(IN_PROCESS)
    expect(client.status).toMatchObject([{ inProcess: true }])
  })

  it('crosses a socket where the program says so', async () => {
    const { registry } = await shelf()
    const client = callFrom(registry, { server: false })
    expect(await client.service<Shelf>('shelf').who()).toMatch(/^127\.0\.0\.1:\d+$/)
    expect(client.status).toMatchObject([{ inProcess: false }])
  })

  it('shares nothing with its handler: both sides have copies', async () => {
    const kept: { name: string; tags: string[] }[] = []
    const { registry, server } = await shelf({
      put: (item: { name: string; tags: string[] }) => {
        item.tags.push('seen')
        kept.push(item)
        return item
      },
    })
    const given = { name: 'HHKB键盘', tags: ['new'] }
    const got = await callFrom(registry, { server }).service<Shelf>('shelf').put(given)
    expect(given.tags).toEqual(['new'])
    expect(got.tags).toEqual(['new', 'seen'])
    got.tags.push('mine')
    expect(kept[0]!.tags).toEqual(['new', 'seen'])
  })

  it('is not compressed, even if both sides enable compression', async () => {
    const registry = new MemoryRegistry()
    const server = await serve(registry, { compression: {} })
    await provideShelf(server)
    const sentBytes: (() => number)[] = []
    const local: LocalServer = {
      inProcess: (instance) => (options) => {
        const connection = server.inProcess(instance)!(options)
        sentBytes.push(() => connection.statistics.bytesSent)
        return connection
      },
    }
    const client = callFrom(registry, { server: local, compression: {} })
    const name = 'HHKB键盘'.repeat(10_000)
    expect(await client.service<Shelf>('shelf').put({ name, tags: [] })).toEqual({ name, tags: [] })
    expect(sentBytes).toHaveLength(1)
    expect(sentBytes[0]!()).toBeGreaterThan(name.length)
  })

  it('leaves the context of its caller behind, as a socket would', async () => {
    const context = new AsyncLocalStorage<string>()
    const seen: unknown[] = []
    const { registry, server } = await shelf({ who: () => seen.push(context.getStore()) })
    const shelves = callFrom(registry, { server }).service<Shelf>('shelf')
    await shelves.who()
    await context.run('of the caller', async () => {
      await shelves.who()
      expect(context.getStore()).toBe('of the caller')
    })
    expect(seen).toEqual([undefined, undefined])
  })

  it('has the principal of its credentials, and is refused without any, as over a socket', async () => {
    const registry = new MemoryRegistry()
    const secret = 'the secret of the shop'
    const server = await serve(registry, {
      authenticate: sharedSecrets({ shop: secret }),
      authorize: ({ principal, method }) => principal === 'shop' && method === 'who',
    })
    await server.provide('shelf', { who: () => currentCall().principal, put: () => 'never' })
    const known = callFrom(registry, { server, credentials: { name: 'shop', secret } })
    expect(await known.service<Shelf>('shelf').who()).toBe('shop')
    await expect(known.invoke('shelf', 'put')).rejects.toMatchObject({ code: 'RPC_UNAUTHORIZED' })
    await expect(callFrom(registry, { server }).invoke('shelf', 'who')).rejects.toMatchObject({
      code: 'RPC_UNAUTHENTICATED',
    })
  })

  it('crosses a socket to a server that asks for certificates: only a TLS handshake proves one', async () => {
    const registry = new MemoryRegistry()
    const server = await serve(registry, { tls: TLS })
    await server.provide('shelf', { who: () => currentCall().principal })
    const client = callFrom(registry, { server, tls: CLIENT, timeoutMs: 10_000 })
    expect(await client.service<Shelf>('shelf').who()).toBe('fenbu:client')
    expect(client.status).toMatchObject([{ inProcess: false }])
  })

  it('goes to the own instance first, unless the program wants all to have their share', async () => {
    const { registry, server } = await shelf()
    for (let i = 0; i < 3; i++) await provideShelf(await serve(registry))
    const client = callFrom(registry, { server })
    const first = client.service<Shelf>('shelf')
    for (let i = 0; i < 20; i++) expect(await first.who()).toMatch(IN_PROCESS)
    const shared = client.service<Shelf>('shelf', { local: 'balance', loadBalance: 'round-robin' })
    const peers = new Set<boolean>()
    for (let i = 0; i < 8; i++) peers.add(IN_PROCESS.test(await shared.who()))
    expect(peers).toEqual(new Set([true, false]))
  })

  it('goes to another instance when the own one refuses it or begins to stop', async () => {
    const { started, release, work } = holding()
    const registry = new MemoryRegistry()
    const server = await serve(registry, { maxInFlightTotal: 1 })
    await server.provide('shelf', { put: work, who: () => 'own' })
    await (await serve(registry)).provide('shelf', { put: work, who: () => 'other' })
    const shelves = callFrom(registry, { server, timeoutMs: 10_000 }).service<Shelf>('shelf')
    const held = shelves.put({ name: 'held', tags: [] })
    await started
    expect(await shelves.who()).toBe('other')
    const drained = server.drain()
    expect(await shelves.who()).toBe('other')
    release()
    expect(await held).toBe('held')
    await drained
    expect(await shelves.who()).toBe('other')
  })

  it('does not starve timers and sockets, however many calls follow each other', async () => {
    const { registry, server } = await shelf()
    const shelves = callFrom(registry, { server }).service<Shelf>('shelf')
    let over = false
    setTimeout(() => {
      over = true
    }, 1)
    for (let calls = 0; !over && calls < 20_000; calls++) await shelves.who()
    expect(over).toBe(true)
  })
})

async function shelf(
  more: Record<string, (...args: never[]) => unknown> = {},
): Promise<{ registry: MemoryRegistry; server: RpcServer }> {
  const registry = new MemoryRegistry()
  const server = await serve(registry)
  await provideShelf(server, more)
  return { registry, server }
}

async function provideShelf(server: RpcServer, more: Record<string, (...args: never[]) => unknown> = {}) {
  await server.provide('shelf', { put: (item: unknown) => item, who: () => currentCall().peer, ...more })
}

function holding(): { started: Promise<void>; release: () => void; work: () => Promise<string> } {
  const [started, released] = [gate(), gate()]
  return {
    started: started.opened,
    release: () => released.open(),
    async work() {
      started.open()
      await released.opened
      return 'held'
    },
  }
}
