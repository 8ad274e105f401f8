import { readFileSync } from 'node:fs'
import { type AddressInfo, connect as connectTcp, createServer, type Socket } from 'node:net'
import { describe, expect, it, vi } from 'vitest'
import { FenbuError } from '../../src/platform/base/index.ts'
import {
  type Authenticate,
  bearerTokens,
  type Credential,
  createRpcClient,
  currentCall,
  type RpcClientOptions,
  type RpcServerOptions,
  sharedSecrets,
} from '../../src/rpc/index.ts'
import { fakeServer } from './fake-server.ts'
import { atEnd, callFrom, gate, MemoryRegistry, serve } from './fixture.ts'
import { frameBytes, helloWith, RawClient } from './raw-client.ts'

const pem = (name: string): string =>
  readFileSync(new URL(`../platform/host/certificates/${name}`, import.meta.url), 'utf8')

const TLS = { ca: pem('names-ca.crt'), cert: pem('server.crt'), key: pem('server.key') }
const withCertificate = (name: string) => ({
  ca: pem('ca.crt'),
  cert: pem(`${name}.crt`),
  key: pem(`${name}.key`),
})

const SECRET = 'a secret of more than sixteen bytes'
const asks = 0x02

/** The principal that the server assigns to a client. */
async function principalOf(server: RpcServerOptions, client: Partial<RpcClientOptions>): Promise<unknown> {
  const registry = new MemoryRegistry()
  const served = await serve(registry, server)
  await served.provide('who', { am: () => currentCall().principal })
  return callFrom(registry, client).invoke('who', 'am')
}

describe('a certificate', () => {
  it.each([
    ['its first URI', 'many', 'spiffe://shop/orders'],
    ['its first DNS name without one', 'host', 'orders.internal'],
    ['its e-mail address without those', 'mail', 'ops@example.com'],
    ['its common name without any of them', 'bare', 'bare'],
  ])('authenticates as %s', async (_what, name, principal) => {
    const tls = { ...TLS, requireClientCertificate: true }
    expect(await principalOf({ tls }, { tls: withCertificate(name) })).toBe(principal)
  })

  it('authenticates as the result of principalOf, which gets all its names', async () => {
    const tls = { ...TLS, requireClientCertificate: true }
    const seen = vi.fn(({ dnsNames, emails }) => `${dnsNames[1]} ${emails[0]}`)
    expect(await principalOf({ tls, principalOf: seen }, { tls: withCertificate('many') })).toBe(
      'second.internal ops@example.com',
    )
    expect(seen.mock.calls[0]![0]).toEqual({
      commonName: 'many',
      uris: ['spiffe://shop/orders'],
      dnsNames: ['orders.internal', 'second.internal'],
      emails: ['ops@example.com'],
      fingerprint256: expect.stringMatching(/^([0-9A-F]{2}:){31}[0-9A-F]{2}$/),
    })
  })

  it.each([
    ['of an unknown issuer', 'untrusted'],
    ['that is not there', undefined],
  ])('%s gives no principal where none is required', async (_what, name) => {
    const client = name === undefined ? { ca: pem('ca.crt') } : withCertificate(name)
    expect(await principalOf({ tls: TLS }, { tls: client })).toBe(undefined)
  })

  it('counts where a server accepts secrets, too', async () => {
    const server = { tls: TLS, authenticate: sharedSecrets({ shop: SECRET }) }
    expect(await principalOf(server, { tls: withCertificate('many') })).toBe('spiffe://shop/orders')
    expect(
      await principalOf(server, {
        tls: { ca: pem('ca.crt') },
        credentials: { name: 'shop', secret: SECRET },
      }),
    ).toBe('shop')
  })
})

