import { readFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { it } from 'vitest'
import { connect, useLogger } from '../../src/index.ts'
import { openConsul } from '../../src/platform/engines/consul/index.ts'
import { openRedis, redisScript } from '../../src/platform/engines/redis/index.ts'
import { openRegistry } from '../../src/registry/index.ts'
import { examine } from '../../src/tools/cli/diagnosis/diagnosis.ts'
import { freePort } from '../free-port.ts'
import { startRealConsul } from '../interop/real-consul.ts'
import { enableEtcdAuth, startRealEtcd } from '../interop/real-etcd.ts'
import { startRealRedis } from '../interop/real-redis.ts'
import { command } from '../interop/real-redis-topologies.ts'
import { until } from './outage.ts'

const file = (name) => resolve('test/platform/host/certificates', name)
const files = { cert: file('server.crt'), key: file('server.key') }
const tls = { ca: readFileSync(file('ca.crt'), 'utf8') }
const SECRET = 'p@ss/1'
const order = (port) => ({ service: 'order', host: '127.0.0.1', port })
const TOKEN = '7d1c5a52-0c3e-4b0a-9f11-5b6f0e2a9c44'

/**
 * Servers that require TLS and credentials, with a user that has only the permissions of the guide. Each returns a
 * function that gives the URL for a secret, or for none.
 */
const SECURED = {
  async redis(onEnd) {
    const port = await freePort()
    const settings = `--tls-port ${port} --tls-auth-clients no --requirepass other --user shop on >${SECRET} ~fenbu:* &fenbu:* +@all`
    const certificate = ['--tls-cert-file', files.cert, '--tls-key-file', files.key]
    const server = await startRealRedis([...settings.split(' '), ...certificate], 'debian')
    onEnd(() => server.stop())
    return (secret) => `rediss://${secret && `shop:${secret}@`}127.0.0.1:${port}`
  },
  async etcd(onEnd) {
    const server = await startRealEtcd(files)
    onEnd(() => server.stop())
    await enableEtcdAuth(server.url, { password: SECRET, directories: ['fenbu'], tls })
    return (secret) => server.url.replace('//', `//${secret && `shop:${secret}@`}`)
  },
  async consul(onEnd) {
    const server = await startRealConsul({ token: 'root', tls: files })
    onEnd(() => server.stop())
    const urlOf = (token) => server.url.replace('//', `//${token && `${token}@`}`)
    const admin = openConsul(urlOf('root'), tls)
    const Rules = `service_prefix "" { policy = "write" }
      node_prefix "" { policy = "read" }
      key_prefix "fenbu/" { policy = "read" }`
    await until(() => admin.put('acl/policy', { Name: 'shop', Rules }).catch(() => false))
    await admin
      .put('acl/token', { SecretID: TOKEN, Policies: [{ Name: 'shop' }] })
      .finally(() => admin.close())
    return (secret) => urlOf(secret === encodeURIComponent(SECRET) ? TOKEN : secret)
  },
}

it.concurrent.for(Object.keys(SECURED))(
  '%s with TLS accepts the right credentials, and connect names the registry when they are wrong or missing',
  async (name, { expect, onTestFinished }) => {
    const urlOf = await SECURED[name](onTestFinished)
    const options = { tls, timeoutMs: 60_000 }
    for (const secret of ['wrong-secret', '']) {
      const error = await connect(urlOf(secret), options).catch((thrown) => thrown)
      expect(error).toMatchObject({ code: 'APP_ENGINE_UNREACHABLE', cause: { code: 'REGISTRY_REFUSED' } })
      expect(error.message).toContain(`registry ${urlOf('')} refuses the connection`)
      expect(error.message).not.toContain('wrong-secret')
    }
    const url = urlOf(encodeURIComponent(SECRET))
    const app = await connect(url, options)
    onTestFinished(() => app.close())
    const { instance } = await app.registry.register(order(7001))
    expect((await app.registry.watch('order').ready()).instances).toEqual([instance])
    await until(() => app.status.governance.rules?.version === 0)
    if (name !== 'consul') await (await app.lock('sku')).close()
    if (name === 'redis') await (await app.sessions({ namespace: 'shop' })).create({})
    expect((await examine(url, options)).version).toMatch(new RegExp(name, 'i'))
    const untrusting = await openRegistry(url, {
      tls: { ca: readFileSync(file('untrusted-ca.crt'), 'utf8') },
    })
    onTestFinished(() => untrusting.close())
    await until(() => untrusting.status().problem)
    expect(untrusting.status().state).toBe('down')
  },
)

it('explains a missing database, missing permissions and an outage of Redis', async ({
  expect,
  onTestFinished,
}) => {
  const server = await startRealRedis('--user shop on >x ~fenbu:* resetchannels +@all -@dangerous'.split(' '))
  onTestFinished(() => server.stop())
  const address = `127.0.0.1:${server.port}`
  const options = { timeoutMs: 60_000 }
  await expect(connect(`redis://${address}/99`, options)).rejects.toThrow('DB index is out of range')
  const missing = await openRedis(`redis://${address}/99`)
  onTestFinished(() => missing.close())
  const write = redisScript(`return redis.call('set', KEYS[1], '')`)
  await expect(missing.run(write, ['a'], [], options)).rejects.toMatchObject({ code: 'ENGINE_REFUSED' })
  expect(await command(server.port, 'dbsize')).toBe(0)

  const url = `redis://shop:x@${address}/3`
  expect((await examine(url, options)).findings).toMatchObject([
    { severity: 'advice', todo: expect.stringContaining('+info') },
    { severity: 'advice', todo: expect.stringContaining('&fenbu:*') },
  ])
  const registry = await openRegistry(url)
  onTestFinished(() => registry.close())
  await expect(registry.register(order(7001), options)).rejects.toThrow(
    /refuses the registration .*(channel|publish)/,
  )

  const records = []
  const record = (_message, fields) => records.push(fields)
  onTestFinished(useLogger({ info: record, warn: record, error: record }))
  await server.stop()
  await until(() => records.some(({ event }) => event === 'connection.lost'))
  await until(() => registry.status().problem?.includes('ECONNREFUSED'))
})
