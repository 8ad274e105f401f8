import { expect, it, onTestFinished } from 'vitest'
import { type CoordinationClient, connect } from '../../src/coordination/index.ts'
import { connect as connectMap } from '../../src/kv/index.ts'
import { ERROR_CODE, OPEN_ACL, operations } from '../../src/protocols/zookeeper/index.ts'
import { type ServerOptions, startServer } from '../../src/server/index.ts'
import { freePort } from '../free-port.ts'
import { EMPTY, RawClient } from './coordination/raw-client.ts'

/** Of alice:secret. */
const coordination = { requireAuth: ['alice:aYXlLOpEooaV1cRAvUL1fp9Qt7E='] }

async function started(options: ServerOptions = {}): Promise<number> {
  const server = await startServer({ temporary: true, port: 0, coordination, ...options })
  onTestFinished(() => server.close())
  return server.port
}

function clientOf(port: number, login: string): CoordinationClient {
  const client = connect(`fenbu://${login}127.0.0.1:${port}`)
  onTestFinished(() => client.close())
  return client
}

it('a server with requireAuth listens beyond its machine, and serves its users alone', async () => {
  const port = await started({ host: '0.0.0.0' })
  const alice = clientOf(port, 'alice:secret@')
  await alice.create('/hers', EMPTY)
  await expect(clientOf(port, '').get('/hers')).rejects.toMatchObject({ code: 'COORDINATION_SASL_REQUIRED' })
  await expect(clientOf(port, 'alice:guess@').get('/hers')).rejects.toMatchObject({
    code: 'COORDINATION_AUTH_FAILED',
  })

  // An address is no password, and what follows in the same segment is not carried out.
  const { client } = await RawClient.join(port)
  client.socket.cork()
  client.send(-4, operations.auth, { type: 0, scheme: 'ip', credentials: EMPTY })
  client.send(1, operations.create, { path: '/his', data: EMPTY, acl: OPEN_ACL, flags: 0 })
  client.socket.uncork()
  expect(await client.next()).toMatchObject({ error: ERROR_CODE.AUTH_FAILED })
  await client.closed
  await alice.create('/his', EMPTY)
})

it('a session can be closed by its own password, as clients do with one that they called lost', async () => {
  const { client } = await RawClient.join(await started())
  client.sendBody(1, operations.closeSession.code)
  expect(await client.next()).toMatchObject({ error: ERROR_CODE.OK })
})

it('the map, which has no passwords, refuses clients of a server with requireAuth', async () => {
  const port = await freePort()
  await started({ port, cluster: { members: [`127.0.0.1:${port}`], secret: 'known to the members alone' } })
  const map = connectMap(`fenbu://127.0.0.1:${port}`)
  onTestFinished(() => map.close())
  await expect
    .poll(() =>
      map.put('key', EMPTY, { timeoutMs: 200 }).then(
        () => 'done',
        (error) => `${error} ${error.cause}`,
      ),
    )
    .toContain('requireAuth')
})

it('a cluster member with requireAuth does not start without a cluster secret', async () => {
  const port = await freePort()
  await expect(started({ port, cluster: { members: [`127.0.0.1:${port}`] } })).rejects.toMatchObject({
    code: 'OPTION_INVALID',
    message: expect.stringContaining('cluster.secret'),
  })
})

it.each([[[]], [['alice:secret']], [true]])(
  'requireAuth %j is refused, and no password shown',
  async (requireAuth) => {
    await expect(started({ coordination: { requireAuth: requireAuth as string[] } })).rejects.toMatchObject({
      code: 'OPTION_INVALID',
      message: expect.not.stringContaining('secret'),
    })
  },
)

it('a password as superDigest is refused, and not shown', async () => {
  const error = await started({ coordination: { superDigest: 'root:secret' } }).catch((thrown) => thrown)
  expect(error).toMatchObject({ code: 'OPTION_INVALID', message: expect.stringContaining('openssl') })
  expect(error.message).not.toContain('secret')
})