describe('a shared secret', () => {
  it.each([
    ['as text', SECRET],
    ['as bytes', new TextEncoder().encode(SECRET)],
    ['as a function', () => SECRET],
    ['as an asynchronous function', async () => SECRET],
  ])('makes its holder the principal of its name (%s)', async (_what, secret) => {
    const server = { authenticate: sharedSecrets({ other: `not ${SECRET}`, shop: SECRET }) }
    expect(await principalOf(server, { credentials: { name: 'shop', secret } })).toBe('shop')
  })

  it.each<[string, Partial<RpcClientOptions>]>([
    ['nothing', {}],
    ['another secret', { credentials: { name: 'shop', secret: `${SECRET}!` } }],
    ['the secret under another name', { credentials: { name: 'stock', secret: SECRET } }],
    ['a name that every object has', { credentials: { name: 'constructor', secret: SECRET } }],
    ['the secret as a token', { credentials: { token: SECRET, plainText: true } }],
  ])('rejects a client with %s as not executed, without trying another instance', async (_what, options) => {
    const registry = new MemoryRegistry()
    const authenticated: Authenticate[] = []
    for (let i = 0; i < 2; i++) {
      const authenticate = vi.fn(sharedSecrets({ shop: SECRET }))
      authenticated.push(authenticate)
      const server = await serve(registry, { authenticate })
      await server.provide('who', { am: () => currentCall().principal })
    }
    const client = callFrom(registry, options)
    await expect(client.invoke('who', 'am')).rejects.toMatchObject({
      code: 'RPC_UNAUTHENTICATED',
      outcome: 'not-executed',
    })
    const asked = authenticated.map((hook) => vi.mocked(hook).mock.calls.length)
    expect(asked.sort()).toEqual([0, 1])
  })

  it('is never sent, and a replayed handshake is rejected', async () => {
    const server = await serve(undefined, { authenticate: sharedSecrets({ shop: SECRET }) })
    await server.provide('who', { am: () => currentCall().principal })
    const recorded = await recorder(server.address)
    const client = createRpcClient({
      registry: listing('who', recorded.address),
      credentials: { name: 'shop', secret: SECRET },
      timeoutMs: 50_000,
    })
    atEnd(() => client.close())
    expect(await client.invoke('who', 'am')).toBe('shop')
    expect(recorded.fromClient()).not.toContain(SECRET)
    const replay = await RawClient.connect(server.address)
    replay.peer.send(Buffer.from(recorded.fromClient(), 'latin1'))
    await replay.peer.closed
    expect(replay.frames.map((frame) => frame.name)).not.toContain('ADMIT')
    expect(replay.frames.map((frame) => frame.name)).not.toContain('RESULT')
  })

  it.each<[string, Uint8Array | undefined]>([
    ['does not ask', undefined],
    ['asks, and proves nothing', new Uint8Array(32)],
  ])('makes the client reject a server that %s', async (_what, proof) => {
    const server = await fakeServer(
      (frame, connection) => {
        if (frame.name === 'AUTH') connection.send('ADMIT', 0, { proof: proof! })
        if (frame.name === 'CALL') connection.result(frame.callId)
      },
      { features: proof === undefined ? 0 : asks },
    )
    const greeted =
      proof !== undefined &&
      (() => server.connections[0]!.send('CHALLENGE', 0, { nonce: new Uint8Array(32) }))
    const client = createRpcClient({
      registry: listing('who', server.address),
      credentials: { name: 'shop', secret: SECRET },
      timeoutMs: 50_000,
    })
    atEnd(() => client.close())
    const call = expect(client.invoke('who', 'am')).rejects.toMatchObject({ code: 'RPC_UNAUTHENTICATED' })
    if (greeted) {
      await expect.poll(() => server.connections[0]?.frames.length ?? 0).toBeGreaterThan(0)
      greeted()
    }
    await call
  })

  it('of few bytes is refused on both sides, and never shown', () => {
    const shown = (make: () => unknown): string => {
      try {
        make()
      } catch (error) {
        return String(error)
      }
      return 'nothing was thrown'
    }
    const client = shown(() =>
      createRpcClient({ registry: new MemoryRegistry(), credentials: { name: 'shop', secret: 'hunter2' } }),
    )
    const server = shown(() => sharedSecrets({ shop: 'hunter2' }))
    for (const message of [client, server]) {
      expect(message).toContain('16')
      expect(message).not.toContain('hunter2')
    }
  })
})

