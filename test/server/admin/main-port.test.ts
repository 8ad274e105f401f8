import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { get } from 'node:http'
import { connect as connectTcp } from 'node:net'
import { text } from 'node:stream/consumers'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { startServer } from '../../../src/server/index.ts'
import { fetchDefaultList } from '../../../src/tools/cli/clients/management.ts'
import { freePort } from '../../free-port.ts'
import { fenbu } from '../../tools/cli/command-line.ts'
import { ALL, apiAt } from './api.ts'

const DIGEST = `app:${createHash('sha1').update('app:secret').digest('base64')}`

async function started(options = {}) {
  const server = await startServer({ temporary: true, port: 0, ...options })
  onTestFinished(() => server.close())
  return server
}

async function withQueue(name, options) {
  const server = await started(options)
  expect((await apiAt(server.port)(`PUT queues/%2F/${name}`, {})).status).toBe(201)
  return server
}

function statusAt({ port }, options = {}) {
  return new Promise((resolve) =>
    get(
      { host: '127.0.0.1', port, path: '/api/queues', auth: 'guest:guest', agent: false, ...options },
      (response) => resolve(response.resume().statusCode),
    ).on('error', () => resolve('no response')),
  )
}

describe('the management API on the main port', () => {
  it('answers for each of two servers, and opens no other port', async () => {
    for (const [name, server] of [
      ['first', await withQueue('first')],
      ['second', await withQueue('second')],
    ]) {
      expect(server.managementPort).toBeUndefined()
      expect((await fenbu('mq', 'queues', '--url', server.url)).stdout).toMatch(
        new RegExp(`^QUEUE.*\n${name}\t.*\n$`),
      )
    }
  })

  it('refuses web pages, proxies and wrong passwords', async () => {
    const server = await started()
    expect(await statusAt(server, { headers: { origin: 'https://other.example' } })).toBe(403)
    expect(await statusAt(server, { headers: { host: 'other.example' } })).toBe(403)
    expect(await statusAt(server, { headers: { 'x-forwarded-for': '192.0.2.1' } })).toBe(401)
    expect(await statusAt(server, { auth: 'guest:wrong' })).toBe(401)
  })

  it.each([
    ['beyond loopback', { host: '0.0.0.0', insecure: true }],
    ['with requireAuth', { coordination: { requireAuth: [DIGEST] } }],
    ['with a superuser', { coordination: { superDigest: DIGEST } }],
    ['with an admin secret', { adminSecret: 'sixteen characters' }],
    ['without a broker', { only: ['coordination'] }],
  ])('is not offered %s', async (_, options) => {
    expect(await statusAt(await started(options))).toBe('no response')
  })

  it('admits only the configured users of the broker', async () => {
    const users = [{ name: 'app', password: 'secret', permissions: { '/': ALL } }]
    const server = await started({ coordination: { requireAuth: [DIGEST] }, mq: { users } })
    expect(await statusAt(server)).toBe(401)
    expect(await statusAt(server, { auth: 'app:secret' })).toBe(200)
  })

  it('reads a large body, and does not let an incomplete request block the shutdown', async () => {
    const server = await started({ drainTimeoutMs: 0 })
    const stalled = connectTcp(server.port, '127.0.0.1')
    stalled.write('GET /api/queues HTTP/1.1\r\n')
    const ended = text(stalled).catch(() => '')
    await once(stalled, 'connect')
    const padded = { queues: [{ name: 'large', vhost: '/' }], padding: 'x'.repeat(2 ** 20) }
    expect((await apiAt(server.port)('POST definitions', padded)).status).toBe(204)
    await server.close()
    expect(await ended).toBe('')
  })
})

describe('a list without a URL', () => {
  async function listed(managementPort, server) {
    const stderr = vi.spyOn(process.stderr, 'write').mockReturnValue(true)
    onTestFinished(() => stderr.mockRestore())
    const defaults = { managementPort: `http://guest:guest@127.0.0.1:${managementPort}`, server: server.url }
    const queues = await fetchDefaultList(defaults, 'queues', { timeoutMs: 60_000 }, {})
    return {
      names: queues.map(({ name }) => name),
      message: stderr.mock.calls.map(([line]) => line).join(''),
    }
  }

  it('comes from the default server if the management port is closed', async () => {
    expect(await listed(await freePort(), await withQueue('own'))).toEqual({ names: ['own'], message: '' })
  })

  it('comes from the broker that has the management port, and names it', async () => {
    const { managementPort } = await withQueue('other', { managementPort: 0 })
    expect(await listed(managementPort, await withQueue('own'))).toEqual({
      names: ['other'],
      message: expect.stringContaining(
        `of the broker at http://127.0.0.1:${managementPort}; --url selects another`,
      ),
    })
  })

  it('fails if the broker that has the management port refuses the login', async () => {
    const users = [{ name: 'app', password: 'secret', permissions: {} }]
    const { managementPort } = await started({ managementPort: 0, mq: { users } })
    await expect(listed(managementPort, await started())).rejects.toThrow(`${managementPort}: 401`)
  })
})
