import type { DialectAdapter, Kysely, MigrationLockOptions } from 'kysely'
import { acquireOrWarn } from './engines/lock-wait.ts'
import type { Session } from './engines/session.ts'
import { command } from './runtime/connection.ts'
import type { DdlJournal } from './sharding/ddl/ddl-journal.ts'
import { MigrationRun } from './sharding/ddl/migration-run.ts'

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

/**
 * Warns if Kysely's own adapter has to wait for its lock. This takes the same lock first, and keeps it until
 * the adapter has it too, so that no other migration can come between the two.
 */
export function withWaitWarning(adapter: DialectAdapter): DialectAdapter {
  const acquire = async (db: Kysely<unknown>, options: MigrationLockOptions): Promise<void> => {
    const inSession = (action: (session: Session) => Promise<unknown>): Promise<unknown> =>
      db.executeQuery(
        command('-- try the migration lock', async (connection) => {
          await connection.use(0, { isSticky: true }, action)
        }),
      )

    let isTaken = false
    await inSession(async (session) => {
      const lock = session.kyselyLock?.()
      if (lock) isTaken = await acquireOrWarn(session.label, lock)
    })

    try {
      await adapter.acquireMigrationLock(db, options)
    } finally {
      if (isTaken) await inSession(async (session) => session.kyselyLock?.().release())
    }
  }

  return Object.create(adapter, { acquireMigrationLock: { value: acquire } })
}
