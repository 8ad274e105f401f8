// Dubbo's token, registry group and tags.
import { execFile } from 'node:child_process'
import { inspect, promisify } from 'node:util'
import { describe, expect, it, onTestFinished } from 'vitest'
import { acl, connect } from '../../src/coordination/internal.ts'
import { objectNode } from '../../src/dubbo/hessian/value.ts'
import { createDubboClient, createDubboServer, openDubboRegistry } from '../../src/dubbo/index.ts'
import { currentCall } from '../../src/rpc/index.ts'
import { CLI } from '../built-package.ts'
import { byApplicationOnly, exchange, readZnodes, writeZnodes } from './recording.ts'
import { announce, bodyOf, classicProvider, consumerOf, kept, result } from './stand-ins.ts'

const STOCK = 'demo.Stock'
const opened = async (url, options = {}) =>
  kept(await openDubboRegistry(url, { cacheFolder: false, coalesceMs: 1, ...options }))

async function provide(serverOptions, ...args) {
  const server = kept(await createDubboServer(serverOptions))
  await server.provide(...args)
  return server
}

function warnings() {
  const messages = []
  const listener = ({ name, message }) => name === 'FenbuDubbo' && messages.push(message)
  process.on('warning', listener)
  onTestFinished(() => void process.off('warning', listener))
  return messages
}

describe('a token', () => {
  it('is that of the newest provider at an address, also on an open connection', async () => {
    const port = await classicProvider(({ attachments }) => result(attachments.token))
    const started = (timestamp, token) =>
      `dubbo://127.0.0.1:${port}/${STOCK}?token=${token}&timestamp=${timestamp}`
    const { url, client } = await consumerOf([started(1, 'a'), started(2, 'b')])
    expect(await client.invoke(STOCK, 'token')).toBe('b')
    await announce(url, [started(3, 'c')])
    await expect.poll(() => client.invoke(STOCK, 'token')).toBe('c')
  })

  it('appears neither in errors nor on the command line', async () => {
    const port = await classicProvider(({ method, attachments }) => {
      const detailMessage = `incorrect token is ${attachments.token}`
      return method === 'status'
        ? { status: 70, body: bodyOf(detailMessage) }
        : { body: bodyOf(0, objectNode('demo.Refused', { detailMessage })) }
    })
    const { url, client } = await consumerOf([`dubbo://127.0.0.1:${port}/${STOCK}?token=s3cret`])
    for (const method of ['status', 'thrown']) {
      const shown = inspect(await client.invoke(STOCK, method).catch((error) => error))
      expect(shown).toContain('incorrect token is (hidden)')
      expect(shown).not.toContain('s3cret')
    }
    const args = [CLI, 'services', '--dubbo', '--json', '--registry', url, '--timeout-ms', '60000']
    const { stdout } = await promisify(execFile)(process.execPath, args)
    expect(stdout).toContain(STOCK)
    expect(stdout).not.toContain('s3cret')
    await expect(createDubboServer({ token: 's3cret&' })).rejects.toThrow(/^(?!.*s3cret).*token/)
  })

  it('does not appear in the error of a refused registration', async () => {
    const { url, registry } = await consumerOf([])
    const zookeeper = kept(connect(url))
    const readOnly = [acl.world('read')]
    await zookeeper.create('/dubbo', Buffer.alloc(0))
    await zookeeper.create(`/dubbo/${STOCK}`, Buffer.alloc(0))
    await zookeeper.create(`/dubbo/${STOCK}/providers`, Buffer.alloc(0), { acl: readOnly })
    const error = await provide({ registry, token: 's3cret' }, STOCK, { count() {} }).catch(
      (thrown) => thrown,
    )
    const shown = inspect([error, registry.status()], { depth: null })
    expect(shown).toContain('token%3D(hidden)')
    expect(shown).not.toContain('s3cret')
  })

  it('of a provider is published in both ways, checked before the body, and hidden from handlers', async () => {
    const { url, client } = await consumerOf([])
    const registry = await opened(url, { app: 'stock' })
    const server = await provide({ registry, token: true }, STOCK, {
      seen: () => currentCall().metadata.token,
    })
    expect(await client.invoke(STOCK, 'seen')).toBeNull()
    const other = await consumerOf([])
    await writeZnodes(other.url, byApplicationOnly(await readZnodes(url, ['/dubbo', '/services'])))
    expect(await other.client.invoke(STOCK, 'seen')).toBeNull()
    const headers = { ':method': 'POST', ':path': `/${STOCK}/seen`, 'content-type': 'application/grpc' }
    for (const sent of [{}, { token: 'true' }])
      expect((await exchange(server.address.port, { ...headers, ...sent }, 'AAAA')).head['grpc-status']).toBe(
        '7',
      )
  })
})

