import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import mysql from 'mysql2/promise'
import pg from 'pg'
import { it, onTestFinished } from 'vitest'
import { sharedMariaDb, sharedPostgres } from '../interop/shared-engines.ts'
import { restore } from './engine-dump.js'
import { FIXTURES, releasesWith, unpack } from './fixture-directory.ts'
import { RELEASES } from './released-build.js'
import { POSTGRES_IDENTITY, rowsOf } from './stored-state.js'
import { expectFilesOpenWhole, expectTablesOpenWhole, renewRows } from './transaction-tables.ts'

it.each(RELEASES)('finishes the transactions that %s has left in PostgreSQL and MariaDB', async (release) => {
  const dump = (name) => readFileSync(join(FIXTURES, release, name), 'utf8')
  const [postgres, mariadb] = await Promise.all([sharedPostgres(), sharedMariaDb()])

  // The dumps change the settings of their connections, and MariaDB keeps a prepared branch with its connection.
  const postgresLoader = new pg.Client(postgres.url)
  await postgresLoader.connect()
  const [{ id }] = await rowsOf(postgresLoader, POSTGRES_IDENTITY)
  await postgresLoader
    .query(dump('postgres.sql').replaceAll('@IDENTITY@', id))
    .finally(() => postgresLoader.end())
  const mariadbLoader = await mysql.createConnection({ uri: mariadb.url, multipleStatements: true })
  await mariadbLoader.query(dump('mariadb.sql')).finally(() => mariadbLoader.end())

  const pools = [new pg.Pool({ connectionString: postgres.url }), mysql.createPool(mariadb.url)]
  for (const pool of pools) {
    onTestFinished(() => pool.end())
    await renewRows(pool)
  }
  await expectTablesOpenWhole(release, { log: postgres.url, urls: [postgres.url, mariadb.url] }, ...pools)
})

it.each(releasesWith('mysql-log'))(
  'finishes the transactions that %s has logged in MariaDB',
  async (release) => {
    const { directory, expected } = await unpack(release, 'mysql-log', onTestFinished)
    const { url } = await sharedMariaDb()
    // A log that is in doubt refuses to run as a copy, which it tells by the name of its database.
    const [written, current] = [expected.database, new URL(url).pathname.slice(1)].map((name) =>
      Buffer.from(name).toString('hex').toUpperCase(),
    )
    await restore(url, expected.dump.replaceAll(written, current))
    await expectFilesOpenWhole(release, directory, url)
  },
)
