import type { DialectAdapter, Kysely, MigrationLockOptions } from 'kysely'
import { command } from './runtime/connection.ts'
import type { DdlJournal } from './sharding/ddl-journal.ts'
import { MigrationRun } from './sharding/migration-run.ts'

/** Migrations run outside a transaction, under a lock in the first source. On shards, the journal makes them resumable. */
export function withMigrationLock(adapter: DialectAdapter, journal: DdlJournal | undefined): DialectAdapter {
  const step = (which: 'acquire' | 'release') => async (db: Kysely<unknown>) => {
    const query = command(`-- ${which} the migration lock`, async (connection) => {
      if (which === 'acquire') journal?.migrations.set(connection, new MigrationRun())
      else journal?.migrations.delete(connection)

      await connection.use(0, { isSticky: true }, async (session) =>
        session.setMigrationLock?.(which === 'acquire'),
      )
    })
    await db.executeQuery(query)
  }

  return Object.create(adapter, {
    supportsTransactionalDdl: { value: false },
    acquireMigrationLock: { value: step('acquire') },
    releaseMigrationLock: { value: step('release') },
  })
}

/**
 * Takes Kysely's lock on PostgreSQL as `AdvisoryLocks` does. Kysely's own would stay on a server connection of a pooler, and its
 * waiters hold a snapshot, with which `create index concurrently` in the running migration deadlocks.
 */
export function withPolledLock(adapter: DialectAdapter): DialectAdapter {
  const step =
    (which: 'acquire' | 'release') => async (db: Kysely<unknown>, options: MigrationLockOptions) => {
      let isDone = false
      const query = command(`-- ${which} the migration lock`, (connection) =>
        connection.use(0, { isSticky: true }, async (session) => {
          // A transaction keeps its server connection, and cannot create an index concurrently.
          isDone = !session.isInTransaction
          if (isDone) await session.setMigrationLock!(which === 'acquire', 'kysely')
        }),
      )
      await db.executeQuery(query)

      if (!isDone) await adapter[`${which}MigrationLock`](db, options)
    }

  return Object.create(adapter, {
    acquireMigrationLock: { value: step('acquire') },
    releaseMigrationLock: { value: step('release') },
  })
}