describe('a bearer token', () => {
  const server = { tls: TLS, authenticate: bearerTokens({ 'token of the shop': 'shop' }) }
  const tls = { ca: pem('ca.crt') }

  it('makes its bearer a principal', async () => {
    expect(await principalOf(server, { tls, credentials: { token: 'token of the shop' } })).toBe('shop')
  })

  it('may change: a function is asked for each connection', async () => {
    const registry = new MemoryRegistry()
    const served = await serve(registry, server)
    await served.provide('who', { am: () => currentCall().principal })
    const tokens = ['an old one', 'token of the shop']
    const client = callFrom(registry, {
      timeoutMs: 50_000,
      tls,
      credentials: { token: async () => tokens.shift()! },
    })
    await expect(client.invoke('who', 'am')).rejects.toMatchObject({ code: 'RPC_UNAUTHENTICATED' })
    await expect.poll(() => client.invoke('who', 'am').catch(() => undefined)).toBe('shop')
  })

  it('is not sent without TLS unless plainText is set', async () => {
    expect(() =>
      createRpcClient({ registry: new MemoryRegistry(), credentials: { token: 'token of the shop' } }),
    ).toThrow(
      expect.objectContaining({ code: 'OPTION_INVALID', message: expect.stringContaining('plainText') }),
    )
    const plain = { authenticate: bearerTokens({ 'token of the shop': 'shop' }) }
    expect(await principalOf(plain, { credentials: { token: 'token of the shop', plainText: true } })).toBe(
      'shop',
    )
  })

  it('whose function throws fails the call before the server is asked to authenticate', async () => {
    const authenticate = vi.fn(() => 'anybody')
    const token = async (): Promise<string> => {
      throw new Error('the vault is closed')
    }
    await expect(
      principalOf({ authenticate }, { credentials: { token, plainText: true } }),
    ).rejects.toMatchObject({
      code: 'RPC_UNAUTHENTICATED',
      message: expect.stringContaining('vault is closed'),
    })
    expect(authenticate).not.toHaveBeenCalled()
  })

  it('is not shown to a server that does not ask', async () => {
    const seen: string[] = []
    const asking = await fakeServer((frame, connection) => {
      seen.push(frame.name)
      if (frame.name === 'CALL') connection.result(frame.callId)
    })
    const client = createRpcClient({
      registry: listing('who', asking.address),
      credentials: { token: 'token of the shop', plainText: true },
    })
    atEnd(() => client.close())
    expect(await client.invoke('who', 'am')).toBe('ok')
    expect(seen).toEqual(['DEFINE', 'CALL'])
  })
})

