import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'
import { connect as connectCoordination } from '../../../src/coordination/index.ts'
import { connect as connectIds } from '../../../src/id/index.ts'
import { connect } from '../../../src/index.ts'
import { connect as connectKv } from '../../../src/kv/index.ts'
import { connect as connectLocks } from '../../../src/lock/index.ts'
import { connect as connectMq } from '../../../src/mq/index.ts'
import { normalizeUrl } from '../../../src/platform/base/index.ts'
import { clientsOfUrl } from '../../../src/platform/engines/redis/connection.ts'
import { openRegistry } from '../../../src/registry/index.ts'
import { startServer } from '../../../src/server/index.ts'
import { parseMysqlUrl } from '../../../src/sql/connection/mysql/url.ts'
import { parsePostgresUrl } from '../../../src/sql/connection/postgres/url.ts'
import { sqlitePathOf } from '../../../src/sql/connection/sqlite/index.ts'
import { examine } from '../../../src/tools/cli/diagnosis/diagnosis.ts'
import { connect as connectTransactions, openSqlite } from '../../../src/transaction/index.ts'
import { fenbu } from '../../tools/cli/command-line.ts'
import { SPELLINGS } from './spellings.ts'

function closing(resource) {
  onTestFinished(() => resource.close())
  return resource
}

describe.each(SPELLINGS)('a URL %s', (_how, spell) => {
  it('is accepted by every module', async () => {
    const server = closing(await startServer({ temporary: true, port: 0 }))
    const url = spell(server.url)
    const folder = mkdtempSync(join(tmpdir(), 'fenbu-urls-'))
    onTestFinished(() => rmSync(folder, { recursive: true }))
    const registry = { cacheFolder: false }

    for (const to of [url, { coordination: url, registry: url, lock: url, mq: url }]) {
      const app = closing(await connect(to, { registry }))
      await app.queue('orders').send(1)
      await (await app.lock('a')).close()
    }
    expect(await closing(connectCoordination(url)).exists('/')).toBeDefined()
    await closing(connectMq(spell(`amqp://127.0.0.1:${server.amqpPort}`))).ready()
    await closing(connectLocks(url)).ready()
    await closing(await openRegistry(url, registry)).ready()
    closing(connectKv(url))
    for (const to of [url, spell(`sqlite:${folder}/ids.db`)])
      expect(await closing(connectIds(to)).strict('order').take()).toBeGreaterThan(0n)
    const orders = closing(await openSqlite(spell(`sqlite:${folder}/订单 1.db`)))
    expect(orders.path).toMatch(/订单 1\.db$/)
    for (const log of [url, spell(`sqlite:${folder}/log.db`)]) {
      const own = closing(await openSqlite(`sqlite:${folder}/${log === url ? 'a' : 'b'}.db`))
      const transactions = closing(await connectTransactions({ log, databases: { own } }))
      expect(await transactions.run(async () => 1)).toBe(1)
    }
    expect(await fenbu('zk', 'ls', '/', '--url', String(url))).toMatchObject({ exitCode: 0 })
    expect(await fenbu('services', '--registry', String(url))).toMatchObject({ exitCode: 0 })
    expect(await fenbu('mq', 'purge', 'orders', '--url', String(url))).toMatchObject({ stdout: '2\n' })
    expect((await examine(String(url))).version).toBeDefined()
  })

  it('keeps TLS for rediss:, which ioredis recognizes only in lower case', () => {
    expect(normalizeUrl(spell('rediss://cache:6380/2'))).toBe('rediss://cache:6380/2')
    expect(sqlitePathOf(spell('sqlite:/data/a.db'))).toBe('/data/a.db')
  })
})

