// Helpers for the tests of locks, ids and the registry on MySQL and MariaDB.
import { randomBytes } from 'node:crypto'
import mysql from 'mysql2/promise'
import { afterAll, afterEach, beforeAll, beforeEach, expect, onTestFinished } from 'vitest'
import { MYSQL_LTS_VERSION } from '../interop/conda.ts'
import { startProxySql } from '../interop/proxy-sql.ts'
import { type RealMariaDb, startRealMariaDb } from '../interop/real-mariadb.ts'
import type { SharedEngine } from '../interop/shared-engines.ts'
import { MARIADB_DATABASES } from '../interop/test-databases.ts'
import { startRelay } from '../platform/engines/relay.ts'

/** The releases of MySQL that the deep run tests, besides the newest one. */
export const MYSQL_VERSIONS = ['8.0', MYSQL_LTS_VERSION]

export async function queryOnce(url, text, values = []) {
  const connection = await mysql.createConnection(url)
  const [rows] = await connection.query(text, values).finally(() => connection.end())
  return rows
}

/** A connection that lasts until the end of the test. The function resolves with the rows of a statement. */
export async function operatorOf(url) {
  const connection = await mysql.createConnection({ uri: url, multipleStatements: true })
  onTestFinished(() => connection.end())
  return async (text, values = []) => (await connection.query(text, values))[0]
}

/**
 * Creates an account without privileges, and a database for it.
 * `grant` takes the part of the statement between `grant` and `to`.
 */
export async function accountOn(server) {
  const name = `shop${randomBytes(6).toString('hex')}`
  await MARIADB_DATABASES.create(server.url, name)
  onTestFinished(() => MARIADB_DATABASES.dropIfUnused(server.url, name))
  const rootUrl = server.url.replace(/[^/]*$/, name)

  // MariaDB installs an anonymous account for localhost, which takes precedence over an account for any host.
  const accounts = `${name}@'%', ${name}@localhost`
  await queryOnce(rootUrl, `create user ${accounts}`)
  return {
    rootUrl,
    url: Object.assign(new URL(rootUrl), { username: name }).href,
    grant: (privileges) => queryOnce(rootUrl, `grant ${privileges} to ${accounts}`),
  }
}

/** Runs a private server during the current suite. Returns a function that creates an empty database on it. */
export function privateServer(build, flags = [], version = undefined) {
  let server: RealMariaDb
  let databases = 0
  beforeAll(async () => {
    server = await startRealMariaDb(build, flags, version)
  })
  afterAll(() => server?.stop())
  return async () => {
    const name = `test_${++databases}`
    await MARIADB_DATABASES.create(server.url, name)
    return { ...server, url: server.url.replace(/[^/]*$/, name), async stop() {} }
  }
}

/**
 * Puts the stand-in for ProxySQL in front of a server during each test of the current suite, and fails the test if a statement
 * on fenbu's tables went to the replica. The stand-in ends with its test, so a relay gives the suite one address.
 */
export function behindProxySql(start) {
  let server: SharedEngine
  let relay: Awaited<ReturnType<typeof startRelay>>
  let proxy: Awaited<ReturnType<typeof startProxySql>>
  beforeEach(async () => {
    proxy = await startProxySql(server.url)
    relay.moveTo(proxy.url)
  })
  afterEach(() => expect(proxy.replicaReads.filter((sql) => /from fenbu_/.test(sql))).toEqual([]))
  return async () => {
    server = await start()
    relay = await startRelay(server.url)
    return { ...server, url: relay.url, stop: () => relay.close().then(server.stop) }
  }
}
