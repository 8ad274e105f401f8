import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { createServer as createHttpsServer } from 'node:https'
import { createServer as createTcpServer } from 'node:net'
import { promisify } from 'node:util'
import { expect, it, onTestFinished } from 'vitest'
import { HttpClient, readText } from '../../../src/platform/engines/http/index.ts'

async function clientOf(server, options = {}) {
  const sockets = []
  server.on('connection', (socket) => sockets.push(socket.on('error', () => undefined)))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const client = new HttpClient(options)
  onTestFinished(() => {
    client.close()
    server.close()
    for (const socket of sockets) socket.destroy()
  })

  const host = `127.0.0.1:${server.address().port}`
  const get = (path, signal = new AbortController().signal) =>
    client.send({ method: 'GET', host, path, headers: {}, body: undefined, signal })
  return { client, get, sockets }
}

const printedBy = async (program) =>
  (await promisify(execFile)(process.execPath, ['--input-type=module', '--eval', program])).stdout.trim()

it.each([
  ['an abort', (_, limit) => limit.abort(new Error('given up')), 'given up'],
  ['close', (client) => client.close(), 'was closed'],
])('%s ends a request whose TLS handshake hangs, and its socket', async (_, end, message) => {
  const server = createTcpServer((socket) => socket.resume())
  const { client, get, sockets } = await clientOf(server, { tls: {} })
  const limit = new AbortController()
  const response = get('/', limit.signal)
  await once(server, 'connection')

  end(client, limit)
  await expect(response).rejects.toThrow(message)
  await expect.poll(() => sockets.map((socket) => socket.destroyed)).toEqual([true])
})

it('reports the alert of a server that requires a client certificate', async () => {
  const [cert, key, ca] = ['server.crt', 'server.key', 'ca.crt'].map((name) =>
    readFileSync(`test/platform/host/certificates/${name}`, 'utf8'),
  )
  const { get } = await clientOf(createHttpsServer({ cert, key, ca, requestCert: true }), { tls: { ca } })
  await expect(get('/')).rejects.toMatchObject({ code: expect.stringContaining('CERTIFICATE_REQUIRED') })
})

it('never sends a request that was aborted while it waited for a connection', async () => {
  const paths = []
  const server = createServer(({ url }, response) => {
    paths.push(url)
    if (url !== '/first') response.end('served')
  })
  const { get } = await clientOf(server, { connectionsMax: 1 })
  const first = get('/first').then(readText)
  const [, held] = await once(server, 'request')
  const limit = new AbortController()
  const aborted = get('/aborted', limit.signal)
  const last = get('/last').then(readText)

  limit.abort(new Error('given up'))
  await expect(aborted).rejects.toThrow('given up')
  held.end('served')
  expect(await Promise.all([first, last])).toEqual(['served', 'served'])
  expect(paths).toEqual(['/first', '/last'])
})

it('does not repeat a request whose reused connection is cut', async () => {
  const paths = []
  const server = createServer(({ url, socket }, response) => {
    paths.push(url)
    if (url === '/cut') socket.destroy()
    else response.end()
  })
  const { get, sockets } = await clientOf(server, { connectionsMax: 1 })
  await get('/before').then(readText)
  await expect(get('/cut')).rejects.toThrow()
  await get('/after').then(readText)

  expect(paths).toEqual(['/before', '/cut', '/after'])
  expect(sockets).toHaveLength(2)
})

it('closes the idle connections, and leaves a stream open', async () => {
  const server = createServer(({ url }, response) => (url === '/idle' ? response.end() : response.write('a')))
  const { client, get, sockets } = await clientOf(server)
  const watch = get('/watch').then(readText)
  const [, stream] = await once(server, 'request')
  await get('/idle').then(readText)

  client.closeIdle()
  await expect.poll(() => sockets.map((socket) => socket.destroyed)).toEqual([false, true])
  stream.end('b')
  expect(await watch).toBe('ab')
})

it('leaves the dispatcher of fetch alone, and an idle connection does not keep the process alive', async () => {
  const server = createServer({ keepAliveTimeout: 600_000 }, (_, response) => response.end('served'))
  await clientOf(server)
  const program = `
    const { HttpClient, readText } = await import('./dist/platform/engines/http/index.js')
    const request = { method: 'GET', host: '127.0.0.1:${server.address().port}', path: '/', headers: {} }
    const text = await new HttpClient({}).send({ ...request, signal: new AbortController().signal }).then(readText)
    // Newer versions of Node may have installed their own dispatcher by now.
    const dispatcher = globalThis[Symbol.for('undici.globalDispatcher.1')]
    const { default: Dispatcher } = await import('undici/lib/dispatcher/dispatcher.js')
    console.log(text, dispatcher instanceof Dispatcher)`
  expect(await printedBy(program)).toBe('served false')
})

it('is not loaded by an import of fenbu', async () => {
  const program = `
    import { createRequire } from 'node:module'
    import 'fenbu'
    import 'fenbu/kv'
    const hasUndici = () => Object.keys(createRequire(import.meta.url).cache).some((path) => path.includes('undici'))
    const before = hasUndici()
    await import('fenbu/spring-cloud')
    console.log(before, hasUndici())`
  expect(await printedBy(program)).toBe('false true')
})
