import { expect, it, onTestFinished } from 'vitest'
import { connect as connectIds } from '../../../src/id/index.ts'
import { connect as connectLocks } from '../../../src/lock/index.ts'
import { openRedis, redisScript } from '../../../src/platform/engines/redis/index.ts'
import { openMysqlPool } from '../../../src/sql/connection/mysql/index.ts'
import { openPostgres } from '../../../src/sql/connection/postgres/index.ts'
import { sharedEtcd, sharedMariaDb, sharedPostgres, sharedRedis } from '../../interop/shared-engines.ts'
import { SPELLINGS } from './spellings.ts'

function closing(resource) {
  onTestFinished(() => resource.close())
  return resource
}

it.each([
  ['PostgreSQL', sharedPostgres],
  ['Redis', sharedRedis],
  ['etcd', sharedEtcd],
])('locks on %s accept every spelling of the URL', async (_engine, share) => {
  const { url } = await share()
  for (const [, spell] of SPELLINGS) {
    const lease = await closing(connectLocks(spell(url))).lock('url-spellings')
    expect(lease.signal.aborted).toBe(false)
    await lease.close()
  }
})

it('PostgreSQL takes the parameters of libpq', async () => {
  const { username, host, pathname } = new URL((await sharedPostgres()).url)
  const database = pathname.slice(1)
  const at = `postgresql://${username}@${host}`
  for (const mode of ['disable', 'allow', 'prefer']) {
    const engine = closing(
      await openPostgres(`${at}?dbname=${database}&sslmode=${mode}&application_name=a%20b`),
    )
    const rows = await engine.query(
      `select current_database() as name, current_setting('application_name') as app`,
    )
    expect(rows).toEqual([{ name: database, app: 'a b' }])
  }
})

it('Redis uses the database of the path or the query', async () => {
  const { url } = await sharedRedis()
  const { host, pathname } = new URL(url)
  await closing(await openRedis(url)).run(redisScript(`return redis.call('set', KEYS[1], 'a')`), ['url'], [])
  const byQuery = closing(await openRedis(`redis://${host}?db=${pathname.slice(1)}`))
  expect(await byQuery.run(redisScript(`return redis.call('get', KEYS[1])`), ['url'], [])).toBe('a')
})

it('MariaDB takes every spelling and the standard parameters', async () => {
  const { url } = await sharedMariaDb()
  const { username, password, host, pathname } = new URL(url)
  const byQuery = `mariadb://${host}${pathname}?user=${username}&password=${password}&ssl-mode=PREFERRED`
  for (const to of [byQuery, ...SPELLINGS.map(([, spell]) => spell(url))])
    expect(await closing(connectIds(to)).strict('order').take()).toBeGreaterThan(0n)

  // The server may or may not have TLS; what must not happen is a plaintext session.
  const pool = await openMysqlPool(`${url}?ssl-mode=REQUIRED`)
  onTestFinished(() => pool.end())
  const outcome = await pool.query(`show session status like 'Ssl_version'`).then(
    ([rows]) => rows[0].Value,
    (error) => error.code,
  )
  expect(outcome).toMatch(/^(TLSv|HANDSHAKE_NO_SSL_SUPPORT)/)
})
