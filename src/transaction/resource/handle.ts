import { invalidOption, withoutCredentials } from '../../base/index.ts'
import { CommitMarkers } from './commit-markers.ts'
import { mysqlMarkers } from './mysql/commit-markers.ts'
import { mysqlDialect } from './mysql/dialect.ts'
import { mysqlSession } from './mysql/session.ts'
import { postgresMarkers } from './postgres/commit-markers.ts'
import { postgresDialect } from './postgres/dialect.ts'
import { isOverPostgres, kyselySession, type PoolClient, postgresSession } from './postgres/session.ts'
import type { ResourceManager } from './resource-manager.ts'
import { sqliteMarkers } from './sqlite/commit-markers.ts'
import { SqliteDialect } from './sqlite/dialect.ts'
import { sqliteSession } from './sqlite/session.ts'
import { type SqliteClient, type SqliteDatabase, SqliteFile } from './sqlite/sqlite-file.ts'

/** The members that fenbu uses of a `Pool` of `pg`. */
export interface PostgresPool {
  // biome-ignore lint/suspicious/noExplicitAny: the driver's own overloads, which also take a callback.
  connect(...args: any[]): any
}

/** The members that fenbu uses of a `Pool` of `mysql2/promise`, for MariaDB or MySQL. */
export interface MysqlPool {
  // biome-ignore lint/suspicious/noExplicitAny: what the driver gives.
  getConnection(): Promise<any>
}

/** The members that fenbu uses of a Kysely instance for PostgreSQL. */
export interface KyselyInstance {
  connection(): {
    // biome-ignore lint/suspicious/noExplicitAny: Kysely hands out itself, bound to one connection.
    execute<Result>(callback: (session: any) => Promise<Result>): Promise<Result>
  }
}

/** A pool, a Kysely instance or an SQLite file that can take part in transactions. */
export type DatabaseHandle = PostgresPool | MysqlPool | KyselyInstance | SqliteDatabase

/** The result of `tx.use`: a client of the pool, or a Kysely instance that is bound to the branch's connection. */
export type SessionOf<Handle> = Handle extends KyselyInstance
  ? Handle
  : Handle extends SqliteDatabase
    ? SqliteClient
    : SessionOfPool<Handle>

type SessionOfPool<Handle> = Handle extends { getConnection(): Promise<infer Connection> }
  ? Omit<Connection, 'release' | 'destroy'>
  : Omit<ClientOf<Handle>, 'release'>

/**
 * `connect` of `pg` also has a callback overload. The compiler infers the client only if both overloads are matched.
 */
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

/** Chooses the dialect from the shape of the handle. */
export function databaseOf(name: string, handle: DatabaseHandle): ResourceManager {
  if (Object(handle) !== handle) throw noDatabase(name, handle)
  if (handle instanceof SqliteFile)
    return {
      name,
      file: handle.path,
      dialect: new SqliteDialect(handle),
      markers: new CommitMarkers(sqliteMarkers),
      open: async () => sqliteSession(handle),
    }
  if ('connection' in handle && typeof handle.connection === 'function' && isOverPostgres(handle))
    return {
      name,
      dialect: postgresDialect,
      markers: new CommitMarkers(postgresMarkers),
      open: () => kyselySession(handle),
    }
  // Rejects lookalikes: a single client of either driver, a callback pool of mysql2, or Kysely for another database.
  if ('connection' in handle || 'promise' in handle) throw noDatabase(name, handle)
  if ('getConnection' in handle && typeof handle.getConnection === 'function')
    return {
      name,
      dialect: mysqlDialect,
      markers: new CommitMarkers(mysqlMarkers),
      open: () => mysqlSession(handle),
    }
  if ('connect' in handle && typeof handle.connect === 'function')
    return {
      name,
      dialect: postgresDialect,
      markers: new CommitMarkers(postgresMarkers),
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
  const allowed = 'the result of openSqlite(), a Pool of pg or of mysql2/promise, or Kysely over PostgreSQL'
  return invalidOption('transaction connect', `databases.${name}`, given, allowed)
}