describe('a hook that authenticates', () => {
  it('may take its time, and no call runs meanwhile', async () => {
    const asked = gate()
    const answered = gate<string>()
    const registry = new MemoryRegistry()
    const server = await serve(registry, {
      authenticate: async () => {
        asked.open()
        return answered.opened
      },
    })
    const am = vi.fn(() => currentCall().principal)
    await server.provide('who', { am })
    const call = callFrom(registry).invoke('who', 'am')
    await asked.opened
    expect(am).not.toHaveBeenCalled()
    answered.open('late')
    expect(await call).toBe('late')
  })

  it.each<[string, () => unknown]>([
    [
      'throws',
      () => {
        throw new Error('the directory is down: password=hunter2')
      },
    ],
    [
      'rejects',
      async () => {
        throw new FenbuError('DIRECTORY_DOWN', 'unknown', 'password=hunter2')
      },
    ],
    ['answers what is no name', () => 7],
    ['answers the empty name', () => ''],
  ])('and %s rejects the client without revealing why', async (_what, authenticate) => {
    const warned = vi.spyOn(process, 'emitWarning').mockImplementation(() => {})
    atEnd(() => warned.mockRestore())
    const error = await principalOf({ authenticate: authenticate as Authenticate }, {}).catch(
      (caught: unknown) => caught,
    )
    expect(error).toMatchObject({ code: 'RPC_UNAUTHENTICATED' })
    expect(String(error)).not.toContain('hunter2')
  })

  it('gets no credential for a client without the authentication feature, whose calls wait meanwhile', async () => {
    const seen: Credential[] = []
    const server = await serve(undefined, {
      async authenticate(credential) {
        seen.push(credential)
        await new Promise((resolve) => setImmediate(resolve))
        return 'an old client'
      },
    })
    const callers: unknown[] = []
    await server.provide('echo', { echo: () => callers.push(currentCall().principal) })
    const old = await RawClient.greeted(server.address, 'echo', 'echo', { features: 1 })
    old.call(1)
    await old.frame('RESULT', 1)
    expect(seen).toEqual([{ type: 'none' }])
    expect(callers).toEqual(['an old client'])
  })

  it.each<[string, (client: RawClient) => void]>([
    ['a call', (client) => client.call(1)],
    ['a definition', (client) => client.define(0, 'echo', 'echo')],
    ['a second HELLO', (client) => client.send('HELLO', 0, helloWith({ features: asks }))],
    ['two answers', (client) => [1, 2].map(() => client.peer.send(auth(0)))],
    ['a way to prove it that there is not', (client) => client.peer.send(auth(9))],
    ['a nonce of no length', (client) => client.peer.send(auth(2))],
  ])('a client that sends %s before it is admitted is closed', async (_what, attack) => {
    const never = new Promise<string>(() => {})
    const server = await serve(undefined, { authenticate: () => never })
    const client = await RawClient.connect(server.address)
    client.peer.send(Uint8Array.of(0x46, 0x4e, 0x42, 0x52, 0x50, 0x43, 0, 1))
    client.send('HELLO', 0, helloWith({ features: asks }))
    await client.frame('CHALLENGE')
    attack(client)
    await client.peer.closed
    expect(client.frames.at(-1)).toMatchObject({ name: 'GOAWAY', fields: { reason: 4 } })
  })

  it('that never answers costs a connection no longer than the time for a handshake', async () => {
    const registry = new MemoryRegistry()
    const server = await serve(registry, { authenticate: () => new Promise(() => {}) })
    await server.provide('who', { am: () => 1 })
    const client = callFrom(registry, { connectTimeoutMs: 50 })
    await expect(client.invoke('who', 'am', [], { retries: 0 })).rejects.toMatchObject({
      code: 'RPC_UNREACHABLE',
    })
  })

  it('is what a server needs to listen wider than this machine', async () => {
    await expect(serve(undefined, { host: '0.0.0.0' })).rejects.toMatchObject({ code: 'HOST_EXPOSED' })
    await serve(undefined, { host: '0.0.0.0', authenticate: sharedSecrets({ shop: SECRET }) })
    await expect(serve(undefined, { authenticate: 'shop' as unknown as Authenticate })).rejects.toMatchObject(
      { code: 'OPTION_INVALID' },
    )
  })
})

function auth(method: number): Uint8Array {
  const nothing = new Uint8Array(0)
  return frameBytes('AUTH', 0, { method, nonce: nothing, name: 'shop', credential: nothing })
}

interface At {
  readonly host: string
  readonly port: number
}

function listing(service: string, { host, port }: At): MemoryRegistry {
  const registry = new MemoryRegistry()
  registry.list(service, { host, port })
  return registry
}

/** A proxy that records what the client sends. */
async function recorder(to: At): Promise<{ readonly address: At; fromClient(): string }> {
  let said = ''
  const sockets: Socket[] = []
  const server = createServer((socket) => {
    const onward = connectTcp(to)
    sockets.push(socket, onward)
    for (const one of [socket, onward]) one.on('error', () => one.destroy())
    socket.on('data', (chunk: Buffer) => {
      said += chunk.toString('latin1')
    })
    socket.pipe(onward).pipe(socket)
  })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  atEnd(() => {
    for (const socket of sockets) socket.destroy()
    server.close()
  })
  return {
    address: { host: '127.0.0.1', port: (server.address() as AddressInfo).port },
    fromClient: () => said,
  }
}
