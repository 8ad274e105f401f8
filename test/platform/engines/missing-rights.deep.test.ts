// Like `missing-rights.interop.test.ts`, for the engines that need a server of their own for it.
import { randomUUID } from 'node:crypto'
import { createConnection } from 'mysql2/promise'
import { expect, it } from 'vitest'
import { openRuleStore } from '../../../src/governance/rules/url-rules.ts'
import { connectDataSets } from '../../../src/kv/index.ts'
import { connect as connectLocks } from '../../../src/lock/index.ts'
import { openConsul } from '../../../src/platform/engines/consul/index.ts'
import { openRegistry } from '../../../src/registry/index.ts'
import { connect as connectSessions } from '../../../src/session/index.ts'
import { examine } from '../../../src/tools/cli/diagnosis/diagnosis.ts'
import { firstValue } from '../../interop/postgres-failover.ts'
import { startRealConsul } from '../../interop/real-consul.ts'
import { enableEtcdAuth, startRealEtcd } from '../../interop/real-etcd.ts'
import { startRealMariaDb } from '../../interop/real-mariadb.ts'
import { startRealPostgres } from '../../interop/real-postgres.ts'
import { command, startRealRedisCluster } from '../../interop/real-redis-topologies.ts'
import { eventually } from './conditions/waiting.ts'
import { adviceFor, failureOf, PATIENT } from './missing-rights.ts'

async function logIn(url, options = PATIENT) {
  await using sessions = await connectSessions(url, { namespace: 'shop', ...options })
  await sessions.create({ userId: 'ada' })
}

it.concurrent('PostgreSQL: CREATE, and a privilege on a table', async ({ onTestFinished }) => {
  const server = await startRealPostgres(['max_prepared_transactions=100'])
  onTestFinished(() => server.stop())
  await firstValue(server.url, 'create role shop login; revoke create on schema public from public')
  const url = server.url.replace('//postgres@', '//shop@')
  await using locks = connectLocks(url, PATIENT)

  expect(await failureOf(() => logIn(url))).toMatch(/CREATE|grant create/)
  expect(await failureOf(() => locks.lock('job'))).toMatch(/CREATE|grant create/)
  expect(await adviceFor(url)).toContain('lacks the CREATE privilege on the schema public')

  await logIn(server.url)
  await firstValue(server.url, 'grant select, update, delete on fenbu_session to shop')
  expect(await failureOf(() => logIn(url))).toMatch(/insert.*fenbu_session|fenbu_session.*insert/i)
  expect(await adviceFor(url)).toMatch(/^the role lacks insert on public.fenbu_session\n[^\n]*$/)
  expect(await adviceFor(server.url)).toBe('')
})

it.concurrent('MariaDB: CREATE, and a privilege on a table', async ({ onTestFinished }) => {
  const server = await startRealMariaDb()
  const admin = await createConnection(server.url)
  onTestFinished(() => admin.end().then(() => server.stop()))
  const user = `shop@'127.0.0.1'`
  for (const text of [
    'create database shop',
    `create user ${user}`,
    `grant select, update, delete on shop.* to ${user}`,
  ])
    await admin.query(text)
  const adminUrl = server.url.replace(/mysql$/, 'shop')
  const url = adminUrl.replace('//root@', '//shop@')

  expect(await failureOf(() => logIn(url))).toContain('CREATE command denied')
  expect(await adviceFor(url)).toContain('lacks the CREATE privilege')

  await logIn(adminUrl)
  expect(await failureOf(() => logIn(url))).toContain('INSERT command denied')
  expect(await adviceFor(url)).toMatch(/^the user lacks INSERT,[^\n]*\n[^\n]*$/)
  expect(await adviceFor(adminUrl)).toBe('')
})

it.concurrent('etcd: a prefix', async ({ onTestFinished }) => {
  const server = await startRealEtcd()
  onTestFinished(() => server.stop())
  const url = await enableEtcdAuth(server.url, { directories: ['fenbu'] })
  await using data = connectDataSets(url, PATIENT)

  const put = () => data.open('stock', { consistency: 'cp' }).put('keyboard', 1)
  expect(await failureOf(put)).toContain('permission on the prefix /fenbu/')
  expect(await adviceFor(url)).toMatch(
    /^the user may not read and write \/fenbu\/, which data sets need\n[^\n]*$/,
  )
})

it.concurrent('Consul: service:write and key:write', async ({ onTestFinished }) => {
  const server = await startRealConsul({ token: 'root' })
  onTestFinished(() => server.stop())
  await using admin = openConsul(server.url.replace('//', '//root@'))
  const Rules = ['service', 'node', 'key'].map((kind) => `${kind}_prefix "" { policy = "read" }`).join('\n')
  const SecretID = randomUUID()
  await eventually('the policy', () => admin.put('acl/policy', { Name: 'reader', Rules }))
  await admin.put('acl/token', { SecretID, Policies: [{ Name: 'reader' }] }, PATIENT)
  const url = server.url.replace('//', `//${SecretID}@`)
  await using registry = await openRegistry(url, { cacheFolder: false })
  await using rules = await openRuleStore(url, PATIENT)

  const register = () => registry.register({ service: 'order', host: 'order.test', port: 1 }, PATIENT)
  expect(await failureOf(register)).toContain('service:write')
  expect(await failureOf(() => rules.set({ format: 1, rules: [] }))).toContain('key:write')
  expect(await adviceFor(url)).toContain('lacks key:write on fenbu/')

  expect(await adviceFor(server.url.replace('//', '//root@'))).not.toContain('lacks')
  expect((await admin.get('kv/fenbu/doctor')).status).toBe(404)
})

it.concurrent('Redis Cluster: the slot map', async ({ onTestFinished }) => {
  const cluster = await startRealRedisCluster()
  onTestFinished(() => cluster.stop())
  for (const port of cluster.ports)
    await command(port, 'acl', 'setuser', 'shop', 'on', '>secret', '~*', '+@all', '-cluster')
  const url = `redis://shop:secret@127.0.0.1:${cluster.ports[0]}?cluster=true`

  expect(await failureOf(() => logIn(url, { timeoutMs: 5_000 }))).toContain('cluster|slots')
  expect((await examine(url)).findings).toMatchObject([{ what: expect.stringContaining('cluster|slots') }])
})
