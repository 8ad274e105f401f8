import type { Connection } from 'mysql2/promise'
import type { Client } from 'pg'

/** Creates and drops the databases of tests on one kind of server. `url` names the server's default database. */
export interface TestDatabases {
  create(url: string, name: string): Promise<void>
  /** Keeps a database that a connection or a prepared transaction still uses: its client would fail during another test. */
  dropIfUnused(url: string, name: string): Promise<void>
}

export const POSTGRES_DATABASES: TestDatabases = {
  create: (url, name) => withPostgres(url, (admin) => admin.query(`create database ${name}`)),

  dropIfUnused: (url, name) =>
    withPostgres(url, async (admin) => {
      const users = `select from pg_stat_activity where datname = $1
        union all select from pg_prepared_xacts where database = $1`
      if ((await admin.query(users, [name])).rows.length > 0) return
      await admin.query(`drop database if exists ${name}`)
    }),
}

export const MARIADB_DATABASES: TestDatabases = {
  create: (url, name) =>
    withMariaDb(url, (admin) => admin.query(`create database ${name} character set utf8mb4`)),

  dropIfUnused: (url, name) =>
    withMariaDb(url, async (admin) => {
      // `XA RECOVER` does not name the database of a branch, so any branch of the server counts.
      const [branches] = await admin.query('xa recover')
      const [connections] = await admin.query('select id from information_schema.processlist where db = ?', [
        name,
      ])
      if ([branches, connections].flat().length > 0) return
      await admin.query(`drop database if exists ${name}`)
    }),
}

async function withPostgres(url: string, work: (admin: Client) => Promise<unknown>): Promise<void> {
  const { default: pg } = await import('pg')
  const admin = new pg.Client(url)
  await admin.connect()
  await work(admin).finally(() => admin.end())
}

async function withMariaDb(url: string, work: (admin: Connection) => Promise<unknown>): Promise<void> {
  const { createConnection } = await import('mysql2/promise')
  const admin = await createConnection(url)
  await work(admin).finally(() => admin.end())
}
