import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { startServer } from '../../src/server/index.ts'
import { freePort } from '../free-port.ts'
import { logged } from '../server/logged.ts'
import { ALL, apiAt } from './admin/api.ts'

const USERS = [
  { name: 'chief', password: 'secret', tags: ['administrator'] },
  { name: 'clerk', password: 'secret', tags: [] },
]
const CONFIGURED = { users: [{ name: 'shop', password: 'secret', permissions: { '/': ALL } }] }
const GUEST_WARNING = expect.stringContaining('guest is still an administrator')

/** Returns a function that starts all servers on the same directories, and resolves with what they log about users. */
async function serversOf(count) {
  const folder = await mkdtemp(join(tmpdir(), 'fenbu-users-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  const ports = await Promise.all(Array.from({ length: count }, () => freePort()))
  const cluster = { members: ports.map((port) => `127.0.0.1:${port}`), secret: 'sixteen characters' }
  const reports = logged('users.loaded')
  const warnings = logged('warning')

  return async (options, use = async (_port) => undefined) => {
    const servers = await Promise.all(
      ports.map((port) =>
        startServer({ port, data: join(folder, `${port}`), ...(count > 1 && { cluster }), ...options }),
      ),
    )
    try {
      await expect.poll(() => reports.length, { timeout: 30_000 }).toBe(count)
      await use(ports[0])
    } finally {
      await Promise.all(servers.map((server) => server.close()))
    }
    return {
      sources: reports.splice(0).map(({ sources }) => sources),
      warnings: warnings.splice(0).map(({ problem }) => problem),
    }
  }
}

it.each([1, 3])(
  'each of %i servers warns of guest and of stored users, also after a restart',
  async (count) => {
    const start = await serversOf(count)
    const ofEach = (...values) => Array.from({ length: count }, () => values).flat()
    const withGuest = {
      sources: ofEach(expect.stringMatching(/^2 stored .*; the default administrator guest/)),
      warnings: ofEach(GUEST_WARNING),
    }
    expect(await start({ definitions: { users: USERS } })).toEqual(withGuest)
    expect(await start({})).toEqual(withGuest)
    expect(await start({ mq: CONFIGURED })).toEqual({
      sources: ofEach(expect.stringMatching(/^1 from the configuration .*; 2 stored [^;]*$/)),
      warnings: ofEach(
        expect.stringContaining('administrators beside the configured users: "chief";'),
        expect.stringContaining('users beside the configured users: "clerk";'),
      ),
    })
  },
)

it('does not warn of guest while it is alone, or once it has another password', async () => {
  const start = await serversOf(1)
  const change = (port) => apiAt(port)('PUT users/guest', { password: 'changed' })
  expect(await start({}, change)).toEqual({
    sources: ['the default administrator guest, from localhost only'],
    warnings: [],
  })
  expect((await start({ definitions: { users: USERS } })).warnings).toEqual([])
})

it('names every skipped definition, beyond the rate limit of the log', async () => {
  const start = await serversOf(1)
  const queues = Array.from({ length: 30 }, (_, n) => ({ name: `amq.gen-${n}`, vhost: '/' }))
  expect((await start({ definitions: { users: USERS, queues } })).warnings).toEqual([
    ...queues.map(({ name }) => expect.stringContaining(`"${name}" was ignored`)),
    GUEST_WARNING,
  ])
  expect((await start({ definitions: { rabbit_version: '4.2.0' } })).warnings).toEqual([
    expect.stringContaining('none of the lists'),
    GUEST_WARNING,
  ])
})
