import { readFileSync } from 'node:fs'
import * as http from 'node:http'
import * as https from 'node:https'
import { expect, it } from 'vitest'
import { freePort } from '../../free-port.ts'
import { logged } from '../logged.ts'
import { ALL, apiAt, startManaged } from './api.ts'

const pem = (name) => readFileSync(`test/platform/host/certificates/${name}`)
const certificates = (name) => ({ cert: pem(`${name}.crt`), key: pem(`${name}.key`) })

function whoami(port, auth, options = {}) {
  const { get } = 'ca' in options ? https : http
  return new Promise((resolve) =>
    get({ host: '127.0.0.1', port, path: '/api/whoami', auth, agent: false, ...options }, (response) =>
      resolve(response.resume().statusCode),
    ).on('error', () => resolve('no connection')),
  )
}

it('logs refused logins without their credentials', async () => {
  const records = logged('login.refused')
  const { server, api } = await startManaged()
  await api('PUT users/untagged', { password: 'hunter2' })
  for (const auth of [undefined, 'guest:hunter2', 'untagged:hunter2'])
    expect(await whoami(server.managementPort, auth)).toBe(401)
  const record = {
    event: 'login.refused',
    protocol: 'management',
    client: expect.stringMatching(/^127.0.0.1:/),
  }
  expect(records).toEqual([
    { ...record, reason: 'invalid credentials' },
    { ...record, reason: 'the user has no management tag' },
  ])
})

it('refuses a page of another origin, and a foreign host name', async () => {
  const { server, api } = await startManaged()
  const port = server.managementPort
  for (const headers of [
    { origin: 'https://other.example' },
    { origin: 'null' },
    { 'sec-fetch-site': 'cross-site' },
  ]) {
    expect((await api('PUT vhosts/new', {}, headers)).status).toBe(403)
    expect((await api('GET aliveness-test/%2F', undefined, headers)).status).toBe(403)
  }
  expect((await api('PUT vhosts/new', {}, { origin: `http://127.0.0.1:${port}` })).status).toBe(201)
  expect(await whoami(port, 'guest:guest', { headers: { host: 'broker.example' } })).toBe(403)
})

it('refuses guest on a listener beyond loopback, and behind a proxy', async () => {
  const wide = await startManaged({ managementHost: '0.0.0.0' })
  expect((await wide.api('GET whoami')).status).toBe(401)
  const { server, api } = await startManaged()
  await api('PUT users/app', { password: 'secret', tags: 'management' })
  const forwarded = { 'x-forwarded-for': '192.0.2.1' }
  expect((await api('GET whoami', undefined, forwarded)).status).toBe(401)
  expect((await apiAt(server.managementPort, 'app:secret')('GET whoami', undefined, forwarded)).status).toBe(
    200,
  )
})

it.each(['standalone server', 'cluster member'])(
  'uses TLS beyond loopback, and renews its certificate, on a %s',
  async (role) => {
    const port = await freePort()
    const users = [{ name: 'ops', password: 'secret', permissions: { '/': ALL } }]
    const { server } = await startManaged({
      managementHost: '0.0.0.0',
      only: ['mq', 'coordination'],
      tls: certificates('untrusted'),
      ...(role === 'cluster member' && {
        port,
        cluster: { members: [`127.0.0.1:${port}`], secret: 'x'.repeat(16) },
      }),
      mq: { users },
    })
    const trusting = { ca: pem('ca.crt') }
    expect(await whoami(server.managementPort, 'ops:secret')).toBe('no connection')
    expect(await whoami(server.managementPort, 'ops:secret', trusting)).toBe('no connection')
    await server.reloadTls(certificates('server'))
    expect(await whoami(server.managementPort, 'ops:secret', trusting)).toBe(200)
  },
)
