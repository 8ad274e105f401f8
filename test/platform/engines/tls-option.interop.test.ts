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
    { registry: NO_REGISTRY, lock: secureUrl, ids: secureUrl, session: secureUrl },
    { tls: CLIENT_TLS },
  )

  await using lease = await app.lock('job')
  expect(lease.isHeld()).toBe(true)
  expect(await (await app.ids('order')).take()).toBeGreaterThan(0n)
  const sessions = await app.sessions({ namespace: 'shop' })
  const { id } = await sessions.create({ userId: 'ada' })
  expect((await sessions.load(id)).data).toEqual({ userId: 'ada' })
  expect(warnings).toEqual([])
})

it('a Redis is never verified with the default authorities in place of tls, and each target can have its own', async () => {
  const program = `import { connect } from 'fenbu'
    const [url, ca] = [process.env.REDIS_URL, process.env.OTHER_CA]
    const targets = { coordination: 'embedded:', lock: url }
    const refused = await connect(targets, { tls: { ca }, timeoutMs: 1000 }).catch((error) => error)
    console.log(refused.code)
    await refused.close?.()
    const app = await connect(targets, { tls: { coordination: { ca } } })
    await (await app.lock('job')).close()
    await app.close()`
  const env = {
    NODE_EXTRA_CA_CERTS: certificateFile('ca.crt'),
    REDIS_URL: secureUrl,
    OTHER_CA: pem('untrusted-ca.crt'),
  }

  const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', program], {
    env,
  })
  expect(stdout).toBe('APP_ENGINE_UNREACHABLE\n')
})

it('the Redis of a takeover has its own tls, or else that of the sessions', async () => {
  await command(redis.port, 'set', 'sess:old', '{"userId":"ada"}')
  for (const [store, options] of [
    [redis.url, { takeOver: { from: secureUrl, tls: CLIENT_TLS } }],
    [`${secureUrl}/1`, { tls: CLIENT_TLS, takeOver: { from: secureUrl } }],
  ]) {
    await using sessions = await connectSessions(store, { namespace: 'shop', ...options })
    expect((await sessions.load('old')).data).toEqual({ userId: 'ada' })
  }
})

it('the error for an untrusted certificate says to pass a client, which works', async () => {
  collectWarnings()
  await expect(connectSessions(secureUrl, { namespace: 'shop' })).rejects.toThrow(
    /tls\.ca.*\{ redis: client \}/,
  )

  const client = new Redis(secureUrl, { tls: { rejectUnauthorized: false } })
  onTestFinished(() => client.disconnect())
  await using app = await connect({ registry: NO_REGISTRY, lock: { redis: client } })
  expect((await app.lock('self-signed')).isHeld()).toBe(true)
})
