import { invalidOption, withoutCredentials } from '../../base/index.ts'
import { inContext, NO_CONTEXT } from '../run/context.ts'
import { CommitMarkers } from './commit-markers.ts'
import type { DatabaseHandle } from './handle.ts'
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
import { SqliteFile } from './sqlite/sqlite-file.ts'

/** Creates a resource manager for each handle. A handle may have only one name. */
export function databasesOf(
  handles: Readonly<Record<string, DatabaseHandle>>,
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
    const database = databaseOf(name, handle)
    // A pooled connection outlives the transaction, and its callbacks run in the async context in which it was created.
    databases.set(handle, { ...database, open: () => inContext(NO_CONTEXT, database.open) })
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
