import { invalidOption, withoutCredentials } from '../base/index.ts'
import type { Database } from './database.ts'
import { mariadbDialect } from './mariadb/mariadb-dialect.ts'
import { mariadbSession } from './mariadb/mariadb-session.ts'
import { mariadbReceipts } from './mariadb/receipts.ts'
import { postgresDialect } from './postgres/postgres-dialect.ts'
import {
  isOverPostgres,
  kyselySession,
  type PoolClient,
  postgresSession,
} from './postgres/postgres-sessions.ts'
import { postgresReceipts } from './postgres/receipts.ts'
import { Receipts } from './receipts.ts'
import { sqliteReceipts } from './sqlite/receipts.ts'
import { SqliteDialect } from './sqlite/sqlite-dialect.ts'
import { type SqliteClient, type SqliteDatabase, SqliteFile } from './sqlite/sqlite-file.ts'
import { sqliteSession } from './sqlite/sqlite-session.ts'

/** What is used of a `Pool` of the package `pg`. */
export interface PostgresPool {
  // biome-ignore lint/suspicious/noExplicitAny: the driver's own overloads, which also take a callback.
  connect(...args: any[]): any
}

/** What is used of a `Pool` of `mysql2/promise`, over MariaDB or MySQL. */
export interface MysqlPool {
  // biome-ignore lint/suspicious/noExplicitAny: what the driver gives.
  getConnection(): Promise<any>
}

/** What is used of an instance of Kysely over PostgreSQL. */
export interface KyselyInstance {
  connection(): {
    // biome-ignore lint/suspicious/noExplicitAny: Kysely hands out itself, bound to one connection.
    execute<Result>(callback: (session: any) => Promise<Result>): Promise<Result>
  }
}

export type DatabaseHandle = PostgresPool | MysqlPool | KyselyInstance | SqliteDatabase

/**
 * What a transaction works with: a client or connection of the pool, or the same kind of Kysely, on the connection of the
 * transaction.
 */
export type SessionOf<Handle> = Handle extends KyselyInstance
  ? Handle
  : Handle extends SqliteDatabase
    ? SqliteClient
    : SessionOfPool<Handle>

type SessionOfPool<Handle> = Handle extends { getConnection(): Promise<infer Connection> }
  ? Omit<Connection, 'release' | 'destroy'>
  : Omit<ClientOf<Handle>, 'release'>

/** The pool of `pg` also connects with a callback; the compiler tells the two apart only if both are asked for. */
type ClientOf<Pool> = Pool extends { connect(): Promise<infer Client> }
  ? unknown extends Client
    ? ClientOfOverloaded<Pool>
    : Client
  : never

type ClientOfOverloaded<Pool> = Pool extends {
  connect(): Promise<infer Client>
  // biome-ignore lint/suspicious/noExplicitAny: whatever the callback gets.
  connect(...args: any[]): any
}
  ? Client
  : never

/** Knows by what a database was handed in how to speak to it. */
export function databaseOf(name: string, handle: DatabaseHandle): Database {
  if (Object(handle) !== handle) throw noDatabase(name, handle)
  if (handle instanceof SqliteFile)
    return {
      name,
      file: handle.path,
      dialect: new SqliteDialect(handle),
      receipts: new Receipts(sqliteReceipts),
      open: async () => sqliteSession(handle),
    }
  if ('connection' in handle && typeof handle.connection === 'function' && isOverPostgres(handle))
    return {
      name,
      dialect: postgresDialect,
      receipts: new Receipts(postgresReceipts),
      open: () => kyselySession(handle),
    }
  // They look like what is wanted: a single client of either driver, a pool of mysql2 that takes callbacks, another Kysely.
  if ('connection' in handle || 'promise' in handle) throw noDatabase(name, handle)
  if ('getConnection' in handle && typeof handle.getConnection === 'function')
    return {
      name,
      dialect: mariadbDialect,
      receipts: new Receipts(mariadbReceipts),
      open: () => mariadbSession(handle),
    }
  if ('connect' in handle && typeof handle.connect === 'function')
    return {
      name,
      dialect: postgresDialect,
      receipts: new Receipts(postgresReceipts),
      open: () =>
        Promise.resolve<PoolClient | undefined>(handle.connect()).then((client) => {
          // A single client has connect(), too.
          if (client === undefined) throw noDatabase(name, handle)
          return postgresSession(client)
        }),
    }
  throw noDatabase(name, handle)
}

function noDatabase(name: string, handle: unknown): Error {
  const given = typeof handle === 'string' ? withoutCredentials(handle) : handle
  const allowed = 'what openSqlite() gives, a Pool of pg or of mysql2/promise, or Kysely over PostgreSQL'
  return invalidOption('transaction connect', `databases.${name}`, given, allowed)
}
