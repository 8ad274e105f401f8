// The console on providers that it reads, and on those that it cannot read.
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { createServer as createHttpServer } from 'node:http'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, it, onTestFinished } from 'vitest'
import { bearerTokens, sharedSecrets } from '../../../src/rpc/index.ts'
import { CLI } from '../../built-package.ts'
import { callFrom, MemoryRegistry, serve } from '../../rpc/fixture.ts'
import { dataWhere, startConsole } from './client.ts'

const SECRET = 'a secret of sixteen bytes'
const certificate = (name) => `test/platform/host/certificates/${name}`
const registryOf = (...ports) => ['--registry', `static:booking=${ports.map((port) => `127.0.0.1:${port}`)}`]
const callsOf = async (page) => (await page.view('service', { name: 'booking' })).calls

it('sums the instances, and reports a service whose bookings all fail', async () => {
  const ports = [await failingProvider(10), await failingProvider(12)]
  const page = await startConsole(registryOf(...ports))

  const counts = { calls: 22, errors: 22, codes: [{ code: 'RPC_INTERNAL', count: 22 }] }
  await expect
    .poll(() => callsOf(page))
    .toMatchObject({ read: 2, unread: [], methods: [{ name: 'book', ...counts, latency: {} }] })
  await expect.poll(page.problems).toMatchObject([
    {
      code: 'calls-failing',
      severity: 'critical',
      methods: ['book'],
      link: { name: 'booking' },
      ...counts,
    },
  ])
  expect((await page.view('overview', { search: 'rpc_internal' })).problems.total).toBe(1)
})

it('says why the calls of an instance are unknown, and does not wait for it on other pages', async () => {
  const refusing = await failingProvider(0, { authorize: () => false })
  const silent = await listen(createServer())
  const http = await listen(createHttpServer())
  const ports = [await failingProvider(0, { reflection: false }), refusing, silent, http]
  const page = await startConsole(registryOf(...ports))

  // The list of services is there while the poll of the calls still waits for the silent instance.
  const overview = dataWhere(page.watch('overview'), () => true)
  expect((await page.view('services')).items).toMatchObject([{ name: 'booking', up: 4 }])
  expect((await overview).pending).toEqual(['registry'])

  const reasons = async () => {
    const { read, unread, methods } = await callsOf(page)
    return { read, methods, ...Object.fromEntries(unread.map(({ reason, address }) => [reason, address])) }
  }
  const [unsupported, refused, unreachable, foreign] = ports.map((port) => `127.0.0.1:${port}`)
  await expect.poll(reasons).toEqual({ read: 0, methods: [], unsupported, refused, unreachable, foreign })
  expect(await page.view('overview')).toMatchObject({
    problems: { total: 0 },
    unreadServices: { items: ['booking'] },
  })
})

it('reads a provider only with its secret, as fenbu call and fenbu describe do', async () => {
  const credentials = { name: 'operator', secret: SECRET }
  const port = await failingProvider(
    1,
    { authenticate: sharedSecrets({ operator: SECRET }) },
    { credentials },
  )
  const flags = [...registryOf(port), ...(await credentialsFlag(credentials))]

  const anonymous = await startConsole(registryOf(port))
  await expect.poll(() => callsOf(anonymous)).toMatchObject({ read: 0, unread: [{ reason: 'refused' }] })
  const page = await startConsole(flags)
  await expect.poll(() => callsOf(page)).toMatchObject({ read: 1, methods: [{ calls: 1 }] })
  expect(await page.command('call', { service: 'booking', method: 'find', args: '[]' })).toContain(
    '--provider-credentials-file',
  )
  expect((await fenbu('call', 'booking', 'find', '--timeout-ms', '60000', ...flags)).stdout).toBe('7\n')
  expect((await fenbu('describe', 'booking', '--timeout-ms', '60000', ...flags)).stdout).toContain('find')
})

it('sends a token only over TLS', async () => {
  const [ca, cert, key] = ['ca.crt', 'server.crt', 'server.key'].map((name) =>
    readFileSync(certificate(name), 'utf8'),
  )
  const credentials = { token: 'hunter2' }
  const options = { tls: { cert, key }, authenticate: bearerTokens({ hunter2: 'operator' }) }
  const port = await failingProvider(1, options, { tls: { ca }, credentials })
  const flags = [...registryOf(port), ...(await credentialsFlag(credentials))]

  const { stderr } = await fenbu('describe', 'booking', ...flags).catch((error) => error)
  expect(stderr).toContain('needs --tls-providers')
  expect(stderr).not.toContain('hunter2')
  const page = await startConsole([...flags, '--tls-providers', '--tls-ca', certificate('ca.crt')])
  await expect.poll(() => callsOf(page)).toMatchObject({ read: 1, methods: [{ calls: 1 }] })
})

/** Starts a provider of `booking`, makes `failures` calls that fail, and returns its port. */
async function failingProvider(failures, options = {}, clientOptions = {}) {
  const registry = new MemoryRegistry()
  const server = await serve(registry, { onHandlerFailure() {}, ...options })
  await server.provide('booking', { book: () => Promise.reject(new Error('no seats table')), find: () => 7 })
  const client = callFrom(registry, clientOptions)
  for (let made = 0; made < failures; made++)
    await expect(client.invoke('booking', 'book')).rejects.toMatchObject({ code: 'RPC_INTERNAL' })
  return server.address.port
}

async function listen(server) {
  const sockets = []
  server.on('connection', (socket) => sockets.push(socket.on('error', () => {})))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => {
    for (const socket of sockets) socket.destroy()
    server.close()
  })
  return server.address().port
}

async function credentialsFlag(credentials) {
  const folder = await mkdtemp(join(tmpdir(), 'fenbu-credentials-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  const file = join(folder, 'credentials.json')
  await writeFile(file, JSON.stringify(credentials), { mode: 0o600 })
  return ['--provider-credentials-file', file]
}

function fenbu(...args) {
  return promisify(execFile)(process.execPath, [CLI, ...args])
}
