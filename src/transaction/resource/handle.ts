import type { BranchMark, ConnectionOf, TransactionOf } from '../../sql/clients/internal.ts'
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

/** The members that fenbu uses of a `Connection` of `mysql2/promise`. */
export interface MysqlConnection {
  // biome-ignore lint/suspicious/noExplicitAny: the driver's own overloads.
  query(...args: any[]): Promise<any>
  beginTransaction(): Promise<void>
}

/** A client of `mysql2/promise` that can hold the decision log. */
export type MysqlClient = MysqlPool | MysqlConnection

/** The members that fenbu uses of a Kysely instance. */
export interface KyselyInstance {
  connection(): {
    // biome-ignore lint/suspicious/noExplicitAny: Kysely hands out itself, bound to one connection.
    execute<Result>(callback: (session: any) => Promise<Result>): Promise<Result>
  }
}

/** A Prisma client, a TypeORM `DataSource`, a Drizzle database or a Knex instance. */
export type OrmClient =
  | { readonly $transaction: unknown; readonly $connect: unknown }
  | { readonly createQueryRunner: unknown; readonly initialize: unknown }
  | { readonly select: unknown; readonly transaction: unknown }

/** A pool, a client of an ORM or an SQLite file that can take part in transactions. */
export type DatabaseHandle = PostgresPool | MysqlPool | KyselyInstance | OrmClient | SqliteDatabase

/** The result of `tx.use`: a client of the pool, or the ORM's own client, bound to the branch's connection. */
export type SessionOf<Handle> = Handle extends OrmClient
  ? TransactionOf<Handle>
  : Handle extends KyselyInstance
    ? Handle & BranchMark
    : Handle extends SqliteDatabase
      ? SqliteClient & BranchMark
      : Omit<ConnectionOf<Handle>, 'release' | (Handle extends MysqlPool ? 'destroy' : never)>