describe('a registry group', () => {
  it('holds the providers, the mapping, the metadata and the instances', async () => {
    const { url, registry: ungrouped } = await consumerOf([])
    await provide({ registry: await opened(url, { group: 'test', app: 'stock' }) }, STOCK, { count: () => 1 })
    const znodes = await readZnodes(url, ['/test'])
    const folders = Object.keys(znodes).map((path) => path.split('/')[2])
    expect(folders.sort()).toEqual([STOCK, 'mapping', 'metadata', 'stock'])
    expect(await ungrouped.services()).toEqual([])
    expect(await (await opened(`${url}?group=test`)).services()).toEqual([STOCK])

    const other = await consumerOf([])
    await writeZnodes(other.url, byApplicationOnly(znodes))
    const registry = await opened(`${url}?group=empty,${other.url}?group=/test`)
    await expect.poll(() => kept(createDubboClient({ registry })).invoke(STOCK, 'count')).toBe(1)
  })

  it.each([
    ['fenbu://127.0.0.1:1?group=a', { group: 'b' }],
    ['fenbu://127.0.0.1:1?group=a&rootPath=/b', {}],
    ['fenbu://127.0.0.1:1?backup=127.0.0.1:2', {}],
    ['fenbu://127.0.0.1:1?group=', {}],
    ['fenbu://127.0.0.1:1', { group: '../a' }],
    ['static:demo.Stock=127.0.0.1:1', { group: 'a' }],
  ])('is refused in %s with %o', async (url, options) => {
    await expect(openDubboRegistry(url, options)).rejects.toMatchObject({ code: 'OPTION_INVALID' })
  })
})

it('warns once of a missing app, also if Java registers later, and of options without effect', async () => {
  const messages = warnings()
  const { url } = await consumerOf([])
  const registry = await opened(url, { verifyMs: 20, root: 'shop' })
  await provide({ registry }, STOCK, { count() {} }, { metadata: { tag: 'gray', cluster: 'eu' } })
  await writeZnodes(url, { [`/dubbo/mapping/${STOCK}`]: 'stock-java' })
  await expect
    .poll(() => messages)
    .toEqual([
      expect.stringContaining('the option root'),
      expect.stringContaining('the metadata cluster;'),
      expect.stringMatching(/stock-java.*the option app/),
    ])
})

describe('a tag', () => {
  async function lanes() {
    const ports = {}
    for (const lane of ['main', 'gray'])
      ports[lane] = await classicProvider(({ attachments }) => result(`${lane} ${attachments['dubbo.tag']}`))
    const consumer = await consumerOf([
      `dubbo://127.0.0.1:${ports.main}/${STOCK}`,
      `dubbo://127.0.0.1:${ports.gray}/${STOCK}?dubbo.tag=gray`,
    ])
    return { ...consumer, ports, stock: consumer.client.service(STOCK) }
  }

  it('selects the lane in either spelling, and reaches Java as dubbo.tag', async () => {
    const { stock } = await lanes()
    const metadata = { 'dubbo.tag': 'gray' }
    const cases = [
      [{}, 'main undefined'],
      [{ tag: 'gray' }, 'gray gray'],
      [{ metadata }, 'gray gray'],
      [{ metadata, tag: 'blue' }, 'main blue'],
      [{ metadata, tag: false }, 'main undefined'],
    ]
    for (const [options, answer] of cases) expect(await stock.with(options).lane()).toBe(answer)
  })

  it('that is forced does not fall back to the main lane', async () => {
    const forced = (await lanes()).stock.with({ metadata: { 'dubbo.force.tag': 'true' } })
    expect(await forced.with({ tag: 'gray' }).lane()).toBe('gray gray')
    expect(await forced.lane()).toBe('main undefined')
    await expect(forced.with({ tag: 'blue' }).lane()).rejects.toMatchObject({
      code: 'RPC_NO_INSTANCE',
      message: expect.stringContaining('tag gray'),
    })
  })

  it('from Java passes through a handler', async () => {
    const { stock } = await lanes()
    const server = await provide({}, 'demo.Orders', { lane: () => stock.lane() })
    const headers = { ':method': 'POST', ':path': '/demo.Orders/lane', 'content-type': 'application/grpc' }
    const noArguments = Buffer.from('\0\0\0\0\x0a\x0a\x08hessian4').toString('base64')
    const { body } = await exchange(server.address.port, { ...headers, 'dubbo.tag': 'gray' }, noArguments)
    expect(Buffer.from(body, 'base64').toString()).toContain('gray gray')
  })

  it('follows a provider that restarts in another lane', async () => {
    const { url, ports, stock } = await lanes()
    expect(await stock.with({ tag: 'blue' }).lane()).toBe('main blue')
    await announce(url, [`dubbo://127.0.0.1:${ports.gray}/${STOCK}?dubbo.tag=blue&timestamp=1`])
    await expect.poll(() => stock.with({ tag: 'blue' }).lane()).toBe('gray blue')
  })
})
