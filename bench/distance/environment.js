import { randomBytes } from 'node:crypto'
import mysql from 'mysql2/promise'
import pg from 'pg'
import { Child } from '../harness/child.js'
import { startMariaDb } from './mariadb.js'

/** The time that the proxy adds to a round trip, in ms. */
export const DELAY_MS = 4

/** The databases, proxies and clients of one workload. */
export class Environment {
  #postgres
  #cleanups = []

  constructor(postgres) {
    this.#postgres = postgres
  }

  /** Creates an empty PostgreSQL database, and returns its direct URL. */
  async database() {
    const name = `distance_${randomBytes(4).toString('hex')}`
    const admin = new pg.Client(this.#postgres.urlOf('postgres'))
    await admin.connect()
    await admin.query(`create database ${name}`).finally(() => admin.end())
    return this.#postgres.urlOf(name)
  }

  /** Starts MariaDB, and returns the direct URL of an empty database, for an account without administrative privileges. */
  async mysqlDatabase() {
    const server = await startMariaDb()
    this.defer(() => server.stop())
    const admin = await mysql.createConnection(server.urlOf('mysql'))
    await admin.query('create database distance')
    await admin.query('create user distance@localhost')
    await admin.query('grant all on distance.* to distance@localhost').finally(() => admin.end())
    return Object.assign(new URL(server.urlOf('distance')), { username: 'distance' }).href
  }

  /** Starts a proxy for any engine on 127.0.0.1, and returns the URL that leads through it. */
  async distant(url, delayMs = DELAY_MS) {
    const proxy = new Child(new URL('./proxy.js', import.meta.url), [new URL(url).port, String(delayMs)])
    this.defer(() => proxy.stop())
    return Object.assign(new URL(url), { port: await proxy.answer() }).href
  }

  /** Registers a function that `close` calls. The last one is called first. */
  defer(cleanup) {
    this.#cleanups.unshift(cleanup)
  }

  async close() {
    for (const cleanup of this.#cleanups) await cleanup()
  }
}
