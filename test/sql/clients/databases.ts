import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import Libsql from 'libsql'
import mysql from 'mysql2/promise'
import pg from 'pg'
import { expect, onTestFinished } from 'vitest'
import { sharedMariaDb, sharedPostgres } from '../../interop/shared-engines.ts'
import { thirdPartyPackage } from '../../interop/third-party.ts'
import { openClient } from './clients.mjs'

/** An empty database, and a connection to it that no ORM uses. */
export async function openDatabase(dialect: string) {
  if (dialect === 'sqlite') {
    const folder = mkdtempSync(join(tmpdir(), 'fenbu-orm-'))
    const path = join(folder, 'shop.db')
    const db = new Libsql(path)
    db.exec('pragma journal_mode = wal; pragma busy_timeout = 5000')
    onTestFinished(() => {
      db.close()
      rmSync(folder, { recursive: true })
    })
    const query = async (sql: string) => (/^select/.test(sql) ? db.prepare(sql).all() : void db.exec(sql))
    return { url: `sqlite:${path}`, query }
  }
  const { url } = await (dialect === 'postgres' ? sharedPostgres() : sharedMariaDb())
  const pool = dialect === 'postgres' ? new pg.Pool({ connectionString: url }) : mysql.createPool(url)
  onTestFinished(() => pool.end())
  return { url, query: (sql: string) => pool.query(sql).then((result) => result.rows ?? result[0]) }
}

/** A database with the table `item`, and a client of the ORM on it. `another` opens a second client. */
export async function openShop(name: string, dialect: string) {
  await thirdPartyPackage('sequelize')
  const { url, query } = await openDatabase(dialect)
  await query('create table item (item_id int primary key)')
  const another = async () => {
    const orm = await openClient(name, url)
    onTestFinished(() => orm.close())
    return orm
  }
  return {
    ...(await another()),
    url,
    query,
    another,
    ids: async () => (await query('select item_id from item order by item_id')).map((row) => row.item_id),
  }
}

/** The options that a worker of workflows needs with this client. Kysely hides the settings of its connections. */
export async function leaseOptions(name: string, url: string) {
  if (name !== 'kysely' || url.startsWith('sqlite:')) return {}
  return { leaseClient: (await closing(openClient('driver', url))).client }
}

/** Closes it when the test ends, before the clients that were opened earlier. */
export async function closing<Opened extends { close(): Promise<void> }>(
  opening: Promise<Opened>,
): Promise<Opened> {
  const opened = await opening
  onTestFinished(() => opened.close())
  return opened
}

/** The words of PostgreSQL, MySQL and Prisma. */
export const DUPLICATE_KEY = /duplicate key|Duplicate entry|Unique constraint failed/

/** Expects a rejection whose code or message matches, or that of a cause: ORMs wrap the errors of drivers and of fenbu. */
export async function expectFailure(work: Promise<unknown>, reason: RegExp): Promise<void> {
  const textOf = (error) => {
    // The message of a failed assertion within the work may quote the expected reason.
    if (error?.name === 'AssertionError') throw error
    return error ? `${error.code} ${error.message}\n${textOf(error.original ?? error.cause)}` : ''
  }
  expect(await work.then(() => 'It succeeded.', textOf)).toMatch(reason)
}

/** A topic whose broker is the test. */
export function recordingTopic(ordered = false) {
  const sent = []
  const publish = async (event, options) => void sent.push({ event, ...options })
  return { name: '订单.placed', ordered, publish, sent, events: () => sent.map(({ event }) => event) }
}

/**
 * Inserts ten rows from `firstId` on, and fails while one of them is in flight, as in a `Promise.all` with a check that
 * fails. `writers` gets a promise of the end of the inserts.
 */
export async function failWhileWriting(
  shop,
  tx,
  firstId: number,
  writers: Promise<unknown>[],
): Promise<never> {
  const insert = shop.insertIfAbsent ?? shop.insert
  await insert(tx, firstId)
  const write = async () => {
    for (let id = firstId + 1; id < firstId + 10; id++) await insert(tx, id)
  }
  writers.push(write().catch(() => {}))
  await setImmediate()
  throw new Error('declined')
}

/** The URL of a new role that may read and write the existing tables, and create none. */
export async function restrictedUrl(dialect: string, { url, query }): Promise<string> {
  if (dialect === 'sqlite') return url
  const database = new URL(url).pathname.slice(1)
  const role = `writer_${database}`
  const rights = 'grant select, insert, update, delete on'
  const statements =
    dialect === 'postgres'
      ? [
          `create role ${role} login password 'pw'`,
          'revoke create on schema public from public',
          `${rights} all tables in schema public to ${role}`,
        ]
      : [
          `create user ${role}@'127.0.0.1' identified by 'pw'`,
          `${rights} ${database}.* to ${role}@'127.0.0.1'`,
        ]
  const isMysql =
    dialect === 'mysql' && !/maria/i.test((await query('select version() as version'))[0].version)
  if (isMysql) statements.push(`grant xa_recover_admin on *.* to ${role}@'127.0.0.1'`)
  for (const text of statements) await query(text)
  const restricted = Object.assign(new URL(url), { username: role, password: 'pw' })
  // Without TLS, MySQL's default authentication needs the server's public key.
  if (isMysql) restricted.searchParams.set('allowPublicKeyRetrieval', 'true')
  return restricted.href
}
