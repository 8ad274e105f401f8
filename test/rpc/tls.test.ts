import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { connect as connectTcp } from 'node:net'
import { connect as connectTls } from 'node:tls'
import { expect, it } from 'vitest'
import { connect } from '../../src/index.ts'
import { currentCall } from '../../src/rpc/index.ts'
import { atEnd, callFrom, MemoryRegistry, serve } from './fixture.ts'

const pem = (name: string): string =>
  readFileSync(new URL(`../platform/host/certificates/${name}`, import.meta.url), 'utf8')

const TLS = { ca: pem('ca.crt'), cert: pem('server.crt'), key: pem('server.key') }
const CLIENT = { ca: pem('ca.crt'), cert: pem('client.crt'), key: pem('client.key') }

it('over TLS a handler knows whose certificate its caller has', async () => {
  const registry = new MemoryRegistry()
  const server = await serve(registry, { tls: { ...TLS, requireClientCertificate: true } })
  await server.provide('who', { am: () => currentCall().principal })
  expect(await callFrom(registry, { tls: CLIENT }).invoke('who', 'am')).toBe('fenbu:client')
  await expect(callFrom(registry, { tls: { ca: TLS.ca } }).invoke('who', 'am')).rejects.toMatchObject({
    code: 'RPC_UNREACHABLE',
    outcome: 'not-executed',
  })
})

it('without a certificate of its own a caller has no principal', async () => {
  const registry = new MemoryRegistry()
  const server = await serve(registry, { tls: TLS })
  await server.provide('who', { am: () => currentCall().principal })
  expect(await callFrom(registry, { tls: { ca: TLS.ca } }).invoke('who', 'am')).toBe(undefined)
  const plain = await serve(registry)
  await plain.provide('plain', { am: () => currentCall().principal })
  expect(await callFrom(registry).invoke('plain', 'am')).toBe(undefined)
})

const OLD = { ca: pem('untrusted-ca.crt'), cert: pem('untrusted.crt'), key: pem('untrusted.key') }

async function nameAt({ host, port }) {
  const socket = connectTls({ host, port, rejectUnauthorized: false })
  await once(socket, 'secureConnect')
  const name = socket.getPeerCertificate().subject.CN
  socket.destroy()
  return name
}

it('a provider reloads its certificates, and keeps them when new ones are bad', async () => {
  const server = await serve(undefined, { tls: OLD, http: { tls: OLD } })
  const names = () => Promise.all([server.address, server.httpAddress].map(nameAt))
  await server.reloadTls(TLS)
  expect(await names()).toEqual(['server', 'server'])
  for (const bad of [
    { cert: '' },
    { cert: pem('expired.crt') },
    { key: CLIENT.key },
    { ca: pem('expired.crt') },
    { ca: TLS.ca + OLD.ca.slice(0, 200) },
    { ...OLD, http: { cert: pem('expired.crt') } },
  ])
    await expect(server.reloadTls(bad)).rejects.toMatchObject({ code: 'HOST_TLS_INVALID' })
  expect(await names()).toEqual(['server', 'server'])
  await server.reloadTls({ http: CLIENT })
  await server.reloadTls(OLD)
  expect(await names()).toEqual(['stranger', 'client'])
  await expect((await serve(undefined)).reloadTls(TLS)).rejects.toMatchObject({ code: 'OPTION_INVALID' })
})

it('an application reloads both sides of mutual TLS, before and after its server opens', async () => {
  const provide = { tls: { ...OLD, requireClientCertificate: true } }
  const app = await connect('embedded:', { provide, consume: { tls: OLD, timeoutMs: 50_000 } })
  atEnd(() => app.close())
  await app.reloadTls({ provide: { ca: TLS.ca } })
  await app.provide('who', { am: () => currentCall().principal })
  await app.reloadTls({ provide: { cert: TLS.cert, key: TLS.key }, consume: CLIENT })
  await expect(app.reloadTls({ provide: { cert: '' }, consume: OLD })).rejects.toMatchObject({
    code: 'HOST_TLS_INVALID',
  })
  expect(await app.invoke('who', 'am')).toBe('fenbu:client')
})

it.each([
  ['HTTP', {}, 75],
  ['HTTPS', { tls: TLS, keepAliveMs: 620_000 }, 620],
])('%s announces its keep-alive, and a drain waits for no idle connection', async (_name, http, seconds) => {
  const server = await serve(undefined, { http })
  const open = async (isTls) => {
    const socket = (isTls ? connectTls : connectTcp)({ ...server.httpAddress, ca: TLS.ca })
    await once(socket, isTls ? 'secureConnect' : 'connect')
    atEnd(() => socket.destroy())
    return socket.on('error', () => {})
  }
  await open(false)
  await open(http.tls)
  const used = await open(http.tls)
  used.write('GET /health HTTP/1.1\r\nHost: localhost\r\n\r\n')
  expect(String(await once(used, 'data'))).toContain(`Keep-Alive: timeout=${seconds}\r\n`)
  await server.drain({ timeoutMs: 3_600_000 })
})
