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
        startServer({
          port,
          managementPort: 0,
          data: join(folder, `${port}`),
          ...(count > 1 && { cluster }),
          ...options,
        }),
      ),
    )
    try {
      await expect.poll(() => reports.length, { timeout: 30_000 }).toBe(count)
      await use(servers[0].managementPort)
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
  'each of %i servers has no guest beside imported users, and warns of stored users beside configured ones',
  async (count) => {
    const start = await serversOf(count)
    const ofEach = (...values) => Array.from({ length: count }, () => values).flat()
    const imported = { sources: ofEach(expect.stringMatching(/^2 stored [^;]*$/)), warnings: [] }
    const refusesGuest = async (port) => expect((await apiAt(port)('GET whoami')).status).toBe(401)
    await start({})
    expect(await start({ definitions: { users: USERS } }, refusesGuest)).toEqual(imported)
    expect(await start({}, refusesGuest)).toEqual(imported)
    expect(await start({ mq: CONFIGURED })).toEqual({
      sources: ofEach(expect.stringMatching(/^1 from the configuration .*; 2 stored [^;]*$/)),
      warnings: ofEach(
        expect.stringContaining('administrators beside the configured users: "chief";'),
        expect.stringContaining('users beside the configured users: "clerk";'),
      ),
    })
  },
)

it('keeps guest if the definitions have no users or name it, or if it has another password', async () => {
  const start = await serversOf(1)
  const withGuest = { users: [...USERS, { name: 'guest', password: 'guest', tags: ['administrator'] }] }
  const admits = (login) => async (port) => expect((await apiAt(port, login)('GET whoami')).status).toBe(200)
  expect(await start({ definitions: { users: [] } }, admits('guest:guest'))).toEqual({
    sources: ['the default administrator guest, from localhost only'],
    warnings: [],
  })
  await start({ definitions: withGuest }, (port) => apiAt(port)('PUT users/guest', { password: 'changed' }))
  await start({ definitions: { users: USERS } }, admits('guest:changed'))
})

it('deletes guest when it is taken out of the definitions', async () => {
  const start = await serversOf(1)
  const guest = { name: 'guest', password: 'guest', tags: ['administrator'] }
  const answers = (status) => async (port) => expect((await apiAt(port)('GET whoami')).status).toBe(status)
  await start({ definitions: { users: [...USERS, guest] } }, answers(200))
  await start({ definitions: { users: USERS } }, answers(401))
})

it('refuses definitions that replace guest and give it permissions', async () => {
  const definitions = { users: USERS, permissions: [{ user: 'guest', vhost: '/', ...ALL }] }
  await expect(startServer({ temporary: true, port: 0, definitions })).rejects.toThrow(
    "user 'guest' does not exist and is not in 'users'",
  )
})

it('names every skipped definition, beyond the rate limit of the log', async () => {
  const start = await serversOf(1)
  const queues = Array.from({ length: 30 }, (_, n) => ({ name: `amq.gen-${n}`, vhost: '/' }))
  expect((await start({ definitions: { users: USERS, queues } })).warnings).toEqual([
    ...queues.map(({ name }) => expect.stringContaining(`"${name}" was ignored`)),
  ])
  expect((await start({ definitions: { rabbit_version: '4.2.0' } })).warnings).toEqual([
    expect.stringContaining('none of the lists'),
  ])
})
