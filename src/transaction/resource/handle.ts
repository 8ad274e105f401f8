import type { SqliteClient, SqliteDatabase } from './sqlite/sqlite-file.ts'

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
