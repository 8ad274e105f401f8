import { createHash } from 'node:crypto'
import { describe, expect, it, onTestFinished } from 'vitest'
import { acl, connect } from '../../src/coordination/index.ts'
import { connectDataSets } from '../../src/kv/index.ts'
import { startServer } from '../../src/server/index.ts'
import { freePort } from '../free-port.ts'
import { ALL, apiAt } from './admin/api.ts'
import { Client } from './broker/client.ts'

const WAIT = { timeoutMs: 60_000 }

/** The options for users who each have their name as their password, unless they say otherwise. */
function optionsOf(users) {
  const all = Object.entries(users).map(([name, user]) => ({ name, password: name, hosts: ['/'], ...user }))
  const digest = ({ name, password }) => createHash('sha1').update(`${name}:${password}`).digest('base64')
  return {
    coordination: {
      tickMs: 1_000,
      requireAuth: all.map((user) => `${user.name}:${digest(user)}`),
      superUsers: all.filter(({ admin }) => admin).map(({ name }) => name),
    },
    mq: {
      users: all.map(({ name, password, hosts }) => ({
        name,
        password,
        permissions: Object.fromEntries(hosts.map((host) => [host, ALL])),
      })),
      virtualHosts: [...new Set(['/', ...all.flatMap(({ hosts }) => hosts)])],
    },
  }
}

describe.each(['standalone server', 'member'])('a %s that reloads its users', (kind) => {
  async function started(users, onStarting = undefined) {
    const port = await freePort()
    const cluster = { members: [`127.0.0.1:${port}`], secret: 'the secret of this cluster' }
    const options = { temporary: true, port, ...optionsOf(users), ...(kind === 'member' && { cluster }) }
    const server = await startServer(options, { onStarting })
    onTestFinished(() => server.close())

    /** Logs in to coordination, data sets and the broker. */
    async function logIn(name, password = name, virtualHost = '/', sessionTimeoutMs = 20_000) {
      const url = `fenbu://${name}:${password}@127.0.0.1:${port}`
      const tree = connect(url, { sessionTimeoutMs })
      const sets = connectDataSets(url)
      const queues = await Client.open(port, { user: name, password, virtualHost })
      const closed = (await queues.channel()).message().catch((error) => error)
      onTestFinished(() => Promise.all([tree.close(), sets.close()]))
      const work = async () => {
        const results = await Promise.allSettled([
          tree.exists('/', WAIT),
          sets.open('any').get('key', WAIT),
          Promise.race([queues.channel(), closed.then((error) => Promise.reject(error))]),
        ])
        return results.map(({ status }) => status === 'fulfilled')
      }
      expect(await work()).toEqual([true, true, true])
      return { tree, work, closed }
    }
    return { server, logIn }
  }

  it('admits a new user to a new virtual host, and closes the connections of a removed one', async () => {
    const { server, logIn } = await started({ stays: {}, leaves: {} })
    const stays = await logIn('stays')
    const leaves = await logIn('leaves', 'leaves', '/', 4_000)
    await leaves.tree.create('/lock', new Uint8Array(), { mode: 'ephemeral' })

    await server.reloadUsers(optionsOf({ stays: { password: 'changed' }, joins: { hosts: ['new'] } }))
    expect((await leaves.closed).message).toContain("user 'leaves' was removed")
    expect(await leaves.work()).toEqual([false, false, false])
    await expect(leaves.tree.exists('/')).rejects.toMatchObject({ code: 'COORDINATION_AUTH_FAILED' })
    await expect.poll(() => stays.tree.exists('/lock'), { timeout: WAIT.timeoutMs }).toBeUndefined()
    expect((await apiAt(server.port, 'leaves:leaves')('GET whoami')).status).toBe(401)
    await logIn('joins', 'joins', 'new')

    // The old password no longer logs in, but its connections stay.
    expect(await stays.work()).toEqual([true, true, true])
    await expect(Client.open(server.port, { user: 'stays', password: 'stays' })).rejects.toThrow(
      'ACCESS_REFUSED',
    )
    await logIn('stays', 'changed')
  })

  it('takes the superuser role and a virtual host from open connections', async () => {
    const { server, logIn } = await started({ ops: { admin: true } })
    const { tree, closed } = await logIn('ops')
    await tree.create('/private', new Uint8Array(), { acl: [acl.world('write')] })
    await tree.get('/private')

    await server.reloadUsers(optionsOf({ ops: { hosts: ['other'] } }))
    expect((await closed).message).toContain("has lost access to vhost '/'")
    await expect(tree.get('/private', WAIT)).rejects.toMatchObject({ code: 'COORDINATION_NO_AUTH' })
  })

  it('does so while it starts, and changes nothing if the users are invalid', async () => {
    let reloaded = Promise.resolve()
    const { server, logIn } = await started({ old: {} }, (starting) => {
      reloaded = starting.reloadUsers(optionsOf({ early: {} }))
    })
    await reloaded
    await expect(server.reloadUsers(optionsOf({ late: { password: '' } }))).rejects.toThrow(
      'password of late',
    )
    await logIn('early')
  })
})
