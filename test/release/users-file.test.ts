import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { startServer } from '../../src/server/index.ts'
import { withUsers } from '../../src/tools/cli/server/server-users.ts'
import { EXIT, fenbu } from '../tools/cli/command-line.ts'
import { manage } from './feature-state.js'
import { unpack } from './fixture-directory.ts'
import { releasesSince } from './released-build.js'
import { USERS } from './stored-state.js'

it.each(releasesSince('ee3025e4'))(
  'a server takes the passwords, roles, permissions and secret from the users file of %s',
  async (release) => {
    const { directory } = await unpack(release, 'users', onTestFinished)
    const file = join(directory, 'users.json')
    const server = await startServer(await withUsers({ temporary: true, port: 0 }, file))
    onTestFinished(() => server.close())

    const listZnodes = (password) => {
      const url = `fenbu://shop:${encodeURIComponent(password)}@127.0.0.1:${server.port}`
      return fenbu('zk', 'ls', '--url', url, '--timeout-ms', '60000')
    }
    expect(await listZnodes(USERS.shop.password)).toMatchObject({ exitCode: EXIT.OK })
    expect((await listZnodes(USERS.ops.password)).stderr).toContain('rejected the credentials')

    const asOps = (route) => manage(server.port, route, undefined, `ops:${USERS.ops.password}`)
    expect(await asOps('GET users')).toMatchObject([
      { name: 'ops', tags: ['administrator'] },
      { name: 'shop', tags: ['management'] },
    ])
    expect(await asOps('GET users/shop/permissions')).toEqual(
      ['/', 'east'].map((vhost) => ({ user: 'shop', vhost, configure: '.*', write: '.*', read: '.*' })),
    )

    const backup = ['backup', join(directory, 'backup'), '--url', server.url]
    expect(await fenbu(...backup)).toMatchObject({ exitCode: EXIT.FAILED })
    expect(await fenbu(...backup, '--users', file)).toMatchObject({ exitCode: EXIT.OK })
  },
)