describe.each(['hunter/2', 'hunter#2', 'hunter?2', '12/hunter', 'hun@ter/2', 'hunter%'])(
  'the password %s',
  (password) => {
    const at = (scheme) => `${scheme}://shop:${password}@127.0.0.1:1`
    const openers = {
      connect: () => connect(at('fenbu')),
      coordination: () => connectCoordination(at('zookeeper')),
      mq: () => connectMq(at('amqp')),
      etcd: () => connectLocks(at('etcd')),
      redis: () => connectLocks(at('redis')),
      'ids in Redis': () => connectIds(at('redis')).strict('a').take(),
      mysql: () => parseMysqlUrl(at('mysql')),
      // `pg` takes a stray % literally.
      ...(!password.endsWith('%') && { postgres: () => connectLocks(at('postgres')) }),
      management: async () => {
        throw new Error((await fenbu('mq', 'queues', '--url', at('http'))).stderr)
      },
    }

    it.each(Object.entries(openers))('is reported as unescaped, and not shown: %s', async (_name, open) => {
      const { message } = await Promise.resolve()
        .then(open)
        .catch((error) => error)
      expect(message).toContain('percent-encode')
      expect(message).not.toMatch(/hun|ter\//)
    })
  },
)

it.each([
  'postgres://shop:p@ss@db/shop',
  'postgres://shop:100%zz@db/shop',
  'postgres://db:5432/shop?user=shop@server&password=a@b/c',
  'postgres://shop@/shop?host=/run/postgresql',
  'postgresql://%2Frun%2Fpostgresql/shop',
  'postgresql://[::1]:5432/shop?sslmode=verify-full',
])('%s reaches pg unchanged', (url) => {
  expect(parsePostgresUrl(url).config.connectionString).toBe(url)
})

it('reads connect_timeout, and refuses several PostgreSQL hosts', () => {
  expect(parsePostgresUrl('postgres://db/a?connect_timeout=20').config.connectionTimeoutMillis).toBe(20_000)
  expect(() => parsePostgresUrl('postgres://a:5432,b:5432/shop')).toThrow('one host')
})

it.each([
  ['', undefined],
  ['ssl-mode=DISABLED', undefined],
  ['ssl=false', undefined],
  ['ssl-mode=REQUIRED', { rejectUnauthorized: false, verifyIdentity: false }],
  ['ssl_mode=VERIFY_CA', { rejectUnauthorized: true, verifyIdentity: false }],
  ['sslMode=verify-full', { rejectUnauthorized: true, verifyIdentity: true }],
  ['ssl=true', { rejectUnauthorized: true, verifyIdentity: true }],
  ['sslaccept=strict', { rejectUnauthorized: true, verifyIdentity: true }],
  ['sslaccept=accept_invalid_certs', { rejectUnauthorized: false, verifyIdentity: false }],
  ['sslaccept=strict&ssl-mode=DISABLED', undefined],
  [
    'ssl-ca=test/platform/host/certificates/ca.crt',
    { rejectUnauthorized: true, verifyIdentity: false, ca: expect.stringContaining('BEGIN CERTIFICATE') },
  ],
])('translates the MySQL parameters %j for mysql2', (query, ssl) => {
  expect(parseMysqlUrl(`mysql://db/shop?${query}&charset=utf8mb4`)).toMatchObject({
    ssl,
    uri: expect.stringMatching(/^mysql:\/\/db\/shop\?&?charset=utf8mb4$/),
  })
})

it.each([
  ['utf8', 'utf8mb4'],
  ['utf8mb3', 'utf8mb4'],
  ['UTF8_UNICODE_CI', 'utf8mb4_UNICODE_CI'],
  ['utf8mb3_bin', 'utf8mb4_bin'],
  ['utf8_tolower_ci', 'utf8mb4'],
  ['utf8mb4_bin', 'utf8mb4_bin'],
])('gives a MySQL connection with charset=%s the character set %s', (given, used) => {
  expect(parseMysqlUrl(`mysql://db/shop?charset=${given}`).uri).toBe(`mysql://db/shop?charset=${used}`)
})

it('refuses an unknown ssl-mode instead of connecting without TLS', () => {
  expect(() => parseMysqlUrl('mysql://db/shop?ssl-mode=REQURED')).toThrow('allowed: DISABLED')
})

describe('a parameter that would undo the settings of a connection', () => {
  it.each(['true', '1', 'yes', 'false&resetOnRelease=true'])('is refused as resetOnRelease=%s', (value) => {
    expect(() => parseMysqlUrl(`mysql://127.0.0.1/shop?resetOnRelease=${value}`)).toThrow(
      /resetOnRelease would/,
    )
  })

  it.each(['maxRetriesPerRequest=3', 'autoResendUnfulfilledCommands=false', 'autoResubscribe=true'])(
    'is refused as %s',
    async (parameter) => {
      await expect(clientsOfUrl(`redis://127.0.0.1?${parameter}`, undefined)).rejects.toMatchObject({
        code: 'ENGINE_URL_INVALID',
      })
    },
  )
})
