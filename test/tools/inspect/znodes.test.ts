import { expect, it } from 'vitest'
import { acl, connect } from '../../../src/coordination/index.ts'
import { FenbuError } from '../../../src/platform/base/index.ts'
import { startServer } from '../../../src/server/index.ts'
import { readZnode } from '../../../src/tools/inspect/znodes.ts'
import { closing } from '../../sql/clients/databases.ts'

it('lists a child whose ACL hides it, also if the server refuses its stat', async () => {
  const { url } = await closing(startServer({ temporary: true, port: 0, drainTimeoutMs: 0 }))
  const client = await closing(connect(url))
  await client.create('/a', new Uint8Array())
  await client.create('/a/closed', new Uint8Array(), { acl: [acl.digest('me', 'secret', 'read')] })
  const refusing = {
    get: (path) => client.get(path),
    children: (path) => client.children(path),
    exists: () => Promise.reject(new FenbuError('COORDINATION_NO_AUTH', 'not-executed', 'NO_AUTH')),
  }
  for (const each of [client, refusing])
    expect((await readZnode(each, '/a', {})).children.items).toMatchObject([{ path: '/a/closed' }])
  await expect(readZnode(client, '/a/closed', {})).rejects.toMatchObject({ code: 'COORDINATION_NO_AUTH' })
})
