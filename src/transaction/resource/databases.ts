import { invalidOption, isFenbuError, shownError, withoutCredentials } from '../../platform/base/index.ts'
import {
  corePoolOf,
  hasMethods,
  isKysely,
  kyselyOrm,
  type Orm,
  ormOf,
  poolObserver,
  unsupported,
} from '../../sql/clients/internal.ts'
import type { Session, TableDatabase } from '../../sql/internal.ts'
import {
  AbandonedCommits,
  ApplicationPool,
  inContext,
  NO_CONTEXT,
  txError,
  withinShare,
  withSession,
} from '../../sql/internal.ts'
import { CommitMarkers } from './commit-markers.ts'
import type { DatabaseHandle, KyselyInstance, MysqlPool, PostgresPool } from './handle.ts'
import { mysqlMarkers } from './mysql/commit-markers.ts'
import { mysqlDialect } from './mysql/dialect.ts'
import { mysqlSession } from './mysql/session.ts'
import { borrowedSession } from './orm/borrowed-session.ts'
import { checkSendsXa, kyselySession, prismaSession } from './orm/held-session.ts'
import { postgresMarkers } from './postgres/commit-markers.ts'
import { postgresDialect } from './postgres/dialect.ts'
import { type PoolClient, postgresSession } from './postgres/session.ts'
import type { ResourceManager } from './resource-manager.ts'
import { sqliteMarkers } from './sqlite/commit-markers.ts'
import { SqliteDialect } from './sqlite/dialect.ts'
import { sqliteSession } from './sqlite/session.ts'
import { SqliteFile } from './sqlite/sqlite-file.ts'

/** Like `databasesOf`, and also for clients of ORMs, some of which must be asked for their dialect. */
export async function resourceManagersOf(
  handles: Readonly<Record<string, DatabaseHandle>>,
  {
    createsTables = true,
    schema,
    recoveryMs = 0,
  }: Pick<TableDatabase, 'createsTables' | 'schema' | 'recoveryMs'> = {},
): Promise<ReadonlyMap<DatabaseHandle, ResourceManager>> {
  const orms = new Map<DatabaseHandle, Orm | undefined>()
  for (const [name, handle] of Object.entries(handles))
    try {
      const orm = await ormOf(whereOf(name), handle)
      if (orm?.hold && orm.dialect === 'mysql') await checkSendsXa(whereOf(name), orm)
      orms.set(handle, orm)
    } catch (cause) {
      if (isFenbuError(cause)) throw cause
      throw txError('TX_UNAVAILABLE', `${name} cannot be reached: ${shownError(cause)}`, { cause })
    }
  const databases = [...databasesOf(handles, orms)]
  const configured = (database: ResourceManager): ResourceManager =>
    schema !== undefined && isPostgres(database)
      ? {
          ...database,
          createsTables,
          recoveryMs,
          schema,
          markers: new CommitMarkers(postgresMarkers(schema)),
        }
      : { ...database, createsTables, recoveryMs }
  return new Map(databases.map(([handle, database]) => [handle, configured(database)]))
}

export function isPostgres({ dialect }: ResourceManager): boolean {
  return dialect === postgresDialect
}

/** Creates a resource manager for each handle. A handle may have only one name. */
export function databasesOf(
  handles: Readonly<Record<string, DatabaseHandle>>,
  orms?: ReadonlyMap<DatabaseHandle, Orm | undefined>,
): ReadonlyMap<DatabaseHandle, ResourceManager> {
  const databases = new Map<DatabaseHandle, ResourceManager>()
  for (const [name, handle] of Object.entries(handles)) {
    if (databases.has(handle))
      throw invalidOption(
        'transaction connect',
        `databases.${name}`,
        handle,
        'a database that is not also given under another name',
      )
    const orm = orms?.get(handle)
    const database = orm ? databaseOfOrm(name, handle, orm) : databaseOf(name, handle)
    const pool = database.file
      ? undefined
      : ApplicationPool.of(handle, database.checkout, (work) =>
          inContext(NO_CONTEXT, () => withSession(database, work)),
        )
    const open = withinShare(handle, database.open)
    // A pooled connection outlives the transaction, and its callbacks run in the async context in which it was created.
    const pooled = { ...database, pool, open: () => inContext(NO_CONTEXT, open) }
    const abandoned =
      pool &&
      new AbandonedCommits(isPostgres(database) ? 'postgres' : 'mysql', (work, signal) =>
        withSession(pooled, (session) => work((text) => session.query(text)), signal),
      )
    databases.set(handle, { ...pooled, abandoned })
  }
  return databases
}

