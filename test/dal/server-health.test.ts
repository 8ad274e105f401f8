// A probe that outlives `close` keeps the process alive. test/conditions/closing shows that on real servers.
import { once } from 'node:events'
import { createServer, Socket } from 'node:net'
import { expect, it, onTestFinished, vi } from 'vitest'
import { mysql } from '../../src/dal/engines/mysql.ts'
import { postgres } from '../../src/dal/engines/postgres.ts'
import { ServerHealth } from '../../src/dal/runtime/server-health.ts'

/** No probe ends by its own timeout within a test. */
const OPTIONS = { label: 'ds0', size: 1, connectTimeoutMs: 3_600_000 }

function connectedHealth(engine, url) {
  const health = new ServerHealth(engine, url, OPTIONS)
  health.poolOptions.onSocket(new Socket())
  return health
}

it.each([
  ['PostgreSQL', postgres, ''],
  ['MySQL', mysql, ''],
  ['MySQL with optional TLS', mysql, '?ssl-mode=preferred'],
])('ends the probe of a silent %s when it closes', async (_title, engine, query) => {
  const server = createServer((socket) => socket.on('error', () => {}).resume())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void server.close())
  const url = `${engine.name}://app@127.0.0.1:${server.address().port}/shop${query}`
  const health = connectedHealth(engine, url)

  health.suspect(0)
  const [socket] = await once(server, 'connection')
  await Promise.all([new Promise((resolve) => socket.on('close', resolve)), health.close([])])

  // An aborted probe proves nothing about the server.
  expect(() => health.checkNotSilent()).not.toThrow()
})

it('starts no probe for a check that fails after the close, and probes again after a new connection', async () => {
  const handshake = vi.fn(async () => {})
  const health = connectedHealth({ handshake }, 'unused')

  await health.close([])
  health.suspect(0)
  expect(handshake).not.toHaveBeenCalled()

  health.poolOptions.onSocket(new Socket())
  health.suspect(0)
  expect(handshake.mock.calls.map(([, , signal]) => signal.aborted)).toEqual([false])
})
