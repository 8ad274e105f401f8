import { getEventListeners } from 'node:events'
import { connect as connectTcp, createServer, type Server, type Socket } from 'node:net'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import {
  acl,
  type Change,
  type Changes,
  type CoordinationClient,
  connect,
  type WatchEvent,
} from '../../src/coordination/internal.ts'
import { parseCoordinationUrl } from '../../src/coordination/url.ts'
import { type EmbeddedEngine, startEmbedded } from './embedded-engine.ts'

const EMPTY = new Uint8Array(0)
/** The paths of the tests in a request, each after its length. `/a` alone can also occur in a session's random password. */
const ENCODED_PATHS = ['\0\0\0\x02/a', '\0\0\0\x07/a/mine']

/** A proxy in front of a server, which withholds replies and cuts connections. */
class Relay {
  connections = 0
  /** Whether connections are refused. */
  #isDown = false
  readonly #sockets = new Set<Socket>()
  readonly #server: Server
  readonly #cut: (chunk: Buffer) => boolean

  private constructor(server: Server, cut: (chunk: Buffer) => boolean) {
    this.#server = server
    this.#cut = cut
  }

  /** `cut` says after which bytes of the client the connection ends instead of passing them on. */
  static async open(port: number, cut: (chunk: Buffer) => boolean): Promise<Relay> {
    const server = createServer((inside) => relay.#accept(inside, port))
    const relay = new Relay(server, cut)
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
    return relay
  }

  get url(): string {
    return `fenbu://127.0.0.1:${(this.#server.address() as { port: number }).port}`
  }

  async close(): Promise<void> {
    for (const socket of this.#sockets) socket.destroy()
    await new Promise((resolve) => this.#server.close(resolve))
  }

  /** Ends all connections, and lets none through before the work is done. */
  async downWhile(work: () => Promise<unknown>): Promise<void> {
    this.#isDown = true
    for (const socket of this.#sockets) socket.destroy()
    await work()
    this.#isDown = false
  }

  #accept(inside: Socket, port: number): void {
    if (this.#isDown) {
      inside.destroy()
      return
    }
    this.connections++
    const outside = connectTcp(port, '127.0.0.1')
    for (const [from, to] of [
      [inside, outside],
      [outside, inside],
    ] as const) {
      this.#sockets.add(from)
      from.on('error', () => {})
      from.on('close', () => to.destroy())
    }
    outside.on('data', (chunk) => inside.write(chunk))
    inside.on('data', (chunk) => {
      outside.write(chunk)
      if (this.#cut(chunk)) inside.destroy()
    })
  }
}

let engine: EmbeddedEngine
let direct: CoordinationClient
let relay: Relay
let client: CoordinationClient
/** Requests of the relayed client whose connection ends before their reply. */
let cuts = 0

beforeEach(async () => {
  engine = await startEmbedded()
  direct = connect(engine.url)
  await direct.create('/a', new Uint8Array([7]))
  cuts = 0
  const hasPath = (chunk: Buffer) => ENCODED_PATHS.some((path) => chunk.includes(path))
  relay = await Relay.open(engine.port, (chunk) => hasPath(chunk) && cuts-- > 0)
  client = connect(relay.url)
  await client.ready()
})

afterEach(async () => {
  await client.close()
  await direct.close()
  await relay.close()
  await engine.stop()
})

describe('a call whose connection ends before the reply', () => {
  it('is retried if it is a read, and sets its watch', async () => {
    cuts = 2
    const told = new Promise<WatchEvent>((resolve) => {
      void client.get('/a', { watch: resolve }).then(async ({ data }) => {
        expect([...data]).toEqual([7])
        await direct.set('/a', EMPTY)
      })
    })
    expect(await told).toEqual({ type: 'data-changed', path: '/a' })
    expect(relay.connections).toBe(3)
  })

  it('keeps the order of retried calls and later ones', async () => {
    cuts = 1
    const ended: string[] = []
    const calls = [
      client.exists('/a').then(() => ended.push('exists')),
      client.children('/a').then(() => ended.push('children')),
      client.sync('/a').then(() => ended.push('sync')),
    ]
    await new Promise<void>((resolve) => {
      client.onState((state) => state === 'suspended' && resolve())
    })
    calls.push(client.get('/a').then(() => ended.push('get')))
    await Promise.all(calls)
    expect(ended).toEqual(['exists', 'children', 'sync', 'get'])
  })

  it('does not repeat a write: its outcome is unknown', async () => {
    cuts = 1
    await expect(client.set('/a', EMPTY)).rejects.toMatchObject({
      code: 'COORDINATION_CONNECTION_LOSS',
      outcome: 'unknown',
    })
    expect((await client.get('/a')).stat.version).toBe(1)
  })

  it('fails a read that breaks every connection, after five attempts', async () => {
    cuts = 1_000
    await expect(client.get('/a', { timeoutMs: 20_000 })).rejects.toMatchObject({
      code: 'COORDINATION_CONNECTION_LOSS',
      outcome: 'not-executed',
    })
    expect(relay.connections).toBe(5)
  })

  it('ends at its timeout, however often it is retried', async () => {
    await engine.listener.close({ drainTimeoutMs: 0 })
    await expect(client.get('/a', { timeoutMs: 100 })).rejects.toMatchObject({
      code: 'COORDINATION_REQUEST_TIMEOUT',
      outcome: 'not-executed',
    })
  })

  it('is not repeated once it was given up', async () => {
    cuts = 1
    const abort = new AbortController()
    const given = client.get('/a', { signal: abort.signal })
    client.onState((state) => state === 'suspended' && abort.abort(new Error('enough')))
    await expect(given).rejects.toThrow('enough')
    expect(await client.exists('/a')).toBeDefined()
  })
})

describe('a client whose connection ends', () => {
  it('authenticates again before it sends the waiting calls', async () => {
    const secret = 'alice:secret'
    await client.addAuth({ scheme: 'digest', secret })
    await client.create('/a/mine', EMPTY, { acl: [acl.auth('all')] })
    cuts = 1
    expect((await client.get('/a/mine')).data).toEqual(EMPTY)
    expect(relay.connections).toBe(2)
    await expect(direct.get('/a/mine')).rejects.toMatchObject({ code: 'COORDINATION_NO_AUTH' })
  })

  it('sends the credentials that were added meanwhile, unless they were withdrawn', async () => {
    const { port } = engine.listener.address
    await engine.kill()
    const digest = (user: string) => ({ scheme: 'digest', secret: `${user}:secret` })
    const kept = direct.addAuth(digest('kept'), { timeoutMs: 60_000 })
    const late = direct.addAuth(digest('late'), { timeoutMs: 1 })
    const abort = new AbortController()
    const given = direct.addAuth(digest('given'), { signal: abort.signal })
    abort.abort(new Error('enough'))
    await expect(given).rejects.toThrow('enough')
    await expect(late).rejects.toMatchObject({
      code: 'COORDINATION_REQUEST_TIMEOUT',
      outcome: 'not-executed',
    })
    await engine.start()
    expect(engine.listener.address.port).toBe(port)
    await kept
    expect(await direct.whoAmI()).toEqual([
      { scheme: 'ip', user: '127.0.0.1' },
      { scheme: 'digest', user: 'kept' },
    ])
  })
})

describe('a persistent watch whose connection ends', () => {
  const nothing = async (): Promise<void> => {}

  it('goes on where nothing was missed, and says where something was', async () => {
    const [node, below] = [await client.watch('/a'), await client.watch('/', { recursive: true })]
    await relay.downWhile(nothing)
    await client.sync('/')
    await direct.set('/a', EMPTY)
    await client.sync('/')
    await relay.downWhile(() => direct.create('/a/b', EMPTY))
    await client.sync('/')
    await direct.delete('/a/b')
    for (const path of ['/a', '/']) expect(await client.unwatch(path)).toBe(true)
    const changed = { type: 'data-changed', path: '/a' }
    expect(await allOf(node)).toEqual([
      changed,
      { type: 'missed', path: '/a' },
      { type: 'children-changed', path: '/a' },
    ])
    expect(await allOf(below)).toEqual([
      changed,
      { type: 'missed', path: '/' },
      { type: 'deleted', path: '/a/b' },
    ])
    expect(relay.connections).toBe(3)
  })

  it('that is closed meanwhile is not set again', async () => {
    const changes = await client.watch('/a')
    await relay.downWhile(() => changes.close())
    expect(await client.isWatched('/a')).toBe(false)
  })

  // No one-shot watch is sent for a node that a persistent watch covers.
  it.each([
    ['', async (work: () => void) => work()],
    [
      ' while there is no connection',
      async (work: () => void) => {
        const suspended = new Promise<void>((resolve) => {
          client.onState((state) => state === 'suspended' && resolve())
        })
        await relay.downWhile(async () => {
          await suspended
          work()
        })
      },
    ],
  ])('keeps a one-shot watch that was set on the same node%s', async (_when, when) => {
    const changes = await client.watch('/a')
    const told: WatchEvent[] = []
    let read: Promise<unknown> | undefined
    await when(() => {
      read = client.get('/a', { watch: (event) => told.push(event) })
      void changes.close()
    })
    await read
    await client.sync('/')
    await direct.set('/a', EMPTY)
    await client.sync('/')
    expect(told).toEqual([{ type: 'data-changed', path: '/a' }])
  })
})

async function allOf(changes: Changes): Promise<readonly Change[]> {
  const seen: Change[] = []
  for await (const change of changes) seen.push(change)
  return seen
}

describe('a call that cannot be encoded', () => {
  it('leaves nothing behind on its signal', async () => {
    const { signal } = new AbortController()
    await expect(client.set('/a', new Uint8Array(2 ** 20), { signal })).rejects.toMatchObject({
      code: 'COORDINATION_PACKET_TOO_LARGE',
    })
    await expect(client.get('/a', { signal, timeoutMs: -1 })).rejects.toMatchObject({
      code: 'OPTION_INVALID',
    })
    await client.get('/a', { signal })
    expect(getEventListeners(signal, 'abort')).toHaveLength(0)
  })
})

describe('the address of a coordination server', () => {
  it.each([
    ['fenbu://a', 7430],
    ['zookeeper://a/app', 2181],
  ])('%s has the port of its scheme', (url, port) => {
    expect(parseCoordinationUrl(url).hosts).toEqual([{ host: 'a', port }])
  })
})