/** Chooses the dialect from the shape of the handle. */
export function databaseOf(name: string, handle: DatabaseHandle): ResourceManager {
  if (Object(handle) !== handle) throw noDatabase(name, handle)
  if (handle instanceof SqliteFile)
    return {
      name,
      file: handle.path,
      dialect: new SqliteDialect(handle),
      markers: new CommitMarkers(sqliteMarkers),
      observer: handle.observer,
      open: async () => sqliteSession(handle),
    }
  if (isKysely(handle)) return databaseOfOrm(name, handle, kyselyOrm(whereOf(name), handle))
  // Rejects lookalikes: a single client of either driver, or a callback pool of mysql2.
  if ('connection' in handle || 'promise' in handle) throw noDatabase(name, handle)
  if (hasMethods(handle, 'getConnection')) {
    const pool = handle as MysqlPool
    const open = async (): Promise<Session> => {
      const connection = await pool.getConnection()
      if (!hasMethods(connection, 'query', 'destroy') || !isMysql2(connection)) {
        connection?.release?.()
        throw noDatabase(name, handle)
      }
      return mysqlSession({ getConnection: async () => connection }, pool)
    }
    const checkout = [corePoolOf(pool), 'getConnection'] as const
    return { ...serverOf(name, 'mysql'), open, checkout, observer: poolObserver(checkout) }
  }
  if (!hasMethods(handle, 'connect')) throw noDatabase(name, handle)
  const checkout = [handle, 'connect'] as const
  return {
    ...serverOf(name, 'postgres'),
    checkout,
    observer: poolObserver(checkout),
    open: () =>
      Promise.resolve<PoolClient>((handle as PostgresPool).connect()).then((client) => {
        // Clients of many other libraries have connect(), too.
        if (!hasMethods(client, 'query', 'release', 'on')) throw noDatabase(name, handle)
        return postgresSession(client)
      }),
  }
}

function databaseOfOrm(name: string, handle: DatabaseHandle, orm: Orm): ResourceManager {
  const { dialect, borrow, checkout, observer } = orm
  const refusal = (client: string, alternative: string): Error =>
    unsupported(
      whereOf(name),
      client,
      `${alternative}. For one database, openOutbox() and openInbox() need no XA`,
    )
  if (dialect === 'sqlite')
    throw refusal(
      `${orm.name} on SQLite`,
      'its connection cannot prepare a transaction; pass the result of openSqlite()',
    )
  const server = { ...serverOf(name, dialect), checkout, observer }
  if (isKysely(handle)) return { ...server, open: () => kyselySession(dialect, handle as KyselyInstance) }
  if (borrow) return { ...server, open: async () => borrowedSession(dialect, await borrow()) }
  if (orm.hold) return { ...server, open: () => prismaSession(orm) }
  throw orm.name === 'Drizzle'
    ? refusal(
        'Drizzle on postgres-js',
        'its connection cannot be bound to a branch; use drizzle-orm/node-postgres',
      )
    : refusal(orm.name, 'its connection cannot be bound to a branch; pass a pool of pg or mysql2/promise')
}

function serverOf(name: string, dialect: 'postgres' | 'mysql'): Omit<ResourceManager, 'open'> {
  return dialect === 'postgres'
    ? { name, dialect: postgresDialect, markers: new CommitMarkers(postgresMarkers()) }
    : { name, dialect: mysqlDialect, markers: new CommitMarkers(mysqlMarkers) }
}

/** The package `mariadb` has a similar pool, but other results. */
function isMysql2(connection: object): boolean {
  return !hasMethods(connection, 'queryStream', 'batch')
}

function whereOf(name: string): string {
  return `transaction connect: databases.${name}`
}

function noDatabase(name: string, handle: unknown): Error {
  const given = typeof handle === 'string' ? withoutCredentials(handle) : handle
  const allowed =
    'the result of openSqlite(), a Pool of pg or of mysql2/promise, or a client of Prisma, Drizzle, TypeORM (its DataSource), Kysely or Knex'
  return invalidOption('transaction connect', `databases.${name}`, given, allowed)
}
