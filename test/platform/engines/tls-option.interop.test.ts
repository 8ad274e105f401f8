import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { Redis } from 'ioredis'
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest'
import { connect } from '../../../src/index.ts'
import { connect as connectSessions } from '../../../src/session/index.ts'
import { freePort } from '../../free-port.ts'
import { type RealRedis, startRealRedis } from '../../interop/real-redis.ts'
import { command } from '../../interop/real-redis-topologies.ts'
import { CLIENT_TLS, certificateFile, pem, redisTlsSettings } from './certificates.ts'

const NO_REGISTRY = 'static:order=127.0.0.1:1'

let redis: RealRedis
let secureUrl: string

beforeAll(async () => {
  const port = await freePort()
  redis = await startRealRedis(
    [...redisTlsSettings(port), '--appendonly', 'yes', '--appendfsync', 'always'],
    'debian',
  )
  secureUrl = `rediss://127.0.0.1:${port}`
  await command(redis.port, 'hset', 'fenbu:id', 'format', '1')
})
afterAll(() => redis.stop())

function collectWarnings() {
  const warnings = []
  const spy = vi.spyOn(process, 'emitWarning').mockImplementation((text) => warnings.push(text))
  onTestFinished(() => spy.mockRestore())
  return warnings
}

it("the application's tls reaches a Redis that holds only locks, ids and sessions", async () => {
  const warnings = collectWarnings()
  await using app = await connect(
    { registry: NO_REGISTRY, lock: secureUrl, session: secureUrl },
    { tls: CLIENT_TLS },
  )

  await using lease = await app.lock('job')
  expect(lease.isHeld()).toBe(true)
  expect(await (await app.ids('order')).take()).toBeGreaterThan(0n)
  const sessions = await app.sessions()
  const { id } = await sessions.create({ userId: 'ada' })
  expect((await sessions.load(id)).data).toEqual({ userId: 'ada' })
  expect(warnings).toEqual([])
})

it('it also reaches a Redis for locks that starts after the application', async () => {
  await redis.kill()
  const connecting = connect(
    { registry: NO_REGISTRY, lock: secureUrl },
    { tls: CLIENT_TLS, timeoutMs: 60_000 },
  )
  await redis.start()

  await using app = await connecting
  await using lease = await app.lock('job')
  expect(lease.isHeld()).toBe(true)
})

it('a Redis with a public certificate works, with a warning, beside a tls that is meant for another engine', async () => {
  const program = `import { connect } from 'fenbu'
    const [url, ca] = [process.env.REDIS_URL, process.env.OTHER_CA]
    const app = await connect({ registry: '${NO_REGISTRY}', lock: url, session: url }, { tls: { ca } })
    await (await app.lock('job')).close()
    await (await app.sessions()).create({})
    await app.close()`
  const env = {
    NODE_EXTRA_CA_CERTS: certificateFile('ca.crt'),
    REDIS_URL: secureUrl,
    OTHER_CA: pem('untrusted-ca.crt'),
  }

  const { stderr } = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', program], {
    env,
  })
  expect(stderr).toContain(`${secureUrl} is verified with the default authorities and without the option tls`)
})

it('the tls of sessions reaches the Redis of a takeover', async () => {
  const warnings = collectWarnings()
  await command(redis.port, 'set', 'sess:old', '{"userId":"ada"}')
  await using sessions = await connectSessions(redis.url, { tls: CLIENT_TLS, takeOver: { from: secureUrl } })

  expect((await sessions.load('old')).data).toEqual({ userId: 'ada' })
  expect(warnings).toEqual([])
})

it('sessions warn of a tls that has no effect', async () => {
  const warnings = collectWarnings()
  await using _ = await connectSessions(redis.url, { tls: CLIENT_TLS })
  expect(warnings).toEqual([expect.stringContaining('the option tls has no effect on this store')])
})

it('an application with tls warns once of each URL that stays unencrypted', async () => {
  const warnings = collectWarnings()
  const targets = { registry: NO_REGISTRY, lock: redis.url, limits: redis.url }
  await using _plain = await connect(
    { ...targets, session: 'postgres://127.0.0.1:1/shop' },
    { tls: CLIENT_TLS },
  )
  await using _secure = await connect(
    { session: 'postgres://127.0.0.1:1/shop?sslmode=require' },
    { tls: CLIENT_TLS },
  )

  expect(warnings).toEqual([
    expect.stringContaining(`tls does not apply to ${redis.url};`),
    expect.stringContaining('tls does not apply to postgres://127.0.0.1:1/shop;'),
  ])
})

it('the error for an untrusted certificate says to pass a client, which works', async () => {
  collectWarnings()
  await expect(connectSessions(secureUrl)).rejects.toThrow(/tls\.ca.*\{ redis: client \}/)

  const client = new Redis(secureUrl, { tls: { rejectUnauthorized: false } })
  onTestFinished(() => client.disconnect())
  await using app = await connect({ registry: NO_REGISTRY, lock: { redis: client } })
  expect((await app.lock('self-signed')).isHeld()).toBe(true)
})
