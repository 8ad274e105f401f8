import { once } from 'node:events'
import { connect } from 'node:net'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { Semaphore } from '../../../src/platform/base/index.ts'
import { ClusterBroker } from '../../../src/server/broker/internal.ts'
import { freePort } from '../../free-port.ts'
import { logged } from '../logged.ts'
import { startManaged } from './api.ts'

const login = (user) => `Authorization: Basic ${btoa(user)}\r\n`

/** Sends a request head, and resolves with the start of the response. */
async function sendHead(port, headers) {
  const socket = connect(port, '127.0.0.1').setEncoding('latin1')
  onTestFinished(() => void socket.destroy())
  socket.write(`POST /api/definitions HTTP/1.1\r\nHost: localhost\r\n${headers}\r\n`)
  const [response] = await once(socket, 'data')
  return { socket, response }
}

async function started(role) {
  const port = await freePort()
  const member = { port, only: ['mq', 'coordination'], cluster: { members: [`127.0.0.1:${port}`] } }
  const managed = await startManaged(role === 'cluster member' ? member : {})
  await expect.poll(async () => (await managed.api('GET whoami')).status).toBe(200)
  return managed
}

describe.each(['standalone server', 'cluster member'])('the management port of a %s', (role) => {
  it('refuses a request before its body arrives, and closes the connection of a refused login', async () => {
    const { server, api } = await started(role)
    const port = server.managementPort
    for (const credentials of ['', login('guest:wrong')]) {
      const { socket, response } = await sendHead(port, `${credentials}Content-Length: 1000000\r\n`)
      expect(response).toMatch(/^HTTP\/1.1 401 .*connection: close/s)
      // The upload is not reset.
      socket.write(Buffer.alloc(1_000_000))
      expect(await once(socket, 'close')).toEqual([false])
    }
    const chunked = await sendHead(port, `${login('guest:wrong')}Transfer-Encoding: chunked\r\n`)
    expect(chunked.response).toMatch(/^HTTP\/1.1 401 /)
    const large = await sendHead(port, `${login('guest:guest')}Content-Length: ${2 ** 25 + 1}\r\n`)
    expect(large.response).toMatch(/^HTTP\/1.1 413 /)
    const binary = await sendHead(port, `${login('guest:guest')}Content-Length: 1000\r\n\r\n\0`)
    expect(binary.response).toMatch(/^HTTP\/1.1 400 /)
    for (const { socket } of [chunked, large, binary]) socket.destroy()
    expect((await api('PUT vhosts/new', '{\r\n\t}')).status).toBe(201)
  })

  it('logs every change with its user, and without its body', async () => {
    const { api } = await started(role)
    const records = logged('management.changed')
    const paths = Array.from({ length: 20 }, (_, i) => `users/user-${i}`)
    await Promise.all(paths.map((path) => api(`PUT ${path}`, { password: 'hunter2' })))
    await api('GET users')
    await api('DELETE users/missing')
    await api('DELETE users/user-0')
    expect(records).toHaveLength(21)
    expect(records.at(-1)).toEqual({
      event: 'management.changed',
      user: 'guest',
      client: expect.stringMatching(/^127.0.0.1:\d+$/),
      method: 'DELETE',
      path: '/api/users/user-0',
      status: 204,
    })
    expect(JSON.stringify(records)).not.toContain('hunter2')
  })
})

it('a cluster member has 16 management requests in flight; a further one waits, and gets 503 after 10 s', async () => {
  const { api } = await started('cluster member')
  const pending = []
  const manage = vi
    .spyOn(ClusterBroker.prototype, 'manage')
    .mockImplementation(() => new Promise((resolve, reject) => pending.push({ resolve, reject })))
  const { acquire } = Semaphore.prototype
  let waitMs = Number.POSITIVE_INFINITY
  const waits = vi.spyOn(Semaphore.prototype, 'acquire').mockImplementation(function () {
    return acquire.call(this, waitMs)
  })
  onTestFinished(() => void vi.restoreAllMocks())

  const requests = Array.from({ length: 18 }, () => api('GET whoami'))
  await expect.poll(() => waits.mock.calls).toEqual(Array(18).fill([10_000]))
  expect(pending).toHaveLength(16)
  waitMs = 1
  expect(await api('GET whoami')).toMatchObject({
    status: 503,
    body: { reason: expect.stringContaining('too many management requests') },
  })
  // A failed request also gives its permit to one that waits.
  pending.shift().reject(new Error('no leader'))
  await expect.poll(() => manage.mock.calls.length).toBe(17)
  const answer = JSON.stringify({ status: 200, body: '{}' })
  manage.mockResolvedValue(answer)
  for (const { resolve } of pending) resolve(answer)
  const statuses = (await Promise.all(requests)).map(({ status }) => status)
  expect(statuses.sort()).toEqual([...Array(17).fill(200), 503])
})
