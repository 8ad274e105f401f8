import mysql from 'mysql2/promise'
import pg from 'pg'
import { describe, expect, onTestFinished, test } from 'vitest'
import { openTimedMysqlPool } from '../../src/sql/connection/mysql/timed-pool.ts'
import { PoolHealth } from '../../src/sql/connection/pool-health.ts'
import { sharedMariaDb, sharedPostgres } from '../interop/shared-engines.ts'
import { emittedWarnings } from '../mq/emitted-warnings.ts'
import { startRelay } from '../platform/engines/relay.ts'
import { clientsOf } from './clients.ts'

async function createPostgresUser(url, name, limit) {
  const admin = new pg.Pool({ connectionString: url })
  await admin.query(`create role ${name} login password 'secret' connection limit ${limit};
    grant all on schema public to ${name}`)
  await admin.end()
}

async function createMysqlUser(url, name, limit) {
  const admin = await mysql.createConnection(url)
  for (const user of [`${name}@'127.0.0.1'`, `${name}@localhost`]) {
    await admin.query(`create user ${user} identified by 'secret' with max_user_connections ${limit}`)
    await admin.query(`grant all on ${name}.* to ${user}`)
  }
  await admin.end()
}

const thirtyTimes = (call) => Promise.all(Array.from({ length: 30 }, call))

describe.each([
  ['PostgreSQL', sharedPostgres, createPostgresUser, ''],
  ['MariaDB', sharedMariaDb, createMysqlUser, 'allowPublicKeyRetrieval=true'],
])('sessions on %s', (_, start, createUser, search) => {
  test('stay within poolSize, which the refusal of a further connection names', async () => {
    emittedWarnings()
    const { url } = await start()
    const username = new URL(url).pathname.slice(1)
    await createUser(url, username, 1)
    const connect = clientsOf(Object.assign(new URL(url), { username, password: 'secret', search }))

    const sessions = await connect({ poolSize: 1 })
    await thirtyTimes(async () => sessions.load((await sessions.create({ userId: 7 })).id))
    expect(await sessions.destroyAllOf(7)).toBe(30)

    await expect(connect()).rejects.toMatchObject({
      code: 'SESSION_STORE_UNAVAILABLE',
      message: expect.stringContaining('poolSize'),
    })
  })

  test('fail only one request after a gateway has forgotten their idle connections', async () => {
    const relay = await startRelay((await start()).url)
    onTestFinished(() => relay.close())
    const sessions = await clientsOf(relay.url)({ poolSize: 4 })
    const { id } = await sessions.create({ cart: 1 })
    await thirtyTimes(() => sessions.load(id))

    relay.loseReply(1)
    await expect(sessions.load(id)).rejects.toMatchObject({ code: 'SESSION_STORE_UNAVAILABLE' })
    expect(await thirtyTimes(() => sessions.load(id))).not.toContain(undefined)
  })
})

test('a timeout retires the idle connections, but none that was used meanwhile', () => {
  const health = new PoolHealth('mysql')
  const [idle, silent, busy] = [{}, {}, {}]
  for (const connection of [busy, idle, silent, busy]) health.isRetired(connection)
  expect(health.survives(silent, new Error('no answer within 3000 ms'))).toBe(false)
  expect([idle, busy, {}].map((connection) => health.isRetired(connection))).toEqual([true, false, false])
})

test.each([0, 1.5, '3'])('poolSize %j is refused', async (poolSize) => {
  await expect(clientsOf('sqlite::memory:')({ poolSize })).rejects.toMatchObject({ code: 'OPTION_INVALID' })
})

test('the connectionLimit of a MySQL URL limits the pool', async () => {
  const url = new URL((await sharedMariaDb()).url)
  url.searchParams.set('connectionLimit', '2')
  const pool = await openTimedMysqlPool(url.href, 30_000, 'connection', 10)
  const reads = Array.from({ length: 10 }, () => pool.query('select connection_id() as id'))
  const rows = (await Promise.all(reads).finally(() => pool.end())).flat()
  expect([pool.size, new Set(rows.map(({ id }) => id)).size]).toEqual([2, 2])
})
